/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/compat/block_cuts.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#include "core/guards.h"
#include "fop/cluster_keys.h"
#include "fop/fop_codec.h"
#include "fop/fragments.h"
#include "fop/shard_names.h"
#include "xlators/protocol/server/compat/block_copy.h"
#include "xlators/protocol/server/session.h"

#define EXPIRY_NS (600 * NS_PER_S) /* of an entry whose next request has not come */

enum phase {
    NO_CUT,
    CUT,               /* until the client changes the size */
    REPLICA_RESTORED,  /* until it releases its metadata lock */
    FRAGMENT_RESTORED, /* it takes the block for empty until it releases its lock */
};

struct block_cut {
    LIST_ENTRY(block_cut) link;
    gfid_t gfid;
    enum phase phase;
    uint64_t until_ns;
    bool had_data;
    struct block_copy *copy; /* in CUT, if the file was larger */
    uint64_t fragment_size;  /* trusted.ec.size before the cut */
};

struct blame { /* big-endian */
    uint32_t data, metadata, entry;
};

struct request {
    struct session *session;
    struct call *call;
    enum fop op;
    const union fop_args *in;
    union fop_reply *out;
    struct inode *inode;
};

/* --- the list --- */

static void block_cut_free(struct block_cut *cut)
{
    if (cut)
        block_copy_free(cut->copy);
    free(cut);
}
AUTO_DEFINE(block_cut, block_cut_free)

void block_cuts_init(struct block_cuts *cuts)
{
    pthread_mutex_init(&cuts->mutex, NULL);
    LIST_INIT(&cuts->list);
}

void block_cuts_fini(struct block_cuts *cuts)
{
    for (struct block_cut *cut; (cut = LIST_FIRST(&cuts->list));) {
        LIST_REMOVE(cut, link);
        block_cut_free(cut);
    }
}

static struct block_cut *find_locked(const struct request *request)
{
    struct block_cut *cut = LIST_FIRST(&request->session->cuts.list);

    for (struct block_cut *next; cut; cut = next) {
        next = LIST_NEXT(cut, link);
        if (cut->phase != FRAGMENT_RESTORED && env_now_ns() > cut->until_ns) {
            LIST_REMOVE(cut, link);
            block_cut_free(cut);
        } else if (gfid_equal(&cut->gfid, &request->inode->gfid)) {
            break;
        }
    }
    return cut;
}

static enum phase phase_of(const struct request *request)
{
    HOLD(&request->session->cuts.mutex);
    const struct block_cut *cut = find_locked(request);

    return cut ? cut->phase : NO_CUT;
}

static struct block_cut *take(const struct request *request)
{
    HOLD(&request->session->cuts.mutex);
    struct block_cut *cut = find_locked(request);

    if (cut)
        LIST_REMOVE(cut, link);
    return cut;
}

static void put(const struct request *request, struct block_cut *cut, enum phase phase)
{
    block_cut_free(take(request));
    cut->gfid = request->inode->gfid;
    cut->phase = phase;
    cut->until_ns = env_now_ns() + EXPIRY_NS;
    HOLD(&request->session->cuts.mutex);
    LIST_INSERT_HEAD(&request->session->cuts.list, cut, link);
}

/* --- the stored file --- */

struct stored {
    struct iatt stat;
    uint64_t size, block_size; /* 0 unless it is a first block */
    uint64_t fragment_size;
    bool is_replica, is_fragment;
    struct dict *xattrs;
};

static void stored_fini(struct stored *stored)
{
    dict_unref(stored->xattrs);
}
#define STORED __attribute__((cleanup(stored_fini))) struct stored

static int stored_read(const struct request *request, struct stored *ret_stored)
{
    struct stat_reply reply = { 0 };
    uint64_t words[SHARD_WORDS];

    const int ret = tracker_storage_stat(request->session, request->inode, "trusted.*", &reply);
    *ret_stored = (struct stored){
        .stat = reply.stat,
        .is_replica = dict_get(reply.xdata, MARKS_DIRTY_XATTR),
        .is_fragment = dict_get(reply.xdata, FRAGMENT_CONFIG_XATTR),
    };
    if (words_get(reply.xdata, SHARD_FILE_SIZE_KEY, words, sizeof(words)) == 0 &&
        words_get(reply.xdata, SHARD_BLOCK_SIZE_KEY, &ret_stored->block_size, sizeof(uint64_t)) ==
            0)
        ret_stored->size = words[SHARD_WORD_SIZE];
    words_get(reply.xdata, FRAGMENT_SIZE_XATTR, &ret_stored->fragment_size, sizeof(uint64_t));
    ret_stored->xattrs = TAKE(reply.xdata);
    stat_reply_fini(&reply);
    return MIN(ret, 0);
}

/* 1, 0 or an error. */
static int is_later_block(const struct request *request)
{
    struct stat_reply reply = { 0 };
    const int ret = tracker_storage_stat(request->session, request->inode, SHARD_IS_BLOCK_KEY,
                                         &reply);
    const bool is_block = dict_get(reply.xdata, SHARD_IS_BLOCK_KEY);

    stat_reply_fini(&reply);
    return ret < 0 ? ret : is_block;
}

/* --- requests --- */

static int pass_on(const struct request *request, const void *args)
{
    return stage_next(STAGE_BLOCK_CUTS, request->session, request->call, request->op, args,
                      request->out);
}

static int refuse(const struct request *request)
{
    char gfid[UUID_TEXT_SIZE];

    guards_count(GUARD_OLDER_CLIENT);
    log_error(request->session->server, -EOPNOTSUPP,
              "GlusterFS client %s cannot truncate a file to 0 or to a multiple of the block size "
              "here (gfid %s). Repeat that on a mount of this release",
              request->session->client->address, gfid_format(&request->inode->gfid, gfid));
    return -EOPNOTSUPP;
}

static int empty_first_block(const struct request *request, const struct stored *stored)
{
    AUTO(block_cut) cut = calloc(1, sizeof(*cut));

    if (!cut)
        return -ENOMEM;
    cut->had_data = stored->stat.size > 0;
    cut->fragment_size = stored->fragment_size;
    const bool may_be_mistake = cut->had_data && stored->size > stored->block_size;
    if (may_be_mistake)
        cut->copy = block_copy_take(request->session, request->call, request->inode,
                                    stored->stat.size);
    if (may_be_mistake && !cut->copy)
        return refuse(request);
    const int ret = pass_on(request, request->in);
    if (ret >= 0 && (cut->had_data || phase_of(request) != CUT)) /* else it is a repetition */
        put(request, TAKE(cut), CUT);
    return ret;
}

static int empty(const struct request *request)
{
    STORED stored = { 0 };
    int ret = stored_read(request, &stored);

    if (ret < 0)
        return ret;
    if (stored.block_size > 0)
        return empty_first_block(request, &stored);
    if (stored.stat.size == 0)
        return pass_on(request, request->in);
    ret = is_later_block(request);
    if (ret <= 0)
        return ret ?: pass_on(request, request->in);
    if (stored.is_fragment)
        return refuse(request);
    request->out->truncate.prestat = request->out->truncate.poststat = stored.stat;
    return 0;
}

/* The client may already have stored the size of its empty block. */
static int fragment_size_restore(const struct request *request, struct call *call, uint64_t size)
{
    AUTO(dict) delta = NULL;
    struct xattrop_reply reply = { 0 };
    int ret = words_put(&delta, FRAGMENT_SIZE_XATTR, &size, sizeof(size));

    if (ret == 0)
        ret = stage_next(STAGE_BLOCK_CUTS, request->session, call, FOP_XATTROP,
                         &(struct xattrop_args){ request->inode, XATTROP_ADD_64, delta, NULL },
                         &reply);
    xattrop_reply_fini(&reply);
    return MIN(ret, 0);
}

/* The caller's permission was checked for the cut. */
static int restore(const struct request *request, const struct block_cut *cut,
                   const struct stored *stored)
{
    struct call root = { .client = request->call->client, .pid = PID_SELF_HEAL };
    char gfid[UUID_TEXT_SIZE];
    int ret = !cut->copy ? -ENOMEM : stored->stat.size > 0 ? -EBUSY : 0;

    if (ret == 0)
        ret = block_copy_restore(cut->copy, request->session, &root, request->inode);
    if (ret == 0 && stored->is_fragment && stored->fragment_size == 0)
        ret = fragment_size_restore(request, &root, cut->fragment_size);
    if (ret < 0)
        log_error(request->session->server, ret,
                  "GlusterFS client %s has emptied the first block of gfid %s by mistake, and it "
                  "cannot be restored",
                  request->session->client->address, gfid_format(&request->inode->gfid, gfid));
    return ret < 0 ? -EIO : 0;
}

static bool is_blame(const char *key, const struct dict_value *value)
{
    return strncmp(key, MARKS_PREFIX, strlen(MARKS_PREFIX)) == 0 && value->data &&
           value->bytes == sizeof(struct blame) && strcmp(key, MARKS_DIRTY_XATTR) != 0;
}

/* Puts a count for data into `deltas` for each replica that `marks` blame for metadata only. */
static int blame_for_data(const struct dict *marks, bool keeps_counts, struct dict *deltas)
{
    const struct dict_value *value;
    const char *key;
    int ret = 0;

    for (uint32_t i = 0; ret == 0 && (key = dict_at(marks, i, &value)); i++) {
        struct blame blame = { 0 };
        if (is_blame(key, value))
            memcpy(&blame, value->data, sizeof(blame));
        if (blame.data != 0 || (int32_t)be32toh(blame.metadata) <= 0)
            continue;
        blame = keeps_counts ? blame : (struct blame){ 0 };
        blame.data = htobe32(1);
        ret = dict_set_bytes(deltas, key, &blame, sizeof(blame));
    }
    return ret;
}

/* A replica with an outdated size cannot tell whether to restore its block. */
static int blame_outdated_replicas(const struct request *request, const struct dict *marks)
{
    struct call root = { .client = request->call->client, .pid = PID_SELF_HEAL };
    AUTO(dict) deltas = dict_new();
    const struct xattrop_args args = { .inode = request->inode, .dict = deltas };
    struct xattrop_reply reply = { 0 };

    int ret = deltas ? blame_for_data(marks, false, deltas) : -ENOMEM;
    if (ret == 0 && dict_count(deltas) > 0)
        ret = stage_next(STAGE_BLOCK_CUTS, request->session, &root, FOP_XATTROP, &args, &reply);
    xattrop_reply_fini(&reply);
    return MIN(ret, 0);
}

/* Before the size falls by so many bytes. More than a block remains if the client's size was
 * outdated; then the data is kept too. */
static int review_cut(const struct request *request, uint64_t bytes)
{
    AUTO(block_cut) cut = take(request);
    STORED stored = { 0 };
    int ret = stored_read(request, &stored);

    if (ret == 0 && stored.is_replica)
        ret = blame_outdated_replicas(request, stored.xattrs);
    if (ret < 0 || !cut || !cut->had_data || stored.size < bytes ||
        stored.size - bytes < stored.block_size)
        return ret;
    ret = restore(request, cut, &stored);
    block_copy_free(TAKE(cut->copy));
    if (ret < 0)
        return ret;
    if (stored.is_fragment || stored.is_replica)
        put(request, TAKE(cut), stored.is_fragment ? FRAGMENT_RESTORED : REPLICA_RESTORED);
    return stored.is_fragment ? refuse(request) : 0;
}

/* A replica that has missed the change of the size has not restored its block. */
static int blame_data_too(const struct request *request, const struct dict *deltas)
{
    AUTO(dict) raised = dict_copy(deltas);
    const int ret = raised ? blame_for_data(deltas, true, raised) : -ENOMEM;

    if (ret < 0)
        return ret;
    struct xattrop_args args = request->in->xattrop;
    args.dict = raised;
    return pass_on(request, &args);
}

static int pass_on_emptied(const struct request *request)
{
    AUTO(dict) xdata = dict_copy(*fop_args_xdata(request->op, request->in));
    union fop_args args;

    if (!xdata || dict_set_int(xdata, SHARD_EMPTIED_KEY, 1) < 0)
        return -ENOMEM;
    memcpy(&args, request->in, fop_info[request->op].args_size);
    *fop_args_xdata(request->op, &args) = xdata;
    return pass_on(request, &args);
}

static int change_xattrs(const struct request *request, enum phase phase, uint32_t type,
                         const struct dict *deltas)
{
    int64_t words[SHARD_WORDS], fragment_delta;

    if (phase == NO_CUT)
        return pass_on(request, request->in);
    /* Those that are absent are read as 0. */
    words_get(type == XATTROP_ADD_64 ? deltas : NULL, SHARD_FILE_SIZE_KEY, words, sizeof(words));
    words_get(deltas, FRAGMENT_SIZE_XATTR, &fragment_delta, sizeof(fragment_delta));
    if (phase == CUT && words[SHARD_WORD_SIZE] != 0)
        return review_cut(request, -(uint64_t)words[SHARD_WORD_SIZE]) ?: pass_on_emptied(request);
    if (phase == REPLICA_RESTORED && request->op == FOP_XATTROP)
        return blame_data_too(request, deltas);
    if (phase == FRAGMENT_RESTORED && (fragment_delta != 0 || words[SHARD_WORD_SIZE] != 0))
        return refuse(request);
    return pass_on(request, request->in);
}

/* GlusterFS's disperse locks in a domain that is its translator's name. Nothing else in the request
 * tells that lock from others. */
static bool is_disperse_domain(const char *domain)
{
    return strstr(domain, "-disperse-") && !strchr(domain, ':');
}

static void before_unlock(const struct request *request, enum phase phase, const struct lock *lock,
                          const char *domain)
{
    if (lock->type != RANGE_UNLOCK || !domain)
        return;
    if ((phase == REPLICA_RESTORED && lock->start == METADATA_LOCK_START) ||
        (phase == FRAGMENT_RESTORED && is_disperse_domain(domain)))
        block_cut_free(take(request));
}

int block_cuts_stage(struct session *session, struct call *call, enum fop op, const void *args,
                     void *reply)
{
    const union fop_args *in = args;

    if (tracker_is_upkeep(call) || !fop_subject(op, args))
        return stage_next(STAGE_BLOCK_CUTS, session, call, op, args, reply);
    const struct request request = { session, call, op, in, reply, fop_subject(op, args) };
    const enum phase phase = phase_of(&request);
    if (phase == FRAGMENT_RESTORED && (op == FOP_READV || fop_info[op].modifies == MODIFIES_DATA))
        return refuse(&request);
    switch (op) {
    case FOP_TRUNCATE:
        return in->truncate.offset == 0 ? empty(&request) : pass_on(&request, args);
    case FOP_XATTROP:
        return change_xattrs(&request, phase, in->xattrop.op, in->xattrop.dict);
    case FOP_FXATTROP:
        return change_xattrs(&request, phase, in->fxattrop.op, in->fxattrop.dict);
    case FOP_INODELK:
        before_unlock(&request, phase, &in->inodelk.lock, in->inodelk.domain);
        return pass_on(&request, args);
    case FOP_FINODELK:
        before_unlock(&request, phase, &in->finodelk.lock, in->finodelk.domain);
        return pass_on(&request, args);
    default:
        return pass_on(&request, args);
    }
}
