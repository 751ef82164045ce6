/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/held_mtime.h"

#include <xxhash.h>

#include "xlators/mount/fuse/pages/notify.h"
#include "xlators/mount/fuse/pages/state.h"

#define NEW_PERMISSIONS_NS (5 * NS_PER_S) /* for the kernel to take them from some reply */

enum {
    BYTES_PER_REPLY = 16 * 1024, /* fetching them costs about as much */
    REPLIES_PER_TRIP = 8,
};

static bool is_within_budget(struct pages *pages, const struct iatt *stat)
{
    struct held_mtime *held = &pages->held;
    const uint64_t filled = pages->kept.filled_bytes, mtime_ns = mtime_ns_of(stat);

    if (atomic_exchange(&held->latest_ns, mtime_ns) != mtime_ns)
        held->replies = 0;
    return held->replies++ < REPLIES_PER_TRIP + MIN(filled, stat->size) / BYTES_PER_REPLY;
}

static void note_permissions(struct held_mtime *held, const struct iatt *stat, bool is_taken)
{
    const uint32_t facts[] = { stat->uid, stat->gid, stat->mode };
    const uint64_t digest = XXH64(facts, sizeof(facts), 0);
    const uint64_t before = atomic_exchange(&held->permissions, digest);

    if (before && before != digest && !is_taken)
        held->permissions_ns = env_now_ns();
}

bool held_permissions_are_new(struct pages *pages, const struct iatt *stat)
{
    if (!pages)
        return false;
    note_permissions(&pages->held, stat, false);
    const uint64_t changed_ns = pages->held.permissions_ns;
    return changed_ns && env_now_ns() < changed_ns + NEW_PERMISSIONS_NS;
}

/* The kernel checks permissions with the attributes that it has stored. */
static bool may_void(const struct inode *inode, struct pages *pages, const struct iatt *stat)
{
    const struct kernel_view *view = &inode->kernel_view;

    return !held_permissions_are_new(pages, stat) && view->mode == stat->mode &&
           view->owner == ((uint64_t)stat->uid << 32 | stat->gid) && !view_is_in_doubt(inode);
}

static bool is_for_read(const struct request *req)
{
    return req->in.opcode == FUSE_GETATTR && req->subjects.handles[0];
}

static struct pages_inode *own_of(const struct request *req, struct inode *inode)
{
    struct inode_state *state = slot_get(&inode->slots, req->fuse->xl);

    return state ? &state->pages : NULL;
}

void held_mtime_decide(struct request *req, struct pages *pages, const struct iatt *stat)
{
    struct inode *inode = request_inode(req);
    const uint64_t kernel_ns = own_of(req, inode)->mtime_ns;

    req->holds_mtime = kernel_ns && kernel_ns != mtime_ns_of(stat) &&
                       (is_for_read(req) || may_void(inode, pages, stat)) &&
                       is_within_budget(pages, stat);
    if (req->holds_mtime && !is_for_read(req))
        kernel_forget_attributes(req->fuse, inode);
}

/* The next GETATTR or open finds out whether the pages are current. A new size would drop them. */
static bool holds_entry(const struct request *req, struct inode *inode, struct pages *pages,
                        const struct iatt *stat)
{
    if ((req->in.opcode != FUSE_LOOKUP && !request_is(req, OP_LISTS)) || !pages ||
        !kept_is_possible(pages, stat->size))
        return false;
    const bool has_grown = stat->size > size_known(pages->size);
    if ((has_grown && !may_void(inode, pages, stat)) || !is_within_budget(pages, stat))
        return false;
    if (has_grown)
        kernel_forget_attributes(req->fuse, inode);
    return true;
}

bool held_mtime_apply(const struct request *req, struct inode *inode, const struct iatt *stat,
                      struct fuse_attr *attr)
{
    struct pages_inode *own = S_ISREG(stat->mode) ? own_of(req, inode) : NULL;

    if (!own)
        return false;
    struct pages *pages = own->file;
    const uint64_t kernel_ns = own->mtime_ns;
    const bool is_new = kernel_ns != mtime_ns_of(stat), is_set = req->in.opcode == FUSE_SETATTR;
    if (pages)
        note_permissions(&pages->held, stat, is_set);
    if (req->holds_mtime && !is_for_read(req)) {
        if (attr && stat->size > FUSE_REQUEST_BYTES_MAX) /* programs then read less often */
            attr->blksize = FUSE_REQUEST_BYTES_MAX;
        return true;
    }
    if (req->holds_mtime || (is_new && kernel_ns && holds_entry(req, inode, pages, stat))) {
        attr->mtime = kernel_ns / NS_PER_S;
        attr->mtimensec = kernel_ns % NS_PER_S;
        return true;
    }
    own->mtime_ns = mtime_ns_of(stat);
    if (pages && is_new && !is_set) /* the reply to a SETATTR drops nothing */
        pages->kept.filled_bytes = 0;
    return pages && watch_may_hide_change(req, &pages->watch);
}
