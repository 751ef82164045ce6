#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A real kubelet and containerd run pods that share a volume through the CSI driver. No call is
refused when they come and go together, and a pod keeps its volume while the node shuts down.

The driver runs as a service, and the volume is static: no sidecar or controller takes part."""
import hashlib
import json
import os
import pathlib
import shutil

import booted_host
import csi_manifests
import support
import cluster
import harness
import systemd
from csi_manifests import kubectl

PODS = 10
IMAGE = "localhost/busybox:1"
SCRIPT = ("trap 'sleep {delay}; echo stopped >>/data/{name}; sync /data/{name}; exit' TERM; "
          "echo started >/data/{name}; sleep 9999 & wait")


def load_image(host):
    host.run("sh", "-ec", """mkdir -p /disk/image/bin; cd /disk/image; cp /bin/busybox bin
             for name in sh sleep sync; do ln -s busybox bin/$name; done; tar cf layer.tar bin""")
    home = pathlib.Path(host.disk, "image")
    digest = hashlib.sha256((home / "layer.tar").read_bytes()).hexdigest()
    (home / "config.json").write_text(json.dumps({
        "architecture": host.run("dpkg", "--print-architecture").strip(), "os": "linux",
        "config": {"Cmd": ["/bin/sh", "-c", "trap exit TERM; sleep 9999 & wait"]},
        "rootfs": {"type": "layers", "diff_ids": ["sha256:" + digest]}}))
    (home / "manifest.json").write_text(json.dumps([
        {"Config": "config.json", "RepoTags": [IMAGE], "Layers": ["layer.tar"]}]))
    host.run("sh", "-ec", "cd /disk/image; tar c *.json layer.tar | ctr -n k8s.io images import -")


def start_node(test, host, server):
    shutil.copytree(support.HERE + "/node", host.disk + "/node")
    shutil.copy(shutil.which("kubelet"), host.disk)
    shutil.copy(test.scratch + "/certs/apiserver.crt", host.disk)
    harness.write_text(host.disk + "/kubeconfig", json.dumps({
        "clusters": [{"name": "test", "cluster": {
            "server": f"https://{server}:6443", "tls-server-name": "kubernetes",
            "certificate-authority": "/disk/apiserver.crt"}}],
        "users": [{"name": "test", "user": {"token": "admin"}}], "current-context": "test",
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
    for name, value in booted_host.KERNEL_SETTINGS.items():     # the kubelet only reads them
        host.run("sh", "-ec", f"f=$(mktemp); echo {value} >$f; mount --bind $f /proc/sys/{name}")
    host.run("sh", "-ec", """ln -sf /dev/null /dev/kmsg; mkdir -p /var/lib/kubelet/plugins_registry
        systemctl start dbus
        systemd-run -u runtime -p Type=notify -p KillMode=process -p Delegate=yes \
            containerd --config /disk/node/containerd.toml
        systemd-run -u driver unshare --mount mortar-csi --endpoint=unix:///run/csi.sock \
            --servers=s1 --volume=v --node=s3 --host-pid=1
        systemd-run -u registrar /usr/bin/python3 /disk/node/registrar.py
        systemd-run -u kubelet /disk/kubelet --config=/disk/node/kubelet.yaml \
            --kubeconfig=/disk/kubeconfig --hostname-override=s3""")
    load_image(host)
    test.await_true(lambda: "mortar.csi" in kubectl(test, "get", "csinodes", "-o", "json").text,
                    "the driver is registered", pause_s=2)


def create(test, kind, specs):
    kubectl(test, "create", "-f", "-", input="".join(
        json.dumps({"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, "spec": spec})
        for name, spec in specs.items()).encode())


def bind_claim(test):
    size, shared = {"storage": "1Gi"}, {"accessModes": ["ReadWriteMany"]}
    kubectl(test, "apply", "-f", csi_manifests.MANIFESTS + "/driver.yaml")
    kubectl(test, "create", "serviceaccount", "default")
    create(test, "PersistentVolumeClaim",
           {"data": {**shared, "resources": {"requests": size}, "volumeName": "data"}})
    uid = kubectl(test, "patch", "pvc", "data", "--subresource=status", "-p",
                  '{"status": {"phase": "Bound"}}', "-o", "jsonpath={.metadata.uid}").text
    create(test, "PersistentVolume", {"data": {
        **shared, "capacity": size,
        "claimRef": {"namespace": "default", "name": "data", "uid": uid},
        "csi": {"driver": "mortar.csi", "volumeHandle": "v", "volumeAttributes": {"path": "/"}}}})


def start_pods(test, data, names, delay):
    create(test, "Pod", {name: {
        "nodeName": "s3", "hostNetwork": True, "automountServiceAccountToken": False,
        "restartPolicy": "Never",
        "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
        "containers": [{"name": "main", "image": IMAGE, "imagePullPolicy": "Never",
                        "command": ["/bin/sh", "-c", SCRIPT.format(name=name, delay=delay)],
                        "volumeMounts": [{"name": "data", "mountPath": "/data"}]}]}
        for name in names})
    test.await_true(lambda: all((data / name).exists() for name in names), "the pods write")


def pods_share_a_volume(test, host, data):
    names = [f"pod{number}" for number in range(PODS)]
    start_pods(test, data, names, 0)
    kubectl(test, "delete", "pods", "--all", limit=300)
    test.equal({(data / name).read_text() for name in names}, {"started\nstopped\n"}, "their files")
    test.await_true(lambda: not host.run("findmnt", "-t", "fuse.glusterfs", ok=None),
                    "the volume is unmounted", pause_s=1)
    test.check("in progress" not in host.run("journalctl", "-u", "driver"), "no call was refused")


def a_pod_stops_before_its_volume(test, host, data):
    start_pods(test, data, ["slow"], 5)
    host.power_off()
    test.equal((data / "slow").read_text(), "started\nstopped\n", "its last write")


def story(test):
    os.environ["PATH"] += ":/var/cache/mortar/kubernetes/bin"
    if not all(map(shutil.which, ["etcd", "kube-apiserver", "kubelet"])):
        test.skip("no etcd, kube-apiserver or kubelet")
        return
    if not systemd.can_run(test):
        return
    pool = cluster.Cluster(test, servers=1)
    data = pathlib.Path(pool.create("v").bricks[0].dir)
    disks = [f"--bind={test.fresh_dir(name)}:/var/lib/{name}" for name in ("kubelet", "containerd")]
    with booted_host.booted(test, ["containerd", "runc", "busybox-static", "jq", "dbus"],
                            disks) as host:
        with test.step("a cluster of one node", limit=900):
            csi_manifests.start_cluster(test, "0.0.0.0")
            bind_claim(test)
            start_node(test, host, pool.client.address)
        for case in pods_share_a_volume, a_pod_stops_before_its_volume:
            if not test.failed:
                with test.step(case.__name__, limit=900):
                    case(test, host, data)


booted_host.main(story, __doc__)
