# SPDX-License-Identifier: LGPL-2.1-or-later
"""Compares the fragments of a dispersed file byte for byte, without the product's decoder.

Brick i stores a polynomial's value at i + 1 (docs/spec/disk.md, 5.2), so the first k fragments
determine the others."""
CHUNK_BYTES, PLANES, POLYNOMIAL = 512, 8, 0x11d
PLANE_BITS = 8 * CHUNK_BYTES // PLANES


def product(a, b):
    result = 0
    while b:
        result ^= a if b & 1 else 0
        a, b = (a << 1) ^ (POLYNOMIAL if a & 0x80 else 0), b >> 1
    return result


def weight(index, count, point):
    """Of one of the first `count` fragments in the value at that point, by Lagrange's formula."""
    above = below = 1
    for other in set(range(1, count + 1)) - {index + 1}:
        above, below = product(above, point ^ other), product(below, (index + 1) ^ other)
    return next(factor for factor in range(256) if product(factor, below) == above)


def planes_of(fragment):
    whole, chunks = int.from_bytes(fragment, "little"), -(-len(fragment) // CHUNK_BYTES)
    first = (b"\xff" * (PLANE_BITS // 8)).ljust(CHUNK_BYTES, b"\0")
    mask = int.from_bytes(first * chunks, "little")
    return [whole >> (plane * PLANE_BITS) & mask for plane in range(PLANES)]


def agree(fragments, data_count):
    """Whether any `data_count` of these fragments, in the order of their bricks, decode alike."""
    if len(set(map(len, fragments))) > 1:
        return False
    known = [planes_of(fragment) for fragment in fragments[:data_count]]
    for point in range(data_count + 1, len(fragments) + 1):
        expected = [0] * PLANES
        for index, planes in enumerate(known):
            factor = weight(index, data_count, point)
            for source, plane in enumerate(planes):
                targets = product(factor, 1 << source)
                for target in range(PLANES):
                    expected[target] ^= plane if targets >> target & 1 else 0
        if expected != planes_of(fragments[point - 1]):
            return False
    return True
