/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/dispatch.h"

#include <errno.h>

#include "core/env.h"
#include "core/offload.h"
#include "fop/caller.h"
#include "graph/gate.h"
#include "xlators/mount/fuse/crash/notes.h"
#include "xlators/mount/fuse/handover/parts.h"
#include "xlators/mount/fuse/names/coherence.h"
#include "xlators/mount/fuse/names/removed.h"
#include "xlators/mount/fuse/ops/ops.h"
#include "xlators/mount/fuse/ops/subjects.h"
#include "xlators/mount/fuse/ops/tree.h"
#include "xlators/mount/fuse/permissions/vouch.h"
#include "xlators/mount/fuse/recovery/recovery.h"
#include "xlators/mount/fuse/sync/bell.h"
#include "xlators/mount/fuse/sync/bell_files.h"
#include "xlators/mount/fuse/sync/changes.h"
#include "xlators/mount/fuse/sync/syncfs.h"

static int destroy_run(struct request *req)
{
    syncfs_at_end(req->fuse, 0); /* only fuseblk gets this request, and umount(2) waits for it */
    return request_reply(req, NULL, 0);
}

#define AT(type, field) (offsetof(struct type, field) + 1)

/* ENOSYS is remembered by the kernel: it does not ask again. */
static const struct operation operations[] = {
    [FUSE_LOOKUP] = { "LOOKUP", lookup_run, 2,
                      .flags = OP_GROUPS | OP_CACHED | OP_FRESH | OP_ON_WAY },
    [FUSE_FORGET] = { "FORGET", forget_run, IN(forget_in), .flags = OP_INLINE | OP_NO_REPLY },
    [FUSE_GETATTR] = { "GETATTR", getattr_run, IN(getattr_in),
                       .flags = OP_INODE | OP_CACHED | OP_ON_WAY, .handle = AT(fuse_getattr_in, fh),
                       .condition = FUSE_GETATTR_FH },
    [FUSE_SETATTR] = { "SETATTR", setattr_run, IN(setattr_in),
                       .flags = OP_GROUPS | OP_INODE | OP_CACHED | OP_CHANGES,
                       .handle = AT(fuse_setattr_in, fh), .condition = FATTR_FH },
    [FUSE_READLINK] = { "READLINK", readlink_run, 0, .flags = OP_GROUPS | OP_INODE | OP_ON_WAY },
    [FUSE_SYMLINK] = { "SYMLINK", symlink_run, 4, .flags = OP_GROUPS | OP_CACHED | OP_NAMES },
    [FUSE_MKNOD] = { "MKNOD", mknod_run, IN(mknod_in) + 2,
                     .flags = OP_GROUPS | OP_CACHED | OP_NAMES },
    [FUSE_MKDIR] = { "MKDIR", mkdir_run, IN(mkdir_in) + 2,
                     .flags = OP_GROUPS | OP_CACHED | OP_NAMES },
    [FUSE_UNLINK] = { "UNLINK", unlink_run, 2, .flags = OP_GROUPS | OP_NAMES },
    [FUSE_RMDIR] = { "RMDIR", rmdir_run, 2, .flags = OP_GROUPS | OP_NAMES },
    [FUSE_RENAME] = { "RENAME", rename_run, IN(rename_in) + 4,
                      .flags = OP_GROUPS | OP_CACHED | OP_NAMES | OP_RENAMES,
                      .other_inode = AT(fuse_rename_in, newdir) },
    [FUSE_LINK] = { "LINK", link_run, IN(link_in) + 2, .flags = OP_GROUPS | OP_CACHED | OP_NAMES,
                    .other_inode = AT(fuse_link_in, oldnodeid) },
    [FUSE_OPEN] = { "OPEN", open_run, IN(open_in),
                    .flags = OP_GROUPS | OP_INODE | OP_FRESH | OP_OPENS },
    [FUSE_READ] = { "READ", read_run, IN(read_in), .flags = OP_DATA,
                    .handle = AT(fuse_read_in, fh) },
    [FUSE_WRITE] = { "WRITE", write_run, IN(write_in), .flags = OP_CHANGES | OP_DATA,
                     .handle = AT(fuse_write_in, fh) },
    [FUSE_STATFS] = { "STATFS", statfs_run, 0, .flags = OP_INODE },
    [FUSE_RELEASE] = { "RELEASE", release_run, IN(release_in), .flags = OP_CLOSES,
                       .handle = AT(fuse_release_in, fh) },
    [FUSE_FSYNC] = { "FSYNC", fsync_run, IN(fsync_in), .flags = 0,
                     .handle = AT(fuse_fsync_in, fh) },
    [FUSE_SETXATTR] = { "SETXATTR", setxattr_run, WIRE_SETXATTR_IN_COMPAT + 2,
                        .flags = OP_GROUPS | OP_INODE | OP_CHANGES },
    [FUSE_GETXATTR] = { "GETXATTR", getxattr_run, IN(getxattr_in) + 2,
                        .flags = OP_GROUPS | OP_INODE | OP_ON_WAY },
    [FUSE_LISTXATTR] = { "LISTXATTR", listxattr_run, IN(getxattr_in),
                         .flags = OP_GROUPS | OP_INODE },
    [FUSE_REMOVEXATTR] = { "REMOVEXATTR", removexattr_run, 2,
                           .flags = OP_GROUPS | OP_INODE | OP_CHANGES },
    [FUSE_FLUSH] = { "FLUSH", flush_run, IN(flush_in), .flags = 0,
                     .handle = AT(fuse_flush_in, fh) },
    [FUSE_INIT] = { "INIT", init_run, 16, .flags = OP_EARLY },
    [FUSE_OPENDIR] = { "OPENDIR", opendir_run, IN(open_in),
                       .flags = OP_GROUPS | OP_INODE | OP_FRESH | OP_OPENS },
    [FUSE_READDIR] = { "READDIR", readdir_run, IN(read_in), .flags = OP_LISTS,
                       .handle = AT(fuse_read_in, fh) },
    [FUSE_RELEASEDIR] = { "RELEASEDIR", release_run, IN(release_in), .flags = OP_CLOSES,
                          .handle = AT(fuse_release_in, fh) },
    [FUSE_FSYNCDIR] = { "FSYNCDIR", fsyncdir_run, IN(fsync_in), .flags = 0,
                        .handle = AT(fuse_fsync_in, fh) },
    [FUSE_GETLK] = { "GETLK", getlk_run, IN(lk_in), .flags = 0, .handle = AT(fuse_lk_in, fh) },
    [FUSE_SETLK] = { "SETLK", setlk_run, IN(lk_in), .flags = OP_LOCKS,
                     .handle = AT(fuse_lk_in, fh) },
    [FUSE_SETLKW] = { "SETLKW", setlk_run, IN(lk_in), .flags = OP_SIGNALS | OP_LOCKS,
                      .handle = AT(fuse_lk_in, fh) },
    [FUSE_ACCESS] = { "ACCESS", access_run, IN(access_in), .flags = OP_GROUPS | OP_INODE },
    [FUSE_CREATE] = { "CREATE", create_run, IN(create_in) + 2,
                      .flags = OP_GROUPS | OP_CACHED | OP_NAMES | OP_OPENS },
    [FUSE_INTERRUPT] = { "INTERRUPT", interrupt_run, IN(interrupt_in),
                         .flags = OP_INLINE | OP_NO_REPLY },
    [FUSE_BMAP] = { "BMAP", .flags = OP_EARLY, .result = -ENOSYS },
    [FUSE_DESTROY] = { "DESTROY", destroy_run, 0, .flags = OP_EARLY },
    [FUSE_IOCTL] = { "IOCTL", handover_ioctl_run, 0, .flags = OP_EARLY },
    [FUSE_POLL] = { "POLL", .flags = OP_EARLY, .result = -ENOSYS },
    [FUSE_BATCH_FORGET] = { "BATCH_FORGET", batch_forget_run, IN(batch_forget_in),
                            .flags = OP_INLINE | OP_NO_REPLY },
    [FUSE_FALLOCATE] = { "FALLOCATE", fallocate_run, IN(fallocate_in), .flags = OP_CHANGES,
                         .handle = AT(fuse_fallocate_in, fh) },
    [FUSE_READDIRPLUS] = { "READDIRPLUS", readdir_run, IN(read_in),
                           .flags = OP_GROUPS | OP_CACHED | OP_LISTS,
                           .handle = AT(fuse_read_in, fh) },
    [FUSE_RENAME2] = { "RENAME2", rename2_run, IN(rename2_in) + 4,
                       .flags = OP_GROUPS | OP_CACHED | OP_NAMES | OP_RENAMES,
                       .other_inode = AT(fuse_rename2_in, newdir) },
    [FUSE_LSEEK] = { "LSEEK", lseek_run, IN(lseek_in), .flags = OP_SPARE,
                     .handle = AT(fuse_lseek_in, fh) },
    [FUSE_COPY_FILE_RANGE] = { "COPY_FILE_RANGE", copy_file_range_run, IN(copy_file_range_in),
                               .flags = OP_CHANGES, .handle = AT(fuse_copy_file_range_in, fh_in),
                               .other_handle = AT(fuse_copy_file_range_in, fh_out),
                               .other_inode = AT(fuse_copy_file_range_in, nodeid_out) },
    [FUSE_SYNCFS] = { "SYNCFS", syncfs_run, 0, .flags = OP_ANY_NODEID },
    [WIRE_TMPFILE] = { "TMPFILE", .flags = OP_EARLY, .result = -ENOSYS },
    [WIRE_STATX] = { "STATX", getattr_run, sizeof(struct wire_statx_in),
                     .flags = OP_INODE | OP_CACHED, .handle = AT(wire_statx_in, fh),
                     .condition = FUSE_GETATTR_FH },
    [WIRE_COPY_FILE_RANGE_64] = { "COPY_FILE_RANGE_64", copy_file_range_run, IN(copy_file_range_in),
                                  .flags = OP_CHANGES, .handle = AT(fuse_copy_file_range_in, fh_in),
                                  .other_handle = AT(fuse_copy_file_range_in, fh_out),
                                  .other_inode = AT(fuse_copy_file_range_in, nodeid_out) },
};

/* Until the child has come up for the first time. */
static int gate_wait(struct request *req)
{
    struct fuse *fuse = req->fuse;

    if (fuse->up)
        return 0;
    if (call_cancel_arm(&req->cancel, request_wake, fuse) < 0)
        return -EINTR;
    {
        HOLD(&fuse->mutex);
        while (!fuse->up && !fuse->stopping &&
               !__atomic_load_n(&req->cancel.cancelled, __ATOMIC_ACQUIRE))
            fcond_wait(&fuse->changed, &fuse->mutex, "fuse: child up");
    }
    if (call_cancel_disarm(&req->cancel))
        return -EINTR;
    return fuse->up ? 0 : -ENOTCONN;
}

/* An inode that went away under its name: with ESTALE the kernel looks the name up anew (it may be
 * another file's by now, as after a rename over it); ENOENT it would pass on. */
static int error_of_inode(const struct request *req, int ret)
{
    return ret == -ENOENT && (req->operation->flags & OP_INODE) ? -ESTALE : ret;
}

static bool is_refusal(int ret)
{
    return ret == -EACCES || ret == -EPERM;
}

static int operation_run(struct request *req)
{
    /* root may do everything anyway, and kernel threads (pid 0) have no /proc entry */
    const bool is_checked = (req->operation->flags & OP_GROUPS) && req->in.uid;

    caller_learn_process(req->call.pid);
    if (req->operation->flags & OP_NAMES)
        req->change_began_ns = env_now_ns();
    if (is_checked && req->in.pid)
        request_fill_groups(req, false);
    if (is_checked && vouch_comes_first(req))
        (void)vouch_for(req); /* else the bricks decide alone */
    if (req->operation->flags & OP_CACHED)
        coherence_begin(req);
    int ret = req->operation->run(req);
    if (is_refusal(ret) && is_checked && !req->call.vouched) {
        const int vouched = vouch_for(req);
        if (vouched == -ESTALE)
            ret = vouched;
        else if (vouched == 0)
            ret = req->operation->run(req);
    }
    if (is_refusal(ret) && is_checked && req->groups_remembered) {
        request_fill_groups(req, true);
        ret = req->operation->run(req);
    }
    coherence_note_change(req);
    return removed_result(req, error_of_inode(req, ret));
}

/* Through the gate: an edit of the graph may make it wait, and takes back a wait for a lock. */
static int operation_pass(struct request *req)
{
    struct graph *graph = req->fuse->xl->graph;
    bool may_wait = req->operation->flags & OP_SIGNALS;
    struct gate_wait wait;
    int ret;

    if (may_wait)
        gate_wait_begin(&wait, graph, &req->cancel);
    do {
        if (may_wait)
            req->is_at_gate = true;
        graph_enter(graph);
        if (may_wait)
            req->is_at_gate = false;
        ret = operation_run(req);
        graph_leave(graph);
    } while (may_wait && gate_wait_again(&wait, ret));
    if (may_wait)
        gate_wait_end(&wait);
    return ret;
}

/* No permission of the caller's counts for these, and they are the most frequent. */
static bool runs_as_opener(const struct request *req)
{
    const struct handle *handle = req->subjects.handles[0];

    return handle && handle->inode_state && !(req->operation->flags & OP_GROUPS) &&
           req->in.opcode != FUSE_FALLOCATE && !req->subjects.handles[1]; /* may clear set-ID */
}

static int request_run(struct request *req)
{
    if (req->body_bytes < req->operation->body_min)
        return -EINVAL;
    if (req->in.uid == UID_UNKNOWN && (req->fuse->flags & WIRE_INIT_ALLOW_IDMAP))
        request_identify(req, runs_as_opener(req));
    if (req->in.unique & WIRE_UNIQUE_RESENT)
        recovery_undo_open(req);
    const int unknown = recovery_refuse_former_holder(req);
    if (unknown < 0)
        return unknown;
    if (req->operation->flags & OP_EARLY)
        return req->operation->run ? req->operation->run(req) : req->operation->result;
    ledger_note_request(req);
    if (request_reads_directly(req) && fuse_fiber_is_alone(req->fuse))
        lane_expect_read((uint64_t)req->fuse->options.poll_usec * NS_PER_US);
    const unsigned counted = bell_request_begin(req);
    const int ret = gate_wait(req) ?: operation_pass(req);
    bell_request_end(req->fuse, counted);
    return ret;
}

/* Registers it where INTERRUPT finds it. */
static void request_admit(struct request *req)
{
    static const struct operation unknown = { "unknown", .flags = OP_EARLY, .result = -ENOSYS };
    const uint32_t opcode = req->in.opcode;
    const bool is_known = opcode < ARRAY_SIZE(operations) && operations[opcode].name;

    count_add(&req->fuse->requests, 1);
    req->kind = is_known ? &operations[opcode] : &unknown;
    req->operation = is_known ? bell_operation(req) : &unknown;
    if (!req->operation)
        req->operation = export_operation(req) ?: recovery_operation(req);
    if (!req->operation)
        req->operation = tree_operation(req) ?: alias_operation(req);
    if (!req->operation)
        req->operation = file_flags_operation(req) ?: req->kind;
    assert(req->operation->run || (req->operation->flags & OP_EARLY));
    if (req->operation->flags & OP_INLINE)
        return;
    subjects_hold(req);
    pending_add(req);
    fuse_fiber_enter(req->fuse);
}

/* false: somebody else has answered for it, and has what it came with. */
static bool request_end(struct request *req, int ret)
{
    struct fuse *fuse = req->fuse;

    pending_remove(req); /* from here on nobody else knows it */
    bool is_ours = !req->is_abandoned;
    if (!req->replied)
        request_fail(req, ret);
    subjects_let_go(req);
    request_free(req);
    if (fuse_fiber_is_alone(fuse)) /* one program's next request usually follows at once */
        lane_expect_event((uint64_t)fuse->options.poll_usec * NS_PER_US);
    fuse_fiber_leave(fuse);
    return is_ours;
}

static void request_fiber(void *arg)
{
    struct request *req = arg;

    (void)request_end(req, request_run(req)); /* a descriptor serves both */
}

static bool request_serve(struct request *req)
{
    struct ring_entry *entry = req->entry;

    request_admit(req);
    if (req->operation->flags & OP_INLINE) { /* not what the kernel sends this way */
        request_fail(req, -ENOSYS);
        request_free(req);
        return true;
    }
    if (request_is(req, OP_DATA))
        return request_end(req, request_run(req));
    struct ring_queue *queue = ring_wait_begin(entry);
    int ret = request_run(req);
    ring_wait_end(queue); /* somebody may have taken the entry over */
    return request_end(req, ret);
}

static void request_run_inline(struct request *req)
{
    if (req->body_bytes >= req->operation->body_min)
        (void)req->operation->run(req); /* none of them has an answer */
    request_free(req);
}

/* With reader-thread-count, the readers have lanes of their own already. */
static struct lane *lane_for(const struct request *req)
{
    if (!request_is(req, OP_DATA) || req->fuse->options.reader_threads > 1 ||
        lane_index(lane_self()) != 0)
        return lane_self();
    return offload_choose_lane(req->fuse->running);
}

static void request_start(struct request *req)
{
    request_admit(req);
    if (req->operation->flags & OP_INLINE)
        request_run_inline(req);
    else if (fiber_start_on(lane_for(req), req->operation->name, request_fiber, req) < 0)
        (void)request_end(req, -ENOMEM);
}

static void before_reply(struct request *req, int error)
{
    if (error == 0) {
        changes_note_request(req);
        coherence_update_other_nodes(req);
    }
    ledger_note_reply(req, error);
}

const struct dispatcher fuse_dispatcher = { request_start, request_serve, before_reply };
