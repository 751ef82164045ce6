#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The site of `make docs` has no broken link, and its search works from files without a network."""
import os
import pathlib
import re
import sys
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import browser
import cluster
import harness

MAKE_SITE = str(pathlib.Path(__file__).resolve().parents[2] / "packaging/site/make-site")


def links_lead_somewhere(test, site):
    pages = {str(path): path.read_text() for path in pathlib.Path(site).rglob("*.html")}
    test.require(site + "/guide/index.html" in pages, "the site has the guide")
    broken = []
    for path, text in pages.items():
        for tag, url in re.findall(r'<(\w+) [^>]*?(?:href|src)="([^"]*)"', text):
            if tag == "a" and url.startswith(("http:", "https:")):
                continue
            name, _, anchor = url.partition("#")
            target = os.path.normpath(f"{path}/../{name}") if name else path
            if not os.path.isfile(target) or anchor and f'id="{anchor}"' not in pages[target]:
                broken.append((path.removeprefix(site), url))
    test.equal(broken, [], "broken links and remote resources")
    test.equal([path for path, text in pages.items() if re.search(r"(?m)^\|---|^```", text)], [],
               "pages with Markdown that was not rendered")


def search_finds_sections(test, site):
    page = browser.Browser(test, cluster.Host(test, "client", harness.ADDRESS))
    for text, title in (("replace a disk", "Replacing a disk or server"),
                        ("Wrong brick type: transport", "Error messages: volume create")):
        page.open(f"file://{site}/search.html?q={urllib.parse.quote(text)}")
        page.await_text("article:nth-of-type(-n+5) a", title)
    test.equal(page.errors, [], "errors in the browser")
    page.close()


def other_files_are_kept(test):
    notes = pathlib.Path(test.fresh_dir("other"), "notes")
    notes.touch()
    test.run([MAKE_SITE, str(notes.parent)], ok=(1,))
    test.check(notes.exists(), "a directory that is not the site is left alone")


def main(test):
    site = test.fresh_dir("site")
    test.run([MAKE_SITE, site], limit=300)
    links_lead_somewhere(test, site)
    search_finds_sections(test, site)
    other_files_are_kept(test)


if __name__ == "__main__":
    harness.main(main, __doc__)
