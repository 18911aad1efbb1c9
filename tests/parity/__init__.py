"""Everyday operations of Spark give on PBIO what they give on Parquet, or are refused before anything changes."""
