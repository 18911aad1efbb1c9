"""Names and notes are any text. In C they must be identifiers and comments, and nothing else."""

from __future__ import annotations

import re
import unicodedata

from pbio_spark.connectors.c_sender.library import MACROS, TYPES
from pbio_spark.formats.layout import unused_name

_RESERVED = frozenset(
    """
    alignas alignof and and_eq asm auto bitand bitor bool break case catch char char8_t char16_t char32_t class co_await
    co_return co_yield compl concept const const_cast consteval constexpr constinit continue decltype default delete do
    double dynamic_cast else enum explicit export extern false float for friend goto if inline int long mutable
    namespace new noexcept not not_eq nullptr operator or or_eq private protected public register reinterpret_cast
    requires restrict return short signed sizeof static static_assert static_cast struct switch template this
    thread_local throw true try typedef typeid typename typeof typeof_unqual union unsigned using virtual void volatile
    wchar_t while xor xor_eq
    BUFSIZ EOF FILE NULL errno i386 linux offsetof ptrdiff_t size_t sparc stderr stdin stdout sun unix
    """.split()  # noqa: SIM905
)
"""The keywords of C and C++, and the macros and types that compilers or the included headers define."""
_OF_HEADERS = re.compile(
    r"u?int\w*_t|(U?INT\w*|SIZE|PTRDIFF|WCHAR|FILENAME|FOPEN|TMP)_(MIN|MAX)|SEEK_...|(?i:pbio(_\w*)?)"
)


def identifier(name: str, taken: set[str], *, is_type: bool = False) -> str:
    """The name as an identifier that is not taken yet, and now is. That of a type avoids the library's types too.

    >>> taken = set()
    >>> [identifier(name, taken) for name in ("load", "unit price", "unit-price", "class", "2nd", "größe", "*/")]
    ['load', 'unit_price', 'unit_price_2', 'class_', 'f_2nd', 'groe', 'f_']
    """
    plain = unicodedata.normalize("NFKD", name).encode("ascii", "ignore").decode()
    word = "_".join(re.findall(r"\w+", plain))
    if not re.match(r"[A-Za-z]|_[a-z0-9]", word):
        word = "f_" + word.lstrip("_")
    is_reserved = word in _RESERVED or word in MACROS or (is_type and word in TYPES) or _OF_HEADERS.fullmatch(word)
    word = unused_name(word + "_" if is_reserved else word, taken)
    taken.add(word)
    return word


def comment(text: str) -> str:
    r"""A comment of one line.

    >>> print(comment("m/s */ 5°\n??/"))
    /* m/s * / 5° ? ?/ */
    """
    shown = "".join(sign if sign.isprintable() else " " for sign in text)
    return "/* " + re.sub(r"(?<=\*)(?=/)|(?<=/)(?=\*)|(?<=\?)(?=\?)", " ", shown) + " */"
