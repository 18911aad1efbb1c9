"""Takes from a hint the options that it spells out, as a user would paste them."""

import ast
import json
import re
from contextlib import suppress

_ID = re.compile(r"\b[0-9a-f]{24}\b")
_OPTION = re.compile(r"\b(\w+)=")
_WORD = re.compile(r"[\w@]+")
_NULL_COLUMNS = re.compile(r" and null columns for ((?:'\w+'(?:, )?)+)")
_JOINTS = (" and ", " with ", ", and ")


def list_remedies(message, job):
    """List the sets of options that the hint of an error offers to a job. `strict` is never among them."""
    hint = message.partition("hint: ")[2]
    completed = dict.fromkeys(hint.replace("{...}", json.dumps(changes)) for changes in job.list_changes())
    remedies = [remedy for text in completed for remedy in _find_options(text, job.options)]
    remedies += [{option: id_} for id_ in _ID.findall(hint) for option in job.version_options]
    remedies += [remedy | {"drops_tags": True} for remedy in remedies if "drop the metadata" in hint]
    remedies += job.list_own_remedies(hint)
    return [remedy for place, remedy in enumerate(remedies) if remedy not in remedies[:place]]


def _find_options(hint, names):
    remedies = []
    end = 0
    while found := _OPTION.search(hint, end):
        is_joined = hint[end : found.start()] in _JOINTS
        value, end = _parse_value(hint, found.end())
        if value is not None and found[1] in names:
            remedies += [remedies[-1] | {found[1]: value}] if is_joined and remedies else []
            remedies.append({found[1]: value})
            if added := _NULL_COLUMNS.match(hint, end):
                remedies[-1]["null_columns"] = re.findall(r"\w+", added[1])
    return remedies


def _parse_value(hint, start):
    """Return the literal or the word that begins at a place, or None; and where it ends."""
    if word := _WORD.match(hint, start):
        return word[0], word.end()
    for closing in re.finditer(r"[\]}\"']", hint[start:]):
        end = start + closing.end()
        for parse in (json.loads, ast.literal_eval):
            with suppress(ValueError, SyntaxError):
                return parse(hint[start:end]), end
    return None, start
