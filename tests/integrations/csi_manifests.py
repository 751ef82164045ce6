#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A real kube-apiserver accepts the CSI driver's manifests and pods, and the guide's examples.

No pod runs. What needs the snapshot CRDs is left out."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import time

import support
import harness

MANIFESTS = support.ROOT + "/integrations/kubernetes/manifests"
ACCOUNT = "--as=system:serviceaccount:mortar-csi:controller"


def kubectl(test, *words, **more):
    return test.run(["kubectl", "--server=https://127.0.0.1:6443", "--token=admin",
                     "--certificate-authority=certs/apiserver.crt", "--cache-dir=cache",
                     "--tls-server-name=kubernetes",
                     "--kubeconfig=" + os.devnull, *words], cwd=test.scratch, **more)


def start_cluster(test, address="127.0.0.1"):
    test.run(["openssl", "genrsa", "-out", "accounts.key"], cwd=test.scratch)
    harness.write_text(test.scratch + "/tokens", "admin,admin,1,system:masters\n")
    for argv in ["etcd"], [
            "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--bind-address=" + address,
            "--advertise-address=" + harness.ADDRESS, "--cert-dir=certs", "--allow-privileged",
            "--token-auth-file=tokens", "--authorization-mode=RBAC",
            "--service-account-issuer=test", "--service-account-key-file=accounts.key",
            "--service-account-signing-key-file=accounts.key"]:
        with open(f"{test.scratch}/{argv[0]}.log", "wb") as log:
            subprocess.Popen(argv, cwd=test.scratch, stdout=log, stderr=log)

    def is_ready():
        time.sleep(1)
        return kubectl(test, "get", "--raw=/readyz", ok=None).status == 0

    test.await_true(is_ready, "the API server is ready", 400)


def pods_are_admitted(test):
    kubectl(test, "create", "serviceaccount", "default", "-n", "mortar-csi")
    workloads = kubectl(test, "get", "deployments,daemonsets", "-n", "mortar-csi", "-o", "json")
    items = json.loads(workloads.text)["items"]
    test.equal([item["metadata"]["name"] for item in items], ["controller", "node"], "workloads")
    for item in items:
        spec = item["spec"]["template"]["spec"]
        kubectl(test, "create", "-n", "mortar-csi", "-f", "-", input=json.dumps({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": item["metadata"]["name"]},
            "spec": spec}).encode())
        kubectl(test, "get", "-n", "mortar-csi", "configmap",
                spec["containers"][0]["envFrom"][0]["configMapRef"]["name"])
        test.check(all(":" in one["image"] for one in spec["containers"]), "images have tags")


def story(test):
    os.environ["PATH"] += ":/var/cache/mortar/kubernetes/bin"
    if not all(map(shutil.which, ["etcd", "kube-apiserver", "kubectl"])):
        test.skip("no etcd, kube-apiserver or kubectl")
        return
    start_cluster(test)
    text = kubectl(test, "apply", "--validate=strict", "-k", MANIFESTS).text
    test.check("Warning" not in text, "the manifests apply without a warning\n" + text)
    pods_are_admitted(test)
    for request, answer in ("create persistentvolumes", "yes"), ("get secrets", "no"):
        test.equal(kubectl(test, "auth", "can-i", "-A", ACCOUNT, *request.split(),
                           ok=None).text.split()[-1], answer, "the controller may " + request)
    guide = pathlib.Path(support.ROOT, "docs/guide/kubernetes.md").read_text()
    examples = re.findall(r"```yaml\n(.*?)```", guide, re.S)
    test.check(examples, "the guide has examples")
    for example in examples:
        kubectl(test, "apply", "--validate=strict", "-f", "-", input=example.encode())


if __name__ == "__main__":
    harness.main(story, __doc__)
