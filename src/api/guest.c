/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A host thread's way in and out. It cannot be cancelled inside: it may hold what others need. */
#include <errno.h>

#include "api/api.h"
#include "api/place.h"
#include "graph/gate.h"

enum { TRIES_MAX = 16 }; /* of a path whose files are being replaced */

/* --- in and out ------------------------------------------------------------------------------- */

static void guest_begin(struct guest *guest)
{
    guest->volume = NULL;
    guest->file = NULL;
    guest->call = (struct call){ 0 };
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &guest->cancel_state);
}

/* A child of fork(2) has none of the threads that would have to let go of what it touches. */
static int guest_admit(struct guest *guest)
{
    if (guest->volume->process != runtime_process()) {
        guest->volume = NULL;
        guest->file = NULL;
        return -ENOTCONN;
    }
    guest->call.pid = guest->volume->pid ? guest->volume->pid : env_pid();
    return guest->volume->stage == VOLUME_READY ? 0 : -ENOTCONN;
}

int guest_enter(struct guest *guest, glfs_t *fs)
{
    guest_begin(guest);
    guest->volume = place_enter(PLACE_VOLUME, fs);
    return guest->volume ? guest_admit(guest) : -EINVAL;
}

int guest_enter_file(struct guest *guest, glfs_fd_t *fd)
{
    guest_begin(guest);
    guest->file = place_enter(PLACE_FILE, fd);
    if (!guest->file)
        return -EBADF;
    guest->volume = guest->file->volume;
    guest->top = guest->file->top;
    return guest_admit(guest);
}

long guest_answer(struct guest *guest, long ret)
{
    if (guest->file)
        place_leave(guest->file->handle);
    else if (guest->volume)
        place_leave(guest->volume->handle);
    pthread_setcancelstate(guest->cancel_state, NULL);
    errno = ret < 0 ? (int)-ret : 0;
    return ret < 0 ? -1 : ret;
}

void *guest_pointer(struct guest *guest, long ret, void *result)
{
    return guest_answer(guest, ret) < 0 ? NULL : result;
}

/* --- to a file by its name -------------------------------------------------------------------- */

/* What the walk had found was gone when the action came: the name may be another file's by now. */
static bool is_replaced(const struct spot *spot, long ret)
{
    return ret == -ESTALE || (ret == -ENOENT && spot->inode);
}

static long path_pass(struct guest *guest, struct way *from, const char *path, unsigned wishes,
                      action_fn *action, void *arg)
{
    long ret = -ESTALE;
    bool again = true;

    caller_fill(guest);
    graph_enter(guest->volume->graph);
    for (unsigned tries = 0; again && tries < TRIES_MAX; tries++) {
        struct spot spot;
        ret = walk(guest, from, path, wishes, &spot);
        if (ret == 0)
            ret = action(guest, &spot, arg);
        again = is_replaced(&spot, ret);
        spot_fini(&spot);
    }
    graph_leave(guest->volume->graph);
    return ret;
}

long path_call(glfs_t *fs, const char *path, unsigned wishes, action_fn *action, void *arg)
{
    struct guest guest;
    long ret = guest_enter(&guest, fs);

    if (ret == 0)
        ret = path ? path_pass(&guest, NULL, path, wishes, action, arg) : -EINVAL;
    if (ret == -ESTALE) /* the working directory was removed */
        ret = -ENOENT;
    return guest_answer(&guest, ret);
}

long at_call(glfs_fd_t *dir, const char *path, unsigned wishes, action_fn *action, void *arg)
{
    struct guest guest;
    long ret = guest_enter_file(&guest, dir);

    if (ret == 0 && !path)
        ret = -EINVAL;
    if (ret == 0 && path[0] != '/' && !guest.file->way)
        ret = -ENOTDIR;
    if (ret == 0)
        ret = path_pass(&guest, guest.file->way, path, wishes, action, arg);
    return guest_answer(&guest, ret);
}

/* --- to an open one, or an object ------------------------------------------------------------- */

long file_call(glfs_fd_t *fd, action_fn *action, void *arg)
{
    struct guest guest;
    long ret = guest_enter_file(&guest, fd);

    if (ret == 0) {
        const struct spot spot = { .fd = guest.file->fd, .inode = guest.file->fd->inode };
        caller_fill(&guest);
        caller_set_owner(&guest.call, guest.file->owner);
        graph_enter(guest.volume->graph);
        ret = action(&guest, &spot, arg);
        graph_leave(guest.volume->graph);
    }
    return guest_answer(&guest, ret);
}

static long inode_pass(struct guest *guest, const struct glfs_object *object, action_fn *action,
                       void *arg)
{
    AUTO(inode) inode = inode_get(guest->volume->graph->inodes, &object->gfid);
    if (!inode)
        return -ENOMEM;
    if (object->type)
        inode->type = object->type;
    guest->top = top_of(guest->volume, &object->gfid);
    const struct spot spot = { .inode = inode };
    return action(guest, &spot, arg);
}

long object_call(glfs_t *fs, struct glfs_object *object, action_fn *action, void *arg)
{
    struct guest guest;
    long ret = guest_enter(&guest, fs);

    if (ret == 0 && !object)
        ret = -EINVAL;
    if (ret == 0) {
        caller_fill(&guest);
        graph_enter(guest.volume->graph);
        ret = inode_pass(&guest, object, action, arg);
        graph_leave(guest.volume->graph);
    }
    return guest_answer(&guest, ret);
}

/* The root's own way goes with its inode; others begin a new one. */
struct way *way_of(struct volume *volume, const struct glfs_object *object)
{
    AUTO(inode) inode = NULL;

    if (!object || gfid_is_root(&object->gfid))
        return way_ref(volume->root);
    inode = inode_get(volume->graph->inodes, &object->gfid);
    return inode ? way_new(NULL, inode, "") : NULL;
}

long entry_call(glfs_t *fs, struct glfs_object *parent, const char *path, unsigned wishes,
                action_fn *action, void *arg)
{
    struct guest guest;
    long ret = guest_enter(&guest, fs);

    if (ret == 0 && !path)
        ret = -EINVAL;
    if (ret == 0) {
        AUTO(way) way = way_of(guest.volume, parent);
        ret = way ? path_pass(&guest, way, path, wishes, action, arg) : -ENOMEM;
    }
    return guest_answer(&guest, ret);
}
