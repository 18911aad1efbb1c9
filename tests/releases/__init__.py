"""What each release stored and offered, and the tests that it still opens and works. `make fixtures` adds a release."""
