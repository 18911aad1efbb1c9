"""Histories of a record type, through writers and readers."""
