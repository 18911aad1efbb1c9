"""Archives that are not read, recognised so that their bytes never pass for records."""

from __future__ import annotations

import re
from collections.abc import Callable
from io import BytesIO

from pbio_spark.storage.codecs import codec_of_frame
from pbio_spark.storage.compressed import decompressed

_HEAD, _BLOCK = 264, 1 << 20
"""How many bytes have the signatures, and how many a codec may need for its first byte."""
UNPACK = "unpack it first; single files that zstd, lz4, gzip, bzip2 or xz compressed once need no unpacking"

_SIGNATURES = {
    "7z": rb"7z\xbc\xaf\x27\x1c",
    "ZIP": rb"PK\x03\x04[\x0a-\x3f]\0..[\0-\x63]\0",
    "RAR": rb"Rar!\x1a\x07",
    "tar": rb".{257}ustar(\x000|  )",
    "legacy LZ4": rb"\x02\x21\x4c\x18",
    "lzma": rb"\x5d\0\0..\xff{8}\0",
    "lzip": rb"LZIP\x01",
    "lzop": rb"\x89LZO\0\r\n",
    "Snappy": rb"\xff\x06\0\0sNaPpY|\x82SNAPPY\0",
    "compress, .Z": rb"\x1f\x9d\x90",
}
_ANY_SIGNATURE = re.compile(b"|".join(_SIGNATURES.values()), re.DOTALL)
_WITH_SUFFIX = {
    ".lzma": ("lzma", rb"."),
    ".z": ("compress, .Z", rb"\x1f[\x9d\x1e]"),
    ".lz4": ("Hadoop's LZ4", rb"\0(?!\0{3})...\0(?!\0{3})..."),
    ".snappy": ("Snappy", rb"."),
    ".br": ("Brotli", rb"."),
    **dict.fromkeys((".deflate", ".zz", ".zlib"), ("zlib", rb".")),
}
"""Archives that begin as records may, by their suffixes."""


def name_archive(read: Callable[[int], bytes], name: str, *, is_decompressed: bool = False) -> str | None:
    """The kind of archive that a file is; None if it is none.

    Args:
        read: gives so many of its first bytes, which a codec has already decompressed or not.
    """
    head = read(_HEAD)
    signatures = list(_SIGNATURES.items()) if _ANY_SIGNATURE.match(head) else []
    if not is_decompressed and (suffix := f".{name.lower().rpartition('.')[2]}") in _WITH_SUFFIX and "." in name:
        signatures.append(_WITH_SUFFIX[suffix])
    for kind, signature in signatures:
        if re.match(signature, head, re.DOTALL):
            return kind
    codec = codec_of_frame(head) if len(head) > 8 else None
    if codec is not None and decompressed(inner := BytesIO(read(_BLOCK)), "") is not inner:
        return f"{codec.name} inside a compressed file" if is_decompressed else codec.name
    return None
