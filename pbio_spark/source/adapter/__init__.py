"""The module that jars of earlier releases call."""
