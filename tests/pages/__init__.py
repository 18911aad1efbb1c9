"""The pages of `docs`, and the README: their examples run, and their statements are true.

Pages whose tests need what another room sets up are tested there: `docs/kafka.md` in `tests/connectors/kafka`,
those on E-code in `tests/ecode`.
"""
