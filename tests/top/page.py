#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The console's page of `gluster top` in Chromium: the token, rows, plots, and names with HTML."""
import re

import loads
from loads import BIN, DAEMON, LIMIT_S, home, running

import browser
import cluster
import harness
import netns

URL = "http://127.0.0.1:24080/"
NAME = b'<img id="injected" src=x onerror="window.broken=1">\x1b\xff\xe2\x80\xae'
SHOWN = r'/<img id="injected" src=x onerror="window.broken=1">\u{1b}\xff\u{202e}'
FIRST_ROW = 'section[aria-label="Load"] tbody tr:first-child'


def token_is_needed(test, page, server):
    for path in "/api/top", "/api/top?volume=v":
        for headers in {}, {"Authorization": "Bearer " + "0" * 40}:
            test.equal(netns.fetch(server, 24080, path, headers)[0], 403, f"{path} {headers}")
    page.open(URL + "#/top")
    page.await_text("h1", "Sign in")
    test.check("daemon" not in page.texts("main")[0], "no user is named")


def rows_and_plots(test, page, token, pid):
    page.evaluate(f"location.hash = '#token={token}'")
    page.await_text("h1", "Top")
    page.await_text(FIRST_ROW, loads.HOST, "daemon", str(pid), SHOWN)
    page.await_text('section[aria-label="Waiting for locks"] tr', "bin@", "root@", "/locked")
    page.await_text(".legend li", f"daemon@{loads.HOST} (pid {pid}): ")
    page.await_true(lambda: re.search(r"L[\d.,]+ [\d.,]+ ", page.evaluate(
        "document.querySelector('path.line').getAttribute('d')")), "a line of three points")
    for label in "Directory", "Waiting", "v":
        page.evaluate("[...document.querySelectorAll('.choosers a')]"
                      f".find(link => link.textContent === '{label}').click()")
        page.await_text(".choosers a[aria-current]", label)
    test.equal(page.evaluate("location.hash"), "#/top?by=directories&sort=waiting&volume=v",
               "the address keeps the choices")
    page.await_text(".legend li", "v:" + SHOWN)
    for width in 320, 900, 1360:
        page.emulate(width, 900, "light")
        test.equal(page.evaluate("document.documentElement.scrollWidth"), width,
                   f"it fits a screen of {width} pixels")
    test.equal((page.texts("#injected"), page.evaluate("window.broken"), page.errors),
               ([], None, []), "elements, scripts and errors from names")


def story(test):
    pool = cluster.Cluster(test, 1)
    pool.create("v")
    directory = home(pool.mount("v"), NAME)
    loads.lock_file(directory)
    token = re.search(r"#token=(\w+)", pool[0].gluster("console", "start"))[1]
    page = browser.Browser(test, pool[0])
    with running(loads.writing(0.05), directory, DAEMON) as pid, \
            running(loads.locking, directory), running(loads.locking, directory, BIN):
        with test.step("without the token", LIMIT_S):
            token_is_needed(test, page, pool[0])
        with test.step("rows and plots", LIMIT_S):
            rows_and_plots(test, page, token, pid)
    page.close()


harness.main(story, __doc__)
