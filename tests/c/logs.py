"""A framed log in the manner of u-blox receivers, and the options that read it."""

import struct

from pyubx2 import calc_checksum

HEADER = """#include <stdint.h>
#pragma pack(1)
struct head { uint8_t a, b, group, id; uint16_t size; };
struct position { struct head head; uint32_t time; int32_t lon, lat, height; };
struct satellite { uint8_t number; uint16_t quality : 3, used : 1, : 12; };
struct sky { struct head head; uint32_t time; struct satellite satellites[]; };
struct note { struct head head; char text[]; };
"""
FRAMES = {"cFrame": "head", "cSync": "a == 0xB5 && b == 0x62", "cLength": "size + 8", "cTag": "group * 256 + id"}
UBX = {"cHeader": HEADER, "cStruct": '{"258": "position", "0x135": "sky", "1028": "note"}', **FRAMES}


def framed(tag, payload):
    checked = tag.to_bytes(2) + len(payload).to_bytes(2, "little") + payload
    return b"\xb5\x62" + checked + calc_checksum(checked)


def position(n):
    return framed(258, struct.pack("<Iiii", n, -n, n, 7))


def sky(n):
    return framed(0x135, struct.pack("<I", n) + b"".join(struct.pack("<BH", k, k % 16) for k in range(n % 5)))


def ubx_log(epochs, first=0):
    """For each epoch a position, the sky, and a record of another tag."""
    return b"".join(position(n) + sky(n) + framed(999, bytes(n % 7)) for n in range(first, first + epochs))
