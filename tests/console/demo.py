#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""`make demo-cluster CONSOLE=PORT` keeps a pool running whose console can be reached outside."""
import json
import os
import re
import signal
import subprocess
import sys
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import harness

DEMO = os.path.join(os.path.dirname(__file__), "..", "..", "bench", "demo_cluster.py")
LINK = re.compile(r"(http://[^#]+)#token=(\w+)")


def story(test):
    def status():
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as reply:
            return json.load(reply)["report"]["status"]

    with test.step("the demo", 600), subprocess.Popen(
            [sys.executable, DEMO, "--console", "0"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            text=True, bufsize=1, start_new_session=True) as demo:
        try:
            link = next(filter(None, map(LINK.search, demo.stdout)))
            request = urllib.request.Request(link[1] + "api/pool",
                                             headers={"Authorization": "Bearer " + link[2]})
            test.require(any("Press Enter" in line for line in demo.stdout), "it keeps running")
            for expected in "healthy", "degraded", "healthy":
                test.await_true(lambda: status() == expected, "it is " + expected)
                demo.stdin.write("\n")
        finally:
            os.killpg(demo.pid, signal.SIGINT)
        test.check("stopped by signal" in demo.stdout.read(), "Ctrl-C ends it")


harness.main(story, __doc__)
