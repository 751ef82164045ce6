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

struct scan {
    struct xlator *xl;
    struct dict *request;
    int64_t links;                  /* without those that do not wait; or -errno */
    gfid_t suspects[EXACT_MAX + 1]; /* were not in use */
    unsigned count;
    bool is_listed; /* whether the index still has the suspect that is being checked */
    unsigned checked;
};

static struct kind *pending_of(struct xlator *xl)
{
    return &((struct index *)xl->state)->kinds[KIND_PENDING];
}

struct listing {
    struct scan *scan;
    struct dir_reader reader;
    gfid_t batch[EXACT_MAX + 1];
    unsigned count;
};

static void listing_read(void *arg)
{
    struct listing *listing = arg;
    const struct dirent64 *entry;

    listing->count = 0;
    while (listing->count < ARRAY_SIZE(listing->batch) &&
           (entry = dir_reader_next(&listing->reader)))
        listing->count += gfid_parse(entry->d_name, &listing->batch[listing->count]) == 0;
    if (listing->count < ARRAY_SIZE(listing->batch) && listing->reader.fd >= 0)
        env_close(TAKE_FD(listing->reader.fd));
}

static void listing_begin(void *arg)
{
    struct listing *listing = arg;
    struct scan *scan = listing->scan;
    const struct index *index = scan->xl->state;

    scan->links = kind_count(pending_of(scan->xl));
    if (scan->links <= 0 || !index->watch64 || index->watch_pending) /* not a dispersed brick */
        return;
    listing->reader.fd = env_openat(pending_of(scan->xl)->dir, ".",
                                    O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    listing_read(listing);
    if (listing->count == 0)
        scan->links = listing->reader.error;
}

/* Only the listing runs on a worker. A STAT can wait for a lock whose holder needs a worker too. */
static void suspects_find(struct scan *scan)
{
    struct listing listing = { scan, .reader.fd = -1 };

    hop(pool_default(), listing_begin, &listing);
    if (listing.count == 0)
        return;
    for (unsigned i = 0; i < listing.count && scan->count <= EXACT_MAX;) {
        AUTO(inode) inode = inode_get(scan->xl->graph->inodes, &listing.batch[i]);
        if (inode && is_in_use_or_removed(scan->xl, inode, scan->request))
            scan->links--;
        else
            scan->suspects[scan->count++] = listing.batch[i];
        if (++i == listing.count && listing.reader.fd >= 0 && scan->count <= EXACT_MAX) {
            hop(pool_default(), listing_read, &listing);
            i = 0;
        }
    }
    if (listing.reader.fd >= 0)
        env_close(listing.reader.fd);
    if (scan->count <= EXACT_MAX)
        scan->links = listing.reader.error ?: (int64_t)scan->count;
}

static void listing_check(void *arg)
{
    struct scan *scan = arg;
    char name[UUID_TEXT_SIZE];
    struct stat st;

    gfid_format(&scan->suspects[scan->checked], name);
    scan->is_listed = env_fstatat(pending_of(scan->xl)->dir, name, &st, AT_SYMLINK_NOFOLLOW) !=
                      -ENOENT;
}

/* Its burst may have been beginning or ending. A worker must not wait for this lock, because the
 * holder needs a worker too. */
static bool waits_for_heal(struct scan *scan)
{
    AUTO(inode) inode = inode_get(scan->xl->graph->inodes, &scan->suspects[scan->checked]);
    struct index_inode *cached = inode ? index_inode_get(scan->xl, inode) : NULL;

    if (!cached)
        return true;
    FLOCK(&cached->order);
    hop(pool_default(), listing_check, scan);
    return scan->is_listed && !is_in_use_or_removed(scan->xl, inode, scan->request);
}

int64_t backlog_count(struct xlator *xl)
{
    AUTO(dict) request = dict_new();
    struct scan scan = { .xl = xl, .request = request };

    if (!request || dict_set_int(request, FRAGMENT_DIRTY_XATTR, 0) < 0 ||
        dict_set_int(request, LOCK_COUNT_KEY, 0) < 0)
        return -ENOMEM;
    suspects_find(&scan);
    if (scan.count > EXACT_MAX)
        return MAX(scan.links, (int64_t)scan.count);
    for (; scan.links > 0 && scan.checked < scan.count; scan.checked++)
        scan.links -= !waits_for_heal(&scan);
    return scan.links;
}
