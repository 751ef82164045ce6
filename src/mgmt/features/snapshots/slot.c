/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Locks: flock(2) on a slot while it is restored or removed, and on each brick directory in it or
 *        exchanged with it, which a running brick process holds too. */
#include "mgmt/features/snapshots/slot.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>

#include "brick/contents.h"
#include "brick/standing_file.h"
#include "brick/sums_format.h"
#include "brick/undo_dir.h"
#include "core/env_clone.h"
#include "core/env_extents.h"
#include "core/env_fs.h"
#include "fop/fragments.h"
#include "fop/keys.h"
#include "mgmt/base/store_dir.h"
#include "mgmt/config/records/placement.h"
#include "mgmt/features/snapshots/marks.h"
#include "mgmt/features/snapshots/steps.h"
#include "mgmt/features/snapshots/tree.h"
#include "mgmt/store/undo.h"

#define COPY_NAME "brick"
#define MARKER BRICK_STORE "/snapshot" /* a symlink to the ID of the snapshot that this is or was */

struct job {
    slot_fn *fn;
    struct slot *slot;
    int ret;
};

static void job_run(void *arg)
{
    struct job *job = arg;

    job->ret = job->fn(job->slot);
}

int slot_run(slot_fn *fn, struct slot *slot)
{
    struct job job = { fn, slot, 0 };

    hop(pool_default(), job_run, &job);
    return job.ret;
}

/* --- places ----------------------------------------------------------------------------------- */

static int folder_open(const char *path)
{
    return brick_folder_open(AT_FDCWD, path);
}

static int folder_lock(int fd)
{
    return fd < 0 ? fd : env_flock(fd, LOCK_EX | LOCK_NB);
}

/* -EINVAL: the entry's copy is not in a slot of this snapshot. */
static int slot_name(const struct slot *slot, char parent[PATH_MAX], char name[NAME_MAX + 1])
{
    const char *copy = slot->entry->copy;
    const char *id = slot->record->part_of ?: slot->record->id;
    const char *store = strstr(copy, "/" SNAPSHOT_STORE "/");
    const char *start = store ? store + strlen("/" SNAPSHOT_STORE "/") : "";
    const size_t bytes = strcspn(start, "/");

    if (strncmp(start, id, strlen(id)) != 0 || strcmp(start + bytes, "/" COPY_NAME) != 0 ||
        start[0] == '.' || bytes > NAME_MAX || strlen(copy) >= PATH_MAX)
        return -EINVAL;
    snprintf(parent, PATH_MAX, "%.*s/", (int)(store - copy), copy);
    snprintf(name, NAME_MAX + 1, "%.*s", (int)bytes, start);
    return 0;
}

/* Nobody else may get at the copies, or put anything in their place. */
static int store_open(const struct slot *slot, bool creates, char name[NAME_MAX + 1])
{
    char path[PATH_MAX];
    struct stat st;
    int ret = slot_name(slot, path, name);
    AUTO_FD parent = ret ?: env_openat(AT_FDCWD, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);

    if (parent < 0)
        return parent;
    ret = creates ? env_mkdirat(parent, SNAPSHOT_STORE, 0700) : 0;
    AUTO_FD store = ret < 0 && ret != -EEXIST ? ret : brick_folder_open(parent, SNAPSHOT_STORE);
    ret = store < 0 ? store : env_fstat(store, &st);
    if (ret == 0 && (st.st_uid != geteuid() || (st.st_mode & 077)))
        return -EPERM;
    return ret < 0 ? ret : TAKE_FD(store);
}

static int slot_open(const struct slot *slot, bool creates)
{
    char name[NAME_MAX + 1];
    AUTO_FD store = store_open(slot, creates, name);
    int ret = store < 0 || !creates ? MIN(store, 0) : env_mkdirat(store, name, 0700);

    return ret < 0 && ret != -EEXIST ? ret : brick_folder_open(store, name);
}

static bool has_label(int root, const gfid_t *id)
{
    gfid_t label;

    return root >= 0 && brick_dir_label(root, &label) == 0 && gfid_equal(&label, id);
}

static int label_set(int root, const gfid_t *id)
{
    return env_fsetxattr(root, BRICK_LABEL, id, sizeof(*id), 0) ?: env_fsync(root, false);
}

static bool has_marker(int root, const struct slot *slot)
{
    char id[SNAPSHOT_ID_SIZE + 1] = "";

    return root >= 0 && env_readlinkat(root, MARKER, id, SNAPSHOT_ID_SIZE) > 0 &&
           strcmp(slot->record->id, id) == 0;
}

static int marker_set(int root, const struct slot *slot)
{
    int ret = env_unlinkat(root, MARKER, 0);

    if (ret < 0 && ret != -ENOENT)
        return ret;
    return env_symlinkat(slot->record->id, root, MARKER);
}

static bool is_replica(const struct slot *slot)
{
    return slot->record->type == VOLUME_REPLICATE;
}

static bool has_redundancy(const struct slot *slot)
{
    return slot->record->type != VOLUME_DISTRIBUTE;
}

static uint64_t root_version_of(int root)
{
    uint64_t versions[2];

    if (env_fgetxattr(root, FRAGMENT_VERSION_XATTR, versions, sizeof(versions)) != sizeof(versions))
        return 0;
    return (be64toh(versions[0]) + be64toh(versions[1])) & INT64_MAX;
}

/* On a disk of the pool, a copy needs no brick: the directory shows that the disk is mounted. */
static int pool_directory_open(const struct slot *slot)
{
    const char *brick = slot->entry->path;
    AUTO_FREE char *path = strndup(brick, snapshot_store_offset(brick));

    return path && pool_mount_point_length(brick) > 0 ? folder_open(path) : -ENODEV;
}

static bool is_vacant(const struct slot *slot)
{
    AUTO_FD brick = folder_open(slot->entry->path);
    AUTO_FD directory = pool_directory_open(slot);

    return brick == -ENOENT && directory >= 0;
}

int slot_check_disk(struct slot *slot)
{
    const bool is_guest = !slot->is_configured && is_vacant(slot);
    AUTO_FD fd = is_guest ? pool_directory_open(slot) : folder_open(slot->entry->path);

    return is_guest || has_label(fd, &slot->origin) ? env_fstatvfs(fd, &slot->space) : -ENODEV;
}

/* --- taking a copy ---------------------------------------------------------------------------- */

static int reflink_try(int brick, int parent)
{
    AUTO_FD from = env_openat(brick, BRICK_STORE, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    AUTO_FD to = env_openat(parent, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);

    return from < 0 ? from : to < 0 ? to : env_clone_file(from, to);
}

int slot_probe(struct slot *slot)
{
    AUTO_FD brick = folder_open(slot->entry->path);
    AUTO_FD parent = brick < 0 ? brick : brick_folder_open(brick, "..");
    struct statx own, above;
    int ret = MIN(parent, 0) ?: env_statx(brick, "", AT_EMPTY_PATH, STATX_MNT_ID, &own)
                                    ?: env_statx(parent, "", AT_EMPTY_PATH, STATX_MNT_ID, &above);

    if (ret < 0)
        return ret;
    if (env_kind() == ENV_SIM) {
        slot->method = METHOD_FULL;
        return 0;
    }
    if (own.stx_mnt_id != above.stx_mnt_id)
        return -EXDEV;
    if (env_is_subvolume(brick)) {
        slot->method = METHOD_BTRFS;
        return 0;
    }
    if (own.stx_dev_major != above.stx_dev_major || own.stx_dev_minor != above.stx_dev_minor)
        return -EXDEV;
    /* ZFS clones an empty file, but not data that it has yet to commit. */
    ret = env_fs_kind(brick) == ENV_FS_ZFS ? -EOPNOTSUPP : reflink_try(brick, parent);
    slot->method = ret == 0 ? METHOD_REFLINK : METHOD_FULL;
    return ret == -ENOSPC || ret == -EDQUOT || ret == -EROFS ? ret : 0;
}

/* Fragments need no standing: a root without a version has no vote. */
static int blank_enlist(const struct slot *slot, int root)
{
    const int ret = is_replica(slot) ? standing_enlist(root) : env_mkdirat(root, BRICK_STORE, 0600);

    assert(has_redundancy(slot));
    return ret < 0 && ret != -EEXIST ? ret : marker_set(root, slot);
}

static int blank_make(const struct slot *slot, int place, const gfid_t *label)
{
    assert(entry_uses(slot->entry, METHOD_BLANK) || slot->entry->stage == STAGE_FILLING);
    int ret = tree_remove(place, COPY_NAME, UINT64_MAX) ?: env_mkdirat(place, COPY_NAME, 0755);
    AUTO_FD root = ret ?: brick_folder_open(place, COPY_NAME);

    if (root < 0)
        return root;
    ret = blank_enlist(slot, root) ?: env_syncfs(root);
    return ret ?: label_set(root, label); /* last, because it lets a brick start */
}

int slot_prepare(struct slot *slot)
{
    const gfid_t id = snapshot_volume_id(slot->record);

    if (entry_uses(slot->entry, METHOD_BLANK) && slot->is_configured && slot_check_disk(slot) < 0)
        return -ENODEV;
    AUTO_FD place = *slot->entry->device ? -1 : slot_open(slot, true);
    if (place < 0 && !*slot->entry->device)
        return place;
    if (entry_uses(slot->entry, METHOD_BLANK))
        return blank_make(slot, place, &id);
    AUTO_FD brick = folder_open(slot->entry->path);
    int ret = MIN(brick, 0);
    if (ret == 0 && place >= 0 && !entry_uses(slot->entry, METHOD_BTRFS))
        ret = env_mkdirat(place, COPY_NAME, 0700);
    return ret ?: env_syncfs(brick);
}

int slot_snapshot_subvolume(struct slot *slot)
{
    AUTO_FD place = slot_open(slot, false);
    AUTO_FD brick = place < 0 ? place : folder_open(slot->entry->path);

    return brick < 0 ? brick : env_subvolume_snapshot(brick, place, COPY_NAME);
}

static int own_entry_drop(int dir, const char *name, bool is_directory, void *arg)
{
    (void)arg;
    if (strncmp(name, SUMS_DIR_PREFIX, strlen(SUMS_DIR_PREFIX)) == 0)
        return 0;
    return is_directory ? tree_remove(dir, name, UINT64_MAX) : env_unlinkat(dir, name, 0);
}

/* Of what the running brick kept for itself, only the checksums belong to the copy. Without the
 * note of its boot, the copy's first start treats changes that were under way as interrupted. */
static int bookkeeping_drop(int root)
{
    AUTO_FD store = brick_folder_open(root, BRICK_STORE);
    AUTO_FD index = store < 0 ? store : brick_folder_open(store, "indices");
    int ret = index < 0 ? index : env_fremovexattr(index, BOOT_XATTR);

    if (ret < 0 && ret != -ENODATA && ret != -ENOENT)
        return ret;
    if (store < 0)
        return store;
    AUTO_FD own = brick_folder_open(store, "mortar");
    return own == -ENOENT ? 0 : own < 0 ? own : dir_each(own, own_entry_drop, NULL);
}

/* What a brick needs for its first start, which must work on a full disk too. */
static int folders_make(int root)
{
    static const char *const names[] = { "landfill", "unlink", "mortar", "indices/entry-changes" };
    AUTO_FD store = brick_folder_open(root, BRICK_STORE);
    int ret = MIN(store, 0);

    for (unsigned i = 0; i <= UINT8_MAX + ARRAY_SIZE(names) && (ret == 0 || ret == -EEXIST); i++) {
        char digits[3];
        snprintf(digits, sizeof(digits), "%02x", i & UINT8_MAX);
        ret = env_mkdirat(store, i <= UINT8_MAX ? digits : names[i - UINT8_MAX - 1], 0700);
    }
    return ret == -EEXIST || ret == -ENOENT ? 0 : ret;
}

int slot_find_stale(struct slot *slot)
{
    const size_t set = (size_t)slot->record->set;
    const char *ids[MARKS_SET_MAX];
    const size_t own = (size_t)(slot->entry - slot->record->entries);

    assert(own < slot->record->width);
    if (!has_redundancy(slot) || *slot->record->source)
        return 0;
    AUTO_FD root = folder_open(slot->entry->copy);
    if (root < 0)
        return root;
    slot->root_version = root_version_of(root);
    if (!is_replica(slot))
        return marks_find_stale(root, NULL, 0, 0, &slot->stale);
    if (set > MARKS_SET_MAX)
        return -E2BIG;
    for (size_t i = 0; i < set; i++)
        ids[i] = slot->record->entries[own - own % set + i].id;
    return marks_find_stale(root, ids, set, own % set, &slot->stale);
}

int slot_check_sealed(struct slot *slot)
{
    const gfid_t id = snapshot_volume_id(slot->record);
    AUTO_FD root = folder_open(slot->entry->copy);

    return has_label(root, &id) ? 0 : -ENODATA;
}

/* The label comes last, and proves that the rest is on the disk. */
int slot_seal(struct slot *slot)
{
    const gfid_t id = snapshot_volume_id(slot->record);
    AUTO_FD root = folder_open(slot->entry->copy);
    int ret = folder_lock(root);

    if (has_label(root, &id))
        return env_fsync(root, false);
    ret = ret ?: bookkeeping_drop(root) ?: folders_make(root);
    if (ret == 0 && *slot->record->source)
        ret = marks_rename(root, slot->record->name);
    if (ret == 0 && is_replica(slot))
        ret = MIN(standing_found(root), 0);
    if (ret == 0 && slot->record->type == VOLUME_DISPERSE)
        ret = undo_dir_seal(root);
    return ret ?: marker_set(root, slot) ?: env_syncfs(root) ?: label_set(root, &id);
}

int slot_measure(struct slot *slot)
{
    AUTO_FD root = folder_open(slot->entry->copy);

    return root < 0 ? root : env_fstatvfs(root, &slot->space);
}

/* --- rebuilding ------------------------------------------------------------------------------- */

int slot_measure_contents(struct slot *slot)
{
    AUTO_FD root = folder_open(slot->entry->copy);
    AUTO_FD brick = env_kind() == ENV_SIM ? -ENOENT : folder_open(slot->entry->path);

    return root < 0 ? root : space_measure(root, brick, slot->until_ns, &slot->size);
}

int slot_measure_brick(struct slot *slot)
{
    AUTO_FD root = folder_open(slot->entry->path);

    return root < 0 ? root : space_measure(root, -ENOENT, slot->until_ns, &slot->size);
}

int slot_make_blank(struct slot *slot)
{
    const gfid_t id = snapshot_volume_id(slot->record);
    AUTO_FD place = slot_open(slot, true);
    const int ret = folder_lock(place);
    AUTO_FD root = ret ?: brick_folder_open(place, COPY_NAME);

    assert(slot->entry->stage == STAGE_FILLING);
    return ret < 0 || has_label(root, &id) ? ret : blank_make(slot, place, &id);
}

int slot_check_filled(struct slot *slot)
{
    AUTO_FD root = folder_open(slot->entry->copy);
    struct standing standing = { 0 };
    const int ret = root < 0 || !is_replica(slot) ? MIN(root, 0) : standing_load(root, &standing);

    if (ret < 0)
        return ret;
    slot->root_version = root_version_of(root);
    return standing.state == STANDING_FILLING ||
                   (standing.state == STANDING_SUSPECT && standing.stamp == 0)
               ? -EINPROGRESS
               : 0;
}

int slot_reinstate(struct slot *slot)
{
    AUTO_FD root = slot_check_copy(slot) ?: folder_open(slot->entry->copy);

    assert(slot->entry->whole == ANSWER_YES);
    return root < 0 ? root : marks_reinstate(root);
}

int slot_share(struct slot *slot)
{
    AUTO_FD place = slot_open(slot, false);
    AUTO_FD root = place < 0 ? place : brick_folder_open(place, COPY_NAME);
    AUTO_FD brick = root < 0 ? root : folder_open(slot->entry->path);
    AUTO_FD neighbour = slot->neighbour ? folder_open(slot->neighbour) : -ENOENT;

    if (brick < 0)
        return brick;
    return space_share(place, root, (int[]){ brick, neighbour }, neighbour < 0 ? 1 : 2,
                       slot->until_ns);
}

/* --- restoring -------------------------------------------------------------------------------- */

int slot_check_copy(struct slot *slot)
{
    const gfid_t id = snapshot_volume_id(slot->record);
    AUTO_FD root = folder_open(slot->entry->copy);
    gfid_t top = gfid_root;

    if (root < 0 || !has_label(root, &id))
        return root < 0 ? root : -ENOENT;
    (void)env_fgetxattr(root, "trusted.gfid", &top, sizeof(top)); /* a start adds a missing one */
    if (!gfid_is_root(&top))
        return -EUCLEAN;
    return slot->entry->stage == STAGE_FILLING ? -EINPROGRESS : slot_check_filled(slot);
}

/* Only the volume's own brick is ever replaced, or a directory with nothing in it. */
static int brick_check(const struct slot *slot, int brick)
{
    int ret = folder_lock(brick);

    if (ret < 0 || has_label(brick, &slot->origin))
        return ret == -ENOENT ? 0 : ret;
    gfid_t label;
    if (brick_dir_label(brick, &label) != -ENODATA)
        return -EEXIST;
    ret = brick_has_contents(brick);
    return ret > 0 ? -EEXIST : ret;
}

/* A mount point cannot be exchanged with its copy. */
static int mount_check(int brick)
{
    struct statx own, above;
    int ret = env_statx(brick, "", AT_EMPTY_PATH, STATX_MNT_ID, &own)
                  ?: env_statx(brick, "..", 0, STATX_MNT_ID, &above);

    return ret ?: own.stx_mnt_id == above.stx_mnt_id ? 0 : -EXDEV;
}

int slot_check_brick(struct slot *slot)
{
    AUTO_FD brick = folder_open(slot->entry->path);
    struct standing standing = { 0 };
    int ret = brick_check(slot, brick);

    if (ret == 0 && entry_uses(slot->entry, METHOD_BLANK) && !has_label(brick, &slot->origin) &&
        !is_vacant(slot))
        return -ENODEV;
    if (ret == 0 && brick >= 0 && env_kind() != ENV_SIM)
        ret = mount_check(brick);
    if (ret == 0 && brick >= 0 && standing_load(brick, &standing) == 0)
        slot->stamp = standing.stamp;
    return ret;
}

/* The new stamp is above all earlier ones, so that an old image of a disk shows as a rollback. */
static int copy_adopt(const struct slot *slot, int root)
{
    const struct standing standing = { .stamp = (uint64_t)MAX(slot->record->stamp, 1) };
    int ret = is_replica(slot) ? standing_found(root) : 0;

    if (ret >= 0 && is_replica(slot))
        ret = standing_store(root, &standing);
    return ret < 0 ? ret : label_set(root, &slot->origin);
}

static int device_restore(const struct slot *slot)
{
    const gfid_t id = snapshot_volume_id(slot->record);
    AUTO_FD root = folder_open(slot->entry->copy);

    if (has_label(root, &slot->origin))
        return 0;
    int ret = folder_lock(root);
    return ret ?: has_label(root, &id) ? copy_adopt(slot, root) : -ENOENT;
}

/* A disk that was replaced after the restore began has no copy, and nothing to be replaced. */
static bool is_new_disk(const struct slot *slot, int brick)
{
    return has_redundancy(slot) && has_label(brick, &slot->origin) &&
           brick_has_contents(brick) == 0;
}

static int exchange(const struct slot *slot, int place, int brick)
{
    const char *path = slot->entry->path;
    AUTO_FD copy = brick_folder_open(place, COPY_NAME);
    int ret = folder_lock(copy);

    if (ret == 0 && !has_marker(copy, slot))
        return -ENOENT;
    if (ret == 0 && !entry_uses(slot->entry, METHOD_BLANK))
        ret = copy_adopt(slot, copy);
    if (ret < 0)
        return ret;
    assert(has_label(copy, &slot->origin));
    assert(!has_marker(brick, slot));
    ret = env_renameat2(place, COPY_NAME, AT_FDCWD, path, brick < 0 ? 0 : RENAME_EXCHANGE);
    return ret ?: env_syncfs(place);
}

int slot_restore(struct slot *slot)
{
    const bool is_blank = entry_uses(slot->entry, METHOD_BLANK);

    assert(slot->entry->work == WORK_RESTORE);
    if (*slot->entry->device)
        return device_restore(slot);
    if (is_blank && env_getxattr(slot->entry->path, BRICK_LABEL, NULL, 0, true) == -ENOENT &&
        !is_vacant(slot))
        return -ENODEV; /* a slot on the bare mount point would hide those on the disk */
    AUTO_FD place = slot_open(slot, is_blank);
    int ret = folder_lock(place);
    AUTO_FD brick = folder_open(slot->entry->path);
    if (has_marker(brick, slot))
        return env_syncfs(brick);
    if (place == -ENOENT && is_new_disk(slot, brick))
        return blank_enlist(slot, brick) ?: env_syncfs(brick);
    if (ret == 0)
        ret = brick_check(slot, brick);
    if (ret == 0 && is_blank)
        ret = brick < 0 && !is_vacant(slot) ? -ENODEV : blank_make(slot, place, &slot->origin);
    return ret ?: exchange(slot, place, brick);
}

/* --- removing --------------------------------------------------------------------------------- */

int slot_remove(struct slot *slot)
{
    char name[NAME_MAX + 1];
    AUTO_FD store = store_open(slot, false, name);

    assert(snapshot_is(slot->record, SNAPSHOT_DELETING));
    assert(slot->entry->work == WORK_REMOVE);
    if (store == -ENOENT && slot->is_configured && *slot->entry->method) {
        AUTO_FD brick = folder_open(slot->entry->path);
        return has_label(brick, &slot->origin) ? 0 : -ENODEV;
    }
    if (store == -EPERM && !*slot->entry->method)
        return 0;
    AUTO_FD place = store < 0 ? store : brick_folder_open(store, name);
    if (place == -ENOENT)
        return 0;
    int ret = folder_lock(place);
    AUTO_FD copy = ret ?: brick_folder_open(place, COPY_NAME);
    if (copy != -ENOENT)
        ret = folder_lock(copy);
    ret = ret ?: tree_remove(store, name, slot->until_ns) ?: env_syncfs(store);
    if (ret == 0 && env_fs_kind(store) == ENV_FS_BTRFS)
        env_hasten_frees(store); /* writers may be short of that space */
    return ret;
}
