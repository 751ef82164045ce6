#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Only a command that names a protection loosens it."""
import os
import pathlib
import sys

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import clinic as clinics
import harness
import sites
import support
from support import SECRET


def check_closed(test, site, volume, when):
    test.equal([site.may_read(site.near, volume), site.may_read(site.near, volume, as_user=True),
                site.may_read(site.here, volume, as_user=True), site.may_read(site.far, volume)],
               [True, False, False, False], f"near, its user, a server's user and far, {when}")


def a_reset_and_a_group_keep_them(test, site):
    site.create("v", options={"server.manage-gids": "on", "auth.reject": "10.79.0.99"})
    site.gluster("volume allow v " + site.near.address)
    os.makedirs(site.here.work + "/groups", exist_ok=True)
    harness.write_text(site.here.work + "/groups/lax", "auth.allow=*\nserver.allow-insecure=on\n"
                       "auth.any-user=*\nserver.manage-gids=off\nperformance.io-cache=off\n")
    for line in "reset v", "reset v all force", "set v group lax":
        site.gluster("volume " + line)
        check_closed(test, site, "v", "after " + line)
    info = site.gluster("volume info v")
    for option in "server.manage-gids: on", "auth.reject: 10.79.0.99", "performance.io-cache: off":
        test.check(option in info, option)
    test.check("any host" in site.here.try_gluster("volume", "reset", "v", "auth.allow").text and
               site.may_read(site.far, "v"), "a reset that names the option opens it, and says so")
    finding = site.see("VOLUME_OPEN", "degraded", "v")
    site.gluster("volume allow v all")
    site.await_gone(finding)


def snapshots_have_the_present_rules(test, site):
    site.create("w")
    site.gluster(f"volume allow w {site.far.address} any-user")
    site.gluster("snapshot create old w no-timestamp force")
    site.gluster("snapshot activate old")
    test.check(site.may_read(site.far, "/snaps/old/w"), "a snapshot admits the volume's hosts")
    held = site.pool.mount("/snaps/old/w", on=site.far)
    site.gluster("volume disallow w " + site.far.address)
    site.gluster("volume allow w " + site.near.address)
    test.await_true(lambda: harness.errno_of(pathlib.Path(held.dir, "secret").read_text),
                    "a mounted snapshot follows")
    held.umount()
    check_closed(test, site, "/snaps/old/w", "in a snapshot")
    site.gluster("snapshot clone cloned old")
    site.gluster("volume start cloned")
    check_closed(test, site, "cloned", "in a clone")
    site.gluster("volume stop w")
    site.gluster("snapshot restore old")
    site.gluster("volume start w")
    check_closed(test, site, "w", "after a restore")


def a_recovered_volume_keeps_them(test, site):
    brick, = site.create("lost").bricks
    site.gluster("volume allow lost " + site.near.address)
    site.delete("lost")
    site.gluster("volume recover " + brick.name + " force")
    site.gluster("volume start lost")
    check_closed(test, site, "lost", "after a recovery")


def a_secondary_needs_no_step_and_stays_closed(test, site):
    site.create("primary")
    other = sites.Site(site.pool, 30)
    brick, = other.create("copy")
    session = other.session("primary", "copy")
    session.command("create", "push-pem")
    session.command("start")
    copied = pathlib.Path(brick.dir, "secret")
    test.await_true(lambda: copied.exists() and copied.read_text() == SECRET, "the file arrives")
    test.equal([site.may_read(host, "copy", server=other.server.name)
                for host in (other.server, site.here, site.far)], [True, False, False],
               "its own server, the primary's and a stranger")
    session.command("stop")


CASES = [a_reset_and_a_group_keep_them, snapshots_have_the_present_rules,
         a_recovered_volume_keeps_them, a_secondary_needs_no_step_and_stays_closed]

if __name__ == "__main__":
    harness.main(lambda test: support.Site(test, 1).run_cases(CASES), __doc__,
                 clinics.add_arguments)
