#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The CSI driver, over its socket and on a real pool: the specification's cases, then failures."""
import concurrent.futures
import errno
import fcntl
import os
import pathlib
import re
import sys
import time

from csi_site import MIB, Code, Site, capability
import cluster
import harness
import selection
import support

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "containers"))
import callers

ANY, BLOCK = capability(), {"block": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}
UNKNOWN = "gone-" + "0" * 24
NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
REQUIRED = {
    "CreateVolume": {"name": "n", "volume_capabilities": [ANY]},
    "DeleteVolume": {"volume_id": "v"},
    "ValidateVolumeCapabilities": {"volume_id": "v", "volume_capabilities": [ANY]},
    "ControllerExpandVolume": {"volume_id": "v", "capacity_range": {"required_bytes": 1}},
    "CreateSnapshot": {"name": "n", "source_volume_id": "v"},
    "DeleteSnapshot": {"snapshot_id": "s"},
    "NodeStageVolume": {"volume_id": "v", "staging_target_path": "/run/s",
                        "volume_capability": ANY},
    "NodeUnstageVolume": {"volume_id": "v", "staging_target_path": "/run/s"},
    "NodePublishVolume": {"volume_id": "v", "target_path": "/run/t", "volume_capability": ANY},
    "NodeUnpublishVolume": {"volume_id": "v", "target_path": "/run/t"},
    "NodeGetVolumeStats": {"volume_id": "v", "volume_path": "some/path"},
}
# What changes in the request above, and the result.
CASES = [
    ("CreateVolume", {"volume_capabilities": [ANY, BLOCK]}, Code.INVALID_ARGUMENT),
    ("CreateVolume", {"volume_capabilities": [{"mount": {}}]}, Code.INVALID_ARGUMENT),
    ("CreateVolume", {"parameters": {"size": "1"}}, Code.INVALID_ARGUMENT),
    ("CreateVolume", {"capacity_range": {"required_bytes": -1}}, Code.INVALID_ARGUMENT),
    ("CreateVolume", {"capacity_range": {"required_bytes": 2, "limit_bytes": 1}},
     Code.OUT_OF_RANGE),
    ("CreateVolume", {"volume_content_source": {}}, Code.INVALID_ARGUMENT),
    ("CreateVolume", {"volume_content_source": {"volume": {"volume_id": ".."}}}, Code.NOT_FOUND),
    ("CreateVolume", {"volume_content_source": {"snapshot": {"snapshot_id": UNKNOWN}}},
     Code.NOT_FOUND),
    ("DeleteVolume", {"volume_id": UNKNOWN}, Code.OK),
    ("DeleteSnapshot", {}, Code.OK),
    ("ValidateVolumeCapabilities", {}, Code.NOT_FOUND),
    ("ControllerExpandVolume", {"volume_id": UNKNOWN}, Code.NOT_FOUND),
    ("CreateSnapshot", {}, Code.NOT_FOUND),
    ("ListVolumes", {"starting_token": "invalid-token"}, Code.ABORTED),
    ("ListVolumes", {"max_entries": -1}, Code.INVALID_ARGUMENT),
    ("ListSnapshots", {"starting_token": "7"}, Code.ABORTED),
    ("NodeStageVolume", {}, Code.NOT_FOUND),
    ("NodeStageVolume", {"volume_id": UNKNOWN}, Code.NOT_FOUND),
    ("NodeStageVolume", {"volume_capability": BLOCK}, Code.FAILED_PRECONDITION),
    ("NodeStageVolume", {"volume_capability": capability(mount_flags=["ro,log-file=/run/x"])},
     Code.FAILED_PRECONDITION),
    ("NodeStageVolume", {"volume_context": {"path": "a/../.."}}, Code.INVALID_ARGUMENT),
    ("NodeStageVolume", {"volume_context": {"path": "/", "servers": "-s1"}}, Code.INVALID_ARGUMENT),
    ("NodePublishVolume", {"volume_id": UNKNOWN}, Code.FAILED_PRECONDITION),
    ("NodeUnpublishVolume", {}, Code.OK),
    ("NodeGetVolumeStats", {}, Code.NOT_FOUND),
]


def fill(path, size):
    """Returns the errno of a synced write."""
    def write():
        with open(path, "wb", buffering=0) as file:
            for _ in range(size // MIB):
                file.write(b"x" * MIB)
            os.fsync(file.fileno())

    return harness.errno_of(write)


def paged(site, call, **fields):
    entries, token = [], ""
    while True:
        response = site.call(call, max_entries=2, starting_token=token, **fields)
        site.test.check(len(response.entries) <= 2, "a page has at most max_entries")
        entries += response.entries
        if not (token := response.next_token):
            return entries


def bad_requests_change_nothing(test, site):
    test.equal(site.call("GetPluginInfo").name, "mortar.csi", "the name")
    test.equal(site.call("NodeGetInfo").node_id, "here", "the node")
    for call, count in ("GetPlugin", 2), ("ControllerGet", 8), ("NodeGet", 4):
        test.equal(len(site.call(call + "Capabilities").capabilities), count, "capabilities")
    test.check(site.call("GetCapacity").available_capacity > 100 * MIB, "the capacity")
    for call, fields in REQUIRED.items():
        for missing in fields:
            site.refuses(Code.INVALID_ARGUMENT, call, **{**fields, missing: None})
    for call, changes, code in CASES:
        site.refuses(code, call, **{**REQUIRED.get(call, {}), **changes})
    test.equal(site.claims(), set(), "what was created")


def names_stay_text(test, site):
    names = ["a b", "a-b", "'\"$(reboot)", "..", "../../x", "-rf", "é\n" * 40]
    volumes = [site.create(name) for name in names]
    test.equal(site.claims(), {key + end for key in volumes for end in ("", ".json")}, "claims")
    test.equal([entry.volume.volume_id for entry in paged(site, "ListVolumes")], sorted(volumes),
               "the list")
    first, second = (pathlib.Path(site.root, "csi/claims", key) for key in volumes[:2])
    (first / "kept").write_text("kept")
    (second / "link").symlink_to("../" + volumes[0])
    for key in *volumes[1:], volumes[1], ".", "..", "../claims", volumes[0] + "/", "lock":
        site.call("DeleteVolume", volume_id=key)
    test.equal(site.claims(), {volumes[0], volumes[0] + ".json"}, "what is left")
    test.equal(re.findall(r"/csi/claims/(\S+)", site.pool[0].gluster(
        "volume", "quota", "kube", "list")), volumes[:1], "the limits that are left")

    os.rename(f"{first}.json", site.root + "/record")
    site.refuses(Code.ALREADY_EXISTS, "CreateVolume", name=names[0], volume_capabilities=[ANY])
    site.call("DeleteVolume", volume_id=volumes[0])
    test.equal(os.listdir(first), ["kept"], "a directory without a record is left alone")
    os.rename(site.root + "/record", f"{first}.unfinished")
    site.create(names[0])
    test.equal(os.listdir(first), [], "an interrupted creation begins again")
    with open(first.parent / "lock", "r+b") as other_controller:
        fcntl.lockf(other_controller, fcntl.LOCK_EX)
        site.refuses(Code.ABORTED, "DeleteVolume", volume_id=volumes[0])
    site.call("DeleteVolume", volume_id=volumes[0])


def claim_is_shared_and_limited(test, site):
    fields = {"name": "shared", "volume_capabilities": [ANY]}
    key = site.twice("CreateVolume", capacity_range={"limit_bytes": 8 * MIB},
                     **fields).volume.volume_id
    site.refuses(Code.ALREADY_EXISTS, "CreateVolume", capacity_range={"required_bytes": 9 * MIB},
                 **fields)
    for wanted, confirmed in (ANY, True), (BLOCK, False):
        test.equal(site.call("ValidateVolumeCapabilities", volume_id=key, volume_capabilities=[
            wanted]).HasField("confirmed"), confirmed, "validation")
    one, other = site.attach(key), site.attach(key, "b", volume_capability=capability(
        mount_flags=["noexec"]))
    reader = site.attach(key, "b", "reader", readonly=True)
    test.run([*NOBODY, "sh", "-c", "echo hello >greeting"], cwd=one)
    test.equal(pathlib.Path(reader, "greeting").read_text(), "hello\n", "another node reads")
    test.equal(fill(reader + "/f", 0), errno.EROFS, "a write by the reader")
    test.check(os.statvfs(reader).f_flag & os.ST_NOEXEC, "mount options reach the pod")

    publish = {"volume_id": key, "staging_target_path": site.staging(key, "b")}
    site.refuses(Code.ALREADY_EXISTS, "NodePublishVolume", target_path=reader,
                 volume_capability=ANY, **publish)
    site.refuses(Code.FAILED_PRECONDITION, "NodePublishVolume", target_path=reader + "2",
                 volume_capability=capability("SINGLE_NODE_SINGLE_WRITER"), **publish)
    site.refuses(Code.ALREADY_EXISTS, "NodeStageVolume", volume_capability=ANY,
                 **{**publish, "volume_id": UNKNOWN})
    site.refuses(Code.NOT_FOUND, "NodeGetVolumeStats", volume_id=UNKNOWN, volume_path=one)

    test.equal(fill(one + "/f", 16 * MIB), errno.EDQUOT, "a write beyond the claim's size")
    os.unlink(one + "/f")
    for size in 32 * MIB, 8 * MIB:
        test.equal(site.twice("ControllerExpandVolume", volume_id=key, capacity_range={
            "required_bytes": size}).capacity_bytes, 32 * MIB, "it grows and never shrinks")
    test.await_true(lambda: site.stats(key, other).usage[0].total == 32 * MIB, "its size")
    test.equal(fill(other + "/f", 16 * MIB), 0, "the same write after expansion")
    test.await_true(lambda: 16 * MIB <= site.stats(key, other).usage[0].used < 18 * MIB,
                    "its usage")
    test.check(not site.stats(key, one).volume_condition.abnormal, "its condition")
    test.equal(len(site.stats(key, one).usage), 1, "it does not report the bricks' inodes")
    site.detach(key, one, other, reader)
    site.twice("DeleteVolume", volume_id=key)


def snapshots_and_clones(test, site):
    def contents(key):
        path = pathlib.Path(site.root, "csi/claims", key)
        return ((path / "d/f").read_text(), (path / "d/f").stat().st_uid,
                os.readlink(path / "link"), path.stat().st_mode & 0o777)

    source = site.create("source")
    test.run([*NOBODY, "sh", "-ec", "mkdir d; printf old >d/f; ln -s /etc link; sync d/f d ."],
             cwd=f"{site.root}/csi/claims/{source}")
    taken = site.twice("CreateSnapshot", name="-first '..'", source_volume_id=source).snapshot
    test.check(taken.ready_to_use and taken.creation_time.seconds, "the snapshot is ready")
    harness.write_text(f"{site.root}/csi/claims/{source}/d/f", "new")
    clone = site.create("clone", volume_content_source={"volume": {"volume_id": source}})
    test.equal(contents(clone), ("new", 65534, "/etc", 0o777), "the clone")
    site.refuses(Code.ALREADY_EXISTS, "CreateSnapshot", name="-first '..'", source_volume_id=clone)
    second = site.call("CreateSnapshot", name="s" * 128, source_volume_id=clone).snapshot
    for fields, expected in (({}, [taken, second]), ({"source_volume_id": clone}, [second]),
                             ({"snapshot_id": taken.snapshot_id}, [taken]),
                             ({"snapshot_id": "none"}, [])):
        test.equal([entry.snapshot for entry in paged(site, "ListSnapshots", **fields)], expected,
                   f"the list of {fields}")

    site.call("DeleteVolume", volume_id=source)
    restore = {"name": "restored", "volume_capabilities": [ANY],
               "volume_content_source": {"snapshot": {"snapshot_id": taken.snapshot_id}}}
    site.refuses(Code.OUT_OF_RANGE, "CreateVolume", capacity_range={"limit_bytes": MIB}, **restore)
    restored = site.twice("CreateVolume", **restore).volume
    test.equal((restored.capacity_bytes, restored.content_source.snapshot.snapshot_id),
               (8 * MIB, taken.snapshot_id), "the restored volume")
    test.equal(contents(restored.volume_id), ("old", 65534, "/etc", 0o777), "its files")
    for snapshot in taken, second:
        site.twice("DeleteSnapshot", snapshot_id=snapshot.snapshot_id)
    for key in clone, restored.volume_id:
        site.call("DeleteVolume", volume_id=key)
    test.check("csi_" not in site.pool[2].gluster("snapshot", "list"), "no snapshot is left")


def pod_with_its_own_users_gets_an_idmapped_mount(test, site):
    if not callers.kernel_maps_fuse():
        return test.skip("id-mapped mounts by default need Linux 6.13")
    key, pod = site.create("mapped"), callers.Container()
    target = site.attach(key)
    view = pod.idmapped(target)  # as the container runtime does
    script = "mkdir -m 700 db; chown 999:999 db; echo row >db/f; cat db/f"
    test.equal(test.run(["nsenter", f"--user=/proc/{os.getpid()}/fd/{pod.fd}", "sh", "-ec", script],
                        cwd=f"/proc/{os.getpid()}/fd/{view}", env={"PWD": "/proc/self/cwd"}).text,
               "row\n", "its root")
    os.close(view)
    test.equal([os.stat(target + name).st_uid for name in ("/db", "/db/f")], [999, 0], "owners")
    site.detach(key, target)
    site.call("DeleteVolume", volume_id=key)


def calls_that_share_an_object_take_turns(test, site):
    def at_once(call, requests):
        with concurrent.futures.ThreadPoolExecutor(len(requests)) as threads:
            results = list(threads.map(lambda fields: site.attempt(call, **fields), requests))
        test.require({code for code, _ in results} == {Code.OK}, f"{call}: {results}")
        return [result for _, result in results]

    key = site.create("popular")
    pods = [site.attach(key, pod=f"pod{number}") for number in range(6)]
    at_once("NodeUnpublishVolume", [{"volume_id": key, "target_path": pod} for pod in pods])
    site.detach(key, pods[0])
    snapshot = site.call("CreateSnapshot", name="base", source_volume_id=key).snapshot.snapshot_id
    copies = at_once("CreateVolume", [
        {"name": name, "volume_capabilities": [ANY],
         "volume_content_source": {"snapshot": {"snapshot_id": snapshot}}} for name in "ab"])
    site.call("DeleteSnapshot", snapshot_id=snapshot)
    for one in key, *(copy.volume.volume_id for copy in copies):
        site.call("DeleteVolume", volume_id=one)


def static_volume_is_never_deleted(test, site):
    path = pathlib.Path(site.root, "-old data/it's \"here\"")
    path.mkdir(parents=True)
    (path / "f").write_text("existing")
    pod = site.attach("old", volume_context={"path": str(path.relative_to(site.root)),
                                             "servers": "s2, s3", "volume": "kube"})
    test.equal(os.listdir(pod), ["f"], "the pod's files")
    site.detach("old", pod)
    site.call("DeleteVolume", volume_id="old")
    test.equal((path / "f").read_text(), "existing", "the data")


def key_can_do_nothing_else(test, site):
    def ssh(*words):
        return test.run(["ssh", "-F", os.devnull, "-i", site.credential + "/key", "-oBatchMode=yes",
                         f"-oUserKnownHostsFile={site.credential}/known_hosts", "-T", "s1", *words],
                        ok=None)

    def shell(request):
        return site.pool[0].run([support.ROOT + "/integrations/kubernetes/mortar-csi-shell",
                                 "kube"], env={"SSH_ORIGINAL_COMMAND": request}, ok=None)

    results = [ssh(), ssh("gluster volume list"), *map(shell, [
        "limit .. 1", f"limit {UNKNOWN}/.. 1", f"limit {UNKNOWN} 1 2", f"limit {UNKNOWN}",
        f"unlimit {UNKNOWN}; id", f"delete {UNKNOWN}\nid", "delete all", f"restore {UNKNOWN}"])]
    for result in results:
        test.equal((result.status, result.text),
                   (77, "mortar-csi-shell: the request is not allowed\n"), "another request")


def pods_outlive_the_driver(test, site):
    key = site.create("running")
    pod = site.attach(key)
    with open(pod + "/log", "wb", buffering=0) as log:
        site.start_driver()
        log.write(b"written")
        os.fsync(log.fileno())
    cluster.kill_mounts(support.clients_of(site.staging(key)))
    test.check(site.stats(key, pod).volume_condition.abnormal, "a dead client is reported")
    site.call("NodePublishVolume", volume_id=key, staging_target_path=site.staging(key),
              target_path=pod, volume_capability=ANY)
    test.equal(pathlib.Path(pod, "log").read_text(), "written", "publishing mounts again")
    site.detach(key, pod)
    cluster.kill_mounts(support.clients_of("/run/mortar-csi/volume"))
    site.call("DeleteVolume", volume_id=key)
    test.equal(site.claims(), set(), "the controller mounts again too")


def one_server_is_down(test, site):
    site.pool[0].power_off()
    key = site.create("degraded")
    site.call("ControllerExpandVolume", volume_id=key, capacity_range={"required_bytes": 9 * MIB})
    pod = site.attach(key)
    test.equal(fill(pod + "/f", MIB), 0, "a write")
    snapshot = site.call("CreateSnapshot", name="degraded", source_volume_id=key).snapshot
    restored = site.create("back", volume_content_source={"snapshot": {
        "snapshot_id": snapshot.snapshot_id}})
    test.equal(os.path.getsize(f"{site.root}/csi/claims/{restored}/f"), MIB, "the restored file")
    site.call("DeleteSnapshot", snapshot_id=snapshot.snapshot_id)
    site.detach(key, pod)
    for volume in key, restored:
        site.call("DeleteVolume", volume_id=volume)


def all_servers_are_down(test, site):
    def fails(call, message, **fields):
        began = time.monotonic()
        text = site.refuses(Code.UNAVAILABLE, call, **fields)
        test.check(message in text, f"{call} says why\n{text}")
        test.timed(time.monotonic() - began < 15, "within its time limit")

    key = site.create("stranded")
    pod = site.attach(key)
    for server in site.pool.servers:
        server.kill()
    fails("DeleteVolume", "kube is not available", volume_id=key)
    test.check(site.stats(key, pod).volume_condition.abnormal, "the volume's condition")
    cluster.kill_mounts(support.clients_of(site.staging(key)))
    for _ in range(2):  # a failed attempt to mount again leaves the volume staged
        fails("NodePublishVolume", "no server answers", volume_id=key, target_path=pod,
              staging_target_path=site.staging(key), volume_capability=ANY)
    site.detach(key, pod)
    fails("NodeStageVolume", "no server answers: s1, s2, s3", volume_id=key,
          staging_target_path=site.staging(key), volume_capability=ANY)
    site.refuses(Code.FAILED_PRECONDITION, "NodePublishVolume", volume_id=key, target_path=pod,
                 staging_target_path=site.staging(key), volume_capability=ANY)
    test.run(["umount", "--lazy", "--no-canonicalize", "/run/mortar-csi/volume"])
    fails("CreateVolume", "no server answers", **REQUIRED["CreateVolume"])
    test.equal(os.listdir("/run/mortar-csi/volume"), [], "the unmounted directory")
    if test.rounds != "soak":
        return  # restarted bricks wait 8 s for the locks of the mounts that are gone
    for server in site.pool.servers:
        server.start()
        site.start_sshd(server)
    site.call("DeleteVolume", volume_id=key)
    test.equal(list(site.call("ListVolumes").entries), [], "the driver recovers")


def story(test):
    site = Site(test)
    for case in (bad_requests_change_nothing, names_stay_text, claim_is_shared_and_limited,
                 pod_with_its_own_users_gets_an_idmapped_mount,
                 snapshots_and_clones, static_volume_is_never_deleted, key_can_do_nothing_else,
                 calls_that_share_an_object_take_turns,
                 pods_outlive_the_driver, one_server_is_down, all_servers_are_down):
        if test.args.only.takes(case.__name__):
            with test.step(case.__name__.replace("_", " "), limit=400):
                case(test, site)


if __name__ == "__main__":
    harness.main(story, __doc__, selection.add_argument)
