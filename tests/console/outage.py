#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The web console in Chromium, while a pool with several volumes and users loses servers."""
import os
import re
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "top"))
import loads
from loads import BIN, DAEMON, LIMIT_S, running

import browser
import cluster
import harness
import monitoring
import placing

URL = "http://127.0.0.1:24080/"
PROBLEMS = 'section[aria-label="Needs attention"] li'
LOAD = 'section[aria-label="Load"] '
UNITS = {"B": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30}
# The texts in table cells that have a line break inside a word.
BROKEN_WORDS = """[...document.querySelectorAll('td, td > a')].flatMap(cell => [...cell.childNodes])
    .filter(node => node.nodeType === Node.TEXT_NODE)
    .flatMap(node => [...node.data.matchAll(/[a-z]+/g)].filter(word => {
        const range = new Range();
        range.setStart(node, word.index);
        range.setEnd(node, word.index + word[0].length);
        return range.getClientRects().length > 1;
    }).map(word => word[0]))"""


def go(page, address, title):
    page.evaluate(f"location.hash = '#/{address}'")
    page.await_text("h1", title)


def box(page, selector):
    return page.evaluate(f"document.querySelector({selector!r}).getBoundingClientRect().toJSON()")


def keep_pictures(test, page, name):
    if not test.args.pictures:
        return
    for width, height in (390, 1500), (1280, 900):
        page.emulate(width, height, "light")
        page.screenshot(f"{test.args.pictures}/{name}-{width}.png")


def sign_in(page, text):
    page.await_text("h1", "Sign in")
    page.evaluate("document.querySelector('input').select()")
    page.call("Input.insertText", text=text)
    page.press("Enter")


def start_console(server):
    return re.search(r"http://\S+", server.gluster("console", "start"))[0]


def a_copied_link_opens_its_page(page, server):
    link = start_console(server)
    page.open(URL + "#/top?by=users")
    sign_in(page, link)
    page.await_text(".choosers a[aria-current]", "User")
    for user, volume in ("daemon", "vms"), ("bin", "home"):
        page.await_text(LOAD + "tr", user, volume)


def a_changed_token_is_asked_for(test, page, server):
    server.gluster("console", "stop")
    link = start_console(server)
    page.await_text("[role=alert]", "not valid")
    test.check("daemon" not in page.texts("body")[0], "nothing is shown meanwhile")
    page.open(link)
    page.await_text(LOAD + "tr", "daemon")
    test.equal(page.evaluate("location.hash"), "#/top?by=users", "the page is the same")


def a_failed_request_is_shown(test, page):
    go(page, "top?volume=nope", "Top")
    page.await_text("[role=alert]", "no such volume")
    test.check("Measuring" not in page.texts("main")[0], "it does not claim to measure")
    go(page, "overview", "The pool is")
    page.await_text(".legend", "Read")
    page.call("Network.enable")
    page.call("Network.setBlockedURLs", urls=["*range=1h*"])
    go(page, "overview?range=1h", "The pool is")
    page.await_text("[role=alert]", "The request failed")
    test.equal(page.texts(".legend"), [], "charts of the earlier period")
    page.call("Network.setBlockedURLs", urls=[])
    page.await_text(".legend", "Read")
    test.equal(page.texts("[role=alert]"), [], "the error goes when the request works")


def top_keeps_its_history(test, page):
    def points():
        return page.evaluate("document.querySelector('.line.limit')?.getAttribute('d')"
                             ".match(/,/g).length") or 0

    go(page, "top", "Top")
    page.await_true(lambda: points() >= 5, "the plot grows")
    go(page, "top?volume=home", "Top")
    page.await_true(lambda: "daemon" not in page.texts("main")[0] and points(), "only that volume")
    go(page, "top", "Top")
    page.await_text(LOAD + "tr", "daemon")
    test.check(points() >= 5, "the plot has its earlier points")
    test.check("self-heal" not in page.texts("main")[0], "no heal is listed on a healthy pool")


def top_names_first_on_a_phone(test, page):
    page.emulate(390, 800, "light")
    test.check("daemon@" in page.texts(LOAD + "td")[0], "a row begins with who it is")
    test.check(box(page, LOAD + "td")["bottom"] < min(800, box(page, ".plot")["top"]),
               "that is on the first screen, above the plots")
    page.emulate(1280, 900, "light")
    keep_pictures(test, page, "top")


def focus_outlives_its_row(test, page, directory):
    waits = 'section[aria-label="Waiting for locks"] '
    loads.lock_file(directory)
    with running(loads.locking, directory), running(loads.locking, directory, BIN):
        page.await_text(waits + "tr", "bin@", "root@", "/locked")
        test.check(page.texts(waits + "td.number") != ["0 s"], "the wait has a length")
        page.evaluate(f"document.querySelector({waits + 'a'!r}).focus()")
    page.await_true(lambda: not page.texts(waits), "the wait ends")
    test.equal(page.evaluate("document.activeElement.id"), "main", "what has the focus")


def written(page):
    go(page, "clients", "Clients")
    number, unit = page.texts("td[data-label=Written]")[-1].split()
    return float(number) * UNITS[unit]


def one_server_is_one_problem(test, page, pool, server):
    totals = [written(page)]
    pool.cut(server)
    page.await_true(lambda: totals.append(written(page)) or page.texts("td .badge"),
                    "the clients lack a brick")
    test.check(totals[0] > 0 and totals + [written(page)] == sorted(totals + [written(page)]),
               f"a client's total never shrinks: {totals}")
    go(page, "overview", "The pool is degraded")
    page.await_text(PROBLEMS, "cannot survive another failure", "It will be rebuilt")
    page.await_text(".banner", "1 problem needs")
    text, = page.texts(PROBLEMS)
    test.check(re.match(r"Volume .*systemctl start.*cannot be undone.*gluster pool repair", text),
               "the risk, the fix, the warning and the last resort, in this order: " + text)
    test.check(box(page, PROBLEMS + " .text")["bottom"] < 300, "the risk is at the top")
    test.check(not {"Zone", "Class"} & set(page.texts("th")), "no empty columns")
    test.check("Last resort: gluster pool repair" in pool[0].try_gluster("health").text,
               "gluster health offers the same")
    keep_pictures(test, page, "overview")
    go(page, "jobs", "Jobs")
    page.await_text("tr", "repair", "Waiting")
    test.equal(page.evaluate(BROKEN_WORDS), [], "broken words")
    keep_pictures(test, page, "jobs")


def top_holds_still(test, page):
    go(page, "top", "Top")
    page.await_text(LOAD + "tbody tr:first-child", "daemon@")
    firsts, colours = set(), set()
    for _ in range(24):
        firsts.add(page.texts(LOAD + "td")[0])
        colours.update(page.evaluate("[...document.querySelectorAll('.legend li')].map(item => "
                                     "item.className + ' ' + item.firstChild.data)"))
        time.sleep(0.5)
    test.equal(len(firsts), 1, f"first rows: {firsts}")
    test.equal(len(colours), len({one.split(" ", 1)[1] for one in colours}),
               f"one colour for each name: {colours}")


def a_second_server_is_critical(test, page, pool, server):
    pool.cut(server)
    go(page, "overview", "The pool is critical")
    test.check("SET_UNAVAILABLE" in page.texts(PROBLEMS)[0], "the worst comes first")
    test.equal(page.texts(".last-resort"), [], "no repair is offered without a source")
    page.await_text("tr", "vms", "Critical", "Unavailable")
    keep_pictures(test, page, "critical")


def the_events_have_ends(test, page, pool, server):
    pool.reconnect()
    go(page, "overview", "The pool is healthy")
    monitoring.await_event(test, pool[0], code="HEAL_COMPLETED", volume="vms")
    go(page, "events", "Events")
    for parts in (("HEAL_STARTED", "vms"), ("HEAL_COMPLETED", "vms"),
                  ("SERVER_UNREACHABLE", server.name, "It was:")):
        page.await_text(".event", *parts)
    page.await_true(lambda: not page.texts(".event .toned:is(.warning, .critical)"),
                    "no event looks like an open problem")
    keep_pictures(test, page, "events")
    test.check("SERVER_UNREACHABLE" in pool[0].gluster("events", "volume", "vms"),
               "a volume's events have its server's outage")
    go(page, "volumes/vms", "vms")
    page.await_text(".brick", "Whole disk: ")
    keep_pictures(test, page, "volume")


def every_task_of_a_plan_ends(test, pool):
    pool[0].gluster("pool", "balance")
    placing.await_plan(pool[0])
    codes = [event["code"] for event in monitoring.events(pool[0])]
    test.check(0 < codes.count("TASK_STARTED") ==
               codes.count("TASK_ENDED") + codes.count("TASK_COMPLETED"), f"one end each: {codes}")


def add_disk(server):
    path = server.dir + "/disk1"
    os.mkdir(path)
    server.test.run(["mount", "-t", "tmpfs", "-o", "size=900m", "disk", path])
    server.gluster("pool", "add-disk", f"{server.name}:{path}")


def story(test):
    pool = cluster.Cluster(test, 4)
    for server in pool.servers[:3]:
        add_disk(server)
    for name in "home", "vms":
        pool[0].gluster("volume", "create", name, "replica", "3", "auto")
        pool[0].gluster("volume", "start", name)
    add_disk(pool[3])
    home, vms = (loads.home(pool.mount(name), "work") for name in ("home", "vms"))
    page = browser.Browser(test, pool[0])
    with running(loads.writing(0.05, 256 << 10), vms, DAEMON), \
            running(loads.writing(0.3), home, BIN):
        with test.step("signing in", LIMIT_S):
            a_copied_link_opens_its_page(page, pool[0])
            a_changed_token_is_asked_for(test, page, pool[0])
        with test.step("failed requests", LIMIT_S):
            a_failed_request_is_shown(test, page)
        with test.step("top", LIMIT_S):
            top_keeps_its_history(test, page)
            top_names_first_on_a_phone(test, page)
            focus_outlives_its_row(test, page, home)
        with test.step("one server is cut off", LIMIT_S):
            one_server_is_one_problem(test, page, pool, pool[2])
            top_holds_still(test, page)
    with test.step("two are cut off", LIMIT_S):
        a_second_server_is_critical(test, page, pool, pool[1])
    with test.step("afterwards", LIMIT_S):
        the_events_have_ends(test, page, pool, pool[2])
    with test.step("a balance", LIMIT_S):
        every_task_of_a_plan_ends(test, pool)
    test.equal(page.errors, [], "exceptions and violations of the security policy")
    page.close()


def add_arguments(parser):
    parser.add_argument("--pictures", metavar="DIRECTORY", help="keep screenshots there")


harness.main(story, __doc__, add_arguments)
