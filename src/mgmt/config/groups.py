#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Makes the table of profiles, for `gluster volume set VOLUME group NAME`, from the files that are
installed.
usage: groups.py FILE.. OUTPUT.h"""
import json
import os
import sys


def main():
    with open(sys.argv[-1], "w", encoding="utf-8") as out:
        out.write("/* Name and text of each profile: made by groups.py from packaging/groups. */\n")
        for path in sys.argv[1:-1]:
            with open(path, encoding="utf-8") as lines:
                text = "\n".join("      " + json.dumps(line) for line in lines)
            out.write('    { "groups/%s",\n%s },\n' % (os.path.basename(path), text))


if __name__ == "__main__":
    main()
