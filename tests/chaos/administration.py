# SPDX-License-Identifier: LGPL-2.1-or-later
"""An administrator who changes the volume's shape whatever faults are active. Any command may be
refused. Each function in COMMANDS gets the layout as the server that runs the command knows it.

Two things are the administrator's own responsibility and never happen here: dropping a whole
replica set by force, and discarding a disk while the volume is not healthy.
"""
import itertools
import os
import random
import threading

import rounds
import snapshots

SETS_MAX, BRICKS_MAX = 3, 12
OPTIONS = ["performance.write-behind", "performance.open-behind", "cluster.choose-local"]


class Administrator(threading.Thread):
    def __init__(self, round_, faults, names=None):
        super().__init__(daemon=True)
        self.round, self.faults, self.test = round_, faults, round_.test
        self.random = random.Random(f"{round_.seed} commands")
        self.commands = {command: weight for command, weight in COMMANDS.items()
                         if not names or command.__name__ in names}
        self.must_stop = threading.Event()
        self.server = self.failure = None
        self.leaving = []           # the bricks of a remove-brick that has started

    def command(self, verb, *words):
        words = [getattr(word, "name", str(word)) for word in words]
        text = f"on {self.server.name}: {verb} {' '.join(words)}".replace(self.round.pool.dir, "")
        self.round.note(text)
        result = self.server.try_gluster("volume", verb, self.round.volume, *words)
        self.round.note(f"  {verb}: exit {result.status}: {' '.join(result.text.split()):.300}")
        self.round.events["commands refused" if result.status else "commands done"] += 1
        return result.status == 0

    def spare_brick(self, bricks):
        """On a server that has fewest of these."""
        used = [brick.server for brick in bricks]
        servers = self.random.sample(self.round.pool.servers, len(self.round.pool.servers))
        return self.round.new_brick(min(servers, key=used.count))

    def run(self):
        try:
            while not self.must_stop.wait(self.random.uniform(0.2, 2.5)):
                servers = [server for server in self.round.pool.servers
                           if server not in self.faults.affected]
                self.server = self.random.choice(servers or self.round.pool.servers)
                command = self.random.choices(list(self.commands), self.commands.values())[0]
                if layout := self.round.layout(self.server):
                    (finish_removal if self.leaving and self.random.random() < 0.5
                     else command)(self, layout)
        except Exception as failure:
            self.failure = failure

    def stop(self):
        self.must_stop.set()
        self.join()
        if self.failure:
            raise self.failure


def add_set(admin, layout):
    size = len(layout.sets[0])
    if len(layout.sets) < SETS_MAX and size * (len(layout.sets) + 1) <= BRICKS_MAX:
        shuffled = admin.random.sample(admin.round.pool.servers, len(admin.round.pool.servers))
        servers = itertools.islice(itertools.cycle(shuffled), size)
        if admin.command("add-brick", *map(admin.round.new_brick, servers), "force"):
            rebalance(admin, layout)


def rebalance(admin, _):
    admin.command("rebalance", *admin.random.choices(
        ["start", "start force", "fix-layout start", "stop"], [3, 4, 1, 1])[0].split())


def start_removal(admin, layout):
    bricks = admin.random.choice(layout.sets)
    if len(layout.sets) > 1 and admin.command("remove-brick", *bricks, "start"):
        admin.leaving = bricks


def finish_removal(admin, _):
    if admin.command("remove-brick", *admin.leaving,
                     "commit" if admin.random.random() < 0.8 else "stop"):
        admin.leaving = []


def replace_brick(admin, layout):
    bricks = admin.random.choice(layout.sets)
    admin.command("replace-brick", admin.random.choice(bricks), admin.spare_brick(bricks),
                  "commit", "force")


def change_replica_count(admin, layout):
    count = len(layout.sets[0])
    if rounds.is_dispersed(admin.round.kind):
        return
    if count == 3 or count == 2 and admin.random.random() < 0.5:
        index = 2 if layout.has_arbiter else admin.random.randrange(count)
        admin.command("remove-brick", "replica", count - 1,
                      *(bricks[index] for bricks in layout.sets), "force")
        return
    wanted, added = 3 if count == 2 else admin.random.choice([2, 3, 3]), []
    for bricks in map(list, layout.sets):
        while len(bricks) < wanted:
            bricks.append(admin.spare_brick(bricks))
        added += bricks[count:]
    arbiter = ["arbiter", 1] if wanted == 3 and admin.round.kind == "arbiter" else []
    admin.command("add-brick", "replica", wanted, *arbiter, *added, "force")


def restore_replica_count(admin, layout):
    if len(layout.sets[0]) < 3:
        change_replica_count(admin, layout)


def reset_brick(admin, layout):
    """The brick comes back with the same disk."""
    brick = admin.random.choice(admin.random.choice(layout.sets))
    admin.command("reset-brick", brick, "start")
    admin.must_stop.wait(admin.random.uniform(0, 4))
    if not admin.command("reset-brick", brick, brick, "commit", "force"):
        admin.command("start", "force")


def swap_disk(admin, layout):
    """A brick of a healthy volume comes back empty, or restored from the round's first backup."""
    brick = admin.random.choice(admin.random.choice(layout.sets))
    backup = brick.dir + ".backup"
    with admin.faults.lock:
        if admin.faults.active or len(layout.sets[0]) < 3 or not admin.round.is_healed():
            return
        if not admin.command("reset-brick", brick, "start"):
            return
        admin.round.await_true(lambda: not brick.pids(),
                               lambda: "reset-brick does not stop the brick")
        os.rename(brick.dir, brick.dir + ".old")
        is_restored = os.path.isdir(backup) and admin.random.random() < 0.6
        admin.test.run(["cp", "-a", backup, brick.dir] if is_restored else ["mkdir", brick.dir])
        admin.test.run(["sync", "-f", brick.dir])
        admin.round.note(f"  {brick.name} is {'restored' if is_restored else 'empty'}")
        if not admin.command("reset-brick", brick, brick, "commit", "force"):
            admin.test.run(["rm", "-rf", brick.dir])
            os.rename(brick.dir + ".old", brick.dir)
            admin.command("start", "force")
        admin.test.run(["rm", "-rf", brick.dir + ".old"])
        admin.test.run(["sync", "-f", brick.dir])


def heal(admin, _):
    admin.command("heal", *admin.random.choice([[], ["full"]]))


def start_bricks(admin, _):
    admin.command("start", "force")


def set_option(admin, _):
    admin.command("set", admin.random.choice(OPTIONS), admin.random.choice(["on", "off"]))


COMMANDS = {add_set: 3, rebalance: 3, start_removal: 3, replace_brick: 3, change_replica_count: 2,
            restore_replica_count: 6, reset_brick: 2, swap_disk: 4, heal: 1, start_bricks: 2,
            set_option: 1, snapshots.snapshot: 4}
