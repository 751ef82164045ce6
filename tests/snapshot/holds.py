#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Nothing deletes a held snapshot."""
import support

import harness
import schema

HELD = "Snapshot kept is held"


def names(site):
    return site.json("list")["snapshots"]


def commands_are_refused(test, site):
    site.take("other", "v")
    site.here.gluster("volume", "stop", "v")
    for line in "delete kept", "delete volume v", "delete all", "restore kept":
        site.refuses("snapshot " + line, HELD)
    site.refuses("volume delete v", "as it has 2 snapshots")
    site.refuses("snapshot hold missing", "does not exist")
    test.equal(names(site), ["kept", "other"], "a refused command deletes nothing")
    site.snapshot("restore", "other")
    site.here.gluster("volume", "start", "v")
    listed = site.json("list")
    test.equal(schema.schema_errors("gluster", listed), [], "JSON")
    test.equal([row["held"] for row in listed["details"]], [True], "another's restore keeps it")
    test.check("Held  " in site.snapshot("info", "kept"), "info shows the hold")


def auto_delete_takes_the_next_oldest(test, site):
    site.snapshot("config", "snap-max-hard-limit", "2", "snap-max-soft-limit", "100")
    site.snapshot("config", "auto-delete", "enable")
    for name in "a", "b":
        site.take(name, "v")
    test.equal(names(site), ["kept", "b"], "the limit is kept")
    site.snapshot("hold", "b")
    site.refuses("snapshot create c v", "maximum limit of 2")
    site.snapshot("release", "b")
    site.take("c", "v")
    test.equal(names(site), ["kept", "c"], "a released one goes")
    site.snapshot("config", "auto-delete", "disable")
    site.snapshot("config", "snap-max-hard-limit", "256")
    site.snapshot("delete", "c")


def a_schedule_keeps_its_count_beside_a_held_one(test, site):
    seen = set()

    def has_taken(count):
        seen.update(names(site)[1:])
        return len(seen) >= count

    site.snapshot("schedule", "v", "often", "every", "1s", "keep", "100")
    site.await_true(lambda: has_taken(1), "the schedule runs")
    site.snapshot("hold", first := min(seen))
    site.snapshot("schedule", "v", "often", "every", "1s", "keep", "2")
    site.await_true(lambda: has_taken(5) and len(names(site)) == 4, "it deletes the others")
    site.snapshot("schedule", "v", "often", "off")
    test.equal(names(site)[:2], ["kept", first], "the held ones stay")


def a_server_that_is_down_learns_of_the_hold(test, site):
    site.snapshot("release", "kept")
    site.pool[2].kill()
    site.snapshot("hold", "kept")
    site.pool[2].start()
    site.await_pool()
    site.await_true(lambda: HELD in site.pool[2].try_gluster("snapshot", "delete", "kept").text,
                    "it refuses too")
    with open(site.open("kept", "v").dir + "/file", "rb") as file:
        test.equal(file.read(), b"good", "the snapshot's data")


def main(test):
    site = support.Site(test, 3)
    site.volume("v", "distribute 1")
    mount = site.mount("v")
    support.write_synced(mount.dir + "/file", b"good")
    mount.umount()
    site.take("kept", "v")
    site.snapshot("hold", "kept")
    for case in (commands_are_refused, auto_delete_takes_the_next_oldest,
                 a_schedule_keeps_its_count_beside_a_held_one,
                 a_server_that_is_down_learns_of_the_hold):
        with test.step(case.__name__.replace("_", " "), limit=120):
            case(test, site)


if __name__ == "__main__":
    harness.main(main, __doc__)
