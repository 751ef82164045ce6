/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* From an operation to its records. What only moves or marks a file is left out. */
#include <fcntl.h>
#include <linux/fs.h>

#include "core/env.h"
#include "fop/fop_codec.h"
#include "fop/migration.h"
#include "fop/range_record.h"
#include "fop/rename_flags.h"
#include "fop/shard_names.h"
#include "fop/standing.h"
#include "fop/xattr_rules.h"
#include "graph/footprint.h"
#include "graph/written.h"
#include "xlators/features/changelog/changelog.h"

enum {
    RECORDS_MAX = 4
};

struct request {
    struct changelog *log;
    struct call *call;
    enum fop op;
    const union fop_args *in;
    void *reply;
    struct journal_record records[RECORDS_MAX];
    unsigned count;
    struct journal_record *unlinked; /* removes a name of a file that had others; or NULL */
};

static int request_run(const struct request *request)
{
    return fop_call(first_child(request->log->xl), request->call, request->op, request->in,
                    request->reply);
}

static bool is_daemon(const struct call *call, const char *kind)
{
    return call->client && call->client->trusted && strcmp(call->client->kind, kind) == 0;
}

static bool is_heal(const struct call *call)
{
    return call->pid == PID_SELF_HEAL || call->pid == PID_GLFS_HEAL;
}

/* --- inodes ----------------------------------------------------------------------------------- */

static bool is_size(const char *key)
{
    return strcmp(key, "trusted.glusterfs.shard.file-size") == 0 ||
           strcmp(key, "trusted.ec.size") == 0;
}

/* 0: none. */
static enum journal_kind kind_of_keys(const struct dict *dict)
{
    const struct dict_value *value;
    enum journal_kind kind = 0;
    const char *key;

    for (uint32_t i = 0; (key = dict_at(dict, i, &value)); i++)
        if (!xattr_is_excluded(key, COPIER_JOURNAL))
            return JOURNAL_ATTRIBUTES;
        else if (is_size(key))
            kind = JOURNAL_DATA;
    return kind;
}

static enum journal_kind kind_of_metadata(enum fop op, const union fop_args *in)
{
    const char *name = fop_subject_name(op, in);

    switch (op) {
    case FOP_XATTROP:
        return kind_of_keys(in->xattrop.dict);
    case FOP_FXATTROP:
        return kind_of_keys(in->fxattrop.dict);
    case FOP_SETXATTR:
        return kind_of_keys(in->setxattr.dict);
    case FOP_FSETXATTR:
        return kind_of_keys(in->fsetxattr.dict);
    default:
        return name && xattr_is_excluded(name, COPIER_JOURNAL) ? 0 : JOURNAL_ATTRIBUTES;
    }
}

/* The brick chose the offset. */
static struct extent appended_extent(const struct request *request, int ret, uint64_t bytes)
{
    const struct writev_reply *out = request->reply;
    const uint64_t start = MIN(out->prestat.size,
                               out->poststat.size - MIN(out->poststat.size, bytes));

    return (struct extent){ ret < 0 ? 0 : MIN(start, request->in->writev.offset), UINT64_MAX };
}

/* An intent covers whole regions, so that most later writes of its interval need none. */
static struct extent regions_around(struct extent extent)
{
    const uint64_t last_byte = (MAX(extent.end, extent.start + 1) - 1) | (RANGES_REGION_BYTES - 1);

    return (struct extent){ extent.start - extent.start % RANGES_REGION_BYTES,
                            last_byte < INT64_MAX ? last_byte + 1 : UINT64_MAX };
}

/* A failed operation may have done a part. */
static int inode_record(struct request *request, const gfid_t *gfid)
{
    struct journal_record record = { .kind = JOURNAL_DATA, .gfid = *gfid };
    struct written written = { 0 };
    const bool writes = written_by(request->op, request->in, &written);

    if (!writes)
        record.kind = request->op == FOP_IPC ? 0 : kind_of_metadata(request->op, request->in);
    if (is_daemon(request->call, "rebalance") && request->call->pid < 0)
        return request_run(request);
    if (!record.kind && (request->op == FOP_XATTROP || request->op == FOP_FXATTROP))
        return blame_record(request->log, request->call, request->op, request->in, request->reply);
    if (!record.kind)
        return request_run(request);
    struct extent regions = regions_around(written.extent);
    record.extents = written.appends || written.extent.start >= INT64_MAX
                         ? (struct extents){ .is_all = true }
                         : (struct extents){ .list = &regions, .count = writes };
    struct interval *interval = interval_enter(request->log, &record, 1);
    if (writes)
        blame_note_write(request->log, written.inode, interval);
    int ret = request_run(request);
    if (written.appends)
        written.extent = appended_extent(request, ret, written.extent.end - written.extent.start);
    record.extents = (struct extents){ .list = &written.extent, .count = writes };
    record.flags = is_heal(request->call) ? JOURNAL_IS_REPLAY : 0;
    interval_leave(request->log, interval, &record, 1);
    return ret;
}

/* --- names ------------------------------------------------------------------------------------ */

static void name_add(struct request *request, enum journal_kind kind, const struct inode *parent,
                     const char *name, const struct iatt *stat)
{
    const bool is_replay = is_heal(request->call) || is_daemon(request->call, "rebalance");

    assert(request->count < RECORDS_MAX);
    request->records[request->count++] = (struct journal_record){
        .kind = kind,
        .flags = JOURNAL_IS_UNSURE | (is_replay ? JOURNAL_IS_REPLAY : 0) |
                 (is_replay && kind == JOURNAL_REMOVED ? JOURNAL_IS_INCIDENTAL : 0) |
                 (S_ISDIR(stat->mode) ? JOURNAL_IS_DIR : 0),
        .gfid = stat->gfid,
        .parent = parent->gfid,
        .name = name,
    };
}

/* Such a removal is no deletion, unless the other names have gone meanwhile. */
static void removal_add(struct request *request, const struct inode *parent, const char *name,
                        const struct iatt *stat)
{
    name_add(request, JOURNAL_REMOVED, parent, name, stat);
    struct journal_record *record = &request->records[request->count - 1];
    if (S_ISDIR(stat->mode) || stat->nlink < 2 || (record->flags & JOURNAL_IS_INCIDENTAL))
        return;
    record->flags |= JOURNAL_IS_INCIDENTAL;
    request->unlinked = record;
}

static void removal_settle(const struct request *request)
{
    struct xlator *xl = request->log->xl;
    AUTO(inode) inode = inode_get(xl->graph->inodes, &request->unlinked->gfid);
    struct stat_reply out = { 0 };
    const int ret = inode ? fop_stat(first_child(xl), &(struct call){ 0 },
                                     &(struct stat_args){ .inode = inode }, &out)
                          : -ENOMEM;

    if (ret == -ENOENT || ret == -ESTALE || (ret >= 0 && out.stat.nlink == 0))
        request->unlinked->flags &= ~(unsigned)JOURNAL_IS_INCIDENTAL;
    stat_reply_fini(&out);
}

/* -ENOLINK: a linkto file, which only points to the brick that records the name. After any
 * other failure *ret_stat is zero. */
static int name_find(const struct request *request, struct inode *parent, const char *name,
                     struct iatt *ret_stat)
{
    struct xlator *child = first_child(request->log->xl);
    struct lookup_args in = { .parent = parent, .name = name };
    struct lookup_reply out = { 0 };
    int ret = fop_lookup(child, &(struct call){ 0 }, &in, &out);

    *ret_stat = ret < 0 ? (struct iatt){ 0 } : out.stat;
    if (ret >= 0 && out.stat.mode == LINKTO_MODE) {
        AUTO(dict) xdata = in.xdata = dict_new();
        lookup_reply_fini(&out);
        if (xdata && dict_set_uint(xdata, LINKTO_XATTR, MIGRATION_NAME_SIZE) == 0 &&
            fop_lookup(child, &(struct call){ 0 }, &in, &out) >= 0 &&
            dict_get(out.xdata, LINKTO_XATTR))
            ret = -ENOLINK;
    }
    lookup_reply_fini(&out);
    return MIN(ret, 0);
}

static void rename_plan(struct request *request, const struct rename_args *in)
{
    struct iatt moved, replaced;
    const bool moves = name_find(request, in->oldparent, in->oldname, &moved) != -ENOLINK;
    const int found = name_find(request, in->newparent, in->newname, &replaced);
    const bool replaces = found != -ENOENT && found != -ENOLINK;
    const bool exchanges = replaces && (rename_flags(in) & RENAME_EXCHANGE);

    if (moves)
        name_add(request, JOURNAL_REMOVED, in->oldparent, in->oldname, &moved);
    if (exchanges) {
        name_add(request, JOURNAL_REMOVED, in->newparent, in->newname, &replaced);
        request->records[request->count - 1].flags |= JOURNAL_IS_INCIDENTAL;
    } else if (replaces) {
        removal_add(request, in->newparent, in->newname, &replaced);
    }
    if (moves)
        name_add(request, JOURNAL_ADDED, in->newparent, in->newname, &moved);
    if (exchanges)
        name_add(request, JOURNAL_ADDED, in->oldparent, in->oldname, &replaced);
    if (moves)
        request->records[0].flags |= JOURNAL_IS_INCIDENTAL;
}

/* The intents for the new inode spare its first writes their own. */
static void creation_plan(struct request *request, const struct inode *parent, const char *name)
{
    const struct dict *xdata = *fop_args_xdata(request->op, request->in);
    gfid_t gfid = gfid_null;

    if (request->op == FOP_MKNOD && request->in->mknod.mode == LINKTO_MODE &&
        dict_get(xdata, LINKTO_XATTR))
        return;
    if (request->op == FOP_MKDIR && is_daemon(request->call, "rebalance") &&
        request->call->pid == PID_REBALANCE)
        return;
    (void)dict_get_gfid(xdata, "gfid-req", &gfid); /* null otherwise */
    name_add(request, JOURNAL_ADDED, parent, name, &(struct iatt){ .gfid = gfid });
    request->records[0].flags |= JOURNAL_IS_NEW;
    if (gfid_is_null(&gfid) || (request->op != FOP_CREATE && request->op != FOP_PUT))
        return;
    request->records[request->count++] = (struct journal_record){ .kind = JOURNAL_DATA,
                                                                  .gfid = gfid,
                                                                  .extents.is_all = true };
    request->records[request->count++] = (struct journal_record){ .kind = JOURNAL_ATTRIBUTES,
                                                                  .gfid = gfid };
}

static void names_plan(struct request *request, const struct footprint *footprint)
{
    struct inode *parent = footprint->parent[0];
    const char *name = footprint->name[0];
    struct iatt stat;

    if (request->op == FOP_RENAME)
        rename_plan(request, &request->in->rename);
    else if (request->op == FOP_LINK)
        name_add(request, JOURNAL_ADDED, parent, name,
                 &(struct iatt){ .gfid = request->in->link.inode->gfid });
    else if (!footprint->removes)
        creation_plan(request, parent, name);
    else if (name_find(request, parent, name, &stat) != -ENOLINK)
        removal_add(request, parent, name, &stat);
}

static bool is_refusal(int ret)
{
    return ret == -EEXIST || ret == -ENOENT || ret == -ENOTEMPTY || ret == -EBUSY ||
           ret == -EREMCHG || ret == -EISDIR || ret == -ENOTDIR || ret == -ESTALE ||
           ret == -FOP_DECLINED;
}

/* CREATE and PUT may have opened, and emptied, a file that was there. A reader may still have the
 * old data of a file that geo-replication creates again. */
static void creation_settle(struct request *request)
{
    struct journal_record *added = &request->records[0];
    const struct iatt *stat = fop_reply_stat(request->op, request->reply);
    const bool is_new = stat && gfid_equal(&stat->gfid, &added->gfid);
    const bool reuses_gfid = dict_get(*fop_args_xdata(request->op, request->in),
                                      SHARD_REUSES_GFID_KEY);

    request->count = 1;
    if (stat)
        added->gfid = stat->gfid;
    if (!is_new)
        added->flags = (added->flags & ~(unsigned)JOURNAL_IS_NEW) | JOURNAL_IS_UNSURE;
    if (stat && (request->op == FOP_PUT || reuses_gfid || (!is_new && request->op == FOP_CREATE)))
        request->records[request->count++] = (struct journal_record){ .kind = JOURNAL_DATA,
                                                                      .gfid = stat->gfid,
                                                                      .extents.is_all = true };
}

static int names_record(struct request *request, const struct footprint *footprint)
{
    for (unsigned i = 0; i < footprint->name_count; i++)
        if (!footprint->parent[i] || !footprint->name[i] || !*footprint->name[i])
            return request_run(request);
    names_plan(request, footprint);
    if (request->count == 0)
        return request_run(request);
    struct interval *interval = interval_enter(request->log, request->records, request->count);
    int ret = request_run(request);
    for (unsigned i = 0; ret >= 0 && i < request->count; i++)
        if (!gfid_is_null(&request->records[i].gfid))
            request->records[i].flags &= ~(unsigned)JOURNAL_IS_UNSURE;
    if (ret >= 0 && (request->records[0].flags & JOURNAL_IS_NEW))
        creation_settle(request);
    if (ret >= 0 && request->unlinked)
        removal_settle(request);
    interval_leave(request->log, interval, request->records, is_refusal(ret) ? 0 : request->count);
    return ret;
}

static void accept_hop(void *store)
{
    journal_store_accept(store);
}

/* Until it has a vote, other bricks acknowledge changes that it may never see. When it is accepted,
 * no record can say which of their changes are taken back. */
static int standing_record(const struct request *request)
{
    const struct journal_record record = { .kind = JOURNAL_ATTRIBUTES,
                                           .flags = JOURNAL_WAS_UNFILLED,
                                           .gfid = gfid_root };

    if (dict_get(request->in->ipc.xdata, STANDING_ACCEPTED_KEY)) {
        FLOCK(&request->log->storing);
        hop(pool_default(), accept_hop, &request->log->store);
    }
    if (census_is_filled(census_of(request->log->xl)))
        return request_run(request);
    struct interval *interval = interval_enter(request->log, &record, 1);
    const int ret = request_run(request);
    interval_leave(request->log, interval, &record, 1);
    return ret;
}

/* No reader has seen this brick's files, and the other journals have what self-heal copies. */
static bool is_filling(const struct changelog *log, const struct call *call)
{
    return call->pid == PID_SELF_HEAL && !census_is_filled(census_of(log->xl));
}

int changelog_record(struct changelog *log, struct call *call, enum fop op, const void *args,
                     void *reply)
{
    struct footprint footprint;
    const bool sets_standing = op == FOP_IPC && ((const struct ipc_args *)args)->op == STANDING_SET;

    if (!sets_standing && !footprint_of(op, args, &footprint))
        return fop_call(first_child(log->xl), call, op, args, reply);
    struct request request = { .log = log, .call = call, .op = op, .in = args, .reply = reply };
    if (sets_standing)
        return standing_record(&request);
    const bool removes = op == FOP_UNLINK || op == FOP_RMDIR || op == FOP_RENAME;
    if (!removes && is_filling(log, call))
        return request_run(&request);
    if (!footprint.name_count)
        return inode_record(&request, &footprint.gfid);
    log->removals_begun += removes;
    const int ret = names_record(&request, &footprint);
    log->removals_ended += removes;
    return ret;
}
