/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Clients of GlusterFS and of earlier releases reserve no space, so the brick checks their
 * requests. That works only if it sees all of the usage. Otherwise they get none under a limit. */
#include <errno.h>
#include <stdio.h>

#include "core/env.h"
#include "xlators/features/quota/ledger.h"

#define WAIT_NS (2 * NS_PER_S) /* longer waits would hold up the brick's graph edits */
#define POLL_NS (20 * NS_PER_MS)
#define LOG_NS (60 * NS_PER_S)

/* Heal and rebalance are never refused. */
static bool is_exempt(const struct admission *admission)
{
    struct client *client = admission->call->client;

    return !client || (admission->call->pid < 0 && client->trusted) ||
           slot_get(&client->slots, admission->ledger->xl);
}

/* Any other one may have a grant from before its connection. */
static bool is_old(const struct admission *admission)
{
    return !admission->call->client->can.reserve_quota;
}

static int old_refuse_locked(const struct admission *admission)
{
    struct ledger *ledger = admission->ledger;
    const char *address = admission->call->client->address;

    if (ledger->refused[0] && env_now_ns() - ledger->refused_ns < LOG_NS)
        return -EDQUOT;
    snprintf(ledger->refused, sizeof(ledger->refused), "%s", address);
    ledger->refused_ns = env_now_ns();
    log_warn(
        ledger->xl, -EDQUOT,
        "client %s cannot reserve space, so it may add nothing under a quota limit: upgrade it",
        address);
    return -EDQUOT;
}

/* -EAGAIN: it may fit in a moment. */
static int counter_check_locked(const struct admission *admission, struct counter *counter,
                                bool may_wait)
{
    const struct quota *quota = admission->ledger->xl->state;
    const int64_t used[QUOTA_KINDS] = { counter->used.bytes,
                                        counter->used.files + counter->used.dirs };
    uint64_t promised[QUOTA_KINDS];
    int ret = 0;

    counter_promised_locked(counter, NULL, promised);
    promised[QUOTA_BYTES] = quota_add(promised[QUOTA_BYTES],
                                      items_held_locked(admission->ledger, &counter->limit.gfid));
    for (int kind = 0; kind < QUOTA_KINDS; kind++) {
        const uint64_t hard = counter->limit.hard[kind], need = admission->need[kind];
        const uint64_t unused = quota_subtract(hard, (uint64_t)MAX(used[kind], 0));
        if (!hard || !need)
            continue;
        if (is_old(admission) && quota->is_partial)
            return old_refuse_locked(admission);
        const bool awaits_count = may_wait && counter_is_settling(counter);
        if (need > unused && !(is_old(admission) ? awaits_count : counter_is_estimate(counter)))
            return -EDQUOT;
        if (is_old(admission) && (awaits_count || quota_add(need, promised[kind]) > unused))
            ret = -EAGAIN;
    }
    return ret;
}

static int take_once(struct admission *admission, bool may_wait)
{
    struct ledger *ledger = admission->ledger;
    const struct gfids *limits = &admission->limits;

    HOLD(&ledger->mutex);
    for (size_t i = 0; i < limits->count; i++) {
        struct counter *counter = counter_find_locked(ledger, &limits->list[i]);
        int ret = counter ? counter_check_locked(admission, counter, may_wait) : 0;
        if (ret < 0)
            return ret;
    }
    for (size_t i = 0; i < limits->count; i++) {
        struct counter *counter = counter_find_locked(ledger, &limits->list[i]);
        for (int kind = 0; counter && kind < QUOTA_KINDS; kind++)
            counter->admitted[kind] = quota_add(counter->admitted[kind], admission->need[kind]);
    }
    admission->is_taken = true;
    return 0;
}

static int take(struct admission *admission, uint64_t bytes, uint64_t objects)
{
    const uint64_t until_ns = env_now_ns() + WAIT_NS;
    int ret;

    admission->need[QUOTA_BYTES] = bytes;
    admission->need[QUOTA_OBJECTS] = objects;
    while ((ret = take_once(admission, true)) == -EAGAIN && env_now_ns() < until_ns)
        env_sleep(POLL_NS);
    if (ret == -EAGAIN)
        ret = take_once(admission, false);
    return ret < 0 ? -EDQUOT : 0;
}

static void give_back(const struct admission *admission)
{
    HOLD(&admission->ledger->mutex);
    for (size_t i = 0; i < admission->limits.count; i++) {
        struct counter *counter = counter_find_locked(admission->ledger,
                                                      &admission->limits.list[i]);
        for (int kind = 0; counter && kind < QUOTA_KINDS; kind++)
            counter->admitted[kind] = quota_subtract(counter->admitted[kind],
                                                     admission->need[kind]);
    }
}

void admission_fini(struct admission *admission)
{
    if (admission->is_taken)
        give_back(admission);
    gfids_fini(&admission->limits);
}

/* The brick cannot tell which limits are above the file that a shard belongs to. */
static bool is_limited_shard_locked(const struct ledger *ledger, const struct item *file)
{
    bool limits_bytes = false;

    if (!item_is_shard_locked(file))
        return false;
    for (size_t i = 0; i < ledger->count && !limits_bytes; i++)
        limits_bytes = ledger->counters[i]->limit.hard[QUOTA_BYTES];
    return limits_bytes;
}

int admit_growth(struct admission *admission, struct item *file, const struct quota_extent *extent)
{
    struct ledger *ledger = admission->ledger;
    const struct quota *quota = ledger->xl->state;
    uint64_t need;

    if (quota->data_bricks > 1 && admission->call->client && !is_old(admission))
        return 0; /* whole stripes would make an overwrite look like growth */
    if (!file || is_exempt(admission) || item_limits(ledger, file, &admission->limits) < 0)
        return 0;
    {
        HOLD(&ledger->mutex);
        need = quota_extent_growth(extent, file->record.size, file->record.bytes);
        if (need && is_old(admission) && is_limited_shard_locked(ledger, file))
            return old_refuse_locked(admission);
    }
    return take(admission, need, 0);
}

int admit_creation(struct admission *admission, struct inode *parent)
{
    if (is_exempt(admission))
        return 0;
    AUTO(item) dir = item_get(admission->ledger, &parent->gfid, false);
    if (!dir || item_limits(admission->ledger, dir, &admission->limits) < 0)
        return 0;
    return take(admission, 1, 1);
}

int admit_arrival(struct admission *admission, struct inode *inode, const char *name,
                  struct inode *parent)
{
    __attribute__((cleanup(gfids_fini))) struct gfids own = { 0 };
    struct ledger *ledger = admission->ledger;
    struct gfids *gained = &admission->limits;
    uint64_t bytes;

    if (is_exempt(admission) || !is_old(admission) || admission->call->pid < 0)
        return 0;
    AUTO(item) dir = item_get(ledger, &parent->gfid, false);
    AUTO(item)
    file = name ? item_named(ledger, inode, name) : item_get(ledger, &inode->gfid, false);
    if (!dir || !file || item_limits(ledger, dir, gained) < 0 ||
        item_limits(ledger, file, &own) < 0)
        return 0;
    for (size_t i = gained->count; i-- > 0;)
        if (gfids_contain(&own, &gained->list[i]))
            gained->list[i] = gained->list[--gained->count];
    {
        HOLD(&ledger->mutex);
        if (!file->record.type || S_ISDIR(file->record.type) || file->record.is_linkto)
            return 0;
        bytes = file->record.bytes;
    }
    return take(admission, bytes, 1);
}
