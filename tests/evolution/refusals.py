"""The refusals of reads that would guess a version, and the ways past them."""

import re

import pytest

import pbio_spark as pbio


def refused(code, folder, **options):
    """The error of a read, which `strict=False` does not turn off."""
    for strict in (None, False):
        with pytest.raises(pbio.PbioError) as caught:
            pbio.read_arrow(folder, **{"strict": strict, **options})
        assert caught.value.code == code
    return caught.value


def pinned(folder, **options):
    """The options that read all versions by a schema whose tags bind each column, as a catalog table's do."""
    refused("PBIO_TWO_MEANINGS", folder, **options)
    return {"schema": pbio.scan(folder, **options).schema, **options}


def to_lasting(folder, name):
    """A number or `oldest`; or, if a file without a history cuts the count, the first ID in the hint."""
    try:
        pbio.read_arrow(folder, readerFormat=name, columns=[], onUnfilled="ignore")
    except pbio.PbioError as error:
        if error.code == "PBIO_UNSTABLE_NUMBER":
            return re.search(r"\b[0-9a-f]{24}\b", error.hint)[0]
    return name
