#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Prints what is generated from the registry of private names.

    keys.py keys.def header|rules|page
"""
import dataclasses
import fnmatch
import os
import re
import sys
from collections.abc import Iterator

COPIERS = ("heal", "migrate", "journal", "georep")
GENERATED = "Generated from src/fop/keys.def by keys.py."
COPIER_COLUMNS = "Healed | Migrated | Journaled | Geo-replicated"
# For each kind of section: the heading, the introduction and the columns of its part of the page.
PARTS = {
    "key": ("Keys", "Keys of the handshake and of xdata, virtual xattrs, and lock domains.",
            "Key | Meaning"),
    "ipc": ("IPC operations", "The values of the IPC procedure's `op`.", "Number | Name | Meaning"),
    "xattr": ("Extended attributes", "Those that only Mortar stores.",
              f"Name | {COPIER_COLUMNS} | Meaning"),
    "rule": ("Which xattrs are copied",
             "Other xattrs of `user.`, `trusted.` and `security.`, and ACLs, are always copied. "
             "A change of the size\nof a sharded or dispersed file is journaled as one of data.",
             f"Pattern | {COPIER_COLUMNS} | Reason"),
    "file": ("Files on a brick", "Paths are relative to the brick's root.", "Path | Contents"),
}


@dataclasses.dataclass
class Row:
    name: str
    value: str
    text: str


@dataclasses.dataclass
class Section:
    kind: str
    enum: str
    title: str
    rows: list[Row]


def rows_of(sections: list[Section], *kinds: str) -> list[Row]:
    return [row for section in sections if section.kind in kinds for row in section.rows]


def exclusions(rule: Row) -> list[str]:
    if rule.value == "none":
        return []
    return list(COPIERS) if rule.value == "all" else rule.value.split(",")


def validate(sections: list[Section]) -> None:
    rows = rows_of(sections, "key", "ipc", "xattr", "file")
    words = [row.value for row in rows] + [row.name for row in rows if row.name != "-"]
    for word in words:
        if words.count(word) > 1:
            raise ValueError(f"{word} is listed twice")
    for rule in rows_of(sections, "rule"):
        if rule.name.count("*") > 1 or not set(exclusions(rule)) <= set(COPIERS):
            raise ValueError(f"the rule for {rule.name} is invalid")
    for row in rows_of(sections, "xattr"):
        if not has_rule(sections, row.value):
            raise ValueError(f"no rule covers {row.value}, so it would be copied like a user's")


def parse(text: str) -> list[Section]:
    sections: list[Section] = []
    for line in re.sub(r"\n +", " ", text).splitlines():
        heading = re.fullmatch(r"\[(\w+) ?(\w*)\] ?(.*)", line)
        if not line or line.startswith("#"):
            continue
        if heading and heading[1] in PARTS:
            sections.append(Section(heading[1], heading[2], heading[3], []))
        elif sections and not heading and len(line.split()) >= 3:
            sections[-1].rows.append(Row(*line.split(None, 2)))
        else:
            raise ValueError(f"neither a section nor a row with a description: {line}")
    validate(sections)
    return sections


def has_rule(sections: list[Section], name: str) -> bool:
    return any(fnmatch.fnmatchcase(name, rule.name) for rule in rows_of(sections, "rule"))


def excluded_from(sections: list[Section], name: str) -> set[str]:
    return {copier for rule in rows_of(sections, "rule") if fnmatch.fnmatchcase(name, rule.name)
            for copier in exclusions(rule)}


def header(sections: list[Section]) -> Iterator[str]:
    yield f"/* {GENERATED} */\n#pragma once\n"
    for section in sections:
        if section.kind == "ipc":
            yield f"\nenum {section.enum} {{"
            yield from (f"    {row.name} = {row.value}," for row in section.rows)
            yield "};"
    # Last, so that a new name moves no line of the preprocessed header, and ccache still hits.
    yield ""
    for row in rows_of(sections, "key", "xattr", "file"):
        if row.name != "-":
            yield f'#define {row.name} "{os.path.basename(row.value)}"'


def rules(sections: list[Section]) -> Iterator[str]:
    yield f"/* {GENERATED} */"
    for rule in rows_of(sections, "rule"):
        prefix, star, suffix = rule.name.partition("*")
        ending = f'"{suffix}"' if star else "NULL"
        mask = " | ".join("COPIER_" + copier.upper() for copier in exclusions(rule)) or "0"
        yield f'{{ "{prefix}", {len(prefix)}, {ending}, {mask} }},'


def cells(sections: list[Section], kind: str, row: Row) -> list[str]:
    name = row.name if kind == "rule" else row.value
    middle = [row.name] if kind == "ipc" else []
    if kind in ("xattr", "rule"):
        middle = ["no" if copier in excluded_from(sections, name) else "yes" for copier in COPIERS]
    return [f"`{name}`", *middle, row.text]


def page(sections: list[Section]) -> Iterator[str]:
    yield f"# Mortar's keys, xattrs, IPC numbers and files\n\n{GENERATED}"
    for kind, (heading, introduction, columns) in PARTS.items():
        yield f"\n## {heading}\n\n{introduction}"
        for section in (one for one in sections if one.kind == kind):
            if section.title:
                yield f"\n### {section.title}"
            yield f"\n| {columns} |\n|" + "---|" * (columns.count("|") + 1)
            yield from (f"| {' | '.join(cells(sections, kind, row))} |" for row in section.rows)


def main() -> None:
    outputs = {"header": header, "rules": rules, "page": page}
    if len(sys.argv) != 3 or sys.argv[2] not in outputs:
        sys.exit(__doc__)
    try:
        with open(sys.argv[1], encoding="utf-8") as file:
            print("\n".join(outputs[sys.argv[2]](parse(file.read()))))
    except (OSError, ValueError) as error:
        sys.exit(f"{sys.argv[1]}: {error}")


if __name__ == "__main__":
    main()
