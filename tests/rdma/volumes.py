#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Managed volumes over soft-RoCE in a virtual machine: the choice of transport, libgfapi, access
rules, bricks killed under load, and the messages for TLS and a low memlock limit."""
import os
import re
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
import roce
import selection

MIB = 1 << 20
HOST = harness.ADDRESS
CLIENT = "$(cat /run/client.pid)"
LOGS = "/var/log/glusterfs"
COPY = ("dd if=/tmp/data of=/mnt/f bs=1M oflag=direct && "
        "dd if=/mnt/f of=/tmp/back bs=1M iflag=direct && cmp /tmp/data /tmp/back")
FIO = ("fio --name=f --directory=/mnt --rw=randwrite --bsrange=4k-2m --size=12m --numjobs=2 "
       "--direct=1 --ioengine=libaio --iodepth=8 --verify=crc32c --verify_fatal=1 --minimal")
VOLUMES = {"r": "rdma", "both": "tcp,rdma", "t": "tcp"}
PATIENCE_S = 600                # an emulated brick can take longer to restart than clients wait
SERVER = """volume posix
 type storage/posix
 option directory /disk/plain
end-volume
volume server
 type protocol/server
 option transport-type rdma
 option listen-port 7000
 option auth.addr.posix.allow *
 subvolumes posix
end-volume
"""
PLAIN_CLIENT = f"""volume client
 type protocol/client
 option transport-type ib-verbs
 option remote-host {HOST}
 option remote-port 7000
 option remote-subvolume posix
end-volume
"""
FAR_SERVER = SERVER.replace(".posix", ".locks").replace("es posix", "es locks").replace(
    "volume server", """volume locks
 type features/locks
 subvolumes posix
end-volume
volume server""")
NEAR_CLIENT = PLAIN_CLIENT.replace(HOST, "10.79.0.1").replace("posix", "locks").replace(
    "ib-verbs", "tcp\n option prefer-rdma on")
PLAIN_BRICK = f"glusterfsd -f /server.vol -l {LOGS}/plain.log -p /run/plain.pid"
PLAIN_MOUNT = "glusterfs -f /client.vol -p /run/client.pid /mnt"


def limited(kib, command):
    """Root is exempt from the limit unless it drops the capability."""
    return f"(ulimit -l {kib} && /bin/setpriv --bounding-set -ipc_lock {command})"


def mount_command(volfile_id):
    return f"glusterfs -s {HOST} --volfile-id={volfile_id} -p /run/client.pid /mnt"


def unmount(host):
    host.run(f"pid={CLIENT}; umount /mnt")
    host.until("! grep -qs glusterfs /proc/$pid/cmdline")


def restart_plain_brick(host, command):
    host.run("pid=$(cat /run/plain.pid) && kill $pid; mkdir -p /disk/plain")
    host.until('test -z "$pid" || ! grep -qs glusterfsd /proc/$pid/cmdline')
    host.run(command)


def brick_pid(volume, number=1):
    return f"$(cat /run/gluster/vols/{volume}/*-{volume}{number}.pid)"


def create(host, name, transport, count=1):
    bricks = " ".join(f"{HOST}:/disk/{name}{number + 1}" for number in range(count))
    shape = f"replica {count}" if count > 1 else ""
    host.run(f"gluster --mode=script volume create {name} {shape} transport {transport} "
             f"{bricks} force && gluster volume set {name} network.ping-timeout {PATIENCE_S} && "
             f"gluster volume start {name}")


def the_volume_and_the_mount_choose_the_transport(test, host):
    for name, transport in VOLUMES.items():
        test.check(f"Transport-type: {transport}\n" in host.run(f"gluster volume info {name}"),
                   f"{name}: volume info")
        status = host.run(f"gluster volume status {name}")
        tcp, rdma = re.search(r"(\d+) +(\d+) +Y", status).groups()
        test.equal(rdma, "0" if name == "t" else tcp, f"{name}: the RDMA port in volume status")
    for volfile_id, expected in ("r", "rdma"), ("r.tcp", "tcp"), ("both", "tcp"):
        host.run(mount_command(volfile_id))
        if expected == "rdma":
            host.carries(volfile_id, 8 * MIB, COPY)
        else:
            host.run(COPY)
        test.equal(host.dump(CLIENT)["brick-transport"], expected, volfile_id)
        unmount(host)
    host.run(f"MORTAR_SBINDIR=/bin sh /bin/mount.glusterfs {HOST}:/both /mnt -o transport=rdma")
    host.carries("mount -o transport=rdma", 8 * MIB, COPY)
    host.run("umount /mnt")
    host.fails(mount_command("t.rdma"), "the brick's transport does not include rdma")


def libgfapi_prefers_rdma(test, host):
    command = f"LD_LIBRARY_PATH={harness.build_dir()}/src/api rdma-gfapi rdma {HOST}"
    text = host.carries("libgfapi", 24 * MIB, command + " both")
    test.check("over rdma" in text, "its log names the transport\n" + text)
    text = host.run(command + " t")
    test.check("using TCP instead of RDMA" in text, "it falls back on a TCP volume\n" + text)


def access_rules_apply(test, host):
    for rule, is_allowed in ("10.77.0.2", False), (HOST, True):
        host.run(f"sed -i 's/allow .*/allow {rule}/' /server.vol")
        restart_plain_brick(host, PLAIN_BRICK)
        if is_allowed:
            host.run(PLAIN_MOUNT)
            unmount(host)
        else:
            host.fails(PLAIN_MOUNT, "refuses")
    host.run("gluster volume set r client.bind-insecure off && "
             "gluster volume set r server.allow-insecure off")
    host.run(mount_command("r.rdma"))
    host.carries("from a privileged port", 8 * MIB, COPY)
    test.check(re.search(rf"{HOST}:\d{{3}}\b|{HOST}:10[0-2]\d\b",
                         host.run("gluster volume status r clients")), "the brick sees that port")
    unmount(host)
    host.run("gluster volume reset r")


def kill_under_load(test, host, volume, kills):
    host.run(mount_command(volume + ".rdma"))
    host.run(f"rm -f /tmp/stop /tmp/ended; (while test ! -e /tmp/stop && {FIO} >/tmp/fio; do :; "
             "done; test -e /tmp/stop && grep -q ';f;0;0;' /tmp/fio; echo $? >/tmp/ended) &")
    for _ in range(kills):
        pid = host.run(f"echo {brick_pid(volume)}").strip()
        while host.dump(pid)["rdma-direct-bytes"] < 4 * MIB:
            host.run("sleep 1; test ! -e /tmp/ended")
        host.run(f"kill -9 {pid}")
        host.until(f"test -s /run/gluster/vols/{volume}/*-{volume}1.pid && "
                   f"test {brick_pid(volume)} != {pid} && "
                   f"gluster volume status {volume} {HOST}:/disk/{volume}1 | grep -q ' Y '")
    host.run("touch /tmp/stop; wait")
    host.run("cat /tmp/fio; test $(cat /tmp/ended) = 0")
    host.run(FIO + " --verify_only")
    dump = host.dump(CLIENT)
    test.check(dump["rdma-registered-bytes"] <= dump["rdma-connections"] * MIB,
               f"no buffer of a lost request stays registered: {dump}")


def a_brick_is_killed_under_load(test, host):
    kill_under_load(test, host, "r", 3)
    unmount(host)


def a_replica_is_killed_under_load_and_healed(test, host):
    create(host, "rep", "rdma", 3)
    kill_under_load(test, host, "rep", 1)
    host.until("test $(gluster volume heal rep info | grep -c 'entries: 0') = 3")
    for name in "f.0.0", "f.1.0":
        host.run(f"cmp /disk/rep1/{name} /disk/rep2/{name} && cmp /disk/rep1/{name} /mnt/{name}")
    unmount(host)
    host.run("gluster --mode=script volume stop rep")


def a_low_memlock_limit_is_named(test, host):
    host.fails(limited(64, mount_command("r.rdma")), "the memlock limit (ulimit -l) of 64 KiB")
    host.run(limited(64, mount_command("r")) + " && " + COPY)
    test.equal(host.dump(CLIENT)["brick-transport"], "tcp", "a default mount falls back")
    host.run(f"grep 'using TCP instead of RDMA.*memlock' {LOGS}/mnt.log")
    unmount(host)
    host.run(limited(1024, mount_command("r.rdma")))
    host.carries("room for the connection only", 8 * MIB, COPY)
    test.check(host.dump(CLIENT)["rdma-copied-bytes"] >= 4 * MIB, "copies are counted")
    host.run(f"grep 'payloads are copied: the memlock limit' {LOGS}/mnt.log")
    unmount(host)
    restart_plain_brick(host, limited(64, PLAIN_BRICK))
    host.fails(PLAIN_MOUNT, "the brick cannot register memory")
    host.run(f"grep 'refusing the RDMA connection.*memlock limit' {LOGS}/plain.log")


def tls_stays_on_tcp(test, host):
    host.run("gluster --mode=script volume stop r && gluster volume set r server.ssl on && "
             "gluster volume set r client.ssl on && gluster volume start r")
    host.fails(mount_command("r.rdma"), "TLS cannot be used over RDMA")
    host.run(mount_command("r") + " && " + COPY)
    test.equal(host.dump(CLIENT)["brick-transport"], "tcp", "a default mount uses TCP")
    test.equal(host.dump(brick_pid("r"))["rdma-port"], 0, "the brick does not listen for RDMA")
    host.run(f"grep 'using TCP instead of RDMA.*TLS' {LOGS}/mnt.log")
    unmount(host)


def a_lock_survives_when_rdma_gets_no_answer(test, host):
    """The brick is in a network namespace that RDMA packets reach, but that has no device.
    This case comes last: Linux 6.1 cannot delete the second device again."""
    inside = "nsenter -t $holder -n"
    host.run("unshare -n sleep 100000 & holder=$!; sleep 1; "
             "/bin/ip link add v0 type veth peer name v1 netns $holder && "
             "ip address add 10.79.0.2/24 dev v0 && ip link set v0 up && "
             f"{inside} sh -c 'ip address add 10.79.0.1/24 dev v1 && ip link set v1 up' && "
             "rdma link add rxe1 type rxe netdev v0")
    brick = f"{inside} {PLAIN_BRICK.replace('/server.vol', '/far.vol')}"
    restart_plain_brick(host, brick)
    host.run(f"glusterfs -f /near.vol -l {LOGS}/near.log -p /run/client.pid /mnt")
    test.check("timed out" in host.run(f"grep 'instead of RDMA' {LOGS}/near.log"), "a timeout")
    host.run("exec 8>/mnt/locked && /bin/flock 8")
    restart_plain_brick(host, brick + " 8>&-")
    test.equal(host.attempt("echo x >&8 && ! /bin/flock -n /mnt/locked true")[0], 0,
               "the holder can write, and has its lock")
    host.run("exec 8>&-; kill $holder $(cat /run/plain.pid)")


CASES = [the_volume_and_the_mount_choose_the_transport, libgfapi_prefers_rdma, access_rules_apply,
         a_brick_is_killed_under_load, a_replica_is_killed_under_load_and_healed,
         a_low_memlock_limit_is_named, tls_stays_on_tcp, a_lock_survives_when_rdma_gets_no_answer]


def certificate(test):
    home = test.fresh_dir("tls")
    test.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
              "-nodes", "-subj", "/CN=host", "-keyout", "key", "-out", "pem"], cwd=home)
    key, pem = (test.run(["cat", name], cwd=home).text for name in ("key", "pem"))
    return {"/etc/ssl/glusterfs.key": key, "/etc/ssl/glusterfs.pem": pem,
            "/etc/ssl/glusterfs.ca": pem}


def story(test):
    if not roce.can_run(test):
        return
    helper = os.path.join(harness.build_dir(), "scripts", "mount.glusterfs")
    files = {"/server.vol": SERVER, "/client.vol": PLAIN_CLIENT, **certificate(test),
             "/far.vol": FAR_SERVER, "/near.vol": NEAR_CLIENT,
             "/bin/mount.glusterfs": test.run(["cat", helper]).text}
    programs = ["fio", "setpriv", "ip", "flock", roce.program("rdma-gfapi")]
    with roce.Host(test, programs, files) as host:
        host.run("dd if=/dev/urandom of=/tmp/data bs=1M count=4 && glusterd")
        for name, transport in VOLUMES.items():
            create(host, name, transport)
        for case in CASES:
            if not test.args.only.takes(case.__name__):
                continue
            with test.step(case.__name__, 3 * roce.LIMIT_S):
                case(test, host)
            host.attempt("touch /tmp/stop; wait; umount /mnt")


def add_arguments(parser):
    selection.add_argument(parser)


harness.main(story, __doc__, add_arguments)
