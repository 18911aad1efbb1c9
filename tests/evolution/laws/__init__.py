"""The laws of `docs/internals/versions.md`. Each test compares two runs of the product."""
