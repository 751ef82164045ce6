#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The manual is short, its messages exist, and no help text calls a documented command missing.

A message is code in the first column of a table of messages, or any other code that reads like
a sentence. Write `...` for its variable parts, or use the guide's example names.
"""
import errno
import os
import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGES = [*ROOT.glob("docs/guide/*.md"), *ROOT.glob("docs/reference/*.md"),
         ROOT / "docs/releases.md", ROOT / "docs/scale.md"]
WORDS_MAX = {"guide": 20_000, "reference": 35_000}      # as `wc -w` counts them
SENTENCE = re.compile(r"^[A-Z][a-z]+ [A-Za-z]|(?<!\S)(the|is|are|not|no|cannot|has|have|of|and) ")
VARIABLE = re.compile(r"\.\.\.|\S*[/\d]\S*|\b(?:data|nosuch|N|PATH|REASON)\b|: ")
# Of mount, mount.nfs, QEMU, Linux and GlusterFS.
FOREIGN = {"unknown filesystem type 'glusterfs'", "umount: target is busy",
           "requested NFS version or transport protocol is not supported",
           "rpc.statd is not running but is required for remote locking",
           'Failed to get "write" lock', "Another transaction is in progress"}


def source_text():
    """The strings of the C code, with adjacent ones joined, then scripts and errno's texts."""
    texts = [os.strerror(number) for number in errno.errorcode]
    for path in ROOT.glob("src/**/*.[ch]"):
        tokens = re.findall(r"""/\*.*?\*/|'(?:\\.|[^'])'|((?:"(?:\\.|[^"\\\n])*"[\s\\]*)+)""",
                            path.read_text(), re.S)
        texts += [re.sub(r'(?<!\\)"(\s[\s\\]*)?', "", one).replace('\\"', '"') for one in tokens]
    for pattern in "scripts/*", "src/**/*.def", "integrations/**/*.pm":
        texts += [path.read_text() for path in ROOT.glob(pattern) if path.is_file()]
    return "\n".join(texts)


def code_spans(text):
    prose = re.sub(r"(?ms)^ *```.*?^ *```", "", text)
    return {" ".join(span.split()) for span in re.findall(r"`([^`]+)`", prose)}


def messages(text):
    found = set(filter(SENTENCE.search, code_spans(text)))
    for table in re.findall(r"(?m)^\| Message.*\n((?:\|.*\n)+)", text):
        found |= code_spans("\n".join(row.split("|")[1] for row in table.splitlines()))
    return found - FOREIGN


def quoted_messages_exist():
    source = source_text()
    for page in PAGES:
        for message in messages(page.read_text()):
            missing = [part for part in VARIABLE.split(message) if part.strip() not in source]
            yield not missing, f"{page.relative_to(ROOT)}: no source has {missing} of `{message}`"


def help_calls_no_documented_command_missing():
    manual = "".join(page.read_text() for page in PAGES)
    table = (ROOT / "src/cli/table.c").read_text()
    rows = re.findall(r'\{ (?:\.pattern = )?"([a-z:\- ]+)(.*?) \},\n', table, re.S)
    yield len(rows) > 50, "the table of commands is not recognized"
    for words, rest in rows:
        command = "gluster " + words.strip().removesuffix(" help")
        if re.search(r"not (in this version|implemented|supported)", rest):
            yield command not in manual, f"the help calls `{command}` missing"


def index_lists_every_page():
    index = (ROOT / "docs/guide/index.md").read_text()
    for page in ROOT.glob("docs/guide/*.md"):
        yield page.name == "index.md" or f"({page.name})" in index, f"the index lacks {page.name}"


def the_manual_stays_short():
    for folder, most in WORDS_MAX.items():
        words = sum(len(page.read_text().split()) for page in ROOT.glob(f"docs/{folder}/*.md"))
        yield 0 < words <= most, f"docs/{folder} has {words} words, and may have {most}"


def chart_shows_the_benchmarks():
    drawn = subprocess.check_output([sys.executable, ROOT / "bench/readme_chart.py"])
    yield drawn == (ROOT / "docs/speed.svg").read_bytes(), "run bench/readme_chart.py again"


def main():
    results = [*quoted_messages_exist(), *help_calls_no_documented_command_missing(),
               *index_lists_every_page(), *the_manual_stays_short(), *chart_shows_the_benchmarks()]
    failures = [text for is_true, text in results if not is_true]
    print(*failures, f"{len(results) - len(failures)} passed, {len(failures)} failed", sep="\n")
    return bool(failures)


if __name__ == "__main__":
    sys.exit(main())
