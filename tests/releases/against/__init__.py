"""The jobs and the rules of `make test-against`. Both this code and the last release run these modules."""
