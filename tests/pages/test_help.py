"""`help` on the calls that the manual uses most leads to a first result. test_docs and test_api run the examples."""

from __future__ import annotations

import doctest
import inspect
import re
from operator import attrgetter

import pytest

import pbio_spark as pbio
from docs.reference.generate_api import COMMON

MOST_USED = (
    *COMMON,
    *("LazyTable.to_pandas", "LazyTable.to_arrow", "LazyTable.count", "Subscription.events", "Subscription.run"),
    *("ChannelSpace.channel", "ChannelSpace.set_parameters"),
)


@pytest.mark.parametrize("name", MOST_USED)
def test_a_call_explains_each_parameter_and_has_an_example(name):
    call = attrgetter(name)(pbio)
    text = inspect.getdoc(call)
    entries = re.findall(r"^    (\w[\w, ]*): \S", text.partition("\nArgs:\n")[2], re.MULTILINE)
    explained = {parameter for entry in entries for parameter in entry.split(", ")}
    parameters = inspect.signature(call).parameters.values()
    assert {one.name for one in parameters if one.kind != one.VAR_KEYWORD} - {"self"} <= explained
    examples = doctest.DocTestParser().get_examples(text)
    assert any(f"{call.__name__}(" in example.source for example in examples)
    assert any(example.want for example in examples)
