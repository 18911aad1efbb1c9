"""What a name such as `trip@2` or `latest` means, and whether that meaning lasts."""
