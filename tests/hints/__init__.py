"""Hints are followed literally: a test makes a mistake, takes the remedy from the hint's text, and checks the value."""
