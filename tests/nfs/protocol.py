#!/usr/bin/env python3
# SPDX-License-Identifier: LGPL-2.1-or-later
"""Every procedure of NFS 3 and NFSACL, checked against a FUSE mount, and malformed requests."""
import os
import random
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import harness
import management
import nfs
import oncrpc
from nfs import status
from oncrpc import hyper

OWNER, OTHER = (1000, 1000), (1001, 1001)
MIB = 1 << 20


def data_arrives_whole(test, client, home, path):
    for size in (0, 1, 4097, MIB - 1, MIB):
        data, file = random.Random(size).randbytes(size), client.create(home, f"f{size}")
        verifiers = {client.write(file, data) for _ in range(6)}    # enough to get a lease
        test.equal(verifiers, {client.commit(file)}, "the verifier stays the same")
        with open(f"{path}/f{size}", "rb") as copy:
            test.check(copy.read() == data, f"the mount reads the {size} bytes")
        test.check({client.read(file) for _ in range(6)} == {(data, True)}, "and so does READ")
    test.equal(client.read(file, 5, 3), (data[5:8], False), "a read in the middle")
    for _ in range(6):
        client.write(file, b"far", 5 << 30, nfs.FILE_SYNC)
    test.equal(client.read(file, (5 << 30) - 1), (b"\0far", True), "offsets beyond 32 bits")
    client.set(file, size=2)
    test.equal(client.read(file), (data[:2], True), "SETATTR truncates")
    message = client.message(nfs.NFS, nfs.WRITE, file, hyper(0), MIB, 0, data)
    client.sock.sendall(oncrpc.pack(message[:MIB // 2]))
    client.send(message[MIB // 2:])
    test.check(client.receive().word() == 0 and client.read(file)[0] == data, "a fragmented WRITE")
    test.equal(status(client.read, home), nfs.ISDIR, "READ of a directory")


def names_follow_posix(test, client, home, path):
    directory = client.mkdir(home, "d")
    file = client.create(directory, "f")
    client.run(nfs.LINK, file, home, "link")
    client.run(nfs.RENAME, directory, "f", directory, "g")
    client.run(nfs.RENAME, home, "d", home, "e")
    for parent, name in (home, "e"), (directory, "g"):      # kernel clients never send this
        client.run(nfs.RENAME, parent, name, parent, name)
    test.equal(status(client.run, nfs.RENAME, home, "e", directory, "x"), nfs.INVAL,
               "a directory does not move into itself")
    test.equal(client.lookup(directory, "g"), file, "handles survive renames")
    test.equal((client.stat(file).nlink, client.stat(file).fileid),
               (2, os.stat(path + "/e/g").st_ino), "link count and inode number")
    test.equal([client.lookup(directory, name) for name in (".", "..")], [directory, home], "dots")
    test.equal(status(client.run, nfs.RMDIR, home, "e"), nfs.NOTEMPTY, "RMDIR with entries")
    test.equal(status(client.lookup, home, "d"), nfs.NOENT, "the old name is gone")
    test.equal(status(client.lookup, file, "x"), nfs.NOTDIR, "LOOKUP in a file")
    client.read(file)
    client.run(nfs.REMOVE, directory, "g")
    client.run(nfs.REMOVE, home, "link")
    client.run(nfs.RMDIR, home, "e")
    test.equal([status(client.read, file), status(client.stat, directory)], [nfs.STALE] * 2,
               "handles of removed files are stale")
    link = client.make(nfs.SYMLINK, home, "s", nfs.new_attr(0o777), "../ä b")
    test.equal(nfs.skip_attr(client.run(nfs.READLINK, link)).opaque().decode(), "../ä b",
               "READLINK")
    device = client.make(nfs.MKNOD, home, "c", 4, nfs.new_attr(0o600), 240, 300)
    test.equal(os.stat(path + "/c").st_rdev, os.makedev(240, 300), "MKNOD")
    test.equal(client.stat(device)[7:9], (240, 300), "device numbers")
    fifo = client.make(nfs.MKNOD, home, "p", 7, nfs.new_attr(0o600))
    test.equal([status(client.read, one) for one in (fifo, link)], [nfs.INVAL] * 2,
               "only regular files are read")
    test.equal(status(client.make, nfs.MKNOD, home, "r", 1), nfs.BADTYPE, "MKNOD of a plain file")


def create_has_three_modes(test, client, home, _):
    def exclusive(verifier):
        return client.make(nfs.CREATE, home, "f", nfs.EXCLUSIVE, hyper(verifier))

    file = exclusive(0xfedcba9876543210)
    test.equal(exclusive(0xfedcba9876543210), file, "the same verifier finds the same file")
    test.equal(status(exclusive, 7), nfs.EXIST, "another verifier does not")
    client.set(file, mode=0o640)
    client.write(file, b"data")
    test.equal(status(client.create, home, "f", size=0), nfs.EXIST, "a guarded create fails")
    test.equal(client.stat(client.create(home, "f", nfs.UNCHECKED)).size, 4, "the data stays")
    attr = client.stat(client.create(home, "f", nfs.UNCHECKED, size=0))
    test.equal((attr.size, attr.mode), (0, 0o640), "an unchecked create only truncates")
    test.equal(status(client.set, file, (1, 5, 5), mode=0), nfs.NOT_SYNC, "a stale guard")
    client.set(file, (1, client.stat(file)[-2:]), mtime=1234)
    test.equal(client.stat(file).mtime, 1234, "a current guard")


def retransmissions_run_once(test, client, home, _):
    client.create(home, "f")
    first = client.run(nfs.REMOVE, home, "f", xid=1 << 30).data
    file = client.create(home, "f")
    test.equal(nfs.Client("s1").run(nfs.REMOVE, home, "f", xid=1 << 30).data, first,
               "a new connection gets the first reply")
    test.equal(client.lookup(home, "f"), file, "the new file stays")
    test.equal(status(client.run, nfs.REMOVE, home, "g", xid=1 << 30), nfs.NOENT,
               "the same XID with other arguments is a new request")
    message = client.message(nfs.NFS, nfs.MKDIR, home, "d", nfs.new_attr())
    client.sock.sendall((oncrpc.pack(oncrpc.LAST_FRAGMENT | len(message)) + message) * 8)
    test.equal({client.receive().word() for _ in range(8)}, {0}, "copies wait for the original")


def cookies_survive_changes(test, client, home, _):
    files = {f"file-{i}": client.create(home, f"file-{i}") for i in range(test.number(150, 2000))}
    entries = client.list(home)
    test.equal({one.name: one.handle for one in entries if one.name[0] != "."}, files,
               "READDIRPLUS")
    test.equal([one[:3] for one in client.list(home, is_plus=False)], [one[:3] for one in entries],
               "READDIR lists the same")
    for one in entries[:70]:
        if one.name in files:
            client.run(nfs.REMOVE, home, one.name)
    test.equal(client.list(home, entries[69].cookie), entries[70:], "a removed entry's cookie")
    test.equal(status(client.page, home, size=110), nfs.TOOSMALL, "no room for one entry")


def permissions_are_enforced(test, client, home, _):
    owner, other = nfs.Client("s1", OWNER), nfs.Client("s1", OTHER)
    file = owner.create(home, "f", mode=0o444)
    owner.write(file, b"mine!")
    owner.set(file, size=4)
    test.equal(other.read(file)[0], b"mine", "the owner writes to a file that was created 0444")
    other.commit(file)
    test.equal([status(other.write, file, b"x"), status(other.set, file, size=0)], [nfs.ACCES] * 2,
               "others do not, although the server has it open")
    test.equal([nfs.skip_attr(one.run(nfs.ACCESS, file, 63)).word()
                for one in (client, owner, other)], [13, 1, 1], "ACCESS")
    for mode, expected in ((0o600, nfs.ACCES), (0o711, 0)):
        owner.set(file, mode=mode)
        test.equal(status(other.read, file), expected, f"READ with mode {mode:o}")
    owner.set(file, mode=0o6777)
    other.write(file, b"x")
    test.equal(client.stat(file).mode, 0o777, "a write clears the set-ID bits")
    test.equal([status(other.set, file, **{name: 1}) for name in ("mode", "uid", "mtime")],
               [nfs.PERM] * 3, "attributes belong to the owner")
    directory = owner.mkdir(home, "d", 0o744)
    owner.create(directory, "hidden")
    test.equal(status(other.lookup, directory, "hidden"), nfs.ACCES, "LOOKUP needs search rights")
    test.equal([one.handle for one in other.list(directory)], [0] * 3, "so do handles in a listing")
    for number, user in enumerate((None, (2**32 - 1, 2**32 - 1))):
        made = nfs.Client("s1", user).create(home, f"anonymous{number}")
        test.equal(client.stat(made).uid, 65534, f"user {user} is nobody")


def acls_are_the_volumes(test, client, home, _):
    def get(file):
        reply = nfs.skip_attr(nfs.checked(client.call(nfs.ACL, 1, file, 15)))
        reply.word()
        return [tuple(reply.take("3I") for _ in range(reply.take("2I")[1])) for _ in range(2)]

    def put(who, file, *lists):
        return who.call(nfs.ACL, 2, file, 5, *((len(one), len(one), one) for one in lists)).word()

    other, file = nfs.Client("s1", OTHER), client.create(home, "f", mode=0o640)
    test.equal(get(file), [((1, 0, 6), (4, 0, 4), (16, 0, 4), (32, 0, 0)), ()], "a mode as an ACL")
    acl = ((1, 0, 6), (2, OTHER[0], 4), (4, 0, 0), (16, 0, 4), (32, 0, 0))
    test.equal([put(one, file, acl[::-1], ()) for one in (other, client)], [nfs.PERM, 0], "SETACL")
    test.equal((get(file), status(other.read, file)), ([acl, ()], 0), "it is stored and applies")
    test.equal(put(client, file, acl[:2], ()), nfs.INVAL, "an incomplete ACL")
    program = client.create(home, "program", uid=OTHER[0])
    client.set(program, mode=0o2755)
    put(other, program, acl, ())
    test.equal(client.stat(program).mode, 0o640, "an owner outside the group loses set-group-ID")
    default = tuple((tag | 0x1000, *rest) for tag, *rest in acl)
    put(client, home, get(home)[0], default)
    test.equal((get(home)[1], get(client.create(home, "g"))[0]), (default, acl), "inheritance")


def file_system_is_described(test, client, home, path):
    local = os.statvfs(path)
    test.equal(nfs.skip_attr(client.run(nfs.FSSTAT, home)).take("6QI")[0],
               local.f_blocks * local.f_frsize, "FSSTAT")
    test.equal(nfs.skip_attr(client.run(nfs.FSINFO, home)).take("7IQ3I")[0], MIB, "FSINFO")
    test.equal(nfs.skip_attr(client.run(nfs.PATHCONF, home)).take("6I")[1:], (255, 1, 1, 0, 1),
               "PATHCONF")


def forged_handles_and_names_are_refused(test, client, home, _):
    forged = [home[:i] + bytes([home[i] ^ 1]) + home[i + 1:] for i in range(len(home))]
    test.equal([status(client.stat, one) for one in forged + [b"", home[:-1]]],
               [nfs.BADHANDLE] * 4 + [nfs.STALE] * 16 + [nfs.BADHANDLE] * 46, "any changed byte")
    test.equal(status(client.run, nfs.LINK, client.create(home, "f"), forged[30], "x"),
               nfs.BADHANDLE, "a forged second handle")
    for name, expected in (("../x", nfs.ACCES), ("a\0b", nfs.ACCES), ("", nfs.ACCES),
                           ("..", nfs.EXIST), ("n" * 256, nfs.NAMETOOLONG), ("n" * 255, 0)):
        test.equal(status(client.create, home, name), expected, f"the name {name[:8]!r}")
    root = client.lookup(home, "..")
    test.equal(client.lookup(root, ".."), root, "nothing is above the root")
    test.check(status(client.lookup, root, ".glusterfs") in (nfs.NOENT, nfs.PERM), ".glusterfs")


def huge_lengths_are_refused(test, client, home, _):
    file, huge = client.create(home, "f", size=3 * MIB), 2**32 - 1
    test.equal(len(client.read(file, 0, huge)[0]), MIB, "READ is capped")
    test.equal(client.read(file, 2**64 - 1), (b"", True), "READ at the last offset")
    test.equal(len(client.list(home, size=huge)), 3, "READDIRPLUS is capped")
    test.equal(status(client.run, nfs.WRITE, file, hyper(0), huge, 0, huge, 1), nfs.INVAL,
               "WRITE with less data than it claims")
    test.equal([status(client.write, file, b"xx", 2**63 - 1), status(client.set, file, size=2**63)],
               [nfs.FBIG] * 2, "beyond the largest file")
    test.equal({status(client.run, procedure, huge) for procedure in range(1, 22)} |
               {status(client.run, nfs.LOOKUP, home, huge),
                status(client.call, nfs.ACL, 2, file, 1, huge, huge)},
               {-oncrpc.GARBAGE_ARGS}, "lengths of handles, names and ACLs")
    test.equal(status(client.run, 22), -oncrpc.PROC_UNAVAIL, "an unknown procedure")
    for mark in (huge, huge >> 1):
        with management.connect(("s1", nfs.PORT)) as sock:
            sock.sendall(oncrpc.pack(mark))
            test.equal(sock.recv(1), b"", "a record of 2 GiB ends its connection")
    readers = [nfs.Client("s1") for _ in range(24)]
    for reader in readers * 40:     # 960 MiB of replies that nobody reads
        reader.send(reader.message(nfs.NFS, nfs.READ, file, hyper(0), huge))
    test.equal(len(client.read(file)[0]), MIB, "clients that do not read block nobody")


def mutated_requests_get_replies(test, client, home, _):
    rng, attr = random.Random(test.seed), nfs.new_attr(0o644, 0, 0, 9, 9)
    file = client.create(home, "f")
    lock = ("client", file, "owner", 1, hyper(0), hyper(9))
    requests = [(nfs.ACL, 2, home, 5, (3, 3, 1, 0, 7, 4, 0, 7, 32, 0, 7) * 2),
                (nfs.NLM, 1, "", 1, lock), (nfs.NLM, 4, "", lock),
                (nfs.NLM, 22, "", 0, 1, lock, 0, 1)]
    requests += [(nfs.NFS, *one) for one in (
        (nfs.SETATTR, file, nfs.new_attr(0o644, 0, 0, mtime=9), 0), (nfs.READ, file, hyper(0), 9),
        (nfs.WRITE, client.create(home, "w"), hyper(0), 4, 0, "data"), (nfs.REMOVE, home, "n"),
        (nfs.CREATE, home, "n", 0, attr), (nfs.SYMLINK, home, "n", attr, "t"),
        (nfs.MKNOD, home, "n", 7, attr), (nfs.RENAME, home, "n", home, "m"),
        (nfs.READDIRPLUS, home, hyper(0), hyper(0), 999, 999))]
    header, outcomes = len(client.message(nfs.NFS, 0)), set()
    for _ in range(test.number(2000, 100000)):
        message = bytearray(client.message(*rng.choice(requests)))
        at = rng.randrange(header, len(message), 4)
        message[at:at + 4] = oncrpc.pack(rng.choice((0, 1, 2, 3, 2**31 - 1, 2**31, 2**32 - 1, ())))
        client.send(message)
        outcomes.add(status(client.receive))
    test.equal(outcomes, {0, -oncrpc.GARBAGE_ARGS}, "each is served or rejected as garbage")


def local_files_are_leased(test, pid, client, root):
    def leased_modes():
        client.write(file, b"data")
        client.write(file, b"data", stability=nfs.FILE_SYNC)
        client.read(file)
        return sum("/.glusterfs/" in path or "/leased" in path for path in harness.opened(pid))

    file = client.create(root, "leased")
    nfs.eventually(test, leased_modes, 3, "reads and both kinds of writes bypass the brick")


def scenario(test):
    pool, _ = nfs.export(test)
    mount, client, root = pool.mount("v"), nfs.Client("s1"), nfs.mount("s1", "/v")
    pid = nfs.server_pid(pool[0])
    if test.args.leases and test.args.volume == "distribute 1":
        local_files_are_leased(test, pid, client, root)
    for check in (data_arrives_whole, names_follow_posix, create_has_three_modes,
                  retransmissions_run_once, cookies_survive_changes, permissions_are_enforced,
                  acls_are_the_volumes, file_system_is_described, mutated_requests_get_replies,
                  forged_handles_and_names_are_refused, huge_lengths_are_refused):
        if check is mutated_requests_get_replies:   # too many changes to wait for the disk
            pool[0].gluster("volume", "set", "v", "nfs.sync-metadata", "off")
        with test.step(check.__name__, limit=test.number(300, 900)):
            check(test, client, client.mkdir(root, check.__name__), f"{mount.dir}/{check.__name__}")
    with open(f"/proc/{pid}/exe", "rb") as program:
        if b"san_init" not in program.read():   # a sanitizer's memory is not ours
            test.check(nfs.peak_mib(pid) <= 64, f"the server's peak: {nfs.peak_mib(pid):.0f} MiB")
    nfs.check_clean_stop(test, pool[0])


nfs.main(scenario, __doc__)
