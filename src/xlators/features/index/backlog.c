/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Counts the entries that wait for self-heal. A dispersed volume has one mark for "being changed"
 * and "stale", so its index also lists every file that is in use. */
#include <endian.h>
#include <errno.h>
#include <string.h>

#include "brick/dir_reader.h"
#include "core/env.h"
#include "fop/fragments.h"
#include "xlators/features/index/index.h"

#define LOCK_COUNT_KEY "glusterfs.inodelk-count"

enum {
    EXACT_MAX = 100, /* in a longer backlog, the files in use hardly matter */
};

/* GlusterFS's clients mark with 1. */
static bool is_only_running(const struct dict *values)
{
    const struct dict_value *mark = dict_get(values, FRAGMENT_DIRTY_XATTR);
    int64_t locks = 0;
    uint64_t words[2];

    if (!mark || !mark->data || mark->bytes != sizeof(words) ||
        dict_get_int(values, LOCK_COUNT_KEY, &locks) < 0)
        return false;
    memcpy(words, mark->data, sizeof(words));
    for (unsigned i = 0; i < ARRAY_SIZE(words); i++)
        if (be64toh(words[i]) > 1 && be64toh(words[i]) != DIRTY_RUNNING)
            return false;
    return locks > 0;
}

/* After a restart, the brick keeps removed files for a while, with their marks. */
static bool is_in_use_or_removed(struct xlator *xl, struct inode *inode, struct dict *request)
{
    struct call call = { .pid = PID_SELF_HEAL };
    struct stat_reply out = { 0 };
    const int ret = fop_stat(first_child(xl), &call,
                             &(struct stat_args){ .inode = inode, .xdata = request }, &out);
    const bool is_so = ret < 0 ? ret == -ESTALE || ret == -ENOENT
                               : out.stat.nlink == 0 || is_only_running(out.xdata);

    stat_reply_fini(&out);
    return is_so;
}

static bool waits_for_heal(struct xlator *xl, int dir, const char *name, const gfid_t *gfid,
                           struct dict *request)
{
    AUTO(inode) inode = inode_get(xl->graph->inodes, gfid);
    struct index_inode *cached = inode ? index_inode_get(xl, inode) : NULL;
    struct stat st;

    if (!cached)
        return true;
    if (is_in_use_or_removed(xl, inode, request))
        return false;
    FLOCK(&cached->order); /* the burst may have been beginning or ending */
    return env_fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) != -ENOENT &&
           !is_in_use_or_removed(xl, inode, request);
}

int64_t backlog_count(struct xlator *xl)
{
    struct index *index = xl->state;
    struct kind *kind = &index->kinds[KIND_PENDING];
    int64_t links = kind_count(kind), waiting = 0;

    if (links <= 0 || !index->watch64 || index->watch_pending) /* not a dispersed brick */
        return links;
    AUTO(dict) request = dict_new();
    if (!request || dict_set_int(request, FRAGMENT_DIRTY_XATTR, 0) < 0 ||
        dict_set_int(request, LOCK_COUNT_KEY, 0) < 0)
        return -ENOMEM;
    AUTO_FD dir = env_openat(kind->dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    struct dir_reader reader = { .fd = dir };
    for (const struct dirent64 *entry; (entry = dir_reader_next(&reader));) {
        gfid_t gfid;
        if (gfid_parse(entry->d_name, &gfid) < 0)
            continue;
        if (!waits_for_heal(xl, dir, entry->d_name, &gfid, request))
            links--;
        else if (++waiting > EXACT_MAX)
            return MAX(links, waiting);
    }
    return reader.error ?: waiting;
}
