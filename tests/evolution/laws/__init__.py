"""The laws of `docs/reference/versions.md`. Each test compares two runs of the product."""
