#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A slow link is cut at random moments while programs save files by rename, faster than they
travel. No such file is ever partial or missing on the secondary, and new versions do arrive."""
import concurrent.futures
import contextlib
import hashlib
import pathlib
import random
import threading
import time

from pairs import MOUNTING, backups, clinics, harness, sites, trees

MIB = 1 << 20
LAYOUTS = ("replica 3", backups.SHARDED), ("distribute 2", {}), ("disperse 3 redundancy 1", {})
SIZES = {"small": 3000, "medium": MIB, "large": 6 * MIB}


def save(path, choice, size):
    """The file begins with its checksum. Pauses let a round see the unfinished draft."""
    body, draft = choice.randbytes(choice.randint(size * 3 // 4, size)), path.with_suffix(".tmp")
    with draft.open("wb", buffering=0) as file:
        for offset, data in (32, body), (0, hashlib.sha256(body).digest()):
            file.seek(offset)
            file.write(data)
            time.sleep(choice.random() * choice.choice([0, 1]))
    draft.rename(path)


def replace(root, name, choice, is_over):
    while not is_over.wait(choice.random() * (0.2 if name == "small" else 3)):
        save(root / name, choice, SIZES[name])


def rotate(root, choice, is_over):
    number = 0
    while not is_over.wait(choice.uniform(0.5, 2)):
        save(root / f"dump-{number + 1}", choice, MIB)
        (root / f"dump-{number}").unlink()
        number += 1


@contextlib.contextmanager
def writers(root, choice):
    is_over = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(len(SIZES) + 1) as pool:
        jobs = [pool.submit(replace, root, name, random.Random(choice.random()), is_over)
                for name in SIZES]
        jobs.append(pool.submit(rotate, root, random.Random(choice.random()), is_over))
        try:
            yield
        finally:
            is_over.set()
    for job in jobs:
        job.result()


def versions_in(root):
    """Each saved file's checksum, or None if it is partial."""
    versions = {}
    for path in root.iterdir():
        with contextlib.suppress(FileNotFoundError):  # the agent finishes what it has received
            if "." not in path.name:
                data = path.read_bytes()
                is_whole = hashlib.sha256(data[32:]).digest() == data[:32]
                versions[path.name] = data[:32] if is_whole else None
    return versions


def cut(site, session, far, choice):
    time.sleep(choice.uniform(0.5, 6))
    site.pool.cut(site.server, site.pool.servers)
    time.sleep(0.3)
    versions = versions_in(far)
    site.test.equal([name for name, version in versions.items() if not version], [], "partial")
    site.test.check(set(versions) > set(SIZES), f"each file and a dump: {sorted(versions)}")
    restarts = choice.random() < 0.3
    if restarts:
        session.command("pause")
    site.pool.reconnect()
    if restarts:
        session.command("resume")
        session.await_status("Active", "the session goes on")


def follow(site, name, layout, choice):
    test, pool = site.test, site.pool
    pool.create(name, *layout)
    far = pathlib.Path(site.create(name)[0].dir)
    near = pathlib.Path(pool.mount(name, on=pool[0], args=MOUNTING).dir)
    for file in *SIZES, "dump-0":
        save(near / file, choice, 1000)
    session = site.session(name, name).start()
    session.checkpoint()
    first = set(versions_in(far).values())
    with writers(near, choice):
        for _ in range(test.number(4, 30)):
            cut(site, session, far, choice)
        session.checkpoint()
        test.check(not first & set(versions_in(far).values()), "later versions have arrived")
    session.checkpoint()
    copy = trees.snapshot(site.mount(name, MOUNTING).dir)
    test.equal(trees.differences(copy, trees.snapshot(str(near))), [], "at the end")
    session.command("stop")


def story(test):
    site, choice = sites.Site(clinics.Clinic(test, 1).pool), random.Random(test.seed)
    site.pool[0].run("tc qdisc add dev eth0 root tbf rate 20mbit burst 64kb latency 100ms".split())
    for number, layout in enumerate(choice.sample(LAYOUTS, test.number(1, len(LAYOUTS)))):
        with test.step(layout[0], limit=900):
            follow(site, f"v{number}", layout, choice)


if __name__ == "__main__":
    harness.main(story, __doc__)
