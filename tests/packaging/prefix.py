#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""An installation writes nothing outside its prefix. Only /usr implies /etc and /var."""
import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..")


def story(test):
    build = test.fresh_dir("build")
    # The first is the Makefile's default; `make install PREFIX=...` then reconfigures.
    for prefix, inside in (("/usr", ("/usr/", "/etc/", "/var/lib/glusterd/")),
                           ("/usr/local", ("/usr/local/",)), ("/opt/mortar", ("/opt/mortar/",))):
        with test.step(prefix, limit=600):
            again = ["--reconfigure"] if os.listdir(build) else []
            test.run(["meson", "setup", *again, "--prefix=" + prefix, "-Dtests=false", build, ROOT],
                     limit=600)
            with open(build + "/meson-info/intro-installed.json", encoding="utf-8") as data:
                paths = json.load(data).values()
            test.check(any(path.endswith("nbdkit-gluster-plugin.so") for path in paths),
                       "the nbdkit plug-in is installed")
            test.equal([path for path in paths if not path.startswith(inside)], [], "outside")


harness.main(story, __doc__)
