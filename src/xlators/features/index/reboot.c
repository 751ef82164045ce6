/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* After the host has rebooted or the disk was mounted again, whatever is dirty may have lost
 * unsynced changes. Before the brick serves, such marks get a flag, so that other copies are
 * preferred. A brick without a vote is not preferred anyway, and may have every inode in its dirty
 * index. It sets the flags just before it gets its vote, when few are left. */
#include <endian.h>
#include <errno.h>
#include <string.h>

#include "brick/dir_reader.h"
#include "brick/mount_id.h"
#include "core/env.h"
#include "core/env_fs.h"
#include "fop/cluster_keys.h"
#include "fop/keys.h"
#include "fop/standing.h"
#include "xlators/features/index/index.h"

enum {
    COUNTERS = 3,
    FLAGGED_AT_START_MAX = 16, /* on a brick without a vote */
};

/* Adds to the counters, and replaces them by the sums. */
static int counters_add(struct xlator *xl, struct inode *inode, uint32_t counters[COUNTERS])
{
    const char *key = ((const struct index *)xl->state)->watch_dirty;
    AUTO(dict) dict = dict_new();
    const struct xattrop_args in = { .inode = inode, .dict = dict };
    struct xattrop_reply out = { 0 };

    if (!dict || dict_set_bytes(dict, key, counters, COUNTERS * sizeof(*counters)) < 0)
        return -ENOMEM;
    int ret = fop_xattrop(first_child(xl), &(struct call){ .pid = PID_SELF_HEAL }, &in, &out);
    const struct dict_value *sums = ret < 0 ? NULL : dict_get(out.dict, key);
    if (sums && sums->bytes == COUNTERS * sizeof(*counters))
        memcpy(counters, sums->data, sums->bytes);
    xattrop_reply_fini(&out);
    return MIN(ret, 0);
}

static int entry_flag(struct xlator *xl, const gfid_t *gfid)
{
    AUTO(inode) inode = inode_get(xl->graph->inodes, gfid);
    uint32_t counters[COUNTERS] = { 0 };
    bool is_needed = false;
    struct index_inode *cached = inode ? index_inode_get(xl, inode) : NULL;

    if (!cached)
        return -ENOMEM;
    FLOCK(&cached->order);
    int ret = counters_add(xl, inode, counters);
    for (unsigned i = 0; i < COUNTERS; i++) {
        const uint32_t count = be32toh(counters[i]) % DIRTY_DEMOTED;
        counters[i] = count > 0 && count < DIRTY_INTERRUPTED ? htobe32(DIRTY_INTERRUPTED) : 0;
        is_needed |= counters[i] != 0;
    }
    if (ret == 0 && is_needed)
        ret = counters_add(xl, inode, counters);
    return ret == -ENOENT || ret == -ESTALE ? 0 : ret;
}

static int entries_flag(struct xlator *xl)
{
    const struct index *index = xl->state;
    AUTO_FD dir = env_openat(index->kinds[KIND_DIRTY].dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC,
                             0);
    struct dir_reader reader = { .fd = dir };
    int error = 0;
    gfid_t gfid;

    for (const struct dirent64 *entry; (entry = dir_reader_next(&reader));) {
        const int ret = gfid_parse(entry->d_name, &gfid) == 0 ? entry_flag(xl, &gfid) : 0;
        error = error ?: ret;
    }
    const int synced = env_commit_metadata(index->base_dir);
    return error ?: reader.error ?: synced;
}

int boot_get(const struct index *index, struct boot *ret_boot)
{
    *ret_boot = (struct boot){ .mount = brick_mount_id(index->base_dir) };
    return boot_id_get(&ret_boot->host);
}

/* A failure does not stop the brick: the flags choose among copies that have all synced data. */
static void flags_set(void *arg)
{
    struct xlator *xl = arg;
    const struct index *index = xl->state;
    const int ret = kind_may_have_links(&index->kinds[KIND_DIRTY]) ? entries_flag(xl) : 0;
    struct boot boot;

    if (ret < 0)
        log_warn(xl, ret, "cannot flag the changes that the host's reboot has interrupted");
    else if (boot_get(index, &boot) == 0) /* without it, the next start does the same again */
        (void)env_fsetxattr(index->base_dir, BOOT_XATTR, &boot, sizeof(boot), 0);
}

static bool has_vote(struct xlator *xl)
{
    struct standing standing = { 0 };
    struct ipc_reply out = { 0 };
    const bool is_known = fop_ipc(first_child(xl), &(struct call){ .pid = PID_SELF_HEAL },
                                  &(struct ipc_args){ .op = STANDING_GET }, &out) >= 0 &&
                          standing_from_dict(out.xdata, &standing) == 0;

    ipc_reply_fini(&out);
    return !is_known || standing.state == STANDING_FILLED;
}

void index_note_reboot(struct xlator *xl)
{
    struct index *index = xl->state;
    struct boot boot, stored;

    if (!index->watch_dirty || strcmp(index->watch_dirty, "trusted.afr.dirty") != 0 ||
        boot_get(index, &boot) < 0)
        return;
    ssize_t bytes = env_fgetxattr(index->base_dir, BOOT_XATTR, &stored, sizeof(stored));
    if (bytes == sizeof(stored) && memcmp(&stored, &boot, sizeof(boot)) == 0)
        return;
    /* Later flags also hit the marks of running bursts, which costs a heal of those files. */
    if (index->kinds[KIND_DIRTY].found > FLAGGED_AT_START_MAX && !has_vote(xl))
        index->owes_reboot_flags = true;
    else
        flags_set(xl);
}

struct commit {
    int dir, ret;
};

static void commit_work(void *arg)
{
    struct commit *commit = arg;

    commit->ret = env_commit_metadata(commit->dir);
}

/* Afterwards a reboot finds every mark. Without a journal it would have to write all data too. */
static int marks_commit(const struct index *index)
{
    struct commit commit = { index->base_dir, -EOPNOTSUPP };

    if (index->shares_journal)
        hop(pool_data(), commit_work, &commit);
    return commit.ret;
}

int index_ipc(struct xlator *xl, struct call *call, const struct ipc_args *in,
              struct ipc_reply *out)
{
    struct index *index = xl->state;
    struct standing next;

    if (in->op == COMMIT_MARKS) /* features/bitrot-stub commits in our place, to know of it */
        return index->shares_journal && fop_ipc(first_child(xl), call, in, out) == 0
                   ? 0
                   : marks_commit(index);
    if (index->owes_reboot_flags && in->op == STANDING_SET &&
        standing_from_dict(in->xdata, &next) == 0 && next.state == STANDING_FILLED) {
        hop(pool_default(), flags_set, xl);
        index->owes_reboot_flags = false;
    }
    return fop_ipc(first_child(xl), call, in, out);
}
