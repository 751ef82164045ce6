# SPDX-License-Identifier: LGPL-2.1-or-later
"""Programs that flush each step, and the checks that their files must pass after a power cut."""
import collections
import contextlib
import glob
import os
import random

from pairs import trees

Program = collections.namedtuple("Program", "create write check")

PRELUDE = """
    mount --bind "$1" /mnt; umount -l "${1%/*}"; mount -t tmpfs -o size=64m run /run
    cd /mnt; RANDOM=$2; PATH=$3:$PATH
    export PGHOST=/run PGDATABASE=postgres PGUSER=nobody PGDATA=/mnt/pg HOME=/run
    unprivileged() { setpriv --reuid=65534 --regid=65534 --clear-groups "$@"; }
    pg_start() {
        rm -f pg/postmaster.pid
        unprivileged pg_ctl start -st 300 -l /run/log -o "-k /run -c listen_addresses= \\
            -c shared_buffers=1MB -c recovery_init_sync_method=syncfs" || { cat /run/log; false; }
    }
    repo() { git -C repo -c core.fsync=all -c user.name=t -c user.email=t@example.org "$@"; }
    commit() { head -c 9999 /dev/urandom >repo/$((RANDOM % 9)); repo add .; repo commit -qm x; }
    transfer() {
        echo "begin; update a set n = n - 7 where id = $((RANDOM % 5000));"
        echo "update a set n = n + 7 where id = $((RANDOM % 5000)); commit;"
    }
    ACCOUNTS="create table a(id integer primary key, n integer, pad text); create index i on a(n);
        with recursive c(x) as (select 0 union all select x + 1 from c where x < 4999)
        insert into a select x, 0, '$(printf %0200d 0)' from c"
"""

PROGRAMS = {
    "SQLite": Program(
        'sqlite3 bank "$ACCOUNTS"',
        "while sleep 0.1; do transfer; done | sqlite3 -bail bank",
        """said=$(sqlite3 bank 'pragma integrity_check; select sum(n) from a not indexed' | xargs)
           echo "$said"; [ "$said" = "ok 0" ]"""),
    "PostgreSQL": Program(
        """(PGDATA=/run/pg; unprivileged initdb --no-sync --data-checksums --wal-segsize=1
            for sql in "update pg_database set datistemplate = false" "drop database template"{0,1}
            do echo "$sql"; done | unprivileged postgres --single postgres)
           cp -a /run/pg pg; pg_start; psql -c "$ACCOUNTS"; unprivileged pg_ctl stop""",
        """pg_start
           while sleep 0.1; do transfer; ((RANDOM % 30)) || echo 'checkpoint;'; done | psql -q""",
        """pg_start; pg_amcheck --install-missing --heapallindexed --parent-check -t a
           [ "$(psql -Atc 'select count(*), sum(n) from a')" = '5000|0' ]
           unprivileged pg_ctl stop; pg_checksums"""),
    "git": Program(
        "git init -q --template= repo; commit",
        "while sleep 0.7; do commit; ((RANDOM % 5)) || repo gc -q --prune=now; done",
        "find repo -name '*.lock' -delete -o -name gc.pid -delete -o -name packed-refs.new -delete"
        "; repo fsck --full --no-reflogs"),
    "qcow2": Program(
        "qemu-img create -q -f qcow2 -o cluster_size=4k vm 1G",
        """while sleep 0.1; do echo "write -q $((RANDOM * 32))k 4k"; echo flush; done |
           qemu-io -t none vm""",
        "qemu-img check vm || [ $? = 3 ]"),  # leaked clusters are harmless
    "ext4": Program(
        "mkfs.ext4 -q -b 4096 disk 16M",
        """mkdir /run/disk; mount -o loop disk /run/disk; cd /run/disk
           while sleep 0.3; do head -c $RANDOM /dev/urandom >new; sync new; mv new $((RANDOM % 50))
           done""",
        "e2fsck -pE journal_only disk || [ $? = 1 ]; e2fsck -fn disk"),
}


def command(root, code, seed=0):
    """Its mounts and children end with it. It must not keep a disk mounted across a power cut."""
    return ["unshare", "--mount", "--propagation=slave", "--ipc", "--pid", "--kill-child",
            "bash", "-ec", PRELUDE + code, "bash", str(root), str(seed),
            max(glob.glob("/usr/lib/postgresql/*/bin"))]


def write_page(path, offset, data):
    fd = os.open(path, os.O_WRONLY)
    try:
        os.pwrite(fd, data, offset)
        os.fsync(fd)
    finally:
        os.close(fd)


class Ledger:
    """Numbered steps of one system call each. A local directory repeats them, so a copy can be
    compared with the state that the volume had at one instant."""

    def __init__(self, seed, model, top):
        self.seed, self.model, self.done = seed, model, 0
        for root in model, top:
            for name in "a", "b":
                (root / name).mkdir(parents=True)
            (root / "image").touch()
            os.truncate(root / "image", 12 << 20)
        top.with_suffix(".count").write_text("0")

    def step(self, top, number):
        choice = random.Random(f"{self.seed}/{number}")
        one, other = (top / choice.choice("ab") / str(choice.randrange(6)) for _ in range(2))
        page = choice.randbytes(4096)
        with contextlib.suppress(FileNotFoundError, FileExistsError):
            choice.choice([
                lambda: one.touch(exist_ok=False), one.unlink, lambda: one.rename(other),
                lambda: os.link(one, other), lambda: one.chmod(0o600 + choice.randrange(64)),
                lambda: os.truncate(one, choice.randrange(20000)),
                lambda: write_page(one, 4096 * choice.randrange(5), page),
                lambda: write_page(top / "image", 4096 * choice.randrange(3072), page)])()

    def write(self, top, is_over):
        number = self.done
        with contextlib.suppress(OSError):  # the disaster
            while not is_over.wait(0.05):
                self.step(top, number)
                number += 1
                write_page(top.with_suffix(".count"), 0, b"%9d" % number)

    def differences(self, top):
        """The step after the last one that was counted may have been made too."""
        def describe(root):
            return trees.snapshot(str(root), with_gfid=False, without=("ino", "mtime", "nlink"))

        found, count = describe(top), int(top.with_suffix(".count").read_text())
        while self.done < count or (self.done == count and found != describe(self.model)):
            self.step(self.model, self.done)
            self.done += 1
        return trees.differences(found, describe(self.model))
