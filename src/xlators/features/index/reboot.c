/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* After the host has rebooted or the disk was mounted again, whatever is dirty may have lost
 * unsynced changes. Before the brick serves, such marks get a flag, so that other copies are
 * preferred. */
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
    COUNTERS = 3
};

struct boot {
    gfid_t host;
    uint64_t mount;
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
    int ret = inode ? counters_add(xl, inode, counters) : -ENOMEM;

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

/* A failure does not stop the brick: the flags choose among copies that have all synced data. */
void index_note_reboot(struct xlator *xl)
{
    const struct index *index = xl->state;
    struct boot boot = { 0 }, stored;

    if (!index->watch_dirty || strcmp(index->watch_dirty, "trusted.afr.dirty") != 0 ||
        boot_id_get(&boot.host) < 0)
        return;
    boot.mount = brick_mount_id(index->base_dir);
    ssize_t bytes = env_fgetxattr(index->base_dir, BOOT_XATTR, &stored, sizeof(stored));
    if (bytes == sizeof(stored) && memcmp(&stored, &boot, sizeof(boot)) == 0)
        return;
    int ret = index->kinds[KIND_DIRTY].base_count > 0 ? entries_flag(xl) : 0;
    if (ret < 0)
        log_warn(xl, ret, "cannot flag the changes that the host's reboot has interrupted");
    else /* without it, the next start does the same again */
        (void)!env_fsetxattr(index->base_dir, BOOT_XATTR, &boot, sizeof(boot), 0);
}
