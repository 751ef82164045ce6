#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The web console in Chromium, on a pool whose third server is cut off and then healed."""
import os
import pathlib
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import browser
import cluster
import harness
import monitoring
import power

URL = "http://127.0.0.1:24080/"
OPTION_VALUE = '"><script>window.broken=1</script><b id="injected">&amp;'
FILE_NAME = '<img id="injected" src=x onerror="window.broken=1">&lt;.txt'
PAGES = {"overview": "The pool is", "servers": "Servers", "volumes": "Volumes",
         "volumes/vms": "vms", "clients": "Clients", "jobs": "Jobs", "events": "Events"}
LIMIT_S = 400


def section(name):
    return f'section[aria-label="{name}"] '


def go(page, name):
    page.evaluate(f"location.hash = '#/{name}'")
    page.await_text("h1", PAGES[name])


def healthy(test, page, link):
    page.open(URL)
    page.await_text("h1", "Sign in")
    page.open(link)
    page.await_text("h1", "The pool is healthy")
    test.equal(page.evaluate("location.hash"), "#/", "the token leaves the address")
    page.await_text(".tile", "Servers", "3 of 3 up")
    page.await_text(".tile", "Bricks", "3 of 3 up")
    page.await_text(section("Volumes") + "tr", "vms", "Healthy", "replica 3", "Tolerates 1 failure")
    page.await_text(".event", "Volume vms was started.")
    test.equal(page.texts(section("Needs attention")), [], "no problems")
    go(page, "clients")
    page.await_text("tr", cluster.NETWORK + "254", "vms", "FUSE mount", "3 of 3")


def charts(test, page, mount):
    def shows_writes():
        pathlib.Path(mount.dir, "disk.img").write_bytes(bytes(512 << 10))
        legends = page.texts(".legend")
        return (legends and re.search(r"Write: [\d.]+ [KM]iB/s", legends[0]) and
                re.search(r"Write: [\d.]+ [µm]?s", legends[1]))

    go(page, "overview")
    page.await_true(shows_writes, "the charts show throughput and latency")
    page.await_text(".legend", "Used", "Size", "iB")
    test.check(page.evaluate("document.querySelector('.line.series2').getAttribute('d')"),
               "the line of writes is drawn")
    go(page, "clients")
    page.await_text("td[data-label=Written]", "MiB")
    go(page, "overview")


def keyboard(test, page):
    def tab_to(selector):
        for _ in range(40):
            page.press("Tab")
            if page.evaluate(f"document.activeElement.matches({selector!r})"):
                return
        raise harness.Failed(f"Tab does not reach {selector}")

    def background():
        return page.evaluate("getComputedStyle(document.body).backgroundColor")

    tab_to('main a[href="#/volumes/vms"]')
    page.press("Enter")
    page.await_text("h1", "vms")
    page.await_text(".legend", "Read")
    tab_to(".plot")
    page.press("ArrowLeft")
    updated = page.texts(".pool-status p")
    page.await_true(lambda: page.texts(".pool-status p") != updated, "the page refreshes")
    test.equal(page.evaluate("document.activeElement.getAttribute('aria-valuenow')"), "118",
               "an arrow key moves the chart's cursor, and a refresh keeps it and the focus")
    light = background()
    page.emulate(1360, 900, "dark")
    dark = background()
    test.check(dark != light, "the system's dark theme applies")
    tab_to('[data-action="theme"]')
    for expected in light, dark, dark:
        page.press("Enter")
        test.equal(background(), expected, "the button overrides it")


def cut_off(test, page, pool, mount):
    pool.cut(pool[2])
    pathlib.Path(mount.dir, FILE_NAME).write_bytes(b"written while s3 is cut off")
    go(page, "overview")
    page.await_text("h1", "The pool is degraded")
    page.await_text(section("Needs attention") + "li", "SERVER_UNREACHABLE", "s3")
    page.await_text(".tile", "Bricks", "2 of 3 up")
    page.await_text(".progress", "Heal of vms", "Waiting")
    page.await_text(".event", "SERVER_UNREACHABLE", "s3")
    go(page, "servers")
    page.await_text(section("s3") + ".card-head", "Unreachable")
    go(page, "volumes/vms")
    page.await_text(".brick.critical", "s3", "Unreachable")
    page.await_text(".set-name", "No redundancy")


def markup_stays_text(test, page):
    go(page, "volumes/vms")
    page.await_text(section("Files to heal") + "td", "/" + FILE_NAME)
    page.await_text(section("Options") + "td", OPTION_VALUE)
    test.equal(page.texts("#injected"), [], "elements made from names")
    go(page, "jobs")
    page.await_text("tr", "heal", "vms", "Waiting", "brick s3:")
    go(page, "events")
    page.await_text(".event", OPTION_VALUE)
    test.equal(page.texts("#injected"), [], "elements made from events")
    test.equal(page.evaluate("window.broken"), None, "scripts run from names")


def layouts(test, page):
    for name in PAGES:
        go(page, name)
        if name == "volumes/vms":
            page.await_text(section("Files to heal") + "td", FILE_NAME)
        for width in 320, 900, 1360:
            page.emulate(width, 900, "light")
            test.equal(page.evaluate("document.documentElement.scrollWidth"), width,
                       f"{name} fits a screen of {width} pixels")


def recovers(page, pool):
    pool.reconnect()
    go(page, "overview")
    page.await_text("h1", "The pool is healthy")
    page.await_text(".event", "SERVER_UNREACHABLE", "Resolved")
    pool[0].glusterd.stop()
    page.await_text("[role=alert]", "glusterd is not responding")
    pool[0].start()
    page.await_true(lambda: not page.texts("[role=alert]"), "the console returns with glusterd")


def rebalance(page, pool):
    pool.create("spread", "distribute 2")
    pool[0].gluster("volume", "rebalance", "spread", "start")
    page.evaluate("location.hash = '#/volumes/spread'")
    page.await_text(".progress", "Rebalance of spread", "Completed", "100%", "0 files moved")


def snapshots_and_quota(test, page, pool):
    directory = pathlib.Path(pool.mount("spread").dir, FILE_NAME)
    directory.mkdir()
    (directory / "file").write_bytes(bytes(1 << 20))
    pool[0].gluster("volume", "quota", "spread", "enable")
    pool[0].gluster("volume", "quota", "spread", "limit-usage", "/" + FILE_NAME, "1MB")
    pool[0].gluster("snapshot", "create", "monday", "spread", "no-timestamp", "force")
    page.await_text(section("Snapshots") + "tr", "monday")
    page.await_text(section("Snapshots"), "The latest of 1; the limit is 256")
    page.await_text(section("Quota") + "tr", "/" + FILE_NAME, "Full", "1 MiB of 1 MiB")
    test.equal(page.texts("#injected"), [], "elements made from a limit's path")
    for width in 320, 1360:
        page.emulate(width, 900, "light")
        test.equal(page.evaluate("document.documentElement.scrollWidth"), width,
                   f"the cards fit a screen of {width} pixels")


def bitrot_and_geo_replication(page, pool):
    for words in "enable", "scrub ondemand":
        pool[0].gluster("volume", "bitrot", "spread", *words.split())
    page.await_text(section("Bitrot"), "Damaged files", "Repaired blocks")
    page.await_true(lambda: re.search(r"\d:\d\d", page.texts(section("Bitrot") + "td")[0]),
                    "the time of the scrub")
    for words in "create force", "start":
        pool[0].gluster("volume", "geo-replication", "spread", "s2::copy", *words.split())
    page.await_text(section("Geo-replication") + "tr", "s2::copy", "Faulty", "Unknown")


def recovery_points(page, pool):
    pool.create("sent", bricks=[power.Disk(pool[0], 320).brick("b")])
    pool[0].gluster("volume", "geo-replication", "sent", "s2::far", "create")
    page.evaluate("location.hash = '#/volumes/sent'")
    page.await_text(section("Recovery points") + "tr", "s2::far", "None yet", "5 min")


def disks(page, pool):
    pool[0].gluster("pool", "add-disk", "s1:" + pool[0].dir, "zone", "rack1")
    go(page, "overview")
    page.await_text(section("Disks") + "tr", pool[0].dir, "Up", "rack1", "256 MiB")


def signs_in(test, page, pool):
    cert, key = monitoring.certificate(test, "DNS:s1")
    said = pool[0].gluster("console", "start", "listen", "s1:24443", "cert", cert, "key", key)
    url, token = re.search(r"(https://\S+)#token=(\w+)", said).groups()
    page.call("Security.setIgnoreCertificateErrors", ignore=True)
    page.open(url)
    for typed, selector, expected in (("wrong ✓", "[role=alert]", "not valid"),
                                      (token, "h1", "The pool is")):
        page.await_text("h1", "Sign in")
        page.evaluate("document.querySelector('input').select()")
        page.call("Input.insertText", text=typed)
        page.press("Enter")
        page.await_text(selector, expected)


def story(test):
    pool = cluster.Cluster(test)
    for server in pool.servers:     # a host that is short of space would make the pool degraded
        test.run(["mount", "-t", "tmpfs", "-o", "size=256m", "bricks", server.dir])
    pool.create("vms", "replica 3", {"user.note": OPTION_VALUE})
    mount = pool.mount("vms")
    link = re.search(r"http://\S+", pool[0].gluster("console", "start"))[0]
    page = browser.Browser(test, pool[0])
    with test.step("a healthy pool", LIMIT_S):
        healthy(test, page, link)
    with test.step("charts", LIMIT_S):
        charts(test, page, mount)
    with test.step("keyboard and themes", LIMIT_S):
        keyboard(test, page)
    with test.step("a server is cut off", LIMIT_S):
        cut_off(test, page, pool, mount)
    with test.step("names that contain HTML", LIMIT_S):
        markup_stays_text(test, page)
    with test.step("narrow screens", LIMIT_S):
        layouts(test, page)
    with test.step("recovery", LIMIT_S):
        recovers(page, pool)
    with test.step("rebalance", LIMIT_S):
        rebalance(page, pool)
    with test.step("snapshots and quota", LIMIT_S):
        snapshots_and_quota(test, page, pool)
    with test.step("bitrot and geo-replication", LIMIT_S):
        bitrot_and_geo_replication(page, pool)
        recovery_points(page, pool)
    with test.step("disks", LIMIT_S):
        disks(page, pool)
    with test.step("TLS and the token", LIMIT_S):
        signs_in(test, page, pool)
    test.equal(page.errors, [], "exceptions and violations of the security policy")
    page.close()


harness.main(story, __doc__)
