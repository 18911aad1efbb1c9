"""Every code block of the manual is run by a test."""
