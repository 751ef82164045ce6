/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/crash/fence.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "xlators/mount/fuse/crash/notes.h"
#include "xlators/mount/fuse/host/mount.h"
#include "xlators/mount/fuse/state/inode_state.h"

bool fence_is_needed(const struct handle *handle)
{
    return handle->inode_state && !handle->pages.is_direct &&
           (handle->fd->flags & O_ACCMODE) != O_RDONLY;
}

void handle_lose(struct handle *handle)
{
    handle->crash.is_lost = true;
    if (fence_is_needed(handle) && !atomic_exchange(&handle->crash.is_fenced, true))
        handle->inode_state->crash.fences++;
    ledger_note_handle(handle);
}

void fence_lower(struct handle *handle)
{
    if (!handle->crash.is_fenced || !atomic_exchange(&handle->crash.is_fenced, false))
        return;
    const unsigned before = handle->inode_state->crash.fences--;
    assert(before > 0);
}

static bool is_fenced(const struct fuse *fuse, struct inode *inode)
{
    const struct inode_state *state = inode ? slot_get(&inode->slots, fuse->xl) : NULL;

    return state && state->crash.fences > 0 && state->pages.backing_id;
}

struct announcement {
    const struct fuse *fuse;
    const struct inode *inode;
    int ret;
};

static void announce_hop(void *arg)
{
    struct announcement *job = arg;
    const struct own_mount own = fuse_own_mount(job->fuse);

    job->ret = mount_stat_node(&own, inode_nodeid(job->inode), gfid_generation(&job->inode->gfid));
}

void fence_announce(struct fuse *fuse, struct inode *inode)
{
    struct announcement job = { fuse, inode, 0 };
    char gfid[UUID_TEXT_SIZE];

    if (is_fenced(fuse, inode))
        hop(pool_default(), announce_hop, &job);
    if (job.ret < 0)
        log_error(fuse->xl, job.ret, "cannot stop passthrough writes to gfid %s: end its writers",
                  gfid_format(&inode->gfid, gfid));
}

static int claim_run(struct request *req)
{
    const struct fuse_getxattr_out out = { .size = 1 };

    return request_reply(req, &out, sizeof(out));
}

const struct operation *fence_operation(const struct request *req)
{
    static const struct operation claim = { "GETXATTR", claim_run, 0, .flags = OP_EARLY },
                                  refusal = { "REMOVEXATTR", .flags = OP_EARLY, .result = -EIO };
    const struct fuse_getxattr_in *in = request_in(req);
    const bool is_question = req->in.opcode == FUSE_GETXATTR && in->size == 0;
    size_t offset = is_question ? sizeof(*in) : 0;

    if (!is_question && req->in.opcode != FUSE_REMOVEXATTR)
        return NULL;
    const char *name = request_text(req, &offset);
    if (!name || strcmp(name, "security.capability") != 0 ||
        !is_fenced(req->fuse, inode_by_key(req->fuse->root->table, req->in.nodeid)))
        return NULL;
    return is_question ? &claim : &refusal;
}
