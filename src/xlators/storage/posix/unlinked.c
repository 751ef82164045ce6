/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whoever has a file open when the brick ends, by a crash or by its operator, opens it again from
 * the next process, by gfid. Who that will be is not known there: for UNLINKED_GRACE_S after such
 * a start no file goes for good: not those that have no name already, nor those that lose it now,
 * perhaps by a client that came back earlier than the one that has the file open. When the grace is
 * over, what nobody has open is removed.
 *
 * mortar/in-use is there while a brick runs, and afterwards unless it ended with no file open: a
 * start that does not find it needs no grace. */
#include "xlators/storage/posix/unlinked.h"

#include <errno.h>

#include "fop/migration.h"
#include "xlators/storage/posix/appends.h"
#include "xlators/storage/posix/foreign_stay.h"
#include "xlators/storage/posix/handle.h"
#include "xlators/storage/posix/snapshot/capture_log.h"

static const char in_use[] = "in-use";

typedef void unlinked_fn(struct posix *posix, const char *name);

static void each_unlinked(struct posix *posix, unlinked_fn *fn)
{
    union {
        struct dirent64 alignment;
        char bytes[8192];
    } buffer;
    ssize_t ret;

    AUTO_FD fd = env_openat(posix->unlink_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    while (fd >= 0 && (ret = env_getdents(fd, buffer.bytes, sizeof(buffer.bytes))) > 0)
        for (ssize_t at = 0; at < ret;) {
            struct dirent64 *entry = (struct dirent64 *)(void *)(buffer.bytes + at);
            if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
                strcmp(entry->d_name, APPENDS_SEAL) != 0 &&
                strcmp(entry->d_name, FOREIGN_STAY_SEAL) != 0 &&
                strcmp(entry->d_name, CAPTURE_LOG_FILE) != 0 &&
                strcmp(entry->d_name, SEARCH_POSITION_FILE) != 0 &&
                strcmp(entry->d_name, REGIONS_EPOCH_FILE) != 0 &&
                strncmp(entry->d_name, HANDOVER_PREFIX, strlen(HANDOVER_PREFIX)) != 0)
                fn(posix, entry->d_name);
            at += entry->d_reclen;
        }
}

int unlinked_remove_own(struct posix *posix, const char *name)
{
    const int ret = env_unlinkat(posix->unlink_fd, name, 0);

    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    AUTO_FD dir = env_openat(posix->unlink_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    return dir < 0 ? dir : env_fsync(dir, false);
}

/* --- at start --------------------------------------------------------------------------------- */
/* A crash leaves a file in unlink/ beside a name that did not go (then it is no unlinked file), or
 * beside its handle (which would have gone next). */
static bool has_no_name(struct posix *posix, const gfid_t *gfid, const char *name)
{
    char path[HANDLE_PATH_SIZE];
    struct stat st, handle;

    if (env_fstatat(posix->unlink_fd, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
        return false;
    handle_path(gfid, path);
    bool has_handle = env_fstatat(posix->handle_fd, path, &handle,
                                  AT_SYMLINK_NOFOLLOW) == 0 &&
                      handle.st_ino == st.st_ino;
    if (st.st_nlink > 1u + has_handle)
        return false;
    return !has_handle || handle_unlink(posix, gfid) == 0;
}

static void settle_one(struct posix *posix, const char *name)
{
    gfid_t gfid;

    handle_birth_undo(posix, name);
    if (gfid_parse(name, &gfid) == 0 && has_no_name(posix, &gfid, name))
        posix->is_grace = true;
    else if (!handle_move_recover(posix, name))
        best_effort(env_unlinkat(posix->unlink_fd, name, 0)); /* tried at every start */
}

void unlinked_note_use(struct posix *posix)
{
    AUTO_FD fd = env_openat(posix->mortar_fd, in_use, O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
    if (fd < 0)
        log_warn(posix->xl, fd,
                 "cannot record in %s/" HANDLE_DIR "/mortar that the brick is in use: "
                 "after a crash, clients may lose files that they have open and others delete",
                 posix->root_path);
}

void unlinked_settle(struct posix *posix)
{
    struct stat st;

    if (!posix->is_sole)
        return; /* they are another process's to judge */
    posix->is_grace = env_fstatat(posix->mortar_fd, in_use, &st, AT_SYMLINK_NOFOLLOW) == 0;
    each_unlinked(posix, settle_one);
    posix->settled = env_wallclock();
    unlinked_note_use(posix);
}

/* --- the end of the grace --------------------------------------------------------------------- */
static bool is_stopping(struct posix *posix)
{
    HOLD(&posix->mutex);
    return posix->stopping;
}

static void end_wait(struct posix *posix, const char *name)
{
    gfid_t gfid;

    if (gfid_parse(name, &gfid) < 0 || is_stopping(posix))
        return; /* something that is being made; or the next start's to remove */
    STRIPES_HELD held = inodes_lock(posix, &gfid, NULL);
    AUTO(inode) inode = inode_find(posix->xl->graph->inodes, &gfid);
    struct node *node = inode ? node_find(posix, inode) : NULL;
    if (!node) {
        best_effort(env_unlinkat(posix->unlink_fd, name, 0)); /* or at the next start */
        return;
    }
    node->is_unlinked = true;
    node->is_awaited = false;
    unlinked_forget_locked(posix, node);
}

/* What had no name at the start was open then: it waits to the end, however full the disk is. */
static void end_wait_early(struct posix *posix, const char *name)
{
    struct stat st;

    if (env_fstatat(posix->unlink_fd, name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
        (st.st_ctim.tv_sec != posix->settled.tv_sec
             ? st.st_ctim.tv_sec > posix->settled.tv_sec
             : st.st_ctim.tv_nsec > posix->settled.tv_nsec))
        end_wait(posix, name);
}

static void make_room_hop(void *arg)
{
    struct posix *posix = arg;

    pthread_mutex_lock(&posix->make_room); /* others wait for the room, too */
    posix->awaited_bytes = 0;
    if (atomic_exchange(&posix->has_awaited, false))
        each_unlinked(posix, end_wait_early);
    pthread_mutex_unlock(&posix->make_room);
}

bool unlinked_make_room(struct posix *posix)
{
    if (!posix->is_grace)
        return false;
    hop(pool_default(), make_room_hop, posix);
    return true;
}

static void end_grace_hop(void *arg)
{
    struct posix *posix = arg;

    posix->is_grace = false;
    for (int i = 0; i < STRIPES; i++) { /* whoever saw it true is done after this */
        pthread_mutex_lock(&posix->inode_lock[i]);
        pthread_mutex_unlock(&posix->inode_lock[i]);
    }
    each_unlinked(posix, end_wait);
    posix->awaited_bytes = 0;
}

static void grace_fiber(void *arg)
{
    struct posix *posix = arg;
    if (posix_pause(posix, UNLINKED_GRACE_S * NS_PER_S, "clients that open their files again"))
        hop(pool_default(), end_grace_hop, posix);
    posix_fiber_ends(posix);
}

int unlinked_start(struct posix *posix)
{
    return posix->is_grace ? posix_fiber_start(posix, "posix-unlinked", grace_fiber, posix) : 0;
}

void unlinked_stop(struct posix *posix)
{
    posix->is_leaving = true;
    if (posix->is_sole && !posix->is_grace && posix->fds_open == 0)
        best_effort(env_unlinkat(posix->mortar_fd, in_use, 0)); /* left over, it costs a grace */
}

void unlinked_stay(struct posix *posix)
{
    if (!posix->is_leaving)
        return;
    posix->is_leaving = false;
    if (posix->is_sole)
        unlinked_note_use(posix);
}

/* --- while it runs ---------------------------------------------------------------------------- */
void opens_add(struct posix *posix, struct node *node)
{
    STRIPES_HELD held = inode_lock_to_read(posix, &node->inode->gfid);

    node->opens++;
}

bool opens_end(struct node *node)
{
    return --node->opens == 0 && node->is_unlinked;
}

void opens_drop(struct posix *posix, struct node *node)
{
    if (opens_end(node))
        unlinked_forget(posix, node);
}

/* Of blocks, also where no reserve is kept; or of inodes, where the file system counts them. */
static bool is_short_of_room(const struct posix *posix)
{
    struct statvfs vfs;
    return env_fstatvfs(posix->root_fd, &vfs) == 0 &&
           (vfs.f_bfree < vfs.f_blocks / 100 + 1 ||
            (vfs.f_files > 0 && vfs.f_ffree < vfs.f_files / 100 + 1));
}

bool unlinked_is_wanted(struct posix *posix, const struct node *node)
{
    /* where room is short it is more than a file that may not be open at all */
    return node->opens > 0 ||
           (posix->is_grace && !posix->is_full && !is_short_of_room(posix));
}

void unlinked_enter(struct posix *posix, struct node *node, uint64_t bytes)
{
    node->is_awaited = posix->is_grace;
    if (node->is_awaited)
        posix->has_awaited = true;
    if (node->is_awaited && node->opens == 0)
        posix->awaited_bytes += bytes;
    node->is_unlinked = true;
}

void unlinked_leave(struct node *node)
{
    node->is_unlinked = node->is_awaited = false;
}

void unlinked_found(struct node *node)
{
    if (node->is_unlinked)
        return;
    node->is_awaited = true; /* only the former process can have left it so */
    node->is_unlinked = true;
}

void unlinked_forget_locked(struct posix *posix, struct node *node)
{
    char name[UUID_TEXT_SIZE];

    if (node->opens > 0 || !node->is_unlinked || node->is_awaited)
        return;
    /* or at the next start */
    best_effort(env_unlinkat(posix->unlink_fd, gfid_format(&node->inode->gfid, name), 0));
    unlinked_leave(node);
    node_reset(posix, node);
}

void unlinked_forget(struct posix *posix, struct node *node)
{
    STRIPES_HELD held = inodes_lock(posix, &node->inode->gfid, NULL);

    unlinked_forget_locked(posix, node);
}
