# SPDX-License-Identifier: LGPL-2.1-or-later
"""Real programs that verify their own data. Each starts at the top of an empty mount, and its
result is checked through the other mount. `size` is 1 in a check."""
import glob
import os

import deployment

# Fills $LOCAL/tree with small files, and one that spans several shards.
TREE = """rm -rf $LOCAL/tree; mkdir -p $LOCAL/tree/{a,b/c,'with space'}
for i in $(seq $((SIZE * 8))); do for dir in . a b/c 'with space'; do
    seq $((SEED % 1000 + i * 97)) >"$LOCAL/tree/$dir/f$i"; done; done
head -c 9M /dev/urandom >$LOCAL/tree/large
"""


def sqlite(place, mode, directories, rows):
    """Each row is inserted by a new process. SQLite itself may give up on a busy database."""
    place.shell("""
        sqlite3 db "pragma journal_mode=$MODE; create table t(k primary key, v)"
        write() {
            for i in $(seq $ROWS); do
                until said=$(sqlite3 -cmd '.timeout 60000' $1/db \\
                        "insert into t values('$BASHPID-$i', randomblob(3000))" 2>&1); do
                    [[ $said =~ 'database is locked'|'locking protocol' ]] || same "$said" ''
                done
            done
        }
        writers=(); for dir in $DIRECTORIES; do writers+=("write $dir"); done
        together "${writers[@]}"
        same "$(sqlite3 $OTHER/db 'select count(*) from t')" $((ROWS * ${#writers[@]})) rows
        same "$(sqlite3 $OTHER/db 'pragma integrity_check')" ok
        """, MODE=mode, DIRECTORIES=" ".join(directories), ROWS=rows)


def sqlite_wal(place, size):
    sqlite(place, "wal", [place.top] * 6, 12 * size)


def sqlite_journal(place, size):
    sqlite(place, "delete", [place.top, place.top, place.other], 8 * size)


def postgresql(place, size):
    """It refuses to run as root. The last start recovers from the log, on the other mount."""
    os.mkdir(place.top + "/data", 0o700)
    os.chown(place.top + "/data", deployment.USER, deployment.USER)
    place.shell("""
        PATH=$PROGRAMS:$PATH; export PGHOST=$LOCAL PGDATABASE=postgres
        start() {
            pg_ctl start -t 600 -D $1 -l $LOCAL/postgres.log -o "-k $LOCAL -c listen_addresses= \\
                -c shared_buffers=2MB -c recovery_init_sync_method=syncfs"
            trap "pg_ctl stop -D $1 -m immediate; tail $LOCAL/postgres.log" EXIT
        }
        initdb --no-sync --data-checksums --wal-segsize=8 data
        start data
        pgbench -iq
        pgbench -c 4 -t $((SIZE * 40)) --random-seed=$SEED
        pg_ctl stop -D data -m immediate
        start $OTHER/data
        pg_amcheck --install-missing --heapallindexed --parent-check
        same "$(psql -Atc 'select count(*), sum(delta) = (select sum(abalance)
            from pgbench_accounts) from pgbench_history')" "$((SIZE * 160))|t" transactions
        pg_ctl stop -t 600 -D $OTHER/data; trap - EXIT
        pg_checksums -D data
        """, as_user=True, SIZE=size, PROGRAMS=max(glob.glob("/usr/lib/postgresql/*/bin")))


def lmdb(place, size):
    place.shell("""
        for mode in write map; do
            run="python3 $LOCAL/lmdb_accounts.py"
            transfer="$run $mode.mdb $mode $COUNT"
            together "$transfer 1$SEED" "$transfer 2$SEED" "$transfer 3$SEED"
            same "$($run $OTHER/$mode.mdb $mode 0 0)" $((3 * COUNT)) transfers
        done""", COUNT=10 * size)


def git(place, size):
    place.shell(TREE + """
        git config --global user.name test; git config --global user.email test@example.invalid
        git init -q .; cp -r $LOCAL/tree/. .; git add .; git commit -qm first
        for i in 1 2 3 4; do
            echo $i | tee -a a/f$i >>b/c/f$i; git mv f$i moved$i; git commit -qam $i
        done
        git gc -q --prune=now; git checkout -q HEAD~4
        git -C $OTHER fsck --full --strict
        same "$(git -C $OTHER status --porcelain)" ''
        diff -r -x .git $LOCAL/tree $OTHER""", SIZE=size)


def rsync(place, size):
    place.shell(TREE + """
        rsync() { command rsync -f '-x system.*' -f '-x trusted.SGI_*' "$@"; }  # XFS's copy of ACLs
        cd $LOCAL/tree
        ln f1 a/link; ln f1 link; ln -s a/f2 symlink; mkfifo fifo; truncate -s 20M sparse
        setfattr -n user.note -v text f2 a; setfacl -m u:7:rw f3; setfacl -dm g:8:rx b; chmod 444 f4
        for pass in 1 2; do
            echo more | tee -a f1 >>large; rm a/f$((pass + 4))
            rsync -aHAX --delete --no-whole-file ./ $TOP/
            same "$(rsync -aHAX --delete -nic ./ $TOP/)" '' differences
        done
        same "$(rsync -aH --delete -nic ./ $OTHER/)" '' 'differences on the other mount'
        """, SIZE=size)


def borg(place, size):
    place.shell(TREE + """
        export BORG_RELOCATED_REPO_ACCESS_IS_OK=yes
        cp -r $LOCAL/tree tree; borg init -e none repo
        borg create repo::first tree
        head -c 5M /dev/urandom | tee tree/large >$LOCAL/tree/large
        borg create repo::second tree; borg delete repo::first; borg compact repo
        borg check --verify-data $OTHER/repo
        rm -r tree; borg extract $OTHER/repo::second; diff -r $LOCAL/tree $OTHER/tree""", SIZE=size)


def maildir(place, size):
    """Python's mailbox module delivers through both mounts, while a reader moves the mail."""
    place.shell("""
        mkdir tmp new cur
        deliver() {
            python3 -c "if True:
                import mailbox
                for n in range($2 * $COUNT, ($2 + 1) * $COUNT):
                    mailbox.Maildir('$1').add(f'Subject: {n}\\n\\n' + f'{n}\\n' * 500)"
        }
        collect() { for name in $(ls new); do mv new/$name cur/$name:2,S; done; }
        together "deliver $TOP 0" "deliver $OTHER 1" "deliver $TOP 2" "deliver $OTHER 3" \\
            'for i in {1..10}; do collect; sleep 0.1; done'
        collect; cd $OTHER
        same "$(find tmp new -type f)" '' 'left over'
        diff <(cat cur/* | grep '^[0-9]' | sort -n | uniq -c | awk '{print $1, $2}') \\
            <(seq -f '500 %g' 0 $((4 * COUNT - 1)))""", COUNT=10 * size)


def spool(place, size):
    """Workers on both mounts submit jobs, and race to claim them by rename."""
    place.shell("""
        mkdir tmp queue active done
        run="python3 $LOCAL/shared_directories.py spool $COUNT"
        together "$run $TOP" "$run $OTHER" "$run $TOP" "$run $OTHER"
        same "$(find $OTHER/{tmp,queue,active} -type f)" '' 'left over'
        same "$(cat $OTHER/done/* | sort | uniq -u | wc -l)" $((4 * COUNT)) 'jobs done once'
        """, COUNT=15 * size)


def shared_cache(place, size):
    """Programs on both mounts fill, read and prune a cache."""
    place.shell("""
        mkdir cache; run="python3 $LOCAL/shared_directories.py cache $COUNT"
        together "$run $TOP" "$run $OTHER" "$run $TOP" "$run $OTHER"
        diff -r cache $OTHER/cache""", COUNT=50 * size)


def parallel_build(place, size):
    place.shell(r"""
        for i in $(seq $COUNT); do echo "int f$i(void) { return $i; }" >f$i.c; done
        { seq -f 'int f%g(void);' $COUNT; echo 'int main(void) { __builtin_printf("%d", 0'
          seq -f '+ f%g()' $COUNT; echo '); }'; } >main.c
        printf '%s\n' 'main: main.o lib.a' \
            'lib.a: $(patsubst %.c,%.o,$(wildcard f*.c)); ar rcs $@ $?' >Makefile
        export TMPDIR=$TOP
        make -sj6 LDFLAGS=-fuse-ld=gold     # it writes through a mapping
        same "$($OTHER/main)" $((COUNT * (COUNT + 1) / 2)); make -qC $OTHER
        echo 'int f1(void) { return 2; }' >$OTHER/f1.c; make -sj6
        same "$(./main)" $((COUNT * (COUNT + 1) / 2 + 1)) 'after an edit'""", COUNT=8 * size)


def sed_in_place(place, size):
    place.shell("""
        edit() { echo >$1; for i in $(seq $COUNT); do sed -i "s/$/ $i/" $1; done; }
        together 'edit one' 'edit two' "edit $OTHER/three"
        for file in $OTHER/one $OTHER/two three; do
            same "$(cat $file)" " $(seq -s ' ' $COUNT)"
        done
        same "$(ls -A | xargs)" 'one three two'""", COUNT=8 * size)


def overlayfs(place, size):
    """A volume of several sets cannot exchange names, so it holds only the lower layer. A user
    cannot recreate a removed name on a mount (reference/platforms.md), so root does that step."""
    layers = place.local if place.layout == "distributed" else place.top
    mount = f"mount -t overlay -o lowerdir=lower,upperdir={layers}/upper,workdir={layers}/work " \
        "overlay $LOCAL/merged"
    place.shell(TREE + f"cp -r $LOCAL/tree lower; mkdir {layers}/upper $LOCAL/merged", SIZE=size)
    os.mkdir(layers + "/work")
    in_both = "for dir in $LOCAL/tree $LOCAL/merged; do cd $dir; {}; done".format
    for script, as_user in (
            (in_both("rm -r a f1"), place.is_user),
            (in_both("mkdir a; chown --reference=b a"), False),
            (in_both("mv f2 a/new; mv b moved; sed -i 1d f3; echo more >>large"), place.is_user),
            ("diff -r $LOCAL/tree $LOCAL/merged", place.is_user)):
        place.shell(mount, as_user=False)
        try:
            place.shell(script, as_user=as_user)
        finally:
            place.shell("umount $LOCAL/merged", as_user=False)


def qcow2(place, size):
    place.shell("""
        RANDOM=$SEED
        head -c 10M /dev/urandom >$LOCAL/disk.raw; truncate -s 64M $LOCAL/disk.raw
        qemu-img convert -t none -O qcow2 -o preallocation=metadata $LOCAL/disk.raw base.qcow2
        qemu-img create -q -f qcow2 -b base.qcow2 -F qcow2 top.qcow2
        for mode in '-t none -i native' '-t writeback'; do
            writes=()
            for i in $(seq 0 $((SIZE * 10))); do
                writes+=(-c "aio_write -q -P $((RANDOM % 256)) $((i * 1024 + RANDOM % 512))k \\
                    $((RANDOM % 200 + 1))k")
            done
            writes+=(-c aio_flush -c "write -q -z -u $((RANDOM % 8))M 1M" -c flush)
            qemu-io $mode -d unmap -f qcow2 "${writes[@]}" top.qcow2
            qemu-io -f raw "${writes[@]}" $LOCAL/disk.raw
            qemu-img check $OTHER/top.qcow2; qemu-img commit -q top.qcow2
        done
        qemu-img check $OTHER/base.qcow2; qemu-img compare $LOCAL/disk.raw $OTHER/base.qcow2
        """, SIZE=size)


def mixed_io(place, size):
    place.shell("""
        mkdir $LOCAL/control; python3 $LOCAL/mixed_io.py . $LOCAL/control $SEED $STEPS
        diff -r $LOCAL/control $OTHER""", STEPS=60 * size)


PROGRAMS = [sqlite_wal, sqlite_journal, postgresql, lmdb, git, rsync, borg, maildir, spool,
            shared_cache, parallel_build, sed_in_place, overlayfs, qcow2, mixed_io]
