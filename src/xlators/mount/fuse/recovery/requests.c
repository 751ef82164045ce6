/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The requests that a mount does not run: the changes of former lock holders, and after a recovery
 * those that the dead process had read, or that name what was lost with it. */
#include <errno.h>
#include <fcntl.h>

#include "graph/gate.h"
#include "graph/handover/recoveries.h"
#include "xlators/mount/fuse/crash/fence.h"
#include "xlators/mount/fuse/crash/former_holders.h"
#include "xlators/mount/fuse/crash/lock_doubts.h"
#include "xlators/mount/fuse/crash/notes.h"
#include "xlators/mount/fuse/crash/stored.h"
#include "xlators/mount/fuse/ops/lock.h"
#include "xlators/mount/fuse/ops/subjects.h"
#include "xlators/mount/fuse/pages/lost.h"
#include "xlators/mount/fuse/pages/version.h"
#include "xlators/mount/fuse/recovery/recovery.h"
#include "xlators/mount/fuse/state/inode_state.h"

/* The kernel keeps what the write has put into its pages. */
static int failed_write_run(struct request *req)
{
    const struct fuse_write_in *in = request_in(req);

    version_note_failed_write(req->fuse, handle_of(in->fh));
    return -EIO;
}

static const struct operation failed_write = { "WRITE", failed_write_run, 0, .flags = OP_EARLY };
static const struct operation failed = { "lost", .flags = OP_EARLY, .result = -EIO },
                              stale = { "stale", .flags = OP_EARLY, .result = -ESTALE },
                              done = { "RELEASE", .flags = OP_EARLY };

static bool opens_for_writing(const struct request *req)
{
    const struct fuse_open_in *in = request_in(req);

    return req->in.opcode == FUSE_OPEN && (in->flags & O_ACCMODE) != O_RDONLY;
}

static bool is_write_back(const struct request *req)
{
    const struct fuse_write_in *in = request_in(req);

    return req->in.opcode == FUSE_WRITE && (in->write_flags & FUSE_WRITE_CACHE);
}

/* Once the writer knows, a program that opens the file later need not be told. A close does not
 * count, because an exit sends that too. */
static const struct operation *lost_operation(const struct request *req, struct handle *handle)
{
    const uint32_t opcode = req->in.opcode;

    if (!handle->inode_state)
        return &failed;
    if (is_write_back(req))
        lost_pages_write_failed(req->fuse, handle);
    else if ((opcode == FUSE_WRITE || opcode == FUSE_FSYNC) &&
             atomic_exchange(&handle->crash.unsynced, 0))
        ledger_dismiss_loss(req->fuse, handle);
    return opcode == FUSE_WRITE ? &failed_write : &failed;
}

static bool has_former_holder(const struct handle *handle)
{
    const struct inode_state *state = handle->inode_state;

    return state && state->crash.fences > 0 && state->crash.has_lost_locks;
}

/* A former lock holder's mapping can change any page that the kernel has, so it must get none. */
static bool uses_fenced_pages(const struct request *req, const struct handle *handle)
{
    const struct fuse_read_in *in = request_in(req);

    return has_former_holder(handle) &&
           (is_write_back(req) ||
            (req->in.opcode == FUSE_READ && !(in->read_flags & FUSE_READ_LOCKOWNER)));
}

/* In passthrough nothing stops that mapping, so nobody may rely on a new lock. */
static bool locks_beside_mapping(const struct request *req, const struct handle *handle)
{
    const struct fuse_lk_in *in = request_in(req);

    return request_is(req, OP_LOCKS) && in->lk.type != F_UNLCK && has_former_holder(handle) &&
           handle->inode_state->pages.backing_id;
}

static bool releases_locks(const struct request *req)
{
    const struct fuse_lk_in *in = request_in(req);

    return req->in.opcode == FUSE_FLUSH || (request_is(req, OP_LOCKS) && in->lk.type == F_UNLCK);
}

static const struct operation *handle_operation(const struct request *req, struct handle *handle,
                                                bool is_refused)
{
    const struct fuse_read_in *in = request_in(req);

    if (!handle)
        return &failed;
    former_holder_note_request(req, handle);
    if (is_refused)
        handle_lose(handle);
    if (releases_locks(req) && (!handle->fd->is_void || handle->crash.range_count))
        return NULL;
    if (handle->crash.is_lost || uses_fenced_pages(req, handle))
        return lost_operation(req, handle);
    if (locks_beside_mapping(req, handle))
        return &failed;
    if (!request_is(req, OP_LISTS))
        return NULL;
    if (in->offset == 0)
        handle->crash.must_rewind = false;
    return handle->crash.must_rewind ? &failed : NULL;
}

static const struct operation *operation_choose(const struct request *req, bool is_refused)
{
    const struct fuse *fuse = req->fuse;
    const struct operation *refusal = NULL;

    const struct subject_ids ids = subjects_named(req);
    const bool is_tree = nodeid_is_tree(req->in.nodeid);
    if (request_is(req, OP_CLOSES))
        return (is_tree ? nodeid_is_known(fuse, req->in.nodeid) : handle_of(ids.handles[0]) != NULL)
                   ? NULL
                   : &done;
    for (unsigned i = 0; i < ids.handle_count && !is_tree && !refusal; i++)
        if (i == 0 || !nodeid_is_tree(ids.other_inode))
            refusal = handle_operation(req, handle_of(ids.handles[i]),
                                       is_refused && i + 1 == ids.handle_count);
    if (refusal || is_refused)
        return refusal ?: &failed;
    if (!nodeid_is_known(fuse, req->in.nodeid) || !nodeid_is_known(fuse, ids.other_inode))
        return &stale;
    return fence_operation(req);
}

static bool needs_examination(const struct request *req)
{
    return !request_is(req, OP_INLINE) && !nodeid_is_bell(req->in.nodeid) &&
           req->body_bytes >= req->kind->body_min;
}

/* The bricks have ended the dead process's requests, so none of those can follow the repetition. */
static bool may_repeat(const struct request *req)
{
    return request_is(req, OP_CHANGES) && !nodeid_is_tree(req->in.nodeid) &&
           subjects_named(req).handle_count == 1 && stored_stamp(req->fuse, 0) &&
           stored_is_direct_change(req, handle_of(subjects_named(req).handles[0]));
}

/* A change that the dead process had read may have happened already. A request for a lock is no
 * change: the ledger has the lock, or it has ended with the old session. */
const struct operation *recovery_operation(const struct request *req)
{
    if ((!recoveries.count && !req->fuse->crash.has_failed_handles) || !needs_examination(req))
        return NULL;
    return operation_choose(req, (req->in.unique & WIRE_UNIQUE_RESENT) && request_is_change(req) &&
                                     !may_repeat(req));
}

/* Under an outdated graph it goes on, and protocol/client asks again after the edit. */
static int doubts_settle(struct request *req, const struct handle *handle)
{
    struct fuse *fuse = req->fuse;

    graph_enter(fuse->xl->graph);
    const int ret = lock_doubts_settle(fuse, is_write_back(req) ? 0 : (pid_t)req->in.pid,
                                       handle ? handle->fd : NULL);
    graph_leave(fuse->xl->graph);
    return ret == -FOP_OUTDATED ? 0 : ret;
}

int recovery_refuse_former_holder(struct request *req)
{
    struct fuse *fuse = req->fuse;
    struct handle *handle = req->subjects.handles[1] ?: req->subjects.handles[0];

    if (!fuse->crash.watch.is_armed && !fuse->crash.former_holder_count)
        return 0;
    if ((!fuse->crash.former_holder_count && !lock_doubts_exist(fuse)) || !needs_examination(req) ||
        req->operation == &failed || req->operation == &failed_write ||
        !(request_is_change(req) || opens_for_writing(req)) ||
        (handle && handle->fd->is_void && !handle->crash.is_lost)) /* it fails with EBADFD */
        return 0;
    const int ret = doubts_settle(req, handle);
    if (ret == -EBADFD && (!handle || handle->crash.is_lost || !former_holder_void(fuse, handle)))
        req->operation = operation_choose(req, true);
    if (ret == 0 || ret == -EBADFD)
        return 0;
    if (handle && is_write_back(req))
        lost_pages_write_failed(fuse, handle);
    if (handle && req->in.opcode == FUSE_WRITE)
        version_note_failed_write(fuse, handle);
    return ret;
}

static struct handle *handle_opened_by(struct fuse *fuse, uint64_t unique)
{
    HOLD(&fuse->handles_mutex);
    for (struct handle *at = TAILQ_FIRST(&fuse->handles); at; at = TAILQ_NEXT(at, link))
        if (at->id < id_generation && at->crash.record &&
            at->crash.record->open.opened_by == unique)
            return at;
    return NULL;
}

void recovery_undo_open(const struct request *req)
{
    struct fuse *fuse = req->fuse;

    if (!request_is(req, OP_OPENS))
        return;
    struct handle *handle = handle_opened_by(fuse, req->in.unique & ~WIRE_UNIQUE_RESENT);
    if (!handle)
        return;
    handle->refs++; /* as a RELEASE does: the recovery may still be pinning it */
    handle_release(fuse, handle);
    handle_let_go(fuse, handle);
}
