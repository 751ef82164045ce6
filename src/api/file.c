/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Open files: how they begin, what they count, how they end. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "api/api.h"
#include "api/image_guard.h"
#include "api/place.h"
#include "graph/gate.h"
#include "graph/set_id.h"

enum { SEEK_WHAT_DATA = 0, SEEK_WHAT_HOLE = 1 };
#define LOOK_NS (20 * NS_PER_MS) /* whether a brick is still there */

/* What a brick hears of how a file is opened; the rest is answered here, or means nothing. */
#define OPEN_FLAGS (O_ACCMODE | O_TRUNC | O_APPEND | O_SYNC | O_DSYNC | O_DIRECT | O_NOATIME)

/* --- life ------------------------------------------------------------------------------------- */

static void listing_free(struct listing *listing)
{
    if (!listing)
        return;
    dirents_fini(&listing->entries);
    fmutex_fini(&listing->mutex);
    free(listing);
}

static struct listing *listing_new(void)
{
    struct listing *listing = calloc(1, sizeof(*listing));

    if (listing)
        fmutex_init(&listing->mutex);
    return listing;
}

static void file_free(struct file *file)
{
    listing_free(file->listing);
    pthread_mutex_destroy(&file->mutex);
    free(file);
}

/* The last one has left: the brick hears that it is closed. */
static void file_end(void *object)
{
    struct file *file = object;
    struct volume *volume = file->volume;

    {
        HOLD(&volume->mutex);
        LIST_REMOVE(file, link);
        image_guard_free_locked(file->guard);
    }
    graph_enter(volume->graph);
    fd_unref(file->fd);
    way_unref(file->way);
    graph_leave(volume->graph);
    file_free(file);
    place_leave(volume->handle);
}

/* Nothing of it is the caller's to undo. */
static int file_enlist(struct volume *volume, struct file *file)
{
    int ret = place_new(PLACE_FILE, file, file_end, (void **)&file->handle);

    if (ret < 0)
        return ret;
    place_enter_again(volume->handle);
    HOLD(&volume->mutex);
    LIST_INSERT_HEAD(&volume->files, file, link);
    return 0;
}

int file_new(struct guest *guest, struct fd *fd, struct way *way, glfs_fd_t **ret_handle)
{
    struct file *file = calloc(1, sizeof(*file));
    int ret = -ENOMEM;

    if (file) {
        *file = (struct file){ .volume = guest->volume, .top = guest->top, .fd = fd, .way = way,
                               .uid = guest->call.uid, .gid = guest->call.gid,
                               .listing = fd->is_dir ? listing_new() : NULL };
        pthread_mutex_init(&file->mutex, NULL);
        fcond_init(&file->settled);
        TAILQ_INIT(&file->delayable);
        if (!fd->is_dir || file->listing)
            ret = file_enlist(guest->volume, file);
        if (ret < 0)
            file_free(file);
    }
    if (ret < 0) {
        fd_unref(fd);
        way_unref(way);
        return ret;
    }
    *ret_handle = file->handle;
    place_leave(file->handle); /* our own visit: it is open */
    return 0;
}

/* --- opening ---------------------------------------------------------------------------------- */

static int open_directory(struct guest *guest, const struct spot *spot, glfs_fd_t **ret_handle)
{
    AUTO(fd) fd = fd_new(spot->inode, O_RDONLY, guest->call.pid);
    if (!fd)
        return -ENOMEM;
    fd->is_dir = true;
    const struct opendir_args args = { .inode = spot->inode, .fd = fd };
    struct opendir_reply out = { 0 };
    int ret = fop_opendir(guest_top(guest), &guest->call, &args, &out);

    opendir_reply_fini(&out);
    if (ret < 0)
        return ret;
    struct way *way = way_to(spot);
    return way ? file_new(guest, TAKE(fd), way, ret_handle) : -ENOMEM;
}

static int open_file(struct guest *guest, const struct spot *spot, const struct opening *opening,
                     glfs_fd_t **ret_handle)
{
    AUTO(fd) fd = fd_new(spot->inode, (uint32_t)(opening->flags & OPEN_FLAGS), guest->call.pid);
    if (!fd)
        return -ENOMEM;
    /* Whether to wait for a lease's holder is only this request's: fd->flags are the file's. */
    const struct open_args args = { .inode = spot->inode, .fd = fd,
                                    .flags = fd->flags | (uint32_t)(opening->flags & O_NONBLOCK) };
    struct open_reply out = { 0 };
    int ret = fop_open(guest_top(guest), &guest->call, &args, &out);

    open_reply_fini(&out);
    if (ret >= 0 && (fd->flags & O_TRUNC))
        ret = set_id_clear_open(guest_top(guest), &guest->call, fd);
    return ret < 0 ? ret : file_new(guest, TAKE(fd), NULL, ret_handle);
}

static int create_file(struct guest *guest, const struct spot *spot, struct opening *opening,
                       struct fd *fd)
{
    AUTO(dict) xdata = gfid_request_for_creation();
    if (!xdata)
        return -ENOMEM;
    const struct create_args args = {
        .parent = spot->parent, .name = spot->name, .fd = fd, .xdata = xdata,
        .flags = fd->flags | O_CREAT | (uint32_t)(opening->flags & O_EXCL),
        .mode = (opening->mode & 07777) | S_IFREG,
    };
    struct create_reply out = { 0 };
    int ret = fop_create(guest_top(guest), &guest->call, &args, &out);

    opening->stat = out.stat;
    create_reply_fini(&out);
    if (ret < 0)
        return ret;
    AUTO(inode) inode = inode_get(guest->volume->graph->inodes, &opening->stat.gfid);
    if (!inode)
        return -ENOMEM;
    inode->type = S_IFREG;
    fd_bind(fd, inode); /* the leaf has done it, or nobody */
    gfid_t wanted;
    if (!(fd->flags & O_TRUNC) || dict_get_gfid(xdata, "gfid-req", &wanted) < 0 ||
        gfid_equal(&wanted, &inode->gfid))
        return 0;
    return set_id_clear(guest_top(guest), &guest->call, inode, fd, &opening->stat); /* it existed */
}

static int open_new(struct guest *guest, const struct spot *spot, struct opening *opening)
{
    uint32_t flags = (uint32_t)(opening->flags & OPEN_FLAGS);
    /* NFS-Ganesha asks for nothing, and writes. */
    AUTO(fd) fd = fd_new(NULL, flags ? flags : O_RDWR, guest->call.pid);
    if (!fd)
        return -ENOMEM;
    int ret = create_file(guest, spot, opening, fd);

    if (ret == -EEXIST && !(opening->flags & O_EXCL))
        return -ESTALE; /* somebody was faster: look again */
    return ret < 0 ? ret : file_new(guest, TAKE(fd), NULL, &opening->handle);
}

/* An object that was made from its handle alone may be anything. */
static int type_learn(struct guest *guest, const struct spot *spot)
{
    struct iatt stat;
    int ret = spot->inode->type ? 0 : spot_stat(guest, spot, &stat);

    if (ret == 0 && !spot->inode->type)
        spot->inode->type = stat.mode & S_IFMT;
    return ret;
}

static int open_found(struct guest *guest, const struct spot *spot, struct opening *opening)
{
    int flags = opening->flags;
    bool must_be_dir = opening->must_be_dir || (flags & O_DIRECTORY);
    uint32_t type = spot->inode->type;

    if (type == S_IFDIR) {
        bool is_refused = (flags & O_ACCMODE) != O_RDONLY || (opening->may_create && !must_be_dir);
        return is_refused ? -EISDIR : open_directory(guest, spot, &opening->handle);
    }
    if (must_be_dir)
        return -ENOTDIR;
    return type == S_IFREG ? open_file(guest, spot, opening, &opening->handle) : -EINVAL;
}

long file_open(struct guest *guest, const struct spot *spot, void *arg)
{
    struct opening *opening = arg;

    if (!spot->inode)
        return open_new(guest, spot, opening);
    opening->stat = spot->stat;
    if (opening->may_create && (opening->flags & O_EXCL))
        return -EEXIST;
    int ret = type_learn(guest, spot);
    return ret < 0 ? ret : open_found(guest, spot, opening);
}

/* An image is emptied only once it is locked. */
static glfs_fd_t *open_path(glfs_t *fs, const char *path, unsigned wishes, struct opening *opening)
{
    const bool is_image = image_guard_applies(opening->flags);
    const bool truncates = is_image && (opening->flags & O_TRUNC);

    if (truncates)
        opening->flags &= ~O_TRUNC;
    if (path_call(fs, path, wishes, file_open, opening) < 0)
        return NULL;
    int ret = is_image ? image_guard_begin(opening->handle, path) : 0;
    if (ret == 0 && truncates && glfs_ftruncate(opening->handle, 0, NULL, NULL) < 0)
        ret = -errno;
    if (ret == 0)
        return opening->handle;
    glfs_close(opening->handle);
    errno = -ret;
    return NULL;
}

/* O_CREAT | O_DIRECTORY makes no directory, here as there. */
glfs_fd_t *glfs_open(glfs_t *fs, const char *path, int flags)
{
    struct opening opening = { .flags = flags & ~(O_CREAT | O_EXCL) };

    if ((flags & (O_CREAT | O_DIRECTORY)) == O_CREAT)
        opening.may_create = true; /* so that a directory is refused; a missing name is, too */
    return open_path(fs, path, FOLLOW, &opening);
}

glfs_fd_t *glfs_creat(glfs_t *fs, const char *path, int flags, mode_t mode)
{
    struct opening opening = { .flags = flags, .mode = mode, .may_create = true };

    return open_path(fs, path, FOLLOW | MISSING, &opening);
}

glfs_fd_t *glfs_openat(glfs_fd_t *dirfd, const char *path, int flags, mode_t mode)
{
    struct opening opening = { .flags = flags, .mode = mode, .may_create = flags & O_CREAT };
    unsigned wishes = (flags & O_NOFOLLOW ? 0 : FOLLOW) | (flags & O_CREAT ? MISSING : 0);

    return at_call(dirfd, path, wishes, file_open, &opening) < 0 ? NULL : opening.handle;
}

glfs_fd_t *glfs_opendir(glfs_t *fs, const char *path)
{
    struct opening opening = { .must_be_dir = true };

    return path_call(fs, path, FOLLOW, file_open, &opening) < 0 ? NULL : opening.handle;
}

glfs_fd_t *glfs_dup(glfs_fd_t *fd)
{
    struct guest guest;
    glfs_fd_t *handle = NULL;
    int ret = guest_enter_file(&guest, fd);

    if (ret == 0) {
        struct file *file = guest.file;
        guest.call.uid = file->uid;
        guest.call.gid = file->gid;
        ret = file_new(&guest, fd_ref(file->fd), file->way ? way_ref(file->way) : NULL, &handle);
    }
    return guest_pointer(&guest, ret, handle);
}

/* --- closing ---------------------------------------------------------------------------------- */

void file_change_begin(struct file *file)
{
    atomic_fetch_add(&file->changes, 1);
}

/* The mutex only matters to who waits: he says so before he looks. */
void file_change_end(struct file *file)
{
    if (atomic_fetch_sub(&file->changes, 1) > 1 || !file->is_settling)
        return;
    HOLD(&file->mutex);
    fcond_wake_all(&file->settled);
}

static void changes_wait(struct file *file)
{
    file->is_settling = true;
    HOLD(&file->mutex);
    while (file->changes > 0)
        fcond_wait(&file->settled, &file->mutex, "glfs: changes before a close");
}

/* A brick that is slow has its time, one that is away has none. */
static void changes_wait_until(struct file *file, uint64_t until_ns)
{
    file->is_settling = true;
    HOLD(&file->mutex);
    while (file->changes > 0 && (file->volume->is_up || env_now_ns() < until_ns)) {
        int ret = fcond_wait_until(&file->settled, &file->mutex, "glfs: changes before the end",
                                   env_now_ns() + LOOK_NS);
        (void)ret; /* woken or late: look again */
    }
}

/* Whether the owner has locks through another open file of the same data. */
static bool owner_has_others(const struct file *file, const struct lkowner *owner)
{
    struct volume *volume = file->volume;
    struct file *other;

    if (volume->locked_files == 0)
        return false;
    HOLD(&volume->mutex);
    LIST_FOREACH(other, &volume->files, link) {
        if (other == file || !other->has_locks || other->fd->inode != file->fd->inode)
            continue;
        HOLD(&other->mutex);
        if (lkowner_equal(&other->owner, owner))
            return true;
    }
    return false;
}

/* The brick hears of it where it means something: after writes, and of who holds locks. With a
 * flush it ends all that the owner has locked in the file. Where he has the file open once more, as
 * Samba for each of its clients' handles, it is told in a name that owns nothing: what was locked
 * through this one ends when the brick closes it, a moment later. */
static int file_flush(struct file *file, struct call *call)
{
    bool was_dirty = atomic_exchange(&file->is_dirty, false);
    bool had_locks = atomic_exchange(&file->has_locks, false);
    const struct flush_args args = { .fd = file->fd };
    struct flush_reply out = { 0 };
    int ret = 0;

    if (had_locks)
        file->volume->locked_files--;
    if (!was_dirty && !had_locks)
        return 0;
    if (owner_has_others(file, &call->owner)) {
        call->owner.bytes = sizeof(file);
        memcpy(call->owner.data, &file, sizeof(file));
    }
    caller_set_owner(call, call->owner);
    graph_enter(file->volume->graph);
    ret = fop_flush(file->top, call, &args, &out);
    graph_leave(file->volume->graph);
    flush_reply_fini(&out);
    return MIN(ret, 0);
}

static int file_close(struct file *file, struct call *call)
{
    caller_fill_file(file, call);
    {
        HOLD(&file->mutex);
        call->owner = file->owner;
    }
    return file_flush(file, call);
}

int glfs_close(glfs_fd_t *fd)
{
    struct guest guest;
    int ret = guest_enter_file(&guest, fd);

    if (guest.file && !place_close(fd)) /* somebody else was faster */
        ret = -EBADF;
    else if (ret == 0) {
        changes_wait(guest.file);
        ret = file_close(guest.file, &guest.call);
    }
    return (int)guest_answer(&guest, ret);
}

int glfs_closedir(glfs_fd_t *fd)
{
    return glfs_close(fd);
}

/* The next one that is open, entered. */
static struct file *file_next(struct volume *volume)
{
    struct file *file;

    HOLD(&volume->mutex);
    LIST_FOREACH(file, &volume->files, link)
        if (place_enter(PLACE_FILE, file->handle))
            return file;
    return NULL;
}

void files_close(struct volume *volume, uint64_t until_ns)
{
    struct file *file;

    while ((file = file_next(volume)) != NULL) {
        struct call call = { .pid = env_pid(), .deadline_ns = until_ns };
        if (place_close(file->handle)) {
            changes_wait_until(file, until_ns);
            (void)file_close(file, &call); /* there is nobody to be told */
        }
        place_leave(file->handle);
    }
}

/* --- what is known here ----------------------------------------------------------------------- */

glfs_t *glfs_from_glfd(glfs_fd_t *fd)
{
    struct file *file = place_enter(PLACE_FILE, fd);

    if (!file) {
        errno = EBADF;
        return NULL;
    }
    glfs_t *fs = file->volume->handle;
    place_leave(fd);
    return fs;
}

/* Behind the end is neither data nor a hole. */
static int64_t seek_ask(struct guest *guest, uint64_t offset, int whence)
{
    const struct seek_args args = { .fd = guest->file->fd, .offset = offset,
                                    .what = whence == SEEK_DATA ? SEEK_WHAT_DATA
                                                                : SEEK_WHAT_HOLE };
    struct seek_reply out = { 0 };
    int ret = fop_seek(guest_top(guest), &guest->call, &args, &out);
    int64_t found = ret < 0 ? ret : (int64_t)out.offset;

    seek_reply_fini(&out);
    return found;
}

static int64_t seek_end(struct guest *guest, off_t offset)
{
    const struct spot spot = { .fd = guest->file->fd };
    struct iatt stat;
    int64_t end;
    int ret = spot_stat(guest, &spot, &stat);

    if (ret < 0)
        return ret;
    return ckd_add(&end, (int64_t)stat.size, offset) || end < 0 ? -EINVAL : end;
}

static int64_t seek_far(struct guest *guest, off_t offset, int whence)
{
    int64_t found = -EINVAL;

    caller_fill_file(guest->file, &guest->call);
    graph_enter(guest->volume->graph);
    if (whence == SEEK_END)
        found = seek_end(guest, offset);
    else if (offset < 0)
        found = -ENXIO;
    else if (whence == SEEK_DATA || whence == SEEK_HOLE)
        found = seek_ask(guest, (uint64_t)offset, whence);
    graph_leave(guest->volume->graph);
    if (found >= 0)
        guest->file->offset = (uint64_t)found;
    return found;
}

off_t glfs_lseek(glfs_fd_t *fd, off_t offset, int whence)
{
    struct guest guest;
    int64_t ret = guest_enter_file(&guest, fd);

    if (ret == 0 && (whence == SEEK_SET || whence == SEEK_CUR)) { /* only counted, never judged */
        offset += whence == SEEK_CUR ? (off_t)guest.file->offset : 0;
        guest.file->offset = (uint64_t)offset;
        (void)guest_answer(&guest, 0);
        return offset;
    }
    if (ret == 0)
        ret = seek_far(&guest, offset, whence);
    return guest_answer(&guest, ret);
}
