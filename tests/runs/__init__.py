"""The programs behind `make check` and `make test-release`, and their tests.

* `changed`: finds the folders of tests that a change touches.
* `release`: the suites that run before a release, and their parts.
"""
