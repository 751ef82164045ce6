/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/block_cuts.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#include "fop/cluster_keys.h"
#include "fop/fop_codec.h"
#include "fop/fragments.h"
#include "fop/shard_names.h"
#include "xlators/protocol/server/cache_grant.h"
#include "xlators/protocol/server/session.h"

#define SIZE_WAIT_NS (3 * NS_PER_S)    /* of a data lock, for the change of the size */
#define BLAME_WAIT_NS (600 * NS_PER_S) /* a brick that once was a replica gets no unlock */

enum phase {
    NO_CUT,
    REPLICA_POSTPONED,
    REPLICA_CUT,        /* until the client releases its metadata lock */
    FRAGMENT_POSTPONED, /* the client takes the block for empty until it releases its lock */
    FRAGMENT_KEPT,
};

struct block_cut {
    LIST_ENTRY(block_cut) link;
    gfid_t gfid;
    enum phase phase;
    uint64_t begun_ns;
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

void block_cuts_init(struct block_cuts *cuts)
{
    pthread_mutex_init(&cuts->mutex, NULL);
    fcond_init(&cuts->changed);
    LIST_INIT(&cuts->list);
}

void block_cuts_fini(struct block_cuts *cuts)
{
    for (struct block_cut *cut; (cut = LIST_FIRST(&cuts->list));) {
        LIST_REMOVE(cut, link);
        free(cut);
    }
}

static struct block_cut *find_locked(const struct request *request)
{
    struct block_cut *cut = LIST_FIRST(&request->session->cuts.list);

    while (cut && !gfid_equal(&cut->gfid, &request->inode->gfid))
        cut = LIST_NEXT(cut, link);
    return cut;
}

static enum phase phase_of(const struct request *request)
{
    HOLD(&request->session->cuts.mutex);
    const struct block_cut *cut = find_locked(request);

    return cut ? cut->phase : NO_CUT;
}

static void expire_locked(struct block_cuts *cuts)
{
    for (struct block_cut *cut = LIST_FIRST(&cuts->list), *next; cut; cut = next) {
        next = LIST_NEXT(cut, link);
        if (cut->phase == REPLICA_CUT && env_now_ns() > cut->begun_ns + BLAME_WAIT_NS) {
            LIST_REMOVE(cut, link);
            free(cut);
        }
    }
}

static int begin(const struct request *request, enum phase phase)
{
    HOLD(&request->session->cuts.mutex);
    expire_locked(&request->session->cuts);
    struct block_cut *cut = find_locked(request);

    if (!cut) {
        cut = malloc(sizeof(*cut));
        if (!cut)
            return -ENOMEM;
        cut->gfid = request->inode->gfid;
        LIST_INSERT_HEAD(&request->session->cuts.list, cut, link);
    }
    cut->phase = phase;
    cut->begun_ns = env_now_ns();
    fcond_wake_all(&request->session->cuts.changed);
    return 0;
}

static void advance(const struct request *request, enum phase from, enum phase to)
{
    HOLD(&request->session->cuts.mutex);
    struct block_cut *cut = find_locked(request);

    if (!cut || cut->phase != from)
        return;
    cut->phase = to;
    if (to == NO_CUT) {
        LIST_REMOVE(cut, link);
        free(cut);
    }
    fcond_wake_all(&request->session->cuts.changed);
}

/* --- the stored file --- */

struct stored {
    struct iatt stat;
    uint64_t size, block_size; /* 0 unless it is a first block */
    bool is_replica, is_fragment;
};

static int stored_read(const struct request *request, struct stored *ret_stored)
{
    struct stat_reply reply = { 0 };
    uint64_t words[SHARD_WORDS];

    const int ret = fence_storage_stat(request->session, request->inode, "trusted.*", &reply);
    *ret_stored = (struct stored){
        .stat = reply.stat,
        .is_replica = dict_get(reply.xdata, MARKS_DIRTY_XATTR),
        .is_fragment = dict_get(reply.xdata, FRAGMENT_CONFIG_XATTR),
    };
    if (words_get(reply.xdata, SHARD_FILE_SIZE_KEY, words, sizeof(words)) == 0 &&
        words_get(reply.xdata, SHARD_BLOCK_SIZE_KEY, &ret_stored->block_size, sizeof(uint64_t)) ==
            0)
        ret_stored->size = words[SHARD_WORD_SIZE];
    stat_reply_fini(&reply);
    return MIN(ret, 0);
}

/* 1, 0 or an error. */
static int is_later_block(const struct request *request)
{
    struct stat_reply reply = { 0 };
    const int ret = fence_storage_stat(request->session, request->inode, SHARD_IS_BLOCK_KEY,
                                       &reply);
    const bool is_block = dict_get(reply.xdata, SHARD_IS_BLOCK_KEY);

    stat_reply_fini(&reply);
    return ret < 0 ? ret : is_block;
}

/* --- requests --- */

static int pass_on(const struct request *request, const void *args)
{
    return cache_grant_call(request->session, request->call, request->op, args, request->out);
}

static int refuse(const struct request *request)
{
    char gfid[UUID_TEXT_SIZE];

    log_error(request->session->server, -EOPNOTSUPP,
              "a truncate of GlusterFS client %s is refused, because it would empty a block that "
              "may have to remain (gfid %s). Repeat it on a mount of this release",
              request->session->client->address, gfid_format(&request->inode->gfid, gfid));
    return -EOPNOTSUPP;
}

static int skip_truncate(const struct request *request, const struct stored *stored)
{
    request->out->truncate.prestat = request->out->truncate.poststat = stored->stat;
    return 0;
}

/* A truncate to the block size changes nothing that can be read, and passes the usual checks. */
static int postpone(const struct request *request, const struct stored *stored)
{
    struct truncate_args args = request->in->truncate;

    if (stored->is_fragment)
        return begin(request, FRAGMENT_POSTPONED) ?: skip_truncate(request, stored);
    args.offset = stored->block_size;
    const int ret = pass_on(request, &args);
    return ret >= 0 && stored->is_replica ? begin(request, REPLICA_POSTPONED) : ret;
}

static int empty(const struct request *request)
{
    struct stored stored;
    int ret = stored_read(request, &stored);

    if (ret < 0)
        return ret;
    if (stored.stat.size == 0)
        return pass_on(request, request->in);
    if (stored.block_size > 0)
        return stored.size > stored.block_size ? postpone(request, &stored)
                                               : pass_on(request, request->in);
    ret = is_later_block(request);
    if (ret <= 0)
        return ret ?: pass_on(request, request->in);
    return stored.is_fragment ? refuse(request) : skip_truncate(request, &stored);
}

static int cut_first_block(const struct request *request, const struct stored *stored,
                           uint64_t size)
{
    const struct truncate_args args = { .inode = request->inode,
                                        .offset = stored->is_fragment ? 0 : size };
    struct truncate_reply reply = { 0 };

    assert(size < stored->block_size && size < stored->size);
    const int ret = cache_grant_call(request->session, request->call, FOP_TRUNCATE, &args, &reply);
    truncate_reply_fini(&reply);
    return MIN(ret, 0);
}

/* Before the size falls by so many bytes. */
static int finish_cut(const struct request *request, enum phase phase, uint64_t bytes)
{
    struct stored stored;
    int ret = stored_read(request, &stored);

    if (ret < 0 || stored.size == 0)
        return ret;
    const uint64_t size = stored.size - MIN(stored.size, bytes);
    const bool is_due = size == 0 ? stored.stat.size > 0 : size < stored.block_size && phase;
    if (stored.is_fragment && (is_due ? phase != FRAGMENT_POSTPONED : phase != NO_CUT))
        ret = refuse(request);
    else if (is_due)
        ret = cut_first_block(request, &stored, size);
    advance(request, FRAGMENT_POSTPONED, ret < 0 ? FRAGMENT_KEPT : NO_CUT);
    if (ret == 0 && is_due && stored.is_replica)
        return begin(request, REPLICA_CUT);
    advance(request, REPLICA_POSTPONED, NO_CUT);
    return ret;
}

/* A replica that has missed the change of the size has missed the cut too. */
static int blame_data_too(const struct request *request, const struct dict *deltas)
{
    AUTO(dict) raised = dict_copy(deltas);
    const struct dict_value *value;
    const char *key;
    uint32_t counts[3]; /* data, metadata, entry */
    int ret = raised ? 0 : -ENOMEM;

    for (uint32_t i = 0; ret == 0 && (key = dict_at(deltas, i, &value)); i++) {
        if (strncmp(key, MARKS_PREFIX, strlen(MARKS_PREFIX)) != 0 || !value->data ||
            value->bytes != sizeof(counts) || strcmp(key, MARKS_DIRTY_XATTR) == 0)
            continue;
        memcpy(counts, value->data, sizeof(counts));
        if (counts[0] == 0 && (int32_t)be32toh(counts[1]) > 0)
            counts[0] = counts[1];
        ret = dict_set_bytes(raised, key, counts, sizeof(counts));
    }
    if (ret < 0)
        return ret;
    struct xattrop_args args = request->in->xattrop;
    args.dict = raised;
    return pass_on(request, &args);
}

static bool is_on_fragment(enum phase phase)
{
    return phase == FRAGMENT_POSTPONED || phase == FRAGMENT_KEPT;
}

static int change_xattrs(const struct request *request, enum phase phase, uint32_t type,
                         const struct dict *deltas)
{
    int64_t words[SHARD_WORDS], fragment_delta;

    if (type == XATTROP_ADD_64 &&
        words_get(deltas, SHARD_FILE_SIZE_KEY, words, sizeof(words)) == 0 &&
        words[SHARD_WORD_SIZE] < 0)
        return finish_cut(request, phase, -(uint64_t)words[SHARD_WORD_SIZE])
                   ?: pass_on(request, request->in);
    if (phase == REPLICA_CUT && request->op == FOP_XATTROP)
        return blame_data_too(request, deltas);
    if (is_on_fragment(phase) &&
        words_get(deltas, FRAGMENT_SIZE_XATTR, &fragment_delta, sizeof(fragment_delta)) == 0 &&
        fragment_delta != 0) {
        advance(request, FRAGMENT_POSTPONED, FRAGMENT_KEPT);
        return refuse(request);
    }
    return pass_on(request, request->in);
}

/* Another client's write must not reach some replicas before their cut and others after it. */
static void await_cut(const struct request *request)
{
    struct block_cuts *cuts = &request->session->cuts;
    const uint64_t until_ns = env_now_ns() + SIZE_WAIT_NS;
    const struct block_cut *cut;

    call_step_aside(request->call);
    HOLD(&cuts->mutex);
    while ((cut = find_locked(request)) && cut->phase == REPLICA_POSTPONED &&
           env_now_ns() < until_ns)
        (void)!fcond_wait_until(&cuts->changed, &cuts->mutex, "block cut", until_ns);
}

static void before_unlock(const struct request *request, enum phase phase, const struct lock *lock,
                          const char *domain)
{
    if (lock->type != RANGE_UNLOCK || !domain)
        return;
    if (is_on_fragment(phase)) {
        if (strstr(domain, "-disperse-") && !strchr(domain, ':'))
            advance(request, phase, NO_CUT);
    } else if (lock->start == METADATA_LOCK_START) {
        advance(request, REPLICA_CUT, NO_CUT);
    } else if (phase == REPLICA_POSTPONED) {
        await_cut(request);
        advance(request, REPLICA_POSTPONED, NO_CUT);
    }
}

int block_cuts_call(struct session *session, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    const union fop_args *in = args;

    if (!session->placement || fence_is_upkeep(call) || !fop_subject(op, args))
        return cache_grant_call(session, call, op, args, reply);
    const struct request request = { session, call, op, in, reply, fop_subject(op, args) };
    const enum phase phase = phase_of(&request);
    if (is_on_fragment(phase) && (op == FOP_READV || fop_info[op].modifies == MODIFIES_DATA))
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
