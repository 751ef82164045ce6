# SPDX-License-Identifier: LGPL-2.1-or-later
"""Clients of a secured pool. Each has its own directory of identities on the client host."""
import glob
import json
import pathlib
import ssl
import struct
import sys

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / name) for name in ("lib", "pool", "gfapi")]
import cluster
import harness
import management
import selection

FOPS, SETVOLUME = (1298437, 400), 1
ROOT_GFID = bytes(15) + b"\1"
JOIN = cluster.program("ours", "gluster-join")


class Client(cluster.Host):
    def __init__(self, pool, name, *access):
        super().__init__(pool.test, name, pool.client.address)
        self.pool, self.identities = pool, pool.test.fresh_dir("identities")
        self.prefix = ["env", "GLUSTER_IDENTITIES=" + self.identities]
        if access:
            self.join(*access)

    def join(self, *access):
        self.token = cluster.invite(self.pool[0], self.name, *access)
        self.run([JOIN, "s1", "-"], input=self.token.encode())

    def file(self, extension):
        return pathlib.Path(*glob.glob(f"{self.identities}/*/glusterfs.{extension}"))

    def mount(self, volume="v", directory="/"):
        return self.pool.mount(volume, on=self, args=["--subdir-mount=" + directory])

    def fails(self, argv, reason):
        result = self.run(argv, ok=None)
        self.test.check(result.status != 0 and reason in result.text, f"{reason}: {result.text}")

    def cannot_mount(self, reason, volume="v", directory="/", server="s1"):
        self.fails([cluster.program("ours", "glusterfs"), "-s", server, "--volfile-id=" + volume,
                    "--subdir-mount=" + directory, self.test.fresh_dir("point")], reason)

    def connect(self, server, port=management.PORT):
        """With its key if it has one, whichever pool that is from."""
        sock = management.connect((server.address, port))
        if not self.file("key").is_file():
            return sock
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.load_cert_chain(self.file("pem"), self.file("key"))
        return context.wrap_socket(sock)


def port_of(brick):
    with management.connect(brick.server.run_dir + "/glusterd.socket") as sock:
        return brick.server.test.await_true(
            lambda: management.ask(sock, "portmap", brick=brick.dir).get("port"), "the port")


def xdata(pairs=None):
    """All values are opaque."""
    body = b"".join(management.opaque(key.encode() + b"\0") + struct.pack(">I", 6) +
                    management.opaque(value) for key, value in (pairs or {}).items())
    return struct.pack(">III", len(body), *[len(pairs or {})] * 2) + body


def legacy_dict(pairs):
    return management.opaque(struct.pack(">I", len(pairs)) + b"".join(
        struct.pack(">II", len(key), len(value) + 1) + f"{key}\0{value}\0".encode()
        for key, value in pairs.items()))


class Session:
    """With a brick of this test, past glusterd and Mortar's client. `answer` is the handshake's."""

    def __init__(self, client, brick, **more):
        self.sock = client.connect(brick.server, port_of(brick))
        pairs = {"remote-subvolume": brick.dir, "process-uuid": "test",
                 "fops-version": str(FOPS[0]), **more}
        self.answer = management.call(self.sock, management.HANDSHAKE, SETVOLUME,
                                      legacy_dict(pairs)).decode(errors="replace")

    def errno_of(self, procedure, body, pairs=None):
        """As root, with self-heal's pid."""
        credential = struct.pack(">iIII", -6, 0, 0, 0) + management.opaque(bytes(8))
        record = (struct.pack(">7I", 9, 0, 2, *FOPS, procedure, 390039) +
                  management.opaque(credential) + bytes(8) + body + xdata(pairs))
        self.sock.sendall(struct.pack(">I", 0x80000000 | len(record)) + record)
        while True:
            mark, = struct.unpack(">I", management.receive(self.sock, 4))
            reply = management.receive(self.sock, mark & 0x7fffffff)
            if reply[:8] == struct.pack(">II", 9, 1):
                result, error = struct.unpack_from(">iI", reply, 24)
                return error if result < 0 else 0


def findings(server):
    report = json.loads(server.try_gluster("health", "--json").text)
    return {finding["code"] for finding in report["findings"]}


def see(code, server):
    server.test.await_true(lambda: code in findings(server), "health reports " + code, pause_s=0.3)


def await_healthy(server):
    server.test.await_true(lambda: server.try_gluster("health").status == 0, "HEALTHY", pause_s=0.5)


def main(description, prepare, cases):
    """`prepare` returns the further arguments of each case."""
    def story(test):
        with test.step("prepare", limit=300):
            arguments = prepare(test)
        for case in cases:
            if test.args.only.takes(case.__name__):
                with test.step(case.__name__.replace("_", " "), limit=600):
                    case(test, *arguments)

    harness.main(story, description, selection.add_argument, leases=True)
