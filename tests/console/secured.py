#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The web console shows keys and floating addresses."""
import json
import os
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import browser
import cluster
import harness


def shows(test, page, name, selector, *texts):
    page.evaluate(f"location.hash = '#/{name}'")
    page.await_text(selector, *texts)
    for width in 320, 900, 1360:
        page.emulate(width, 900, "light")
        test.equal(page.evaluate("document.documentElement.scrollWidth"), width,
                   f"{name} fits a screen of {width} pixels")


def story(test):
    pool = cluster.Cluster(test, 2)
    here, floating = pool[0], cluster.NETWORK + "100/24"
    pool.create("web", options={"nfs.disable": "off"})
    pool.mount("web")
    pool.mount("web", on=here)
    here.gluster("pool", "add-address", floating)
    console = json.loads(here.gluster("console", "start", "--json"))
    page = browser.Browser(test, here)
    page.open(f"{console['url']}#token={console['token']}")
    with test.step("an open pool", 300):
        page.await_text("h1", "The pool is")
        shows(test, page, "overview", ".badge", "No keys are needed")
        shows(test, page, "servers", "tr", floating, "Up")
        address, = json.loads(here.try_gluster("health", "--json").text)["addresses"]
        page.await_text('td[data-label="Held by"]', address["server"])
    with test.step("while it is being secured", 300):
        here.gluster("pool", "secure")
        shows(test, page, "clients", "tr", pool.client.address, "No key")
        page.await_text(".badge", "Keys are not enforced")
        test.run([cluster.program("ours", "gluster-join"), "s1",
                  cluster.invite(here, "webshop", "web")])
        shows(test, page, "volumes/web", "tr", pool.client.address, "webshop")
    with test.step("with enforced keys", 300):
        test.await_true(lambda: here.try_gluster("pool", "secure", "enforce").status == 0, "keys")
        shows(test, page, "clients", ".badge", "Keys are enforced")
        page.await_text("tr", here.address, "A server")
    test.equal(page.errors, [], "exceptions and violations of the security policy")
    page.close()


harness.main(story, __doc__)
