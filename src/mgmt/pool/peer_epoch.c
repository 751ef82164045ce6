/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Moves servers between epochs: joining, catching up after an absence, and leaving.
 * Promises: a server never returns to an epoch that it has been in under its present key, so it
 *           cannot vote twice in one term. */
#include <errno.h>

#include "mgmt/pool/peer_parts.h"

/* --- receiving an epoch ----------------------------------------------------------------------- */

struct offer {
    struct config *config;
    const char *own_key;
    bool is_from_member;
};

static bool is_acceptable(const struct offer *offer, const struct config *ours)
{
    const struct config *theirs = offer->config;
    const struct member *self = members_find(&theirs->members, &ours->node);
    const enum epoch_order order = epoch_compare(&theirs->members.epoch, theirs->index,
                                                 &ours->members.epoch, ours->index);

    if (!self || strcmp(self->key, offer->own_key) != 0 || theirs->members.epoch.number == 0)
        return false;
    if (config_is_alone(ours))
        return ours->volume_count == 0 && order == EPOCH_FOREIGN;
    return offer->is_from_member && (order == EPOCH_NEWER || members_are_unformed(&ours->members));
}

static int offer_take(const struct config *logged, const struct config *latest,
                      struct config **ret_next, void *arg)
{
    const struct offer *offer = arg;

    (void)latest;
    if (!is_acceptable(offer, logged))
        return -EPERM;
    *ret_next = config_ref(offer->config);
    return 0;
}

int peer_epoch_install(struct peers *peers, const json_t *exported, bool is_member)
{
    struct pool *pool = peers->glusterd->pool;
    AUTO(config) now = pool_get(pool);
    AUTO(config) offered = NULL;

    int ret = pool_export_read(exported, &offered);
    if (ret < 0)
        return ret;
    const bool is_new_lineage = !gfid_equal(&now->members.epoch.lineage,
                                            &offered->members.epoch.lineage);
    ret = pool_replace(pool, exported, is_new_lineage && now->volume_count > 0, offer_take,
                       &(struct offer){ offered, pool_key(pool), is_member });
    if (ret == 0 && is_new_lineage)
        log_info("pool", 0, "joined a pool of %u servers", offered->members.count);
    return ret;
}

/* --- after a greeting ------------------------------------------------------------------------- */

/* A detached server waits for this confirmation: it may be the only one to know the new epoch. */
static bool confirms_detach(const struct peer_hello *hello, const struct config *ours)
{
    enum epoch_order order = epoch_compare(&hello->epoch, hello->index, &ours->members.epoch,
                                           ours->index);

    return !hello->lists_us && (order == EPOCH_NEWER || order == EPOCH_SAME);
}

static int empty_make(const struct config *logged, const struct config *latest,
                      struct config **ret_next, void *arg)
{
    (void)latest;
    if (!confirms_detach(arg, logged))
        return -ESTALE;
    *ret_next = config_new();
    if (!*ret_next)
        return -ENOMEM;
    (*ret_next)->index = logged->index + 1;
    return 0;
}

bool peer_epoch_reconcile(struct peers *peers, const struct peer_hello *hello)
{
    struct pool *pool = peers->glusterd->pool;
    AUTO(config) now = pool_get(pool);
    const struct epoch *epoch = &now->members.epoch;
    const enum epoch_order order = epoch_compare(epoch, now->index, &hello->epoch, hello->index);
    json_auto_t *reply = NULL;

    if (confirms_detach(hello, now)) {
        if (pool_replace(pool, NULL, false, empty_make, (void *)(uintptr_t)hello) == 0)
            log_info("pool", 0, "this server was detached: it has no peers and no volumes now");
        return false;
    }
    if (epoch->number == 0 || (order != EPOCH_NEWER && order != EPOCH_FOREIGN) ||
        !(hello->accepts_us || hello->is_joinable))
        return false;
    json_auto_t *request = json_pack("{s:s, s:o}", "command", "install", "message",
                                     pool_export(pool));
    /* A refusal counts too: the peer may have got there by itself meanwhile. */
    return peers_call(peers, &hello->node, request, env_now_ns() + PEER_CALL_LIMIT_S * NS_PER_S,
                      &reply) == 0;
}

int peers_restore_votes(struct peers *peers)
{
    AUTO(config) now = pool_get(peers->glusterd->pool);
    AUTO(config) next = NULL;
    struct peer_hello hello;

    for (unsigned i = 0; i < now->members.count; i++) {
        const struct member *member = &now->members.list[i];
        if (!member->is_suspended || peers_state(peers, &member->node, &hello) != PEER_UP ||
            !gfid_equal(&hello.epoch.id, &now->members.epoch.id) || hello.log.error)
            continue;
        if (!next && !(next = config_copy(now)))
            return -ENOMEM;
        next->members.list[i].is_suspended = false;
    }
    return next ? pool_commit(peers->glusterd->pool, next) : 0;
}
