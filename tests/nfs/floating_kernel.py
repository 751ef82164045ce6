#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Linux's NFS client, in an emulated machine, writes under a lock that a mount waits for, while the
holder of its floating address fails and while the pool restarts."""
import pathlib
import re

import floating_pool as faults
import harness
import kernel
import machine
import selection

# Each round leaves a record that must be there once, and the time at which it was synced.
WRITER = ("(i=0; until [ -e /stop ]; do i=$((i + 1)); echo $i | dd conv=fsync status=none >&9 || "
          "exit; cat /proc/uptime >>/times; echo $i >/count; sleep 0.1; done) &")


def longest_pause(test, guest):
    """Waits until writing goes on."""
    guest.run("n=$(wc -l </times); "
              "while kill -0 $! && [ $(wc -l </times) -lt $((n + 10)) ]; do sleep 1; done")
    output = guest.run("kill -0 $! && cat /times && : >/times")
    times = [float(one) for one in re.findall(r"(?m)^([\d.]+) [\d.]+$", output)]
    test.require(len(times) > 1, "the writer has had no error")
    guest.run("sleep 2")
    return max(after - before for before, after in zip(times, times[1:]))


def writes_and_lock_survive(test, pool, guest, address, path):
    def note(what, limit_s):
        pause_s = longest_pause(test, guest)
        print(f"  {address}, {what}: paused for {pause_s:.1f} s", flush=True)
        test.timed(pause_s < limit_s, f"{what}: the pause is under {limit_s} s")
        test.require(rival.is_alive(), "the lock has stayed with the guest")

    host, prefix = (f"[{address}]", 64) if ":" in address else (address, 24)
    pool[0].gluster("pool", "add-address", f"{address}/{prefix}")
    guest.run(f"/bin/mount -t nfs -o vers=3 {host}:/v /mnt && exec 9<>/mnt/{path.name} && "
              "/bin/flock 9 && rm -f /stop && : >/times")
    rival = faults.Rival(path)
    guest.run(WRITER)
    note("no fault", 2)
    for fault in faults.killed, faults.powered_off, faults.frozen, faults.cut_off:
        old = pool.holder(address)
        with fault(pool, old):
            pool.holder(address, other_than=old)
            note(fault.__name__, 15)
        pool.await_redundancy()
        note("the server's return", 15)
    pool[0].gluster("pool", "restart")
    note("pool restart", 2)
    output = guest.run("touch /stop; wait $! && exec 9>&- && umount /mnt && echo n=$(cat /count)")
    rival.join()
    count = int(re.search(r"n=(\d+)", output)[1])
    test.equal(path.read_text(), "".join(f"{i + 1}\n" for i in range(count)), "the records")
    pool.check_exclusive()


def story(test):
    if not machine.can_run(test):
        return
    pool = faults.Pool(test)
    mount = pool.mount("v")
    with test.step("boot", limit=kernel.LIMIT_S):
        guest = kernel.Client(test)
        guest.run(f"ip address add {faults.NETWORK6}9/64 dev eth0 && rpcbind && rpc.statd -L")
    with guest:
        for name, address in ("IPv4", faults.IPV4), ("IPv6", faults.IPV6):
            if test.args.only.takes(name):
                with test.step(name, limit=kernel.LIMIT_S):
                    writes_and_lock_survive(test, pool, guest, address,
                                            pathlib.Path(mount.dir, name))


harness.main(story, __doc__, selection.add_argument)
