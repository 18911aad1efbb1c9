"""`pbio.scan`, `pbio.write`, and reads on several threads."""
