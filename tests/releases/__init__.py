"""What each release stored, and the tests that it still opens. `make fixtures` adds a release."""
