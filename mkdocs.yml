# `make docs` builds the manual. Its pages request nothing from other hosts.
site_name: pbio-spark
site_dir: build/site
strict: true
use_directory_urls: false
hooks: [docs/site/hooks.py]
exclude_docs: |
  *.py
  __pycache__
extra_css: [site/style.css]
plugins: [search, offline]
extra:
  polyfills: [site/iframe-worker.js] # for search from disk; the plugin would fetch it from another host

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  font: false
  features: [content.code.copy, navigation.footer, navigation.sections, search.highlight, toc.integrate]
  palette:
    - { media: "(prefers-color-scheme: light)", scheme: default, primary: blue grey }
    - { media: "(prefers-color-scheme: dark)", scheme: slate, primary: blue grey }

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - sane_lists
  - toc:
      permalink: true
      toc_depth: 3
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } } # the anchors of GitHub

nav:
  - Start: index.md
  - Tutorial: tutorial.md
  - When to use it: why.md
  - Spark:
      - Reading and writing: spark/reading-and-writing.md
      - spark/streams.md
      - spark/pushdown.md
      - spark/tables.md
      - spark/compression.md
      - spark/storage.md
      - spark/clusters.md
      - spark/connect.md
      - spark/performance.md
      - spark/troubleshooting.md
  - Formats:
      - programs/evolution.md
      - programs/matching.md
      - programs/check.md
      - explore.md
      - programs/e-code.md
      - Safe filters: programs/safe-filters.md
      - programs/python-types.md
      - c-structs.md
      - ulog.md
      - bp5.md
  - Events:
      - events/channels.md
      - events/live.md
      - events/eager-handlers.md
      - events/gateways.md
      - events/kafka.md
  - Notebooks:
      - notebooks/01-evolving-formats.md
      - notebooks/02-channels.md
      - notebooks/03-eager-handlers.md
      - notebooks/04-from-a-simulation.md
      - notebooks/05-over-the-network.md
  - Reference:
      - reference/options.md
      - reference/types.md
      - Python API: reference/api.md
      - reference/cli.md
      - reference/environment.md
      - reference/limits.md
      - reference/errors.md
      - Upgrading: upgrading.md
      - changelog.md
  - Rules and edge cases:
      - Differences from Parquet: reference/differences.md
      - Schema evolution: reference/evolution-rules.md
      - reference/maxmatch.md
      - Streams: reference/stream-rules.md
      - Overwrites: reference/overwrite-rules.md
      - Writes: reference/write-rules.md
      - Pushdown: reference/pushdown-rules.md
      - reference/stores.md
      - reference/c-headers.md
      - BP5: reference/bp5-rules.md
      - Channels: reference/channel-rules.md
      - Derived channels: reference/derived-channels.md
      - Gateways: reference/gateway-rules.md
      - Kafka: reference/kafka-rules.md
  - Specifications:
      - FFS: spec/ffs.md
      - E-code: spec/e-code.md
      - The log: spec/log.md
      - Spark's Python sources: spec/spark-data-sources.md
  - Development:
      - contributing.md
      - map.md
      - design.md
      - threat-model.md
      - conformance.md
      - Decisions:
          - decisions/kernels.md
          - Nulls: decisions/nulls.md
          - Statistics: decisions/statistics.md
          - File identity: decisions/file-identity.md
          - The log: decisions/log.md
          - Derived events: decisions/derived-events.md
          - State: decisions/state.md
          - Concentrator: decisions/concentrator.md
