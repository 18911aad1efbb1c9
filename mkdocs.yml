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

not_in_nav: |
  internals/
  contributing.md
  conformance.md

nav:
  - Start: index.md
  - tutorial.md
  - concepts.md
  - Reading and writing: [python.md, spark.md, streams.md, lakehouse.md, c-logs.md, bp5.md]
  - Changing records: [versions.md, changes.md]
  - Events: [channels.md, machines.md, code.md, kafka.md, gateways.md]
  - Production: [operating.md, hdfs.md, speed.md, upgrading.md, faults.md, changelog.md]
  - Notebooks:
      - notebooks/01-evolving-formats.md
      - notebooks/02-channels.md
      - notebooks/03-eager-handlers.md
      - notebooks/04-from-a-simulation.md
      - notebooks/05-over-the-network.md
      - notebooks/06-the-papers.md
      - notebooks/07-from-c-logs.md
  - Reference:
      - reference/index.md
      - reference/options.md
      - reference/types.md
      - Python API: reference/api.md
      - reference/cli.md
      - reference/limits.md
      - reference/errors.md
      - reference/doubts.md
      - reference/benchmarks.md
      - Rules by topic:
          - reference/python.md
          - reference/spark.md
          - reference/streams.md
          - reference/completeness.md
          - reference/lakehouse.md
          - reference/c-logs.md
          - reference/bp5.md
          - reference/versions.md
          - reference/changes.md
          - reference/channels.md
          - reference/code.md
          - reference/kafka.md
          - reference/gateways.md
          - reference/operating.md
          - reference/hdfs.md
