/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The operations on a client that a limit can refuse, and statfs. */
#include "xlators/features/quota/enforcer.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "fop/content.h"
#include "fop/fop_codec.h"
#include "fop/holes.h"
#include "fop/rename_flags.h"
#include "fop/trash.h"
#include "graph/fanout.h"

enum {
    SECTOR_BYTES = 512,
    COPY_BYTES_MIN = 4096,
    PREPAY_BYTES = 1 << 20, /* or so many writes of up to that size */
    PREPAY_WRITES = 4,
    FIRST_WRITE_SPARE_BYTES = 256 << 10,
};

struct request {
    struct enforcer *enforcer;
    struct call *call;
    enum fop op;
    const union fop_args *args;
    void *reply;
};

/* What an operation has taken from the grants, until the end of the block. */
struct claim {
    struct enforcer *enforcer;
    struct scope *scope;
    uint64_t need[QUOTA_KINDS];
    bool is_taken;
};

static void claim_fini(struct claim *claim)
{
    if (claim->is_taken)
        grants_settle(claim->enforcer, claim->scope, claim->need);
    scope_unref(claim->scope);
}
#define CLAIM __attribute__((cleanup(claim_fini))) struct claim

static struct claim claim_of(const struct request *request)
{
    return (struct claim){ .enforcer = request->enforcer };
}

static int claim_take(struct claim *claim, uint64_t bytes, uint64_t objects, bool may_wait)
{
    if (claim->scope->count == 0 || (!bytes && !objects))
        return 0;
    claim->need[QUOTA_BYTES] = bytes;
    claim->need[QUOTA_OBJECTS] = objects;
    int ret = grants_take(claim->enforcer, claim->scope, claim->need, may_wait);
    claim->is_taken = ret == 0;
    return ret;
}

static int forward(const struct request *request)
{
    return fop_call(first_child(request->enforcer->xl), request->call, request->op, request->args,
                    request->reply);
}

/* Runs a LOOKUP, STAT or FSTAT for the caller. */
static int stat_fetch(const struct request *request, enum fop op, const void *args,
                      struct iatt *ret_stat)
{
    struct call call = call_clone(request->call);
    union fop_reply out;

    memset(&out, 0, sizeof(out));
    int ret = fop_call(first_child(request->enforcer->xl), &call, op, args, &out);
    *ret_stat = *fop_reply_stat(op, &out);
    fop_reply_fini(op, &out);
    return MIN(ret, 0);
}

static int name_stat(const struct request *request, struct inode *parent, const char *name,
                     struct iatt *ret_stat)
{
    return stat_fetch(request, FOP_LOOKUP, &(struct lookup_args){ .parent = parent, .name = name },
                      ret_stat);
}

/* --- contents --------------------------------------------------------------------------------- */

static void scope_inspect(const struct claim *claim, bool *ret_limits_bytes, bool *ret_is_tight)
{
    HOLD(&claim->enforcer->mutex);
    for (size_t i = 0; i < claim->scope->count; i++) {
        *ret_limits_bytes |= claim->scope->accounts[i]->hard[QUOTA_BYTES] != 0;
        *ret_is_tight |= claim->scope->accounts[i]->is_tight;
    }
}

/* Where the first hole at or after the extent's start begins, or -errno. */
static int64_t hole_find(const struct request *request, const struct quota_extent *extent)
{
    const struct seek_args in = { .fd = extent->fd,
                                  .offset = extent->offset,
                                  .what = SEEK_FOR_HOLE };
    struct call call = call_clone(request->call);
    struct seek_reply out = { 0 };
    const int ret = fop_seek(first_child(request->enforcer->xl), &call, &in, &out);
    const uint64_t offset = MIN(out.offset, (uint64_t)INT64_MAX);

    seek_reply_fini(&out);
    return ret < 0 ? ret : (int64_t)offset;
}

static bool extent_has_data(const struct request *request, const struct quota_extent *extent)
{
    const int64_t hole = extent->appends ? -ENXIO : hole_find(request, extent);

    return hole >= 0 && (uint64_t)hole >= quota_add(extent->offset, extent->bytes);
}

/* The first attempt also shows the bricks that this client enforces, so they let an overwrite in a
 * sparse file pass. */
static int growth_claim(const struct request *request, const struct quota_extent *extent,
                        const struct iatt *stat, uint64_t need, struct claim *claim)
{
    if (claim_take(claim, need, 0, false) == 0 ||
        (!quota_may_be_compressed(stat) && extent_has_data(request, extent)))
        return 0;
    return claim_take(claim, need, 0, true);
}

/* Near a limit it pays to look at the file: an overwrite needs nothing. */
static int extent_claim(const struct request *request, const struct quota_extent *extent,
                        struct claim *claim)
{
    bool limits_bytes = false, is_tight = false;
    struct iatt stat;

    scope_inspect(claim, &limits_bytes, &is_tight);
    if (!limits_bytes || (!is_tight && !extent->keeps_size &&
                          claim_take(claim, quota_extent_span(extent), 0, false) == 0))
        return 0;
    for (uint64_t refused = UINT64_MAX;;) { /* other writes to the file can lower the need */
        int ret = stat_fetch(request, FOP_FSTAT, &(struct fstat_args){ .fd = extent->fd }, &stat);
        if (ret < 0)
            return ret;
        if (extent->keeps_size && quota_add(extent->offset, extent->bytes) > stat.size)
            return -EOPNOTSUPP; /* no brick reports blocks past the end of a file */
        uint64_t need = quota_extent_growth(extent, stat.size, stat.blocks * SECTOR_BYTES);
        ret = need < refused ? growth_claim(request, extent, &stat, need, claim) : -EDQUOT;
        if (ret != -EDQUOT || need >= refused)
            return ret;
        refused = need;
    }
}

/* A client learns the size of the bricks' records only with its first grant. */
static int blocks_claim(const struct request *request, struct quota_extent extent,
                        struct claim *claim)
{
    const int ret = extent_claim(request, &extent, claim);
    const uint64_t block_bytes = quota_block_bytes(request->enforcer->xl->state);

    if (!claim->is_taken || block_bytes == extent.block_bytes)
        return ret;
    grants_settle(claim->enforcer, claim->scope, claim->need);
    claim->is_taken = false;
    extent.block_bytes = block_bytes;
    return extent_claim(request, &extent, claim);
}

/* Shard would store the usage after the data, and a client may die in between. */
static int forward_prepaid(const struct request *request, const struct claim *claim)
{
    const uint64_t ahead = MAX(MIN(claim->need[QUOTA_BYTES], (uint64_t)PREPAY_BYTES) *
                                   PREPAY_WRITES,
                               (uint64_t)PREPAY_BYTES);
    AUTO(dict) xdata = dict_copy(*fop_args_xdata(request->op, request->args));
    struct request prepaid = *request;
    union fop_args args;

    if (!xdata || dict_set_uint(xdata, QUOTA_PREPAY_KEY,
                                MIN(ahead, grants_spare(request->enforcer, claim->scope))) < 0)
        return -ENOMEM;
    memcpy(&args, request->args, fop_info[request->op].args_size);
    *fop_args_xdata(request->op, &args) = xdata;
    prepaid.args = &args;
    return forward(&prepaid);
}

static int serve_growth(const struct request *request, const struct quota_extent *extent)
{
    struct enforcer *enforcer = request->enforcer;
    const struct quota *quota = enforcer->xl->state;
    CLAIM claim = claim_of(request);
    struct subject *advancing = subject_advance_begin(enforcer, extent);
    int ret = scope_get(enforcer, request->call, extent->fd->inode, extent->fd, &claim.scope);

    if (ret == 0)
        ret = blocks_claim(request, *extent, &claim);
    subject_advance_end(enforcer, advancing);
    if (ret < 0)
        return ret;
    if (!claim.is_taken || !quota->has_shards)
        return forward(request);
    ret = forward_prepaid(request, &claim);
    subject_written(enforcer, extent->fd->inode);
    return ret;
}

/* Whether a chown to these owners would take the file from one limit to another. */
static bool changes_limits(const struct request *request, struct fd *fd,
                           const uint32_t ids[QUOTA_OWNER_TYPES])
{
    AUTO(scope) own = NULL;
    AUTO(scope) named = NULL;
    struct quota_owner owner;

    if (scope_get(request->enforcer, request->call, fd->inode, fd, &own) < 0)
        return true;
    size_t kept = 0, count = 0;
    for (size_t i = 0; i < own->count; i++)
        if (quota_owner_of(&own->accounts[i]->gfid, &owner) && ids[owner.type] != QUOTA_ANY_ID) {
            kept += ids[owner.type] == owner.id;
            count++;
        }
    return kept != count ||
           scope_of_owners(request->enforcer, request->call, fd->inode, fd, ids, &named) < 0 ||
           named->count != kept;
}

/* A write may carry a chown (fop/content.h). If that is left out, the caller sends it by itself. */
static int serve_write(const struct request *request, const struct quota_extent *extent)
{
    const struct quota *quota = request->enforcer->xl->state;
    union fop_args args = { .writev = request->args->writev };
    uint32_t ids[QUOTA_OWNER_TYPES];
    struct request plain = *request;
    struct content content;

    if (!quota->limits_owners || content_get(args.writev.xdata, &content) < 0 ||
        !quota_chown_ids(content.valid, &content.stat, ids) ||
        !changes_limits(request, extent->fd, ids))
        return serve_growth(request, extent);
    AUTO(dict) xdata = dict_copy(args.writev.xdata);
    if (!xdata)
        return -ENOMEM;
    dict_remove(xdata, CONTENT_KEY);
    args.writev.xdata = xdata;
    plain.args = &args;
    return serve_growth(&plain, extent);
}

/* A copy may be short. Its length says little, since the source can end sooner or have holes. */
static int serve_copy(const struct request *request, struct quota_extent extent)
{
    union fop_args args = { .copy_file_range = request->args->copy_file_range };
    struct request shorter = *request;
    int ret;

    shorter.args = &args;
    while ((ret = serve_growth(&shorter, &extent)) == -EDQUOT && extent.bytes > COPY_BYTES_MIN) {
        copy_file_range_reply_fini(request->reply);
        extent.bytes = MAX(extent.bytes / 8 / COPY_BYTES_MIN, (uint64_t)1) * COPY_BYTES_MIN;
        args.copy_file_range.size = (uint32_t)extent.bytes;
    }
    return ret;
}

/* --- names ------------------------------------------------------------------------------------ */

/* A directory that is full of bytes takes no new names either, as in GlusterFS. */
static uint64_t creation_bytes(const struct request *request)
{
    if (request->op == FOP_SYMLINK)
        return strlen(request->args->symlink.target) + SECTOR_BYTES;
    return request->op == FOP_PUT ? request->args->put.payload.bytes + SECTOR_BYTES : 1;
}

/* Write-behind may hold a new file's first write only if this client's grant covers it. */
static void offer_restrict(const struct claim *claim, struct dict *xdata)
{
    bool limits_bytes = false, is_tight = false;

    scope_inspect(claim, &limits_bytes, &is_tight);
    if (xdata && limits_bytes &&
        (is_tight || grants_spare(claim->enforcer, claim->scope) < FIRST_WRITE_SPARE_BYTES))
        dict_remove(xdata, EXPECTS_WRITE_KEY);
}

/* The trash's own names are part of a deletion, so no limit of their owner refuses them. */
static int creation_scope(const struct request *request, struct inode *parent,
                          struct scope **ret_scope)
{
    if (dict_get(*fop_args_xdata(request->op, request->args), TRASH_KEY) &&
        trash_owns(&parent->gfid))
        return scope_get(request->enforcer, request->call, parent, NULL, ret_scope);
    return scope_of_child(request->enforcer, request->call, parent, ret_scope);
}

static int serve_creation(const struct request *request, struct inode *parent, const char *name)
{
    CLAIM claim = claim_of(request);
    struct iatt stat;
    int ret = creation_scope(request, parent, &claim.scope);

    if (ret == 0)
        ret = claim_take(&claim, creation_bytes(request), 1, true);
    if (ret == -EDQUOT && request->op != FOP_PUT && name_stat(request, parent, name, &stat) == 0)
        ret = 0; /* it opens the existing file, or fails with EEXIST */
    if (ret < 0)
        return ret;
    ret = forward(request);
    if (ret >= 0 && request->op == FOP_CREATE && request->args->create.fd->inode &&
        fop_reply_stat(request->op, request->reply)->nlink == 1)
        scope_inherit(request->enforcer, request->call, request->args->create.fd->inode, parent);
    if (ret >= 0 && request->op == FOP_CREATE)
        offer_restrict(&claim, *fop_reply_xdata(request->op, request->reply));
    return ret;
}

/* A file that gets a name in `dir` is charged to the limits there that it is not under yet.
 * replaced: what has that name now, if its mode is not 0. */
static int arrival_claim(const struct request *request, const struct iatt *stat,
                         const struct iatt *replaced, const struct scope *dir, struct claim *claim)
{
    AUTO(inode) inode = inode_get(request->enforcer->xl->graph->inodes, &stat->gfid);
    AUTO(scope) own = NULL;

    if (S_ISDIR(stat->mode))
        return 0; /* only a recount can tell what it brings */
    int ret = inode ? scope_get(request->enforcer, request->call, inode, NULL, &own) : -ENOMEM;
    if (ret < 0)
        return ret;
    claim->scope = scope_without(dir, own);
    const bool frees = replaced->mode && !S_ISDIR(replaced->mode) && replaced->nlink == 1;
    const uint64_t sectors = quota_subtract(stat->blocks, frees ? replaced->blocks : 0);
    return claim->scope ? claim_take(claim, sectors * SECTOR_BYTES, !frees, true) : -ENOMEM;
}

/* Whether a file that gets a name in this directory must fit, if it comes from the trash. */
static bool charges_owners(const struct request *request, const struct inode *dir)
{
    const struct quota *quota = request->enforcer->xl->state;

    return quota->limits_owners && !trash_is_inner(&dir->gfid);
}

/* A file in the trash counts for no owner. For any other, this claims nothing. */
static int return_claim(const struct request *request, struct inode *file, struct claim *claim)
{
    struct iatt stat;
    int ret = scope_of_return(request->enforcer, request->call, file, &claim->scope);

    if (ret < 0 || claim->scope->count == 0)
        return ret;
    ret = stat_fetch(request, FOP_STAT, &(struct stat_args){ .inode = file }, &stat);
    return ret < 0 ? ret : claim_take(claim, stat.blocks * SECTOR_BYTES, 1, true);
}

static int move_return_claim(const struct request *request, const struct rename_args *move,
                             struct claim *claim)
{
    struct iatt stat;

    if (!trash_is_inner(&move->oldparent->gfid) || !charges_owners(request, move->newparent))
        return 0;
    const int ret = name_stat(request, move->oldparent, move->oldname, &stat);
    if (ret < 0)
        return ret;
    AUTO(inode) file = inode_get(request->enforcer->xl->graph->inodes, &stat.gfid);
    return file ? return_claim(request, file, claim) : -ENOMEM;
}

static void scopes_expire(struct enforcer *enforcer)
{
    HOLD(&enforcer->mutex);
    enforcer->epoch++;
}

static int serve_link(const struct request *request, const struct link_args *in)
{
    CLAIM claim = claim_of(request);
    CLAIM returned = claim_of(request);
    AUTO(scope) dir = NULL;
    struct iatt stat;
    int ret = scope_get(request->enforcer, request->call, in->newparent, NULL, &dir);

    if (ret == 0 && charges_owners(request, in->newparent))
        ret = return_claim(request, in->inode, &returned);
    if (ret < 0 || dir->count == 0)
        return ret < 0 ? ret : forward(request);
    ret = stat_fetch(request, FOP_STAT, &(struct stat_args){ .inode = in->inode }, &stat);
    if (ret == 0)
        ret = arrival_claim(request, &stat, &(struct iatt){ 0 }, dir, &claim);
    if (ret < 0)
        return ret;
    ret = forward(request);
    if (claim.is_taken)
        scopes_expire(request->enforcer);
    return ret;
}

static int move_claim(const struct request *request, const struct rename_args *move,
                      const struct scope *gained, struct claim *claim)
{
    struct iatt stat, replaced;

    if (gained->count == 0)
        return 0;
    int ret = name_stat(request, move->oldparent, move->oldname, &stat);
    if (ret < 0)
        return ret;
    if (name_stat(request, move->newparent, move->newname, &replaced) < 0)
        replaced = (struct iatt){ 0 };
    return arrival_claim(request, &stat, &replaced, gained, claim);
}

static int serve_rename(const struct request *request, const struct rename_args *in)
{
    struct enforcer *enforcer = request->enforcer;
    const struct rename_args reverse = { .oldparent = in->newparent,
                                         .oldname = in->newname,
                                         .newparent = in->oldparent,
                                         .newname = in->oldname };
    CLAIM there = claim_of(request);
    CLAIM back = claim_of(request);
    CLAIM returned = claim_of(request);
    AUTO(scope) from = NULL;
    AUTO(scope) to = NULL;

    int ret = scope_get(enforcer, request->call, in->oldparent, NULL, &from);
    if (ret == 0)
        ret = scope_get(enforcer, request->call, in->newparent, NULL, &to);
    if (ret < 0)
        return ret;
    AUTO(scope) gained = scope_without(to, from);
    AUTO(scope) lost = scope_without(from, to);
    ret = gained && lost ? move_claim(request, in, gained, &there) : -ENOMEM;
    if (ret == 0)
        ret = move_return_claim(request, in, &returned);
    if (ret == 0 && (rename_flags(in) & RENAME_EXCHANGE))
        ret = move_claim(request, &reverse, lost, &back)
                  ?: move_return_claim(request, &reverse, &returned);
    if (ret < 0)
        return ret;
    ret = forward(request);
    if (gained->count > 0 || lost->count > 0)
        scopes_expire(enforcer);
    return ret;
}

/* --- owners ----------------------------------------------------------------------------------- */

/* The inode must fit under the limits of the owners that it gains. */
static int chown_claim(const struct request *request, const uint32_t ids[QUOTA_OWNER_TYPES],
                       struct claim *claim)
{
    struct inode *inode = fop_subject(request->op, request->args);
    struct fd *fd = request->op == FOP_FSETATTR ? request->args->fsetattr.fd : NULL;
    AUTO(scope) named = NULL;
    struct iatt stat;

    int ret = scope_of_owners(request->enforcer, request->call, inode, fd, ids, &named);
    if (ret < 0 || named->count == 0 || scope_is_known(request->enforcer, inode, named))
        return ret;
    ret = fd ? stat_fetch(request, FOP_FSTAT, &(struct fstat_args){ .fd = fd }, &stat)
             : stat_fetch(request, FOP_STAT, &(struct stat_args){ .inode = inode }, &stat);
    if (ret < 0)
        return ret;
    claim->scope = scope_without_owners(named, (const uint32_t[]){ stat.uid, stat.gid });
    const uint64_t bytes = S_ISDIR(stat.mode) ? 0 : stat.blocks * SECTOR_BYTES;
    return claim->scope ? claim_take(claim, bytes, 1, true) : -ENOMEM;
}

static bool passes_group(const struct iatt *stat)
{
    return S_ISDIR(stat->mode) && (stat->mode & S_ISGID);
}

static int serve_setattr(const struct request *request)
{
    struct inode *inode = fop_subject(request->op, request->args);
    CLAIM claim = claim_of(request);
    uint32_t ids[QUOTA_OWNER_TYPES];
    const bool is_chown = quota_chown_of(request->op, request->args, ids);
    /* The trash's directories count for nobody. A restored one must not be left to root. */
    const bool is_exempt = trash_is_inner(&inode->gfid) ||
                           dict_get(*fop_args_xdata(request->op, request->args), TRASH_KEY);

    int ret = is_chown && !is_exempt ? chown_claim(request, ids, &claim) : 0;
    if (ret < 0)
        return ret;
    ret = forward(request);
    const struct iatt *before = fop_reply_prestat(request->op, request->reply);
    const struct iatt *after = fop_reply_poststat(request->op, request->reply);
    if (is_chown && (ret < 0 || before->uid != after->uid || before->gid != after->gid))
        scope_forget(request->enforcer, inode);
    if (ret >= 0 && (passes_group(before) != passes_group(after) ||
                     (passes_group(after) && before->gid != after->gid)))
        scopes_expire(request->enforcer);
    return ret;
}

static int serve_getxattr(const struct request *request)
{
    const char *name = fop_subject_name(request->op, request->args);
    union fop_reply *out = request->reply;

    if (!own_usage_is_named(name))
        return forward(request);
    return own_usage_get(request->enforcer, request->call, name,
                         request->op == FOP_GETXATTR ? &out->getxattr.dict : &out->fgetxattr.dict);
}

/* --- statfs ----------------------------------------------------------------------------------- */

/* The limit with the least free space decides, and the disks' free space still bounds it. */
static void figures_bound(uint64_t hard, uint64_t used, uint64_t *least, uint64_t *total,
                          uint64_t *free_, uint64_t *available)
{
    const uint64_t left = quota_subtract(hard, used);

    if (!hard || left >= *least)
        return;
    *least = left;
    *total = hard;
    *free_ = left;
    *available = MIN(*available, left);
}

/* The limits that the caller's new data would meet there. Root sees only those of directories. */
static int statfs_scope(const struct request *request, struct inode *inode,
                        struct scope **ret_scope)
{
    return request->call->uid != 0 && request->call->uid != UID_UNKNOWN && S_ISDIR(inode->type)
               ? scope_of_child(request->enforcer, request->call, inode, ret_scope)
               : scope_get(request->enforcer, request->call, inode, NULL, ret_scope);
}

/* Without a reply from every set, the figures of the disks stand. */
static void statfs_bound(const struct request *request, struct inode *inode, struct fsstat *stat)
{
    const uint64_t unit = stat->frsize ?: stat->bsize ?: 1;
    uint64_t least[QUOTA_KINDS] = { UINT64_MAX, UINT64_MAX };
    AUTO(scope) scope = NULL;
    struct quota_report report;

    if (statfs_scope(request, inode, &scope) < 0)
        return;
    for (size_t i = 0; i < scope->count; i++) {
        const gfid_t *gfid = &scope->accounts[i]->gfid;
        if (!quota_owner_of(gfid, NULL)) {
            if (account_usage(request->enforcer, scope->accounts[i], &report) < 0)
                return;
        } else if (request->call->uid == 0 ||
                   owner_usage(request->enforcer, request->call, gfid, &report) < 0) {
            continue; /* the bricks show no stranger an owner's usage */
        }
        figures_bound(quota_add(report.hard[QUOTA_BYTES], unit - 1) / unit,
                      quota_add(report.bytes, unit - 1) / unit, &least[QUOTA_BYTES], &stat->blocks,
                      &stat->bfree, &stat->bavail);
        figures_bound(report.hard[QUOTA_OBJECTS], quota_add(report.files, report.dirs),
                      &least[QUOTA_OBJECTS], &stat->files, &stat->ffree, &stat->favail);
    }
}

static int serve_statfs(const struct request *request, const struct statfs_args *in,
                        struct statfs_reply *out)
{
    const struct quota *quota = request->enforcer->xl->state;
    int ret = forward(request);

    if (ret >= 0 && in->inode && quota->deems_statfs)
        statfs_bound(request, in->inode, &out->statfs);
    return ret;
}

int enforcer_serve(struct enforcer *enforcer, struct call *call, enum fop op, const void *args,
                   void *reply)
{
    const struct request request = { enforcer, call, op, args, reply };
    const union fop_args *in = args;
    const struct quota *quota = enforcer->xl->state;
    struct quota_extent extent;

    if (quota_extent_of(quota, op, args, &extent))
        return op == FOP_COPY_FILE_RANGE ? serve_copy(&request, extent)
               : op == FOP_WRITEV        ? serve_write(&request, &extent)
                                         : serve_growth(&request, &extent);
    if ((op == FOP_SETATTR || op == FOP_FSETATTR) && quota->limits_owners)
        return serve_setattr(&request);
    if (op == FOP_GETXATTR || op == FOP_FGETXATTR)
        return serve_getxattr(&request);
    if (quota_op_creates(op))
        return serve_creation(&request, fop_subject(op, args), fop_subject_name(op, args));
    if (op == FOP_LINK)
        return serve_link(&request, &in->link);
    if (op == FOP_RENAME && in->rename.oldparent != in->rename.newparent)
        return serve_rename(&request, &in->rename);
    if (op == FOP_STATFS)
        return serve_statfs(&request, &in->statfs, reply);
    return forward(&request);
}

/* --- life ------------------------------------------------------------------------------------- */

int enforcer_new(struct xlator *xl, struct enforcer **ret_enforcer)
{
    struct enforcer *enforcer = calloc(1, sizeof(*enforcer));

    if (!enforcer)
        return -ENOMEM;
    enforcer->xl = xl;
    pthread_mutex_init(&enforcer->mutex, NULL);
    fmutex_init(&enforcer->flushing);
    fcond_init(&enforcer->changed);
    TAILQ_INIT(&enforcer->unflushed);
    *ret_enforcer = enforcer;
    return 0;
}

/* The bricks drop the reservations when the connections end, or after QUOTA_RESERVATION_S. */
void enforcer_stop(struct enforcer *enforcer)
{
    {
        HOLD(&enforcer->mutex);
        enforcer->is_stopping = true;
        fcond_wake_all(&enforcer->changed);
        while (enforcer->is_returning)
            fcond_wait(&enforcer->changed, &enforcer->mutex, "the return of a quota grant");
    }
    subjects_flush(enforcer);
}

void enforcer_free(struct enforcer *enforcer)
{
    if (!enforcer)
        return;
    for (size_t i = 0; i < PROSPECT_SLOTS; i++)
        scope_unref(enforcer->prospects[i].scope);
    for (size_t i = 0; i < ACCOUNT_BUCKETS; i++)
        for (struct account *account; (account = enforcer->accounts[i]) != NULL;) {
            enforcer->accounts[i] = account->next;
            account_unref(account);
        }
    fmutex_fini(&enforcer->flushing);
    pthread_mutex_destroy(&enforcer->mutex);
    free(enforcer);
}
