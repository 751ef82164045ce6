/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/permissions/vouch.h"

#include <errno.h>
#include <string.h>
#include <xxhash.h>

#include "graph/fanout.h"
#include "graph/handover/codec.h"
#include "xlators/mount/fuse/names/coherence.h"
#include "xlators/mount/fuse/pages/notify.h"
#include "xlators/mount/fuse/pages/pages.h"
#include "xlators/mount/fuse/state/inode_state.h"

#define ACL_XATTR "system.posix_acl_access"
#define ACL_NOT_CACHED 0U
#define ACL_ABSENT 1U

#define CHECK_MAX_NS (10 * NS_PER_S) /* from the kernel's check to ours */

/* --- the kernel's view ------------------------------------------------------------------------ */
static uint64_t owner_of(const struct iatt *stat)
{
    return (uint64_t)stat->uid << 32 | stat->gid;
}

static uint32_t acl_digest(const struct dict *xattrs)
{
    const struct dict_value *acl = dict_get(xattrs, ACL_XATTR);

    return acl && acl->data ? XXH32(acl->data, acl->bytes, 0) | 2 : ACL_ABSENT;
}

static bool is_new_to_kernel(const struct request *req, const struct inode *inode)
{
    return inode->kernel_view.mode == 0 ||
           (inode != req->subjects.inodes[0] && inode->lookups == 1);
}

static bool takes_rights_away(const struct kernel_view *view, const struct iatt *stat)
{
    return view->owner != owner_of(stat) || (view->mode & ~stat->mode & ACCESSPERMS) ||
           (stat->mode & ~view->mode & S_ISVTX);
}

static void note_recheck(const struct request *req)
{
    HOLD(&req->fuse->mutex);
    req->fuse->rechecks[req->in.pid % RECHECKS_KEPT] = (struct recheck){ req->in.pid,
                                                                         env_now_ns() };
}

static bool began_after_invalidation(const struct request *req, const struct inode *inode)
{
    const struct recheck *recheck = &req->fuse->rechecks[req->in.pid % RECHECKS_KEPT];
    const uint64_t invalidated_ns = inode->kernel_view.invalidated_ns, now_ns = env_now_ns();

    if (invalidated_ns <= now_ns - MIN(now_ns, CHECK_MAX_NS))
        return true;
    HOLD(&req->fuse->mutex);
    return recheck->thread == req->in.pid && invalidated_ns <= recheck->asked_ns;
}

void vouch_note_stat(const struct request *req, struct inode *inode, const struct iatt *stat)
{
    struct kernel_view *view = &inode->kernel_view;

    if (req->replied || (req->way && S_ISDIR(stat->mode))) /* an alias has its own attributes */
        return;
    const bool is_applied = req->in.opcode == FUSE_SETATTR || is_new_to_kernel(req, inode);
    if (!is_applied && takes_rights_away(view, stat))
        view->doubt = pages_have_writer(inode) ? DOUBT_WRITES : DOUBT_INVALIDATION;
    if (is_applied) {
        view->doubt = DOUBT_NONE;
        view->witness = WITNESS_EVERYBODY;
        view->acl = ACL_NOT_CACHED;
    } else if (view->owner != owner_of(stat) && view->witness != WITNESS_NEXT) {
        view->witness = WITNESS_NOBODY;
    } else if (view->witness != WITNESS_EVERYBODY && !pages_have_writer(inode) &&
               began_after_invalidation(req, inode)) {
        view->witness = req->in.pid + 1;
    }
    if (view->owner != owner_of(stat))
        view->owner = owner_of(stat);
    if (view->mode != stat->mode)
        view->mode = stat->mode;
}

void vouch_restore(struct inode *inode, uint64_t owner, uint32_t mode, bool is_in_doubt)
{
    struct kernel_view *view = &inode->kernel_view;

    view->owner = owner;
    view->mode = mode;
    view->witness = is_in_doubt ? WITNESS_NOBODY : WITNESS_EVERYBODY;
    view->doubt = is_in_doubt ? DOUBT_WRITES : DOUBT_NONE;
}

void vouch_note_acl(struct inode *inode, const struct dict *xattrs)
{
    inode->kernel_view.acl = acl_digest(xattrs);
}

void vouch_forget_acl(struct inode *inode)
{
    inode->kernel_view.acl = ACL_NOT_CACHED;
}

/* --- comparing it with the bricks' ------------------------------------------------------------ */
struct check {
    struct request *req;
    struct call call;
};

static int stat_current(struct check *check, struct inode *inode, struct iatt *ret_stat)
{
    struct fuse *fuse = check->req->fuse;
    const int ret = child_stat(fuse, &check->call, inode, NULL, ret_stat);
    AUTO(fd) unlinked = ret == -ESTALE || ret == -ENOENT ? handle_fd_of(fuse, inode) : NULL;

    return unlinked ? child_stat(fuse, &check->call, NULL, unlinked, ret_stat) : ret;
}

static int outdated(struct check *check, struct inode *inode)
{
    coherence_suspend(check->req->fuse, inode);
    kernel_forget_attributes(check->req->fuse, inode);
    vouch_forget_acl(inode);
    return -ESTALE;
}

static int check_acl(struct check *check, struct inode *inode)
{
    const uint32_t cached = inode->kernel_view.acl;
    const struct getxattr_args args = { .inode = inode, .name = ACL_XATTR };
    struct getxattr_reply out = {};

    if (cached == ACL_NOT_CACHED)
        return 0;
    int ret = fop_getxattr(fuse_child(check->req->fuse), &check->call, &args, &out);
    const uint32_t current = acl_digest(ret < 0 ? NULL : out.dict);
    getxattr_reply_fini(&out);
    if (ret < 0 && ret != -ENODATA && ret != -EOPNOTSUPP)
        return ret;
    return current == cached ? 0 : outdated(check, inode);
}

static int check_permissions(struct check *check, struct inode *inode, const struct iatt *stat)
{
    struct kernel_view *view = &inode->kernel_view;

    if (view->owner != owner_of(stat) || view->mode != stat->mode)
        return outdated(check, inode);
    if (view->doubt == DOUBT_WRITES && pages_have_writer(inode))
        return -ESTALE;
    if (view->doubt != DOUBT_NONE && !began_after_invalidation(check->req, inode)) {
        coherence_suspend(check->req->fuse, inode);
        return -ESTALE;
    }
    if (request_is(check->req, OP_FRESH | OP_NAMES))
        view->doubt = DOUBT_NONE;
    return check_acl(check, inode);
}

static int check_owner(struct check *check, struct inode *inode, const struct iatt *stat)
{
    struct kernel_view *view = &inode->kernel_view;
    const bool is_current = view->owner == owner_of(stat);
    const uint32_t witness = view->witness; /* stored before the owner */

    if (is_current && (witness == WITNESS_EVERYBODY || witness == check->req->in.pid + 1))
        return 0;
    const int ret = outdated(check, inode);
    view->witness = WITNESS_NEXT;
    return ret;
}

/* A name that is removed or replaced. Its file counts in a sticky directory, and if it is a
 * directory that gets another parent. */
static int check_entry(struct check *check, struct inode *dir, const char *name, bool moves)
{
    const bool is_sticky = dir->kernel_view.mode & S_ISVTX;
    const struct lookup_args args = { .parent = dir, .name = name };
    struct lookup_reply out = {};

    if (!name || (!is_sticky && !moves))
        return 0;
    int ret = fop_lookup(fuse_child(check->req->fuse), &check->call, &args, &out);
    const struct iatt stat = out.stat;
    lookup_reply_fini(&out);
    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    if (!is_sticky && !S_ISDIR(stat.mode))
        return 0;
    AUTO(inode) inode = inode_find(dir->table, &stat.gfid);
    return inode && inode->lookups ? check_permissions(check, inode, &stat) : -ESTALE;
}

static int check_rename(struct check *check, size_t offset)
{
    struct inode *from = check->req->subjects.inodes[0], *to = check->req->subjects.inodes[1];
    const char *old_name = request_text(check->req, &offset);
    const char *new_name = request_text(check->req, &offset);
    struct iatt stat;

    if (!to)
        return -EPERM;
    int ret = to == from ? 0 : stat_current(check, to, &stat);
    if (ret == 0 && to != from)
        ret = check_permissions(check, to, &stat);
    if (ret == 0)
        ret = check_entry(check, from, old_name, to != from);
    return ret < 0 ? ret : check_entry(check, to, new_name, to != from);
}

static int check_entries(struct check *check)
{
    const struct request *req = check->req;
    size_t offset = 0;

    switch (req->in.opcode) {
    case FUSE_UNLINK:
    case FUSE_RMDIR:
        return check_entry(check, req->subjects.inodes[0], request_text(req, &offset), false);
    case FUSE_RENAME:
        return check_rename(check, sizeof(struct fuse_rename_in));
    case FUSE_RENAME2:
        return check_rename(check, sizeof(struct fuse_rename2_in));
    default:
        return 0;
    }
}

/* Whether the kernel has decided by the owner alone, and so has not refreshed the mode. */
static bool is_owners_right(const struct request *req)
{
    const struct fuse_setattr_in *setattr = request_in(req);
    size_t offset = 0;

    if (req->in.opcode == FUSE_SETATTR)
        return !(setattr->valid & (FATTR_SIZE | FATTR_ATIME_NOW | FATTR_MTIME_NOW)) ||
               (setattr->valid & (FATTR_MODE | FATTR_UID | FATTR_GID));
    if (req->in.opcode == FUSE_SETXATTR)
        offset = req->fuse->flags & FUSE_SETXATTR_EXT ? sizeof(struct fuse_setxattr_in)
                                                      : WIRE_SETXATTR_IN_COMPAT;
    else if (req->in.opcode != FUSE_REMOVEXATTR)
        return false;
    const char *name = request_text(req, &offset);
    return name && strncmp(name, "user.", strlen("user.")) != 0;
}

/* --- vouching --------------------------------------------------------------------------------- */
static enum vouching vouching_below(struct xlator *xl)
{
    enum vouching least = xl->type->link ? xl->type->link(xl).vouching : VOUCHING_UNKNOWN;

    for (uint32_t i = 0; i < xl->child_count; i++) {
        const enum vouching child = vouching_below(xl->children[i]);
        if (least == VOUCHING_UNKNOWN || (child != VOUCHING_UNKNOWN && child < least))
            least = child;
    }
    return least;
}

enum vouching vouching_of_bricks(const struct fuse *fuse)
{
    return vouching_below(fuse_child(fuse));
}

/* A kernel that allows id mappings has cleared the bit already, unless the caller may set it. */
static bool creates_set_gid(const struct request *req)
{
    const struct fuse_create_in *create = request_in(req);
    const struct fuse_mknod_in *node = request_in(req);

    return (req->fuse->flags & WIRE_INIT_ALLOW_IDMAP) &&
           ((req->in.opcode == FUSE_CREATE && (create->mode & S_ISGID)) ||
            (req->in.opcode == FUSE_MKNOD && (node->mode & S_ISGID)));
}

bool vouch_comes_first(const struct request *req)
{
    const struct fuse_setattr_in *in = request_in(req);

    /* A brick silently clears set-group-ID for a caller outside the group. */
    return req->call.uid == UID_UNKNOWN || creates_set_gid(req) ||
           (req->in.opcode == FUSE_SETATTR && (in->valid & FATTR_MODE) && (in->mode & S_ISGID));
}

int vouch_for(struct request *req)
{
    struct inode *inode = req->subjects.inodes[0];
    struct check check = { .req = req, .call = call_clone(&req->call) };
    struct iatt stat;

    /* With one brick of GlusterFS, replicas would disagree about the request. */
    if (!req->fuse->may_vouch || req->call.uid == 0 || !inode || req->way ||
        vouching_of_bricks(req->fuse) < VOUCHING_IGNORED)
        return -EPERM;
    check.call.cover = NULL;
    check.call.vouched = req->fuse->flags & FUSE_POSIX_ACL ? VOUCHED_ALL : VOUCHED_MODE;
    int ret = stat_current(&check, inode, &stat);
    if (ret < 0)
        return ret == -ENOENT ? -ESTALE : ret;
    ret = is_owners_right(req) ? check_owner(&check, inode, &stat)
                               : check_permissions(&check, inode, &stat);
    if (ret == 0)
        ret = check_entries(&check);
    if (ret == 0)
        req->call.vouched = check.call.vouched;
    else if (ret == -ESTALE)
        note_recheck(req);
    return ret;
}

void permissions_transfer(struct handover *state, struct inode *inode)
{
    struct kernel_view *view = &inode->kernel_view;

    HANDOVER(state, view->owner);
    HANDOVER(state, view->mode);
    HANDOVER(state, view->acl);
    HANDOVER(state, view->witness);
    HANDOVER(state, view->doubt);
    if (state->is_loading) /* the old process may have sent one since */
        view_note_invalidation(inode, env_now_ns());
}
