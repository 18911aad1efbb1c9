"""A row of the tables of hints, and the calls that several tables share."""

import ast
import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import pbio_spark as pbio
from ecode import EcodeError
from morph import MorphError

SUGGESTED = "did you mean '(.*?)'"


@dataclass(frozen=True)
class Hint:
    """A mistake and its remedy.

    Attributes:
        call: takes `wrong` first, and then the remedy.
        pattern: finds the remedy in the error or the warning; if it has groups, the last one is the remedy.
        expected: what `call` returns for the remedy.
        remedy: a template over the groups of the pattern, for hints that leave a part to the user.
        given: writes the files that `call` needs.
    """

    call: Callable
    pattern: str
    expected: object
    wrong: object = ""
    remedy: str = ""
    given: Callable = lambda: None

    def __str__(self):
        return re.sub(r"\\\w|\W+", " ", self.pattern).strip()

    def follow(self, caplog):
        """The result of the remedy, which must also end the warning."""
        self.given()
        caplog.clear()
        try:
            self.call(self.wrong)
            text = "\n".join(caplog.messages)
        except (pbio.PbioError, MorphError, EcodeError) as error:
            text = str(error)
        found = re.search(self.pattern, text.split("hint: ", 1)[-1]) or re.search(self.pattern, text)
        assert found, text
        warnings = {warning for warning in caplog.messages if found[0] in warning}
        caplog.clear()
        result = self.call(found.expand(self.remedy) if self.remedy else found[found.re.groups])
        assert warnings.isdisjoint(caplog.messages), warnings
        return result


def to_options(text):
    """The options in a text such as `resync=True and mode="PERMISSIVE"`, or `resync=true and mode=PERMISSIVE`."""
    pairs = (option.split("=", 1) for option in re.split(r" (?:and|with) (?=\w+=)", text) if option)
    return {name: to_value(value) for name, value in pairs}


def to_value(text):
    """The value of a literal of Python. Any other text is a value as Spark takes it."""
    try:
        return ast.literal_eval(text) if text.startswith(('"', "[", "{", "True", "False")) else text
    except ValueError, SyntaxError:
        return text


def find_first_remedy(error):
    """The options that the first remedy of an error's hint spells out."""
    remedy = re.search(r"hint: (.*)", str(error))[1].split("; ")[0]
    return to_options(re.split(r" or (?=\w+=)", re.search(r"\w+=.*", remedy)[0])[0])


def put(type_, *rows, path="in/1.ffs"):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    with pbio.open_writer(path, type_, checksums=False) as writer:
        writer.write(list(rows))


def read(text="", path="in", **options):
    return pbio.read_arrow(path, **options | to_options(text)).to_pydict()


def measured(unit):
    return {"r": {"x": {"type": "float64", "units": unit}}}


def evaluating(call, **names):
    """Adapts a call to a remedy that is an expression of Python over the names."""
    return lambda code: call(eval(code, names))
