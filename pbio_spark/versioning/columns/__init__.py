"""What the columns of a table mean, where its records have several versions."""
