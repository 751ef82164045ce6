#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""How long the usual commands take, beside those of GlusterFS 10.3: both glusterd run at once, and each
command is given to the one, then to the other. Times are whole calls of gluster, as scripts see them;
ratios are medians of the rounds' own ratios. MORTAR_BENCH_ROUNDS says how many there are."""
import os
import statistics
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "tests", "lib"))
import genuine      # noqa: E402
import harness      # noqa: E402
import management   # noqa: E402

ROUNDS = int(os.environ.get("MORTAR_BENCH_ROUNDS", "5"))
OTHER_ADDRESS = "10.77.0.3"
BOUND = 0.5
COMMANDS = """volume create v HOST:BRICK force
volume start v
volume list
volume info v
volume status v
volume status v detail
volume get v performance.cache-size
volume set v network.ping-timeout 20
volume set v performance.write-behind off
volume reset v
volume profile v start
volume profile v info
volume top v open
volume stop v
volume delete v""".split("\n")


class Side:
    def __init__(self, test, gluster, address):
        self.test, self.gluster, self.address = test, gluster, address
        self.home = test.fresh_dir("bricks")

    def time_of(self, command, number):
        words = command.replace("HOST", self.address).replace("BRICK", "%s/%d" % (self.home, number))
        began = time.monotonic()
        self.test.run(self.gluster + ["--mode=script"] + words.split(), limit=180)
        return time.monotonic() - began


def genuine_start(test):
    genuine.glusterd_start_at(test, OTHER_ADDRESS)
    return Side(test, ["/usr/sbin/gluster"], OTHER_ADDRESS)


def ours_start(test):
    glusterd = management.Glusterd(test).start()
    return Side(test, [harness.build_dir() + "/src/cli/gluster", "--glusterd-sock=" + glusterd.socket,
                       "--log-file=/dev/null"], harness.ADDRESS)


def story(test):
    with test.step("start both", limit=600):
        sides = [genuine_start(test), ours_start(test)]
    times = {command: [] for command in COMMANDS}
    with test.step("%d rounds" % ROUNDS, limit=ROUNDS * 600):
        for number in range(ROUNDS):
            for command in COMMANDS:
                times[command].append([side.time_of(command, number) for side in sides])
    print("\n%-45s%12s%10s%16s" % ("command", "genuine, ms", "ours, ms", "ours / genuine"))
    ratios = {command: statistics.median(ours / other for other, ours in pairs)
              for command, pairs in times.items()}
    for command, pairs in times.items():
        print("%-45s%12.0f%10.0f%16.2f" % (command, *(1000 * statistics.median(column)
                                                      for column in zip(*pairs)), ratios[command]))
    slowest = max(ratios, key=ratios.get)
    text = "%s takes %.2f of the time, all others less; %.2f are allowed" % (
        slowest, ratios[slowest], BOUND)
    print("\n" + text, flush=True)
    test.check(ratios[slowest] <= BOUND, text)


os.environ["MORTAR_ROUNDS"] = "soak"    # otherwise the harness shortens GlusterFS's commands
harness.main(story, __doc__)
