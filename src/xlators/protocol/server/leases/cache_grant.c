/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A change is applied first, then put on the clock, then recalled. A concurrent read is either
 * granted before the change is on the clock, and so recalled, or refused by the clock. */
#include "xlators/protocol/server/leases/cache_grant.h"

#include <fcntl.h>

#include "fop/call_victim.h"
#include "fop/cluster_keys.h"
#include "fop/fop_codec.h"
#include "graph/footprint.h"
#include "graph/leases/lease_table.h"
#include "xlators/protocol/server/session.h"

enum {
    XATTROP_ADD = 0 /* of 32-bit words */
};

struct moment { /* when a request began */
    uint64_t clock, access_clock, write_leases_ended;
};

/* The names of an entry operation in flight. No other may change them, so the inode that it is
 * about to remove stays the same. */
struct name_claim {
    LIST_ENTRY(name_claim) link;
    const struct footprint *footprint;
    bool is_blind; /* its victim is not known, because there was no holder */
    gfid_t victim;
    struct session *session;
    struct call_victim hook;
};

static struct moment moment_now(struct cache_holders *holders)
{
    HOLD(&holders->mutex);
    return (struct moment){ holders->clock.now, holders->access_clock.now,
                            lease_table_writers_ended() };
}

/* Without memory the client takes nothing as granted. */
static struct dict *reply_xdata(enum fop op, void *reply)
{
    struct dict **xdata = fop_reply_xdata(op, reply);

    if (!*xdata)
        *xdata = dict_new();
    return *xdata;
}

static void put_grants(enum fop op, void *reply, const uint8_t *grants, uint32_t count)
{
    struct dict *xdata = reply_xdata(op, reply);

    if (xdata)
        (void)dict_set_bytes(xdata, CACHE_GRANT_KEY, grants, count);
}

/* --- grants ----------------------------------------------------------------------------------- */

static bool may_grant_locked(const struct session *session)
{
    return session->cache && (session->cache->flags & CACHE_GRANTS);
}

/* Writes on a leased descriptor do not pass through the brick. */
static bool may_have_unseen_writer(const struct iatt *stat, const struct moment *began)
{
    const struct lease_filter writers = { .gfid = &stat->gfid, .rights = BYPASS_WRITE };

    return S_ISREG(stat->mode) && (lease_table_count(&writers) > 0 ||
                                   lease_table_writers_ended() != began->write_leases_ended);
}

/* Returns the length of the grants with the stamp, if the inode gets one. stat may be NULL. */
static uint32_t add_stamp_locked(struct session *session, const struct iatt *stat,
                                 const struct moment *began, uint8_t *grants, uint32_t count)
{
    if (!stat || !S_ISREG(stat->mode) || !may_grant_locked(session) ||
        !session->cache->has_kernel || may_have_unseen_writer(stat, began))
        return count;
    const struct content_stamp stamp = content_stamp_locked(session, &stat->gfid);
    content_stamp_write(&stamp, grants + STAMP_WIRE_OFFSET);
    return STAMP_WIRE_OFFSET + STAMP_WIRE_BYTES;
}

static enum cache_grant grant_inode_locked(struct session *session, const struct iatt *stat,
                                           const struct moment *began)
{
    struct cache_holders *holders = cache_holders_of(session);

    if (cache_holder_is_denied_locked(session, &stat->gfid, false, true))
        return CACHE_WITHHELD;
    if (gfid_is_null(&stat->gfid) || stat->nlink == 0 || holders->blind_changes ||
        !change_clock_is_quiet(&holders->clock, cache_inode_lease(&stat->gfid), began->clock))
        return CACHE_NOT_GRANTED;
    if (may_have_unseen_writer(stat, began))
        return CACHE_NOT_GRANTED;
    cache_holder_grant_locked(session->cache, &stat->gfid, false);
    new_inode_note_grant(&holders->new_inodes, &stat->gfid, session->cache);
    return CACHE_GRANTED;
}

/* The other clock tells whether the directory is being removed just now. */
static bool grant_access_locked(struct session *session, const struct iatt *stat,
                                const struct dict *request, const struct moment *began)
{
    struct cache_holders *holders = cache_holders_of(session);
    const uint32_t key = cache_inode_lease(&stat->gfid);
    int64_t wish = 0;

    if (!S_ISDIR(stat->mode) || dict_get_int(request, CACHE_GRANT_KEY, &wish) < 0 ||
        wish != CACHE_TAKES_ACCESS || gfid_is_null(&stat->gfid) || stat->nlink == 0 ||
        holders->blind_changes || holders->clock.all_changed > began->clock ||
        !change_clock_is_quiet(&holders->clock, key, holders->clock.now) ||
        !change_clock_is_quiet(&holders->access_clock, key, began->access_clock))
        return false;
    cache_holder_grant_access_locked(session->cache, &stat->gfid);
    new_inode_note_grant(&holders->new_inodes, &stat->gfid, session->cache);
    return true;
}

static enum cache_grant grant_name_locked(struct session *session, const gfid_t *dir,
                                          const char *name, const struct moment *began)
{
    if (cache_holder_is_denied_locked(session, dir, true, true))
        return CACHE_WITHHELD;
    if (!change_clock_is_quiet(&cache_holders_of(session)->clock, cache_name_hash(dir, name),
                               began->clock))
        return CACHE_NOT_GRANTED;
    cache_holder_grant_locked(session->cache, dir, true);
    return CACHE_GRANTED;
}

static void grant_listing(struct session *session, const struct readdirp_args *in,
                          struct readdirp_reply *out, const struct moment *began)
{
    AUTO_FREE uint8_t *grants = malloc(1 + out->entries.count);
    uint32_t count = 0;

    HOLD(&cache_holders_of(session)->mutex);
    if (!grants || !may_grant_locked(session))
        return;
    grants[count++] = grant_name_locked(session, &in->fd->inode->gfid, "", began);
    for (const struct dirent_entry *entry = out->entries.first; entry; entry = entry->next)
        grants[count++] = grant_inode_locked(session, entry->stat, began);
    put_grants(FOP_READDIRP, out, grants, count);
}

static void grant_stat(struct session *session, enum fop op, const void *args, void *reply, int ret,
                       const struct moment *began)
{
    const struct lookup_args *lookup = args;
    const struct iatt *stat = ret >= 0 ? fop_reply_stat(op, reply) : NULL;
    uint8_t grants[STAMP_WIRE_OFFSET + STAMP_WIRE_BYTES] = { 0 };

    HOLD(&cache_holders_of(session)->mutex);
    if (!may_grant_locked(session))
        return;
    if (op == FOP_LOOKUP && lookup->name[0])
        grants[0] = grant_name_locked(session, &lookup->parent->gfid, lookup->name, began);
    if (stat)
        grants[1] = grant_inode_locked(session, stat, began);
    if (stat && grants[1] != CACHE_GRANTED &&
        grant_access_locked(session, stat, *fop_args_xdata(op, args), began))
        grants[1] = CACHE_ACCESS;
    put_grants(op, reply, grants, add_stamp_locked(session, stat, began, grants, 2));
}

static int read_leased(struct session *session, struct call *call, enum fop op, const void *args,
                       void *reply)
{
    struct moment began = moment_now(cache_holders_of(session));
    int ret = stage_next(STAGE_CACHE_GRANT, session, call, op, args, reply);

    if (op == FOP_READDIRP && ret >= 0)
        grant_listing(session, args, reply, &began);
    else if (op != FOP_READDIRP && (ret >= 0 || ret == -ENOENT))
        grant_stat(session, op, args, reply, ret, &began);
    return ret;
}

/* --- changes of names ------------------------------------------------------------------------- */

static bool share_a_name(const struct footprint *a, const struct footprint *b)
{
    for (unsigned i = 0; i < a->name_count; i++)
        for (unsigned j = 0; j < b->name_count; j++)
            if (a->parent[i] == b->parent[j] && strcmp(a->name[i], b->name[j]) == 0)
                return true;
    return false;
}

static bool is_claimed_locked(const struct cache_holders *holders,
                              const struct footprint *footprint)
{
    for (struct name_claim *one = LIST_FIRST(&holders->claims); one; one = LIST_NEXT(one, link))
        if (share_a_name(one->footprint, footprint))
            return true;
    return false;
}

static void claim_names(struct cache_holders *holders, const struct call *call,
                        struct name_claim *claim)
{
    HOLD(&holders->mutex);
    while (is_claimed_locked(holders, claim->footprint)) {
        call_step_aside(call);
        fcond_wait(&holders->claim_ended, &holders->mutex, "change of the same name");
    }
    LIST_INSERT_HEAD(&holders->claims, claim, link);
    claim->is_blind = claim->footprint->removes && LIST_EMPTY(&holders->list);
    holders->blind_changes += claim->is_blind;
}

/* From here until the claim ends, the clock refuses new leases on the victim. */
static bool is_victim_unleased(struct call_victim *hook, const gfid_t *gfid, uint64_t size)
{
    struct name_claim *claim = container_of(hook, struct name_claim, hook);
    struct cache_holders *holders = cache_holders_of(claim->session);

    (void)size;
    HOLD(&holders->mutex);
    if (!gfid_is_null(&claim->victim))
        change_clock_end(&holders->clock, cache_inode_lease(&claim->victim));
    claim->victim = *gfid;
    change_clock_begin(&holders->clock, cache_inode_lease(gfid));
    return !cache_holders_have_inode_locked(claim->session, gfid);
}

/* The recall precedes the removal, because a holder may have to open the file while it exists. */
static int remove_recalled(struct name_claim *claim, struct call *call, enum fop op,
                           const void *args, void *reply)
{
    const struct footprint *footprint = claim->footprint;
    const unsigned last = footprint->name_count - 1;

    claim->hook = (struct call_victim){ &footprint->parent[last]->gfid, footprint->name[last],
                                        is_victim_unleased };
    call->victim = &claim->hook;
    const int ret = stage_next(STAGE_CACHE_GRANT, claim->session, call, op, args, reply);
    call->victim = NULL;
    if (ret != -FOP_DECLINED)
        return ret;
    assert(!gfid_is_null(&claim->victim));
    fop_reply_fini(op, reply);
    cache_holders_recall_inode(claim->session, call, &claim->victim);
    return stage_next(STAGE_CACHE_GRANT, claim->session, call, op, args, reply);
}

/* Whether the operation is to make an inode in a bucket that another client has leased. Heal,
 * migration and MKNOD may give a name to an inode that exists. */
static bool expect_new(const struct name_claim *claim, const struct call *call, enum fop op,
                       const void *args, gfid_t *ret_gfid)
{
    struct cache_holders *holders = cache_holders_of(claim->session);

    if ((op != FOP_CREATE && op != FOP_MKDIR && op != FOP_SYMLINK) || call->pid < 0 ||
        dict_get_gfid(*fop_args_xdata(op, args), "gfid-req", ret_gfid) < 0)
        return false;
    HOLD(&holders->mutex);
    if (!cache_holders_have_inode_locked(claim->session, ret_gfid))
        return false;
    new_inode_expect(&holders->new_inodes, ret_gfid, claim->session->cache, claim);
    return true;
}

/* Only O_EXCL proves that a file is new: a resent CREATE opens the one that it has made before. */
static int apply_noting_new(struct name_claim *claim, struct call *call, enum fop op,
                            const void *args, void *reply)
{
    struct cache_holders *holders = cache_holders_of(claim->session);
    union fop_args in;
    gfid_t gfid;

    if (!expect_new(claim, call, op, args, &gfid))
        return stage_next(STAGE_CACHE_GRANT, claim->session, call, op, args, reply);
    memcpy(&in, args, fop_info[op].args_size);
    const bool may_open = op == FOP_CREATE && !(in.create.flags & O_EXCL);
    if (may_open)
        in.create.flags |= O_EXCL;
    const int ret = stage_next(STAGE_CACHE_GRANT, claim->session, call, op, &in, reply);
    if (ret == -EEXIST && may_open) {
        fop_reply_fini(op, reply);
        return stage_next(STAGE_CACHE_GRANT, claim->session, call, op, args, reply);
    }
    HOLD(&holders->mutex);
    if (ret >= 0 && gfid_equal(&fop_reply_stat(op, reply)->gfid, &gfid))
        new_inode_confirm(&holders->new_inodes, &gfid, claim);
    return ret;
}

/* The client's kernel moves an entry to another directory together with its timeout, so that
 * directory's lease is never withheld. */
static enum cache_grant grant_parents_locked(struct session *session,
                                             const struct footprint *footprint)
{
    if (footprint->parent[0] == footprint->parent[footprint->name_count - 1] &&
        cache_holder_is_denied_locked(session, &footprint->parent[0]->gfid, true, false))
        return CACHE_WITHHELD;
    for (unsigned i = 0; i < footprint->name_count; i++)
        cache_holder_grant_locked(session->cache, &footprint->parent[i]->gfid, true);
    return CACHE_GRANTED;
}

static void grant_changed_locked(struct session *session, const struct name_claim *claim,
                                 enum fop op, void *reply, const struct moment *began)
{
    const struct footprint *footprint = claim->footprint;
    const struct iatt *stat = fop_reply_stat(op, reply);
    uint8_t grants[STAMP_WIRE_OFFSET + STAMP_WIRE_BYTES] = { 0 };

    if (!session->cache)
        return;
    grants[0] = grant_parents_locked(session, footprint);
    if (stat && may_grant_locked(session))
        grants[1] = grant_inode_locked(session, stat, began);
    if (op == FOP_MKDIR && grants[1] == CACHE_GRANTED)
        grants[2] = grant_name_locked(session, &stat->gfid, "", began);
    put_grants(op, reply, grants, add_stamp_locked(session, stat, began, grants, 3));
    /* The client drops its whole cache if a removal comes without this key. */
    if (footprint->removes && !claim->is_blind && reply_xdata(op, reply))
        (void)dict_set_gfid(reply_xdata(op, reply), CACHE_VICTIM_KEY, &claim->victim);
}

static void add_change(struct cache_recall *changes, enum cache_change_kind kind,
                       const gfid_t *gfid, const char *name)
{
    assert(changes->count < CACHE_CHANGES_MAX);
    /* Of inodes, only times, sizes and link counts change. The victim has been recalled. */
    changes->change[changes->count++] = (struct cache_change){ kind, *gfid, name,
                                                               kind != CHANGE_NAME_REMOVED };
}

static void list_changes(const struct name_claim *claim, const struct iatt *stat,
                         struct cache_recall *changes)
{
    const struct footprint *footprint = claim->footprint;

    for (unsigned i = 0; i < footprint->name_count; i++) {
        const gfid_t *parent = &footprint->parent[i]->gfid;
        add_change(changes, footprint->removes ? CHANGE_NAME_REMOVED : CHANGE_NAME_ADDED, parent,
                   footprint->name[i]);
        if (i == 0 || footprint->parent[i] != footprint->parent[0])
            add_change(changes, CHANGE_INODE, parent, NULL);
    }
    if (stat && !gfid_is_null(&stat->gfid))
        add_change(changes, CHANGE_INODE, &stat->gfid, NULL);
}

static void unclaim_locked(struct cache_holders *holders, struct name_claim *claim)
{
    LIST_REMOVE(claim, link);
    fcond_wake_all(&holders->claim_ended);
    holders->blind_changes -= claim->is_blind;
    if (claim->is_blind)
        change_clock_tick_all(&holders->clock);
    if (gfid_is_null(&claim->victim))
        return;
    change_clock_end(&holders->clock, cache_inode_lease(&claim->victim));
    change_clock_tick(&holders->access_clock, cache_inode_lease(&claim->victim));
}

/* Errors that a brick finds before it changes anything. */
static bool has_changed_nothing(int ret)
{
    return ret == -EEXIST || ret == -ENOENT || ret == -ENOTEMPTY || ret == -EACCES ||
           ret == -EPERM || ret == -EROFS || ret == -EISDIR || ret == -ENOTDIR || ret == -EREMCHG;
}

/* Also with its own gfid: a resent CREATE opens the file, which others may have written since. */
static bool may_have_truncated(const struct create_args *in)
{
    return (in->flags & (O_TRUNC | O_EXCL)) == O_TRUNC;
}

static int change_names(struct session *session, struct call *call, enum fop op, const void *args,
                        void *reply, const struct footprint *footprint)
{
    struct cache_holders *holders = cache_holders_of(session);
    struct name_claim claim = { .footprint = footprint, .session = session };
    struct cache_recall changes = { 0 };

    claim_names(holders, call, &claim);
    struct moment began = moment_now(holders);
    int ret = footprint->removes && !claim.is_blind
                  ? remove_recalled(&claim, call, op, args, reply)
                  : apply_noting_new(&claim, call, op, args, reply);
    if (ret >= 0 && op == FOP_CREATE && may_have_truncated(args))
        content_note_rewrite(session, call, &fop_reply_stat(op, reply)->gfid);
    if (!has_changed_nothing(ret))
        list_changes(&claim, fop_reply_stat(op, reply), &changes);
    {
        HOLD(&holders->mutex);
        if (ret >= 0)
            grant_changed_locked(session, &claim, op, reply, &began);
        for (uint32_t i = 0; i < changes.count; i++)
            cache_change_tick(&holders->clock, &changes.change[i]);
        unclaim_locked(holders, &claim);
    }
    cache_holders_recall(session, call, &changes);
    return ret;
}

/* --- requests --------------------------------------------------------------------------------- */

static bool asks_for_leases(enum fop op, const void *args)
{
    return (op == FOP_LOOKUP || op == FOP_STAT || op == FOP_FSTAT || op == FOP_READDIRP) &&
           dict_get(*fop_args_xdata(op, args), CACHE_GRANT_KEY);
}

/* Only the translator that serves the request knows what it changes. */
static int serve_ipc(struct session *session, struct call *call, const struct ipc_args *in,
                     struct ipc_reply *out)
{
    const int ret = stage_next(STAGE_CACHE_GRANT, session, call, FOP_IPC, in, out);
    gfid_t gfid;

    if (out->xdata && dict_get_gfid(out->xdata, CACHE_CHANGED_KEY, &gfid) == 0) {
        dict_remove(out->xdata, CACHE_CHANGED_KEY);
        content_note_rewrite(session, NULL, &gfid);
        cache_holders_recall_inode(session, call, &gfid);
    }
    return ret;
}

/* Whether it only reads replicate's marks, or begins or ends a burst of changes of names. */
static bool marks_only_names(const struct xattrop_args *in)
{
    static const uint8_t zeros[3 * sizeof(uint32_t)]; /* for data, metadata and names */
    const struct dict_value *value;
    const char *key;

    if (in->op != XATTROP_ADD)
        return false;
    for (uint32_t i = 0; (key = dict_at(in->dict, i, &value)); i++) {
        const size_t free_bytes = strcmp(key, MARKS_DIRTY_XATTR) == 0 ? sizeof(uint32_t) : 0;
        if (strncmp(key, MARKS_PREFIX, strlen(MARKS_PREFIX)) != 0 || !value->data ||
            value->bytes != sizeof(zeros) ||
            memcmp(value->data, zeros, sizeof(zeros) - free_bytes) != 0)
            return false;
    }
    return true;
}

int cache_grant_stage(struct session *session, struct call *call, enum fop op, const void *args,
                      void *reply)
{
    struct footprint footprint;

    if (asks_for_leases(op, args))
        return read_leased(session, call, op, args, reply);
    if (!footprint_of(op, args, &footprint))
        return op == FOP_IPC ? serve_ipc(session, call, args, reply)
                             : stage_next(STAGE_CACHE_GRANT, session, call, op, args, reply);
    if (footprint.name_count > 0)
        return change_names(session, call, op, args, reply, &footprint);
    const struct content_change change = content_change_begin(session, call, op, args,
                                                              &footprint.gfid);
    int ret = stage_next(STAGE_CACHE_GRANT, session, call, op, args, reply);
    content_change_end(session, &change, args, reply, ret, &footprint.gfid);
    const struct cache_change recalled = {
        .gfid = footprint.gfid, .spares_weak = op == FOP_XATTROP && marks_only_names(args)
    };
    cache_holders_recall_change(session, call, &recalled);
    return ret;
}
