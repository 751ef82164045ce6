/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whom the cache may serve. It applies the brick's own rule (fop/acl.h) to the cached mode and ACL,
 * and to the identity that the brick would give the call:
 *
 *   CACHE_KEEPS_CALLERS  the credential, as it would be sent
 *   CACHE_MAPS_CALLERS   what the brick has named for this caller, in the background
 *   neither              unknown, so the mode bits must allow every identity that it might be */
#include "fop/acl.h"
#include "xlators/protocol/client/cache/cache_parts.h"

#define ASK_EVERY_NS (CACHE_TERM_NS / 4)

struct caller_key {
    uint32_t uid, gid;
    int32_t pid; /* bricks tell only PID_NO_ROOT_SQUASH from the others */
};

struct cache_caller {
    struct caller_key key;
    uint64_t serial;
    uint64_t asked_ns, until_ns;
    struct cache_identity identity; /* valid before until_ns */
};

struct question {
    struct cache *cache;
    struct caller_key key;
    uint64_t serial, asked_ns;
    uint32_t generation;
};

/* --- identities that the brick has named ------------------------------------------------------ */

void cache_callers_clear_locked(struct cache *cache)
{
    for (unsigned i = 0; i < CACHE_CALLERS_MAX; i++)
        free(TAKE(cache->callers[i]));
}

/* An answer from before a change of the brick's options finds its caller cleared. */
static void answer_store(const struct question *question, const struct cache_identity *identity)
{
    struct cache *cache = question->cache;

    HOLD(&cache->mutex);
    for (unsigned i = 0; i < CACHE_CALLERS_MAX; i++) {
        struct cache_caller *caller = cache->callers[i];
        if (!caller || caller->serial != question->serial)
            continue;
        caller->identity = *identity;
        caller->until_ns = question->asked_ns + MIN(identity->valid_ms * NS_PER_MS, CACHE_TERM_NS);
    }
}

static void question_send(const struct question *question)
{
    const struct rpc_cred cred = { .flavor = RPC_AUTH_V3,
                                   .pid = question->key.pid,
                                   .uid = question->key.uid,
                                   .gid = question->key.gid };
    AUTO(rpc_call)
    call = rpc_call_new(question->cache->remote->rpc, CACHE_PROGRAM, CACHE_VERSION, CACHE_IDENTIFY,
                        &cred);
    struct cache_identity identity;

    if (!call)
        return;
    call->generation = question->generation;
    call->until_ns = question->asked_ns + CACHE_TERM_NS;
    if (rpc_call_run(call) == 0 && cache_identity_read(&call->body, &identity) == 0)
        answer_store(question, &identity);
}

static void question_run(void *arg)
{
    AUTO_FREE struct question *question = arg;

    question_send(question);
    cache_fiber_end(question->cache);
}

static void question_start_locked(const struct cache_request *req, struct cache_caller *caller)
{
    struct question *question = malloc(sizeof(*question));

    caller->asked_ns = req->now_ns;
    if (!question)
        return;
    *question = (struct question){ req->cache, caller->key, caller->serial, req->now_ns,
                                   req->generation };
    if (cache_fiber_start_locked(req->cache, "identify caller", question_run, question) < 0)
        free(question);
}

/* A new one takes the slot of a caller that has been idle for a term. NULL: there is none. */
static struct cache_caller *caller_get_locked(const struct cache_request *req)
{
    const struct caller_key key = { req->call->uid, req->call->gid,
                                    req->call->pid < 0 ? PID_NO_ROOT_SQUASH : 1 };
    struct cache *cache = req->cache;
    struct cache_caller **spare = NULL;

    for (unsigned i = 0; i < CACHE_CALLERS_MAX; i++) {
        struct cache_caller *caller = cache->callers[i];
        if (caller && memcmp(&caller->key, &key, sizeof(key)) == 0)
            return caller;
        if (!spare && (!caller || req->now_ns >= caller->asked_ns + CACHE_TERM_NS))
            spare = &cache->callers[i];
    }
    struct cache_caller *fresh = spare ? calloc(1, sizeof(*fresh)) : NULL;
    if (!fresh)
        return NULL;
    fresh->key = key;
    fresh->serial = ++cache->caller_serial;
    free(*spare);
    return *spare = fresh;
}

static const struct cache_identity *identity_find_locked(const struct cache_request *req)
{
    struct cache_caller *caller = caller_get_locked(req);

    if (!caller)
        return NULL;
    if (!caller->asked_ns || req->now_ns >= caller->asked_ns + ASK_EVERY_NS)
        question_start_locked(req, caller);
    return req->now_ns < caller->until_ns ? &caller->identity : NULL;
}

/* --- the rule --------------------------------------------------------------------------------- */

/* Sets the user and the groups that the brick would judge. false: they are not known. A group can
 * take a right away too, so a list that a request would cut short is of no use. */
static bool identify_locked(const struct cache_request *req, struct call *ret_who)
{
    const struct cache *cache = req->cache;
    const struct call *call = req->call;

    *ret_who = (struct call){ .uid = call->uid,
                              .gid = call->gid,
                              .groups = call->groups,
                              .group_count = cache->remote->send_gids ? call->group_count : 0 };
    if (!(cache->flags & CACHE_KEEPS_CALLERS)) {
        const struct cache_identity *identity = cache->flags & CACHE_MAPS_CALLERS
                                                    ? identity_find_locked(req)
                                                    : NULL;
        if (!identity)
            return false;
        ret_who->uid = identity->uid;
        ret_who->gid = identity->gid;
        if (identity->replaces_groups) {
            ret_who->groups = identity->groups;
            ret_who->group_count = identity->group_count;
            return true;
        }
    }
    return ret_who->group_count <= rpc_groups_room(call->owner.bytes);
}

/* Of an inode without an ACL, whatever the caller's groups are, and with squashing its user. */
static bool mode_permits_anyway(const struct cache_request *req, const struct iatt *stat,
                                uint32_t access)
{
    const uint32_t owner = access << 6, group = access << 3;
    const uint32_t needed = req->cache->flags & CACHE_SQUASHES ? owner | group | access
                            : req->call->gid == stat->gid      ? group
                                                               : group | access;

    return (stat->mode & needed) == needed;
}

bool cache_permits_locked(const struct cache_request *req, const struct cache_node *node,
                          uint32_t access)
{
    const bool keeps_user = !(req->cache->flags & CACHE_SQUASHES);
    struct call who;

    if (keeps_user && req->call->uid == 0)
        return true;
    if (!node)
        return false;
    if (keeps_user && req->call->uid == node->stat.uid)
        return node->stat.mode & access << 6;
    const bool knows_acl = node->known_keys & cache_key_bit_locked(req->cache, ACL_XATTR);
    const struct dict_value *acl = dict_get(node->xattrs, ACL_XATTR);
    if (knows_acl && !acl && mode_permits_anyway(req, &node->stat, access))
        return true;
    if (!identify_locked(req, &who))
        return false;
    /* As in features/access-control, the mode alone decides for the owner. */
    if (who.uid == node->stat.uid)
        return node->stat.mode & access << 6;
    if (!knows_acl || (acl && (!acl->data || who.uid == UID_UNKNOWN)))
        return false;
    const struct acl_subject subject = { &node->stat, acl ? acl->data : NULL,
                                         acl ? acl->bytes : 0 };
    return acl_permits(&subject, &who, 0, access);
}
