# SPDX-License-Identifier: LGPL-2.1-or-later
"""--only 'first|second': the cases of a program that run.

The harness fails a run in which an alternative matched no case. Otherwise a renamed case would
silently drop out of the parts that select it.
"""
import argparse
import re


class Selection:
    def __init__(self, text):
        try:
            self.patterns = [re.compile(part) for part in text.split("|")] if text else []
        except re.error as error:
            raise argparse.ArgumentTypeError(f"'{error.pattern}': {error}") from error
        self.unmatched = {pattern.pattern for pattern in self.patterns}

    def takes(self, name):
        matched = {pattern.pattern for pattern in self.patterns if pattern.search(name)}
        self.unmatched -= matched
        return bool(matched) or not self.patterns


def add_argument(parser):
    parser.add_argument("--only", type=Selection, default="", metavar="A|B",
                        help="regular expressions for the names of the cases; each must match one")
