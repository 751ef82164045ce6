#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Disaster drills between two replicated sites on a slow link. Programs write, something fails at a
random moment, and the secondary is promoted. It must equal its recovery point and one instant of
the primary, and each program's files must check clean. The sites then change roles."""
import contextlib
import pathlib
import random
import re
import subprocess
import threading
import time

from twins import make_twins, twin_sites
from drill_programs import PROGRAMS, Ledger, command
from pairs import clinics, harness, trees
import power

LIMIT_S = 300
FAULTS = ("cut", "kill of the primary", "kill of the secondary", "power cut of the primary",
          "power cut of the secondary")


def limit_ssh(server, mbit):
    server.run(["sh", "-ec", f"""
        tc qdisc del dev eth0 root 2>/dev/null || true
        tc qdisc add dev eth0 root handle 1: htb
        tc class add dev eth0 parent 1: classid 1:1 htb rate {mbit}mbit quantum 1500
        tc filter add dev eth0 parent 1: protocol ip u32 match ip dport 22 0xffff flowid 1:1"""])


def is_settled(twin):
    def ask(*words):
        return twin.server.try_gluster("volume", words[0], twin.name, *words[1:]).text

    return (ask("heal", "info").count("Number of entries: 0") == len(twin.bricks)
            and "in progress" not in ask("rebalance", "status"))


class Drills:
    def __init__(self, test):
        self.test, self.choice, self.clinic = test, random.Random(test.seed), twin_sites(test)
        self.primary, self.secondary = make_twins(self.clinic, "v", ("replica 3", "replica 3"))
        self.primary.mount(["--acl"])
        for program in PROGRAMS.values():
            test.run(command(self.primary.root, program.create), limit=LIMIT_S)
        self.ledger = Ledger(test.seed, pathlib.Path(test.fresh_dir("model"), "ledger"),
                             self.primary.root / "ledger")
        self.primary.session.command("create", "push-pem")
        self.primary.session.command("config", "point-interval", "1s")
        self.primary.session.command("start")
        self.primary.session.checkpoint()

    @contextlib.contextmanager
    def writers(self):
        root, is_over = self.primary.root, threading.Event()
        ledger = threading.Thread(target=self.ledger.write, args=(root / "ledger", is_over))
        with contextlib.ExitStack() as stack:
            running = {name: stack.enter_context(subprocess.Popen(
                command(root, program.write, self.choice.randrange(30000)),
                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
                for name, program in PROGRAMS.items()}
            ledger.start()
            try:
                yield running
            finally:
                is_over.set()
                self.primary.mounted.kill9()
                for process in running.values():
                    process.kill()
                ledger.join()
        self.test.run(["umount", "-l", str(root)], ok=None)

    def await_point(self):
        """The secondary's newest point is from after this call."""
        def newest_s():
            with self.secondary.observed():
                return self.clinic.report()["volumes"][0]["recoveryPoints"][0]["time"] or 0

        now = time.time()
        self.test.await_true(lambda: newest_s() > now,
                             lambda: self.primary.session.command("status", "detail"), LIMIT_S, 1)

    def disturb(self, kind):
        twin = self.primary
        if kind == "heal":
            brick = self.choice.choice(twin.bricks)
            clinics.unplug_disk(brick)
            time.sleep(self.choice.uniform(1, 3))
            clinics.plug_disk(brick)
            twin.volume("start", "force")
        elif kind == "balance":
            if len(twin.bricks) == 3:
                twin.bricks += [twin.disk.brick(f"added-{number}") for number in range(3)]
                twin.volume("add-brick", *(brick.name for brick in twin.bricks[3:]), "force")
            twin.volume("rebalance", "start", "force")
        elif kind == "verify":  # against the primary's own snapshot
            time.sleep(3)
            twin.session.command("verify")
        if kind == "nothing" or (kind != "verify" and self.choice.random() < 0.7):
            time.sleep(2)
            self.await_point()

    def revive(self, twin, fault):
        if "power" in fault:
            power.restore([twin.disk])
        else:
            twin.server.start()
        self.clinic.site.listen(twin.server)
        twin.volume("start", "force")

    def check_promoted(self, said):
        test, twin = self.test, self.secondary
        twin.mount(["--acl"])
        with twin.opened(re.search(r"Recovery point: (\S+),.*\(complete\)", said)[1]) as point:
            test.equal(trees.differences(twin.tree(), trees.snapshot(str(point))), [], "the point")
        test.equal(self.ledger.differences(twin.root / "ledger"), [], "one instant of the primary")
        for name, program in PROGRAMS.items():
            result = test.run(command(twin.root, program.check), limit=LIMIT_S, ok=None)
            test.check(result.status == 0, f"{name}: {result.text}")

    def run(self, disturbance, fault):
        old, new = self.primary, self.secondary
        victim = new if "secondary" in fault else old
        limit_ssh(old.server, self.choice.choice([10, 20, 100]))
        with self.writers() as running:
            self.disturb(disturbance)
            time.sleep(self.choice.uniform(0, 7))
            self.test.equal([name for name, process in running.items()
                             if process.poll() is not None], [], "programs that have ended")
            if "power" in fault:
                power.cut([victim.disk])
            elif "kill" in fault:
                victim.server.kill()
            self.clinic.pool.cut(old.server, [new.server])
        if fault != "cut":
            self.revive(victim, fault)
        self.check_promoted(new.geo("promote"))
        self.clinic.pool.reconnect()
        old.session.command("switch")
        old.server.gluster("snapshot", "delete", *old.snapshots("unsent"))
        old.geo("points", "keep", "1s", "force")
        self.test.await_true(lambda: is_settled(old), "the old primary settles", LIMIT_S, 1)
        self.primary, self.secondary = new, old


def add_arguments(parser):
    parser.add_argument("--drills", type=int, help="how many")


def story(test):
    with test.step("two sites", limit=2 * LIMIT_S):
        drills = Drills(test)
    for number in range(test.args.drills or test.number(2, 50)):
        if test.failed:
            return
        disturbance = drills.choice.choice(["nothing", "verify", "heal", "heal", "balance"])
        fault = FAULTS[(test.seed + number) % len(FAULTS)]
        with test.step(f"drill {number + 1}: {disturbance}, then a {fault}", limit=3 * LIMIT_S):
            drills.run(disturbance, fault)


if __name__ == "__main__":
    harness.main(story, __doc__, add_arguments)
