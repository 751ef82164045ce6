/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* How many idle bursts each client may keep (docs/spec/mortar-warm-bursts.md). Their locks and
 * marks are ordinary ones, so an allowance limits work and protects no data. */
#include "fop/warm.h"

#include <errno.h>
#include <jansson.h>
#include <string.h>

#include "core/env.h"
#include "xlators/features/locks/locks.h"

enum {
    CONTENDED_MAX = 256 /* in one reply */
};
#define RECALL_WAIT_NS (3 * NS_PER_S)
#define RECALL_POLL_NS (5 * NS_PER_MS)
#define REFUSAL_NS (120 * NS_PER_S) /* unless the snapshot's release comes first */

void warm_charge_locked(struct locks_client *lc, uint32_t weight)
{
    struct warm_allowances *warm = &lc->locks->warm;

    assert(warm->weight >= lc->warm_weight);
    if (weight && !lc->warm_weight)
        LIST_INSERT_HEAD(&warm->clients, lc, in_warm);
    if (!weight && lc->warm_weight)
        LIST_REMOVE(lc, in_warm);
    warm->weight = warm->weight - lc->warm_weight + weight;
    lc->warm_weight = weight;
}

static uint32_t grant_locked(struct locks_client *lc, uint32_t wanted, uint32_t held)
{
    const struct warm_allowances *warm = &lc->locks->warm;
    const uint32_t others = warm->weight - lc->warm_weight;
    const bool is_refused = others >= WARM_BRICK_MAX || env_now_ns() < warm->refuses_until_ns;
    const uint32_t granted = is_refused ? 0 : MIN(wanted, WARM_BRICK_MAX - others);

    warm_charge_locked(lc, MAX(granted, MIN(held, lc->warm_weight)));
    assert(warm->weight <= WARM_BRICK_MAX);
    return granted;
}

/* After an error the client ends all its warm bursts, so no contention goes unheard. */
static int contended_report_locked(struct locks_client *lc, struct dict *reply)
{
    struct held *held = lc->has_contended ? TAILQ_FIRST(&lc->all) : NULL;
    gfid_t gfids[CONTENDED_MAX];
    size_t count = 0;

    for (; held && count < CONTENDED_MAX; held = TAILQ_NEXT(held, in_client)) {
        if (held->is_contended)
            gfids[count++] = held->inode->inode->gfid;
        held->is_contended = false;
    }
    lc->has_contended = held != NULL;
    return count ? dict_set_bytes(reply, WARM_CONTENDED_KEY, gfids, count * sizeof(*gfids)) : 0;
}

static bool weight_get(const struct dict *request, const char *key, uint32_t *ret_weight)
{
    int64_t weight;

    if (dict_get_int(request, key, &weight) < 0 || weight < 0)
        return false;
    *ret_weight = (uint32_t)MIN(weight, (int64_t)WARM_CLIENT_MAX);
    return true;
}

int warm_renew(struct xlator *xl, const struct call *call, const struct dict *request,
               struct dict **ret_reply)
{
    uint32_t wanted, held;

    if (!call->client || !weight_get(request, WARM_KEY, &wanted) ||
        !weight_get(request, WARM_HELD_KEY, &held))
        return -EINVAL;
    struct locks_client *lc = locks_client_of(xl, call->client);
    *ret_reply = dict_new();
    if (!lc || !*ret_reply)
        return -ENOMEM;
    HOLD(&lc->locks->mutex);
    if (lc->gone)
        return -ENOTCONN;
    return dict_set_int(*ret_reply, WARM_KEY, grant_locked(lc, wanted, held))
               ?: contended_report_locked(lc, *ret_reply);
}

static void refuse_until(struct locks *locks, uint64_t until_ns)
{
    struct locks_client *lc;

    LOCKS_HOLD(locks);
    locks->warm.refuses_until_ns = until_ns;
    LIST_FOREACH(lc, &locks->warm.clients, in_warm)
    {
        contention_notify_locked(lc, &gfid_root, WARM_KEY);
    }
}

static bool has_allowances(struct locks *locks)
{
    HOLD(&locks->mutex);
    return locks->warm.weight > 0;
}

/* The marks of a client that does not answer stay, as those of a running burst do. */
static void recall(struct locks *locks)
{
    const uint64_t began_ns = env_now_ns();

    refuse_until(locks, began_ns + REFUSAL_NS);
    while (has_allowances(locks) && env_now_ns() < began_ns + RECALL_WAIT_NS)
        env_sleep(RECALL_POLL_NS);
}

void warm_observe(struct locks *locks, const char *what, const json_t *request)
{
    const char *verb = json_string_value(json_object_get(request, "verb")) ?: "";
    const bool is_snapshot = strcmp(what, "snapshot") == 0;

    if (strcmp(what, WARM_RECALL_REQUEST) == 0 || (is_snapshot && strcmp(verb, "prepare") == 0))
        recall(locks);
    else if (is_snapshot && strcmp(verb, "release") == 0)
        refuse_until(locks, 0);
}
