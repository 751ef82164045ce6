# SPDX-License-Identifier: LGPL-2.1-or-later
"""DNS in place of /etc/hosts for the hosts of a cluster.Cluster.

    pool = cluster.Cluster(test, dns=True)
    pool.dns.records["alias"] = pool[0].address
    with pool.dns.stopped(): ...
"""
import contextlib
import socket
import struct
import threading

import harness

PORT, HEADER_BYTES, TYPE_A, TYPE_PTR = 53, 12, 1, 12
FOUND, FAILURE, NO_SUCH_NAME = 0x8180, 0x8182, 0x8183
QUESTIONS_NAME = 0xc000 | HEADER_BYTES


class NameServer:
    """It serves the client host, and the hosts that are created after it."""

    def __init__(self, pool, records):
        self.records, self.address, self.is_stopped = records, pool.client.address, False
        self.is_prompt = False
        self.fails_short_names = False      # unknown ones, as systemd-resolved does
        self.settings, self.switch = pool.dir + "/resolv.conf", pool.dir + "/nsswitch.conf"
        self.configure()
        self.use_sources("files dns")
        harness.write_text(pool.dir + "/hosts", "127.0.0.1 localhost\n")
        pool.test.run(["mount", "--bind", self.settings, "/etc/resolv.conf"])
        pool.test.run(["mount", "--bind", self.switch, "/etc/nsswitch.conf"])
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind((self.address, PORT))
        threading.Thread(target=self.serve, daemon=True).start()

    def use_sources(self, hosts):
        harness.write_text(self.switch, f"passwd: files\ngroup: files\nhosts: {hosts}\n")

    def configure(self, first=None, timeout_s=2, search="."):
        """`first`: the address of a name server that is tried before this one."""
        servers = "".join(f"nameserver {one}\n" for one in (first, self.address) if one)
        harness.write_text(self.settings,
                           f"{servers}search {search}\noptions timeout:{timeout_s} attempts:1\n")

    @contextlib.contextmanager
    def stopped(self):
        """Queries get no reply, or with `is_prompt` an error."""
        self.is_stopped = True
        try:
            yield
        finally:
            self.is_stopped = False

    def data_of(self, labels, kind):
        """None: there is no such name."""
        if kind == TYPE_PTR:
            return next((bytes([len(name)]) + name.encode() + b"\0"
                         for name, address in list(self.records.items())
                         if address.split(".") == labels[3::-1]), None)
        address = self.records.get(".".join(labels))
        return address and (socket.inet_aton(address) if kind == TYPE_A else b"")

    def reply_to(self, query):
        labels, at = [], HEADER_BYTES
        while size := query[at]:
            labels.append(query[at + 1:at + 1 + size].decode().lower())
            at += 1 + size
        kind, = struct.unpack_from(">H", query, at + 1)
        data = self.data_of(labels, kind)
        unknown = FAILURE if self.fails_short_names and len(labels) == 1 else NO_SUCH_NAME
        header = struct.pack(">5H", unknown if data is None else FOUND, 1, bool(data), 0, 0)
        record = data and struct.pack(">3HIH", QUESTIONS_NAME, kind, 1, 0, len(data)) + data
        return query[:2] + header + query[HEADER_BYTES:at + 5] + (record or b"")

    def serve(self):
        while True:
            with contextlib.suppress(OSError):      # a host may be unreachable
                query, sender = self.socket.recvfrom(512)
                if not self.is_stopped:
                    self.socket.sendto(self.reply_to(query), sender)
                elif self.is_prompt:
                    self.socket.sendto(query[:2] + struct.pack(">H", FAILURE) + query[4:], sender)
