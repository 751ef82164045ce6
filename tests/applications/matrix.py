# SPDX-License-Identifier: LGPL-2.1-or-later
"""Twelve configurations that contain every pair of the choices that sites make, and two more with
the trash."""
import collections
import itertools

LAYOUTS = {
    "single": "distribute 1",
    "replica": "replica 3",
    "arbiter": "replica 3 arbiter 1",
    "distributed": "2 x replica 3",
    "virt": "replica 3",
    "dispersed": "disperse 6 redundancy 2",
}
# Each layout comes twice. Its letter says which of the two has the choice.
CHOICES = {
    "subdirectory": "bbbaab",
    "same_host":    "abbbaa",
    "user":         "ababab",
    "tls":          "bbabba",
    "quota":        "abaabb",
    "bitrot":       "bbaabb",
    "journal":      "bbabab",
    "snapshot":     "bbbaba",
}
Configuration = collections.namedtuple("Configuration", ["name", "layout", *CHOICES])
CONFIGURATIONS = [
    Configuration(f"{layout}-{letter}", layout, *(row[index] == letter for row in CHOICES.values()))
    for letter in "ab" for index, layout in enumerate(LAYOUTS)]
CONFIGURATIONS += [one._replace(name="trash-" + one.layout)
                   for one in CONFIGURATIONS if one.name in ("virt-a", "distributed-b")]


def title(configuration):
    return " ".join([configuration.name, *(one for one in CHOICES if getattr(configuration, one))])


def missing_pairs():
    values = {"layout": LAYOUTS, **dict.fromkeys(CHOICES, (False, True))}
    return [(first, second, pair) for first, second in itertools.combinations(values, 2)
            for pair in itertools.product(values[first], values[second])
            if pair not in {(getattr(one, first), getattr(one, second)) for one in CONFIGURATIONS}]
