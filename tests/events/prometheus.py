#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""The alert rules and the Grafana dashboard, with promtool and a real Prometheus on a pool."""
import json
import os
import pathlib
import re
import subprocess
import sys
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "lib"))
import cluster
import harness
import netns

HERE = pathlib.Path(__file__).resolve().parent
SHIPPED = HERE.parent.parent / "packaging" / "monitoring"
METRICS_PORT, PROMETHEUS_PORT = 9101, 9090
VARIABLES = {"$job": "glusterd", "$volume": ".*", "$__rate_interval": "1m"}


def start_prometheus(test, pool):
    home = pathlib.Path(test.fresh_dir("prometheus"))
    targets = [f"{server.address}:{METRICS_PORT}" for server in pool.servers]
    (home / "config.yml").write_text(json.dumps({
        "global": {"scrape_interval": "3s", "evaluation_interval": "3s"},
        "rule_files": [str(SHIPPED / "alerts.yml")],
        "scrape_configs": [{"job_name": "glusterd", "static_configs": [{"targets": targets}]}]}))
    with open(home / "log", "wb") as log:
        process = subprocess.Popen(
            [*pool[0].prefix, "prometheus", f"--config.file={home}/config.yml",
             f"--storage.tsdb.path={home}/data",
             f"--web.listen-address=127.0.0.1:{PROMETHEUS_PORT}"], stderr=log)
    test.await_true(lambda: "Server is ready" in (home / "log").read_text(), "Prometheus starts")
    return process


def query(pool, expression):
    for name, value in VARIABLES.items():
        expression = expression.replace(name, value)
    status, reply = netns.fetch(pool[0], PROMETHEUS_PORT,
                                "/api/v1/query?" + urllib.parse.urlencode({"query": expression}))
    if status != 200:
        raise harness.Failed(f"{expression}: {reply}")
    return reply["data"]["result"]


def alerts(pool):
    return {row["metric"]["alertname"] for row in query(pool, "ALERTS")}


def check_files(test, pool):
    for words in ("check", "rules", SHIPPED / "alerts.yml"), ("test", "rules", "alerts_test.yml"):
        result = test.run(["promtool", *map(str, words)], cwd=HERE, ok=None)
        test.equal(result.status, 0, f"promtool {words[0]} rules: {result.text}")
    page = netns.fetch(pool[0], METRICS_PORT, "/metrics")[1]
    result = test.run(["promtool", "check", "metrics"], input=page.encode(), ok=None)
    test.equal(result.text, "", "promtool check metrics")
    for path in SHIPPED.iterdir():
        used = set(re.findall(r"mortar_\w+", path.read_text()))
        served = set(re.findall(r"mortar_\w+", page))
        test.equal(used - served, set(), f"metrics in {path.name} that glusterd does not serve")


def story(test):
    def has_data(expression):
        pathlib.Path(mount.dir, "file").write_bytes(os.urandom(1 << 16))
        return [row for row in query(pool, expression) if row["value"][1] != "NaN"]

    pool = cluster.Cluster(test, servers=0)
    for _ in range(3):
        pool.add_server(args=[f"--metrics-port=0.0.0.0:{METRICS_PORT}"])
    for server in pool.servers[1:]:
        pool.probe(server)
    pool.create("v", "2 x replica 3")
    pool[0].gluster("volume", "rebalance", "v", "start")
    mount = pool.mount("v")
    prometheus = start_prometheus(test, pool)
    with test.step("a healthy pool", 300):
        test.await_true(lambda: len(query(pool, "mortar_health_status == 0")) == 3, "healthy")
        test.await_true(lambda: has_data("mortar_brick_fop_seconds_count"), "latencies")
        test.equal(alerts(pool) - {"MortarBrickSpaceLow", "MortarBrickFillingUp"}, set(), "alerts")
    with test.step("promtool", 120):
        check_files(test, pool)
    with test.step("a server is cut off", 600):
        pool.cut(pool[2])
        test.await_true(lambda: {"MortarGlusterdDown", "MortarPeerDisconnected"} <= alerts(pool),
                        "its alerts are pending")
        test.check(not {"MortarVolumeUnavailable", "MortarNoQuorum"} & alerts(pool), "no others")
        for panel in json.loads((SHIPPED / "grafana-dashboard.json").read_text())["panels"]:
            for target in panel["targets"]:
                test.await_true(lambda: has_data(target["expr"]), f"data for {panel['title']}")
        pool.reconnect()
    prometheus.terminate()
    prometheus.wait()


harness.main(story, __doc__)
