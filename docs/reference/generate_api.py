"""docs/reference/api.md: what `import pbio_spark as pbio` gives, from signatures and docstrings."""

from __future__ import annotations

import inspect
import re
import textwrap
import types
from functools import cached_property
from operator import attrgetter

import pbio_spark as pbio
from docs.reference.api_examples import EXAMPLES

GROUPS = {
    "Record types": (
        *("record", "parse_record", "record_to_json", "Record", "Struct", "Field", "Array", "Pointer", "Ref", "Notes"),
        *("INT8", "INT16", "INT32", "INT64", "UINT8", "UINT16", "UINT32", "UINT64", "FLOAT32", "FLOAT64"),
        *("CHAR", "BOOLEAN", "ENUMERATION", "STRING"),
    ),
    "Formats": ("Format", "evolve", "Machine", "MACHINES", "FolderStore", "MemoryStore", "formats_to_graph"),
    "Records and files without Spark": (
        *("encode", "decode", "read", "read_arrow", "read_batches", "read_formats", "open_writer", "RecordWriter"),
        *("scan", "LazyTable", "write"),
        *("FileWriter", "read_bp5", "read_bp5_batches"),
    ),
    "Spark": ("spark_session", "register", "from_pbio", "to_pbio", "schema_of_pbio", "format_id_of", "dispatch"),
    "Kafka": ("KafkaStore", "PbioSerializer", "PbioDeserializer"),
    "Event channels": (
        *("ChannelSpace", "Channel", "Submission", "Columns", "Subscription", "Event", "Position"),
        *("Modulator", "EagerSubscription", "Source", "DerivationReport", "DerivationVersion"),
        "derivations_to_arrow",
        *("NotDeliveredError", "Sender", "NotStoredError"),
    ),
    "Live channels": (*("LiveSubscription", "Gap", "Recording", "LiveTcp"),),
    "Gateways": ("GridProducer", "GridConsumer", "GridEvent", "ThinGateway", "ThinSender", "ThinSettings"),
    "Exploring formats": ("describe", "FormatDescription", "explore"),
    "Errors, tests": ("CodedError", "PbioError", "testing"),
}
"""The names in the order of the page; together they are `pbio_spark.__all__`."""

MADE_BY_OTHERS = (
    *(pbio.Sender, pbio.LiveSubscription, pbio.Gap, pbio.Recording),
    *(pbio.Format, pbio.ChannelSpace, pbio.Channel, pbio.Subscription, pbio.EagerSubscription, pbio.Event),
    *(pbio.RecordWriter, pbio.DerivationReport, pbio.DerivationVersion, pbio.GridConsumer, pbio.GridEvent),
    *(pbio.FormatDescription, pbio.CodedError),
)
"""Classes that no program calls."""

INTERNAL = {
    "Record": "subrecord flattened",
    "Struct": "like null_bits null_marks controls",
    "Notes": "null_bit null_items",
    "Format": "float_format body_version is_called verify_id layouts struct is_variant_struct is_recursive",
    "Machine": "float_format",
    "KafkaStore": "place",
    "ChannelSpace": "folder history publisher preparer is_there live derived_format attach publish_to find",
    "Columns": "names",
    "Modulator": "is_shared output_format to_derivation",
    "Source": "holder granted",
    "LiveTcp": "keys endpoint",
    "ThinGateway": "start stop serve compile is_ready",
    "PbioError": "at",
}
"""By class, the members that only this package uses. They keep working, but the page leaves them out."""

COMMON = [name for calls in EXAMPLES.values() for name in calls]

_CITATION = re.compile(r" \((?:spec/ffs\.md |design\.md )?(?:decision )?\d+(?:\.\d+)?\)")


def api() -> str:
    """The page."""
    missing = set(pbio.__all__) ^ {name for names in GROUPS.values() for name in names}
    assert not missing, f"docs/reference/generate_api.py and pbio_spark.__all__ differ in {missing}"
    lines = [
        "# Python API",
        "",
        "`import pbio_spark as pbio` gives all of these names. The calls that most programs use come first. Their",
        "examples continue one another, and run in an empty folder. [The other names](#record-types) follow in short;",
        "`help(pbio.NAME)` shows their arguments and errors. The data source has a page of [options](options.md).",
        "",
        "| task | calls |",
        "| --- | --- |",
        *(f"| {title} | {', '.join(map(_link, calls))} |" for title, calls in EXAMPLES.items()),
        "",
        "[`ecode`](../code.md#e-code) has E-code itself, and [`morph`](../internals/maxmatch.md) has MaxMatch.",
    ]
    for title, calls in EXAMPLES.items():
        lines += ["", f"## {title}"]
        for name, example in calls.items():
            lines += ["", *_common_entry(name, example)]
    for title, names in GROUPS.items():
        lines += ["", f"## {title}"]
        if above := [name for name in names if name in COMMON]:
            lines += ["", f"See also {', '.join(map(_link, above))}."]
        constants = [name for name in names if name.isupper()]
        for name in names:
            if name not in (*constants, *COMMON):
                lines += ["", *_entry(name)]
        if constants:
            lines += ["", f"Constants: `{'`, `'.join(constants)}`"]
    return "\n".join(lines) + "\n"


def _link(name: str) -> str:
    return f"[`{name}`](#{name.replace('.', '').lower()})"


def _common_entry(name: str, example: str) -> list[str]:
    """The signature, what the call does, its example, and every argument."""
    call = attrgetter(name)(pbio)
    summary, *details = _prose(call)
    described = {
        argument: (names, meaning) for names, meaning in _section(call, "Args") for argument in names.split(", ")
    }
    own = [argument for argument in inspect.signature(call).parameters if argument != "self"]
    if inspect.getfullargspec(inspect.unwrap(call)).varkw not in (None, *described):
        own = [*own[:-1], *described]  # its keywords are described one by one
    assert set(own) <= set(described), f"the docstring of {name} lacks {set(own) - set(described)}"
    rows = dict(described[argument] for argument in own)
    return [
        *(f"### `{name}`", "", f"`{name.rpartition('.')[2]}{_signature(call)}`", "", summary, ""),
        *("```pycon", textwrap.dedent(example).strip(), "```", "", "| argument | meaning |", "| --- | --- |"),
        *(f"| `{names.replace(', ', '`, `')}` | {_sentence(names, text)} |" for names, text in rows.items()),
        *(line for paragraph in details for line in ("", paragraph)),
    ]


def _sentence(argument: str, meaning: str) -> str:
    """In a docstring, "of the file" goes on from the name of the argument."""
    return f"The {argument} {meaning}" if meaning.startswith("of ") else meaning[0].upper() + meaning[1:]


def _entry(name: str) -> list[str]:
    value = getattr(pbio, name)
    if isinstance(value, types.ModuleType):
        members = [(member, getattr(value, member)) for member in value.__all__]
        rooms = [f"`{member}`" for member, held in members if isinstance(held, types.ModuleType)]
        listed = [f"- `{member}{_signature(held)}`: {_paragraph(held)}" for member, held in members if callable(held)]
        return [f"### `{name}`", "", _paragraph(value), "", *listed, *rooms]
    call = ["", f"`{name}{signature}`"] if (signature := _signature(value)) else []
    members = _members(name, value) if isinstance(value, type) else []
    return [f"### `{name}`", *call, "", _paragraph(value), *(["", *members] if members else [])]


def _members(name: str, cls: type) -> list[str]:
    """The attributes and methods of a class, without the internal ones."""
    items = {names: f"`{names.replace(', ', '`, `')}`: {meaning}" for names, meaning in _section(cls, "Attributes")}
    for member, held in vars(cls).items():
        if member.startswith("_") or not (summary := _paragraph(held)):
            continue
        if f"{name}.{member}" in COMMON:
            items[member] = _link(f"{name}.{member}")
        elif isinstance(held, property | cached_property):
            items[member] = f"`{member}`: {summary}"
        elif callable(getattr(cls, member)):
            items[member] = f"`{member}{_signature(getattr(cls, member))}`: {summary}"
    internal = set(INTERNAL.get(name, "").split())
    assert internal <= set(items), f"{name} has no {internal - set(items)}"
    return [f"- {item}" for member, item in items.items() if member not in internal]


def _signature(value: object) -> str:
    """The signature without the types, which `help` shows."""
    if isinstance(value, type) and issubclass(value, Exception):
        return ""
    if value in MADE_BY_OTHERS:
        return ""
    try:
        signature = inspect.signature(value)  # type: ignore[arg-type]
    except TypeError, ValueError:
        return ""
    shown = [
        parameter.replace(annotation=inspect.Parameter.empty)
        for parameter in signature.parameters.values()
        if parameter.name not in ("self", "cls") and not parameter.name.startswith("_")
    ]
    text = str(signature.replace(parameters=shown, return_annotation=inspect.Signature.empty))
    text = re.sub(r"=(Notes|Columns)\((?:[^()]|\(\))*\)", "=...", text).replace("datetime.timedelta", "timedelta")
    return re.sub(r"<[^<>]*>|\w+\(\)", "...", text) if "<" in text else text


def _section(value: object, title: str) -> list[tuple[str, str]]:
    """The names and descriptions in a section of a docstring, such as "Args"."""
    section = (inspect.getdoc(value) or "").partition(f"\n{title}:\n")[2].partition("\n\n")[0]
    return [
        (names, _one_line(meaning))
        for names, meaning in re.findall(r"^    (\w[\w, ]*): (.*(?:\n     .*)*)", section, re.MULTILINE)
    ]


def _prose(call: object) -> list[str]:
    """The paragraphs of a docstring, without its arguments and examples."""
    paragraphs = (inspect.getdoc(call) or "").split("\n\n")
    kept = (_one_line(text) for text in paragraphs if not text.startswith(("Args:", ">>>")))
    sentences = (re.sub(r"(?:^Raises: )?\b(\w+Error): ", r"Raises `\1`: ", text) for text in kept)
    return [re.sub(r"\b(?:PBIO|MORPH)_[A-Z0-9_]+", r"`\g<0>`", text) for text in sentences]


def _one_line(text: str) -> str:
    """Without the citations of specifications, and with links for the paths of pages."""
    line = _CITATION.sub("", " ".join(text.split()))
    return re.sub(r"\bdocs/([\w/-]+)\.md", lambda page: f"[{page[1].rpartition('/')[2]}](../{page[1]}.md)", line)


def _paragraph(value: object) -> str:
    """The first paragraph of the docstring of what is documented, as one line."""
    held = value.__func__ if isinstance(value, classmethod | staticmethod) else value
    if isinstance(held, type) and held.__doc__ and held.__doc__.startswith(f"{held.__name__}("):
        return ""  # what dataclasses write
    said = (
        inspect.getdoc(held)
        if isinstance(held, type | types.FunctionType | types.ModuleType | property | cached_property)
        else None
    )
    first, _, rest = (said or "").partition("\n\n")
    if first.endswith(":") and isinstance(held, types.ModuleType):
        first += " " + rest.partition("\n\n")[0]
    return _one_line(first)
