/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/moved.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/syscall.h>

#include "xlators/mount/fuse/alias.h"
#include "xlators/mount/fuse/inode_state.h"

#define WAY_MOVED UINT64_MAX
#define ASLEEP_POLL_NS NS_PER_MS

enum {
    ASLEEP_POLLS_MAX = 1000
};

void moved_note_parent(const struct fuse *fuse, struct inode *dir, const struct inode *parent)
{
    struct inode_state *state = inode_state_get(fuse, dir);

    if (!state)
        return;
    state->parent_key = gfid_key(&parent->gfid);
    state->parent_epoch = fuse->parents_epoch;
}

static bool is_rename(long number)
{
#ifdef SYS_rename
    if (number == SYS_rename)
        return true;
#endif
#ifdef SYS_renameat
    if (number == SYS_renameat)
        return true;
#endif
    return number == SYS_renameat2;
}

struct caller_state {
    uint32_t pid;
    char text[16]; /* the number of its system call, or "running" */
};

static void caller_read_hop(void *arg)
{
    struct caller_state *caller = arg;
    const struct iovec iov = { caller->text, sizeof(caller->text) - 1 };
    char path[64];

    snprintf(path, sizeof(path), "/proc/%u/syscall", caller->pid);
    AUTO_FD fd = env_openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0);
    ssize_t bytes = fd < 0 ? fd : env_preadv(fd, &iov, 1, 0);
    caller->text[MAX(bytes, 0)] = '\0';
}

/* The caller may not have gone to sleep yet. */
static bool caller_is_renaming(const struct request *req)
{
    struct caller_state caller = { .pid = req->in.pid };

    for (unsigned i = 0; i < ASLEEP_POLLS_MAX; i++) {
        hop(pool_default(), caller_read_hop, &caller);
        if (caller.text[0] != 'r')
            break;
        env_sleep(ASLEEP_POLL_NS);
    }
    char *end;
    long number = strtol(caller.text, &end, 10);
    return end != caller.text && is_rename(number);
}

static struct inode *known_directory(const struct fuse *fuse, const struct iatt *stat)
{
    return S_ISDIR(stat->mode) ? inode_find(fuse->xl->graph->inodes, &stat->gfid) : NULL;
}

void moved_lookup(struct request *req, const struct iatt *stat)
{
    AUTO(inode) dir = req->way ? NULL : known_directory(req->fuse, stat);
    const struct inode_state *state = dir ? slot_get(&dir->slots, req->fuse->xl) : NULL;

    if (state && dir->lookups > 0 && state->parent_key &&
        state->parent_epoch == req->fuse->parents_epoch &&
        state->parent_key != gfid_key(&request_inode(req)->gfid) && caller_is_renaming(req))
        req->way = WAY_MOVED;
}

void moved_note_rename(struct fuse *fuse, const struct rename_args *args, const struct iatt *stat)
{
    AUTO(inode) dir = stat ? known_directory(fuse, stat) : NULL;

    if (!stat && args->oldparent != args->newparent)
        fuse->parents_epoch++;
    if (dir && !aliases_have(fuse, dir, WAY_MOVED)) /* or else only the alias has moved */
        moved_note_parent(fuse, dir, args->newparent);
}
