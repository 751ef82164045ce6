/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/ops/subjects.h"

#include <string.h>

#include "graph/gate.h"
#include "xlators/mount/fuse/ops/lock.h"
#include "xlators/mount/fuse/ops/tree.h"

/* Where a body has its numbers: the offset and 1; 0: nowhere. */
struct places {
    uint8_t handle, other_handle, other_inode;
    uint32_t condition; /* bits of the first word, without which there is no handle */
};

#define AT(type, field) (offsetof(struct type, field) + 1)
static const struct places places[] = {
    [FUSE_READ] = { .handle = AT(fuse_read_in, fh) },
    [FUSE_WRITE] = { .handle = AT(fuse_write_in, fh) },
    [FUSE_FLUSH] = { .handle = AT(fuse_flush_in, fh) },
    [FUSE_RELEASE] = { .handle = AT(fuse_release_in, fh) },
    [FUSE_FSYNC] = { .handle = AT(fuse_fsync_in, fh) },
    [FUSE_FALLOCATE] = { .handle = AT(fuse_fallocate_in, fh) },
    [FUSE_LSEEK] = { .handle = AT(fuse_lseek_in, fh) },
    [FUSE_GETLK] = { .handle = AT(fuse_lk_in, fh) },
    [FUSE_SETLK] = { .handle = AT(fuse_lk_in, fh) },
    [FUSE_SETLKW] = { .handle = AT(fuse_lk_in, fh) },
    [FUSE_READDIR] = { .handle = AT(fuse_read_in, fh) },
    [FUSE_READDIRPLUS] = { .handle = AT(fuse_read_in, fh) },
    [FUSE_RELEASEDIR] = { .handle = AT(fuse_release_in, fh) },
    [FUSE_FSYNCDIR] = { .handle = AT(fuse_fsync_in, fh) },
    [FUSE_GETATTR] = { .handle = AT(fuse_getattr_in, fh), .condition = FUSE_GETATTR_FH },
    [WIRE_STATX] = { .handle = AT(wire_statx_in, fh), .condition = FUSE_GETATTR_FH },
    [FUSE_SETATTR] = { .handle = AT(fuse_setattr_in, fh), .condition = FATTR_FH },
    [FUSE_COPY_FILE_RANGE] = { .handle = AT(fuse_copy_file_range_in, fh_in),
                               .other_handle = AT(fuse_copy_file_range_in, fh_out),
                               .other_inode = AT(fuse_copy_file_range_in, nodeid_out) },
    [WIRE_COPY_FILE_RANGE_64] = { .handle = AT(fuse_copy_file_range_in, fh_in),
                                  .other_handle = AT(fuse_copy_file_range_in, fh_out),
                                  .other_inode = AT(fuse_copy_file_range_in, nodeid_out) },
    [FUSE_RENAME] = { .other_inode = AT(fuse_rename_in, newdir) },
    [FUSE_RENAME2] = { .other_inode = AT(fuse_rename2_in, newdir) },
    [FUSE_LINK] = { .other_inode = AT(fuse_link_in, oldnodeid) },
};

static uint64_t number_at(const struct request *req, uint8_t place)
{
    uint64_t number;

    memcpy(&number, req->body + place - 1, sizeof(number));
    return number;
}

static bool has_handle(const struct request *req, const struct places *at)
{
    uint32_t first;

    if (!at->handle || !at->condition)
        return at->handle;
    memcpy(&first, req->body, sizeof(first));
    return first & at->condition;
}

static struct handle *handle_hold(uint64_t number)
{
    struct handle *handle = handle_of(number);

    atomic_fetch_add(&handle->refs, 1);
    return handle;
}

static struct inode *inode_hold(const struct fuse *fuse, uint64_t nodeid)
{
    return nodeid_is_tree(nodeid) ? NULL : inode_ref(nodeid_inode(fuse, nodeid));
}

static const struct places *places_of(const struct request *req)
{
    static const struct places none;

    return req->in.opcode < ARRAY_SIZE(places) ? &places[req->in.opcode] : &none;
}

struct subject_ids subjects_named(const struct request *req)
{
    const struct places *at = places_of(req);
    struct subject_ids ids = { 0 };

    if (has_handle(req, at))
        ids.handles[ids.handle_count++] = number_at(req, at->handle);
    if (at->other_handle)
        ids.handles[ids.handle_count++] = number_at(req, at->other_handle);
    if (at->other_inode)
        ids.other_inode = number_at(req, at->other_inode);
    return ids;
}

void subjects_hold(struct request *req)
{
    const struct places *at = places_of(req);
    struct subjects *subjects = &req->subjects;

    if ((req->operation->flags & (OP_EARLY | OP_INLINE | OP_ANY_NODEID)) ||
        req->body_bytes < req->operation->body_min)
        return; /* these look at none */
    if (has_handle(req, at))
        subjects->handles[0] = handle_hold(number_at(req, at->handle));
    if (!at->handle || at->condition) /* else the open file is all that counts */
        subjects->inodes[0] = inode_hold(req->fuse, req->in.nodeid);
    if (at->other_inode)
        subjects->inodes[1] = inode_hold(req->fuse, number_at(req, at->other_inode));
    if (at->other_handle && subjects->inodes[1])
        subjects->handles[1] = handle_hold(number_at(req, at->other_handle));
}

void handle_let_go(struct fuse *fuse, struct handle *handle)
{
    if (!handle || atomic_fetch_sub(&handle->refs, 1) > 1)
        return;
    graph_enter(fuse->xl->graph);
    handle_unlock_all(fuse, handle);
    handle_free(fuse, handle);
    graph_leave(fuse->xl->graph);
}

void subjects_let_go(struct request *req)
{
    struct subjects *subjects = &req->subjects;

    for (unsigned i = 0; i < ARRAY_SIZE(subjects->handles); i++)
        handle_let_go(req->fuse, subjects->handles[i]);
    for (unsigned i = 0; i < ARRAY_SIZE(subjects->inodes); i++)
        inode_unref(subjects->inodes[i]);
}
