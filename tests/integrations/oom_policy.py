#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""A mount's scope outlives an OOM kill, where systemd has a property for that."""
import os
import pathlib
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(1, str(ROOT / "tests/lib"))
import harness

CSI_SCOPE = """
import sys, types
from unittest import mock
sys.modules["mortar_csi"] = types.ModuleType("mortar_csi")
sys.modules["mortar_csi"].__path__ = [sys.argv[1]]
sys.modules["mortar_csi.rpc"] = mock.Mock()
from mortar_csi import host
print(*host.Host().scope())
"""
CALLERS = {
    "Samba": [ROOT / "packaging/hooks/samba-mount", "start", "v"],
    "Kubernetes": [sys.executable, "-Bc", CSI_SCOPE, ROOT / "integrations/kubernetes/mortar_csi"],
}


def story(test):
    test.run(["mount", "-t", "tmpfs", "-o", "size=16m", "private", "/run"])
    os.makedirs("/run/systemd/system")
    mocks = pathlib.Path(test.fresh_dir("mocks"))
    for version, is_known in ("252.38-1~deb12u1", False), ("253", True), ("257.4-1.fc42", True):
        for name, script in (("systemd-run", 'echo "$@"'),
                             ("systemctl", f'[ "$3" ] || printf Version=; echo {version}')):
            (mocks / name).write_text(f"#!/bin/sh\n{script}\n")
            (mocks / name).chmod(0o755)
        for name, argv in CALLERS.items():
            text = test.run(list(map(str, argv)), ok=None,
                            env={"PATH": f"{mocks}:{os.environ['PATH']}"}).text
            test.equal(("--scope" in text, "--property=OOMPolicy=continue" in text),
                       (True, is_known), f"{name} with systemd {version}: {text}")


harness.main(story, __doc__)
