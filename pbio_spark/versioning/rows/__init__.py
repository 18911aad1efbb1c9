"""The version in which some rows are written."""
