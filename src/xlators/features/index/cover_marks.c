/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The marks of directories with covered names, and what becomes of them at a start.
 *
 * The disk commits in order. A mark is removed after the names that it covers were made, so a
 * power cut keeps either the mark or those names, and its removal needs no sync. */
#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "brick/dir_reader.h"
#include "core/env.h"
#include "fop/cluster_keys.h"
#include "fop/layout_range.h"
#include "fop/migration.h"
#include "xlators/features/index/index.h"

#define DIR_FLAGS (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
#define PARENT_PATH "../mortar" /* from index-base */

/* BOOT_XATTR of the marks' directory. */
struct marks_origin {
    struct boot boot;
    uint64_t is_replica;
};

void covers_init(struct covers *covers)
{
    pthread_mutex_init(&covers->files, NULL);
    pthread_mutex_init(&covers->mutex, NULL);
    fcond_init(&covers->changed);
    for (unsigned i = 0; i < NAME_STRIPES; i++)
        frwlock_init(&covers->names[i]);
    covers->dirs = map_of(sizeof(struct covered_dir));
}

/* --- marking ---------------------------------------------------------------------------------- */

static int folder_open_locked(struct xlator *xl)
{
    struct index *index = xl->state;
    AUTO_FD parent = env_openat(index->base_dir, PARENT_PATH, DIR_FLAGS, 0);

    index->covered.folder = COVERED_DIR;
    const int ret = parent < 0 ? parent : kind_open(xl, parent, &index->covered);
    index->covers.is_open = index->covered.dir >= 0;
    return ret;
}

static int origin_store_locked(struct index *index, bool is_replica)
{
    struct marks_origin origin = { .is_replica = is_replica };
    const int ret = boot_get(index, &origin.boot)
                        ?: env_fsetxattr(index->covered.dir, BOOT_XATTR, &origin, sizeof(origin),
                                         0);

    index->covers.is_replica = ret == 0 ? is_replica : index->covers.is_replica;
    return ret;
}

static bool is_marked(struct covers *covers, const gfid_t *gfid)
{
    HOLD(&covers->mutex);
    return map_get(&covers->dirs, gfid, sizeof(*gfid));
}

static int remember(struct covers *covers, const gfid_t *gfid)
{
    HOLD(&covers->mutex);
    struct covered_dir *dir = map_put(&covers->dirs, gfid, sizeof(*gfid));

    if (dir)
        *dir = (struct covered_dir){ env_now_ns(), covers->commits_begun, false };
    return dir ? 0 : -ENOMEM;
}

static int folder_prepare_locked(struct xlator *xl, bool is_replica)
{
    struct index *index = xl->state;
    const bool is_new = !index->covers.is_open;
    const int ret = is_new ? folder_open_locked(xl) : 0;

    return ret == 0 && (is_new || is_replica != index->covers.is_replica)
               ? origin_store_locked(index, is_replica)
               : ret;
}

int cover_mark(struct xlator *xl, const gfid_t *gfid, bool is_replica)
{
    struct index *index = xl->state;

    HOLD(&index->covers.files);
    const int ret = folder_prepare_locked(xl, is_replica);
    if (ret < 0 || is_marked(&index->covers, gfid))
        return ret;
    return kind_link(xl, &index->covered, gfid) ?: remember(&index->covers, gfid);
}

int cover_guard(struct xlator *xl, const gfid_t *gfid, bool is_replica,
                char ret_name[GUARD_NAME_SIZE])
{
    struct index *index = xl->state;
    char text[UUID_TEXT_SIZE];

    snprintf(ret_name, GUARD_NAME_SIZE, "%s.%llu", gfid_format(gfid, text),
             (unsigned long long)++index->covers.guards);
    HOLD(&index->covers.files);
    return folder_prepare_locked(xl, is_replica)
               ?: kind_link_at(xl, &index->covered, index->covered.dir, ret_name);
}

void cover_unguard(struct xlator *xl, const char *name)
{
    /* One that stays only unsettles the directory once. */
    (void)env_unlinkat(((const struct index *)xl->state)->covered.dir, name, 0);
}

static bool forget_oldest(struct covers *covers, uint64_t before_ns, gfid_t *ret_gfid)
{
    HOLD(&covers->mutex);
    struct covered_dir *oldest = map_next(&covers->dirs, NULL);

    if (!oldest || (oldest->used_ns >= before_ns && covers->dirs.count <= COVERS_MAX))
        return false;
    memcpy(ret_gfid, map_key(&covers->dirs, oldest), sizeof(*ret_gfid));
    map_remove(&covers->dirs, oldest);
    return true;
}

static bool expire_oldest(struct xlator *xl, uint64_t before_ns)
{
    struct index *index = xl->state;
    gfid_t gfid;

    HOLD(&index->covers.files);
    if (!forget_oldest(&index->covers, before_ns, &gfid))
        return false;
    (void)kind_unlink(xl, &index->covered, &gfid); /* or at the next start */
    return true;
}

void covers_expire(struct xlator *xl, uint64_t before_ns)
{
    while (expire_oldest(xl, before_ns))
        continue;
}

/* --- at a start ------------------------------------------------------------------------------- */

static int range_read(struct xlator *xl, struct inode *dir, struct range *ret_range)
{
    const struct getxattr_args in = { .inode = dir, .name = LAYOUT_XATTR };
    struct getxattr_reply out = { 0 };
    const int ret = fop_getxattr(first_child(xl), &(struct call){ .pid = PID_SELF_HEAL }, &in,
                                 &out);

    *ret_range = range_decode(ret < 0 ? NULL : dict_get(out.dict, LAYOUT_XATTR));
    getxattr_reply_fini(&out);
    return ret == -ENOENT || ret == -ESTALE || ret == -ENODATA ? 0 : MIN(ret, 0);
}

/* Self-heal then gives all replicas one layout: that of an intact majority, or ours. */
static int metadata_mark_dirty(struct xlator *xl, struct inode *dir)
{
    const uint32_t counters[] = { 0, htobe32(1), 0 };
    AUTO(dict) dict = dict_new();
    struct xattrop_reply out = { 0 };

    if (!dict || dict_set_bytes(dict, MARKS_DIRTY_XATTR, counters, sizeof(counters)) < 0)
        return -ENOMEM;
    const int ret = index_xattrop(xl, &(struct call){ .pid = PID_SELF_HEAL },
                                  &(struct xattrop_args){ .inode = dir, .dict = dict }, &out);
    xattrop_reply_fini(&out);
    return MIN(ret, 0);
}

static int range_store(struct xlator *xl, struct inode *dir, const struct range *range)
{
    AUTO(dict) dict = dict_new();
    AUTO(dict) xdata = dict_new();
    const struct setxattr_args in = { .inode = dir, .dict = dict, .xdata = xdata };
    struct setxattr_reply out = { 0 };

    if (!dict || !xdata || range_put(dict, LAYOUT_XATTR, range) < 0 ||
        dict_set_str(xdata, DHT_INTERNAL_KEY, "yes") < 0)
        return -ENOMEM;
    const int ret = fop_setxattr(first_child(xl), &(struct call){ .pid = PID_SELF_HEAL }, &in,
                                 &out);
    setxattr_reply_fini(&out);
    return MIN(ret, 0);
}

/* A directory that is missing here, or has no layout, is unsettled by its repair. */
static int unsettle(struct xlator *xl, const gfid_t *gfid, bool is_replica)
{
    AUTO(inode) dir = inode_get(xl->graph->inodes, gfid);
    struct range range;

    const int ret = dir ? range_read(xl, dir, &range) : -ENOMEM;
    if (ret < 0 || range.state != RANGE_SET || range.commit == COMMIT_UNSETTLED ||
        range.commit == COMMIT_INTERRUPTED)
        return ret;
    range.commit = range.commit == COMMIT_DONE ? COMMIT_UNSETTLED : COMMIT_INTERRUPTED;
    return (is_replica ? metadata_mark_dirty(xl, dir) : 0) ?: range_store(xl, dir, &range);
}

static int marks_clear(struct xlator *xl, const struct marks_origin *origin, bool has_rebooted)
{
    const struct index *index = xl->state;
    AUTO_FD dir = env_openat(index->covered.dir, ".", DIR_FLAGS, 0);
    struct dir_reader reader = { .fd = dir };
    int error = 0;
    gfid_t gfid;

    for (const struct dirent64 *entry; (entry = dir_reader_next(&reader));) {
        char text[UUID_TEXT_SIZE];
        const bool is_guard = snprintf(text, sizeof(text), "%s", entry->d_name) >= UUID_TEXT_SIZE;
        int ret = (has_rebooted || is_guard) && gfid_parse(text, &gfid) == 0
                      ? unsettle(xl, &gfid, origin->is_replica)
                      : 0;
        if (ret == 0)
            ret = env_unlinkat(dir, entry->d_name, 0);
        error = error ?: ret;
    }
    return error ?: reader.error;
}

/* After a failure the marks and their origin stay for the next start, and no name is covered. */
void covers_recover(struct xlator *xl)
{
    struct index *index = xl->state;
    struct marks_origin origin = { 0 };
    struct boot boot;
    struct stat st;

    if (!index->shares_journal || boot_get(index, &boot) < 0)
        return;
    int ret = env_fstatat(index->base_dir, PARENT_PATH "/" COVERED_DIR, &st, AT_SYMLINK_NOFOLLOW);
    index->covers.is_usable = ret == -ENOENT;
    if (ret == -ENOENT)
        return;
    ret = ret ?: folder_open_locked(xl);
    if (ret == 0) {
        (void)env_fgetxattr(index->covered.dir, BOOT_XATTR, &origin, sizeof(origin));
        ret = marks_clear(xl, &origin, memcmp(&origin.boot, &boot, sizeof(boot)) != 0)
                  ?: origin_store_locked(index, origin.is_replica);
    }
    index->covers.is_usable = ret == 0;
    if (ret < 0 && ret != -EROFS)
        log_error(xl, ret,
                  "cannot check the directories that were last changed: if a name is listed but "
                  "not found, run 'gluster volume rebalance VOLUME fix-layout start'");
}
