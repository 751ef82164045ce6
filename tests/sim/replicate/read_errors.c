/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Every operation that reads gives the right answer while one brick answers with an I/O error.
 *
 *     sim-replicate-read-errors [SEED]        with an argument: one run that prints every step */
#include <fcntl.h>
#include <stdlib.h>

#include "fop/fop_codec.h"
#include "replicas.h"

#define expect(condition) ((condition) ? (void)0 : wrong("line %d: not so: " #condition, __LINE__))
#define REPLY(op) __attribute__((cleanup(op##_reply_fini))) struct op##_reply
#define CALL(op, out, ...)                                                                         \
    must(fop_##op(mine.graph->top, &mine.call, &(struct op##_args){ __VA_ARGS__ }, out), #op)

enum {
    LAYOUTS = REPLICA_2 + 1,
    LISTED = 30,
    TAKEN_PER_REPLY = 4
};

static const int errors[] = { -EIO, -EUCLEAN, -EBADMSG, -EREMOTEIO };
static const char content[] = "content";

static struct mount mine;
static struct fd *file;
static struct inode *root, *symbolic_link;

/* --- the fault -------------------------------------------------------------------------------- */

static struct {
    unsigned host; /* 0: none */
    enum fop op;   /* FOP_COUNT: all */
    int error;
    unsigned hits;
} fault;
static unsigned listing_host;

static int fail_on_one_brick(struct call *call, enum fop op, const void *args, void *reply)
{
    if (sim_self() == fault.host && (fault.op == op || fault.op == FOP_COUNT)) {
        fault.hits++;
        return fault.error;
    }
    if (op == FOP_READDIR || op == FOP_READDIRP)
        listing_host = sim_self();
    return brick_call(call, op, args, reply);
}

/* --- the operations --------------------------------------------------------------------------- */

static void check_lookup(void)
{
    struct iatt stat;

    must(mount_lookup(&mine, "file", &stat), "lookup");
    expect(stat.size == sizeof(content));
    expect(mount_lookup(&mine, "missing", &stat) == -ENOENT);
}

static void check_stat(void)
{
    REPLY(stat) out = { 0 };

    CALL(stat, &out, .inode = file->inode);
    expect(out.stat.size == sizeof(content));
}

static void check_fstat(void)
{
    REPLY(fstat) out = { 0 };

    CALL(fstat, &out, .fd = file);
    expect(out.stat.size == sizeof(content));
}

static void expect_content(struct fd *fd)
{
    char bytes[2 * sizeof(content)];

    expect(must(mount_read(&mine, fd, bytes, sizeof(bytes), 0), "read") == sizeof(content));
    expect(memcmp(bytes, content, sizeof(content)) == 0);
}

static void check_readv(void)
{
    expect_content(file);
}

static void check_open(void)
{
    AUTO(fd) fd = NULL;

    must(mount_open(&mine, "file", O_RDONLY, &fd), "open");
    expect_content(fd);
}

static void check_seek(void)
{
    REPLY(seek) out = { 0 };

    CALL(seek, &out, .fd = file, .what = 1); /* a hole */
    expect(out.offset == sizeof(content));
}

static void check_readlink(void)
{
    REPLY(readlink) out = { 0 };

    CALL(readlink, &out, .inode = symbolic_link, .size = 100);
    expect(strcmp(out.path, "target") == 0);
}

static void check_getxattr(void)
{
    REPLY(getxattr) out = { 0 };

    CALL(getxattr, &out, .inode = file->inode, .name = "user.key");
    expect(dict_get(out.dict, "user.key"));
}

static void check_fgetxattr(void)
{
    REPLY(fgetxattr) out = { 0 };

    CALL(fgetxattr, &out, .fd = file, .name = "user.key");
    expect(dict_get(out.dict, "user.key"));
}

static void check_access(void)
{
    REPLY(access) out = { 0 };

    CALL(access, &out, .inode = file->inode, .mask = R_OK);
}

static void check_statfs(void)
{
    REPLY(statfs) out = { 0 };

    CALL(statfs, &out, .inode = root);
    expect(out.statfs.blocks > 0);
}

static void check_lock_test(void)
{
    REPLY(lk) out = { 0 };

    CALL(lk, &out, .fd = file, .type = RANGE_WRITE, .lock.type = RANGE_WRITE);
    expect(out.lock.type == RANGE_UNLOCK);
}

/* Like the kernel, consumes only part of each reply. Returns whether there was anything. */
static bool list_some(enum fop op, struct fd *dir, uint64_t *cookie, unsigned seen[LISTED])
{
    REPLY(readdir) plain = { 0 };
    REPLY(readdirp) plus = { 0 };

    if (op == FOP_READDIRP)
        CALL(readdirp, &plus, .fd = dir, .offset = *cookie, .size = 2048);
    else
        CALL(readdir, &plain, .fd = dir, .offset = *cookie, .size = 512);
    const struct dirent_entry *first = plus.entries.first ?: plain.entries.first, *entry = first;
    for (unsigned i = 0; entry && i < TAKEN_PER_REPLY; entry = entry->next, i++) {
        if (entry->name[0] >= '0' && entry->name[0] <= '9')
            seen[strtoul(entry->name, NULL, 10)]++;
        *cookie = entry->off;
    }
    return first != NULL;
}

/* With fails_halfway, the fault begins on the listing's brick after the third reply. */
static void check_listing(enum fop op, bool fails_halfway)
{
    AUTO(fd) dir = fd_new(root, O_RDONLY, 0);
    REPLY(opendir) out = { 0 };
    unsigned seen[LISTED] = { 0 };
    uint64_t cookie = 0;

    dir->is_dir = true;
    CALL(opendir, &out, .inode = root, .fd = dir);
    for (unsigned batch = 0; list_some(op, dir, &cookie, seen); batch++)
        if (fails_halfway && batch == 2)
            fault.host = listing_host;
    for (unsigned i = 0; i < LISTED; i++)
        expect(seen[i] == 1);
}

static void check_readdir(void)
{
    check_listing(FOP_READDIR, false);
}

static void check_readdirp(void)
{
    check_listing(FOP_READDIRP, false);
}

static const struct reader_check {
    enum fop op;
    void (*fn)(void);
} checks[] = {
    { FOP_LOOKUP, check_lookup },       { FOP_STAT, check_stat },
    { FOP_FSTAT, check_fstat },         { FOP_OPEN, check_open },
    { FOP_READV, check_readv },         { FOP_SEEK, check_seek },
    { FOP_READLINK, check_readlink },   { FOP_GETXATTR, check_getxattr },
    { FOP_FGETXATTR, check_fgetxattr }, { FOP_ACCESS, check_access },
    { FOP_STATFS, check_statfs },       { FOP_LK, check_lock_test },
    { FOP_OPENDIR, check_readdir },     { FOP_READDIR, check_readdir },
    { FOP_READDIRP, check_readdirp },
};

/* --- running them ----------------------------------------------------------------------------- */

static void populate(void)
{
    AUTO(dict) xattrs = dict_new();
    AUTO(dict) xdata = dict_new();
    REPLY(setxattr) set = { 0 };
    REPLY(symlink) made = { 0 };
    char name[16];
    gfid_t gfid;

    root = inode_get(mine.graph->inodes, &gfid_root);
    must(mount_create(&mine, "file", O_RDWR, &file), "create");
    must(mount_write(&mine, file, content, sizeof(content), 0), "write");
    must(dict_set_str(xattrs, "user.key", "value"), "fill a dict");
    CALL(setxattr, &set, .inode = file->inode, .dict = xattrs);
    gfid_generate(&gfid);
    must(dict_set_gfid(xdata, "gfid-req", &gfid), "fill a dict");
    CALL(symlink, &made, .parent = root, .name = "link", .target = "target", .xdata = xdata);
    symbolic_link = inode_get(mine.graph->inodes, &gfid);
    for (unsigned i = 0; i < LISTED; i++) {
        snprintf(name, sizeof(name), "%u", i);
        gfid_generate(&gfid);
        must(mount_make(&mine, name, false, &gfid), "create");
    }
}

/* The pause ends bursts, and whatever the client remembers about readable bricks. */
static void fault_set(unsigned host, enum fop op)
{
    fault.host = 0;
    env_sleep(2 * NS_PER_S);
    fault.host = host;
    fault.op = op;
}

static void fail_each_brick(const struct reader_check *check, enum fop failing)
{
    fault.hits = 0;
    for (unsigned brick = 0; brick < (layout == REPLICA_2 ? 2 : BRICKS); brick++) {
        tell("%s fails on brick %u", fop_info[check->op].title, brick);
        fault_set(FIRST_BRICK + brick, failing);
        check->fn();
    }
    if (fault.hits == 0)
        wrong("%s has met no error", fop_info[check->op].title);
}

static void fail_during_listing(enum fop op, enum fop failing)
{
    fault.hits = 0;
    fault_set(0, failing);
    check_listing(op, true);
    expect(fault.hits > 0 && listing_host != fault.host);
}

static void client_main(void *arg)
{
    (void)arg;
    replicas_mount(&mine);
    replicas_await_bricks(&mine);
    populate();
    fault.error = errors[world_seed / LAYOUTS];
    brick_hook = fail_on_one_brick;
    for (size_t i = 0; i < ARRAY_SIZE(checks); i++) {
        fail_each_brick(&checks[i], checks[i].op);
        fail_each_brick(&checks[i], FOP_COUNT);
        if (checks[i].op != FOP_READDIR && checks[i].op != FOP_READDIRP)
            continue;
        fail_during_listing(checks[i].op, checks[i].op);
        fail_during_listing(checks[i].op, FOP_COUNT);
    }
}

static void seed_main(void)
{
    replicas_begin((enum layout)(world_seed % LAYOUTS));
    run_on(FIRST_CLIENT, client_main, NULL);
}

int main(int argc, char **argv)
{
    unsigned runs = 0, failed = 0;

    replicas_open();
    world_is_loud = argc > 1;
    for (unsigned seed = 0; seed < LAYOUTS * ARRAY_SIZE(errors); seed++) {
        if (argc > 1 && strtoul(argv[1], NULL, 10) != seed)
            continue;
        runs++;
        if (seed_run(seed, seed_main) != 0) {
            printf("FAIL %u\n", seed);
            failed++;
        }
    }
    world_close();
    printf("%u passed, %u failed\n", runs - failed, failed);
    return failed ? 1 : 0;
}
