"""The annotations of current Python in dataclasses: `type` aliases, `Final` and `frozendict`."""

from dataclasses import dataclass, make_dataclass
from typing import Annotated, Final, Literal, NewType

import pandas as pd
import pytest

import pbio_spark as pbio

type Celsius = float
type Warm = Celsius
type Maybe[T] = T | None
type Series[T = Celsius] = list[T]
type Swapped[V, K] = dict[K, V]
type Twice[T] = Series[Series[T]]
type Noted = Annotated[int, "a note"]
type Side = Literal["left", "right"]
type Next = Node | None
type Tree = list[Tree]
type Quoted = list["Node"]
type Unquoted = list[Node]
type Lost = list[Nowhere]  # noqa: F821


@dataclass
class Node:
    next: Next


@dataclass(frozen=True)
class Counts:
    warmth: Final[Warm]
    by_host: frozendict[str, Series[int]] = frozendict()
    tries: Final[int] = 3


def format_of(annotation):
    return pbio.Format.of(make_dataclass("Row", [("v", annotation)]))


@pytest.mark.parametrize(
    ("annotation", "plain"),
    [
        (Warm, float),
        (Celsius | None, float | None),
        (Maybe[Celsius] | None, float | None),
        (Maybe[Maybe[int]], int | None),
        (Series, list[float]),
        (Twice[Maybe[int]], list[list[int | None]]),
        (Swapped[int, str], dict[str, int]),
        (tuple[Celsius, float], tuple[float, float]),
        (tuple[Noted, ...], list[int]),
        (Side, str),
        (NewType("Id", Noted), int),
        (Final[Series[str]], list[str]),
        (Annotated[Final[int], "a note"], int),
        (frozendict[str, Celsius], dict[str, float]),
    ],
    ids=str,
)
def test_an_annotation_is_the_type_that_it_stands_for(annotation, plain):
    assert format_of(annotation).id == format_of(plain).id


def test_a_dataclass_may_contain_itself_through_an_alias():
    assert pbio.Format.of(Node).id == pbio.Format.of({"Node": {"next": "*Node"}}).id


@pytest.mark.parametrize(
    ("annotation", "hint", "followed"),
    [
        (Final, "Final[int]", Final[int]),
        (Maybe, "one type for each parameter", Maybe[int]),
        (Series[int, int], "one type for each parameter", Series[int]),
        (Tree, "use a dataclass", Node),
        (Lost, "define the classes", Series[Counts]),
        (Quoted, "without quotes", Unquoted),
    ],
    ids=["final", "few", "many", "itself", "unknown", "quoted"],
)
def test_an_annotation_that_stands_for_no_type_is_refused(annotation, hint, followed):
    with pytest.raises(pbio.PbioError) as caught:
        format_of(annotation)
    assert (caught.value.code, hint in caught.value.hint) == ("PBIO_UNSUPPORTED_TYPE", True)
    assert format_of(followed).name == "Row"


def test_rows_with_frozen_dicts_are_written_and_read(tmp_path):
    with pbio.open_writer(tmp_path / "a.ffs", Counts) as writer:
        writer.write([Counts(20.5, frozendict(ada=[1, 2])), frozendict(warmth=1.0, by_host=frozendict(), tries=1)])
    rows = [{"warmth": 20.5, "by_host": [("ada", [1, 2])], "tries": 3}, {"warmth": 1.0, "by_host": [], "tries": 1}]
    assert list(pbio.read(tmp_path / "a.ffs")) == list(pbio.read(tmp_path / "a.ffs", readerFormat=Counts)) == rows


def test_frozen_dicts_in_a_frame_are_what_dicts_are(tmp_path):
    pbio.write(pd.DataFrame({"at": [frozendict(x=1), {"x": 2}], "by": [frozendict({1: "a"})] * 2}), tmp_path / "a.ffs")
    assert list(pbio.read(tmp_path / "a.ffs")) == [{"at": {"x": x}, "by": [(1, "a")]} for x in (1, 2)]
