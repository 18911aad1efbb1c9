"""A program that only copies fields is parsed as any other."""

import pytest

from ecode.errors import CompileError
from ecode.syntax.text_to_syntax import text_to_syntax

GUARDED = "if (present(c.d)) a.b = c.d;\n    else unset(a.b);"


@pytest.mark.parametrize(
    "text",
    [
        "{a.b = c.d;}",
        "{\n    old.int = new.point;\n\told._1 = new.x;\n}",
        f"{{ a.x = c.x; {GUARDED} {GUARDED} }}",
        "{ if (present(c.d)) a.b = c.d; }",
    ],
)
def test_a_comment_after_it_changes_no_node(text):
    assert text_to_syntax(text, ["point"]).body == text_to_syntax(f"{text} // end", ["point"]).body


@pytest.mark.parametrize(
    "text",
    [
        "{int.b = c.d;}",
        "{a.b = point.d;}",
        "(a.b = c.d;}",
        "{a.b = c.d;}}",
        "{a.é = c.d;}",
        "{a.b = c.d; else unset(a.b);}",
    ],
)
def test_mistakes_stay_mistakes(text):
    with pytest.raises(CompileError):
        text_to_syntax(text, ["point"])
