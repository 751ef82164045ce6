/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* GlusterFS's clients reserve no space, so the brick checks their requests. That works only if it
 * sees all of the usage. Otherwise they get none under a limit. */
#include <errno.h>
#include <stdio.h>

#include "core/env.h"
#include "fop/trash.h"
#include "xlators/features/quota/ledger.h"

#define WAIT_NS (2 * NS_PER_S) /* longer waits would hold up the brick's graph edits */
#define POLL_NS (20 * NS_PER_MS)
#define LOG_NS (60 * NS_PER_S)

static unsigned class_of(const gfid_t *limit)
{
    return quota_owner_of(limit, NULL) ? ADMIT_OWNERS : ADMIT_DIRECTORIES;
}

/* Any other client may have a grant from before its connection. */
static bool is_glusterfs(const struct admission *admission)
{
    return client_is_glusterfs(admission->call->client);
}

/* The ADMIT_ bits of the limits that the brick has to check.
 * Heal and rebalance are never refused. */
static unsigned checked_classes(const struct admission *admission)
{
    const struct call *call = admission->call;
    struct client *client = call->client;
    unsigned classes = admission->ledger->owners.has_limits ? ADMIT_ALL : ADMIT_DIRECTORIES;

    if (!client || (call->pid < 0 && client->trusted))
        return 0;
    if (call->pid == PID_SELF_HEAL && !is_glusterfs(admission))
        classes &= ~(unsigned)ADMIT_OWNERS;
    if (!slot_get(&client->slots, admission->ledger->xl))
        return classes;
    return is_glusterfs(admission) ? classes & ADMIT_OWNERS : 0;
}

static int glusterfs_refuse_locked(const struct admission *admission)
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
    const struct counter *witness = counter_witness_locked(admission->ledger, counter);
    const bool cannot_reserve = is_glusterfs(admission);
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
        if (cannot_reserve && quota->is_partial)
            return glusterfs_refuse_locked(admission);
        const bool awaits_count = may_wait && counter_is_settling(witness);
        if (need > unused && !(cannot_reserve ? awaits_count : counter_is_estimate(witness)))
            return -EDQUOT;
        if (cannot_reserve && (awaits_count || quota_add(need, promised[kind]) > unused))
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
        const bool is_owner = class_of(&limits->list[i]) == ADMIT_OWNERS;
        struct counter *counter = is_owner ? owner_get_locked(ledger, &limits->list[i])
                                           : counter_find_locked(ledger, &limits->list[i]);
        if (is_owner && !counter &&
            (admission->need[QUOTA_BYTES] || admission->need[QUOTA_OBJECTS]))
            return -EDQUOT;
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

/* The brick cannot tell which limits apply to the file that a shard belongs to. */
static bool is_limited_shard_locked(const struct ledger *ledger, const struct item *file,
                                    unsigned classes)
{
    bool limits_bytes = (classes & ADMIT_OWNERS) && ledger->owners.limits_bytes;

    if (!item_is_shard_locked(file))
        return false;
    for (size_t i = 0; (classes & ADMIT_DIRECTORIES) && i < ledger->count && !limits_bytes; i++)
        limits_bytes = ledger->counters[i]->limit.hard[QUOTA_BYTES];
    return limits_bytes;
}

/* Leaves, of the limits above an inode and those of these owners, the given classes. */
static int limits_choose_locked(struct admission *admission, unsigned classes,
                                const uint32_t ids[QUOTA_OWNER_TYPES])
{
    if (!(classes & ADMIT_DIRECTORIES))
        gfids_fini(&admission->limits);
    return classes & ADMIT_OWNERS
               ? owners_add_limited_locked(admission->ledger, ids, &admission->limits)
               : 0;
}

int admit_growth(struct admission *admission, struct item *file, const struct quota_extent *extent)
{
    struct ledger *ledger = admission->ledger;
    const struct quota *quota = ledger->xl->state;
    unsigned classes = checked_classes(admission);
    uint64_t need;

    if (quota->data_bricks > 1 && !is_glusterfs(admission))
        return 0; /* whole stripes make an overwrite look like growth */
    if (!file || !classes || item_limits(ledger, file, &admission->limits) < 0)
        return 0;
    {
        HOLD(&ledger->mutex);
        const uint32_t ids[QUOTA_OWNER_TYPES] = { file->record.uid, file->record.gid };
        need = quota_extent_growth(extent, file->record.size, file->record.bytes);
        if (need && is_glusterfs(admission) && is_limited_shard_locked(ledger, file, classes))
            return glusterfs_refuse_locked(admission);
        if (limits_choose_locked(admission, classes, ids) < 0)
            return 0;
    }
    return take(admission, need, 0);
}

int admit_creation(struct admission *admission, struct inode *parent, unsigned exempt)
{
    const unsigned classes = checked_classes(admission) & ~exempt;
    uint32_t ids[QUOTA_OWNER_TYPES];

    if (!classes)
        return 0;
    AUTO(item) dir = item_get(admission->ledger, &parent->gfid, false);
    if (!dir || item_limits(admission->ledger, dir, &admission->limits) < 0 ||
        !gfids_contain(&admission->limits, &quota_whole_gfid))
        return 0;
    {
        HOLD(&admission->ledger->mutex);
        owners_of_child(&dir->record, admission->call, ids);
        if (limits_choose_locked(admission, classes, ids) < 0)
            return 0;
    }
    return take(admission, 1, 1);
}

/* Distribute creates a missing directory as root, and then gives it its owner. */
static bool is_made_for_another(const struct census_record *record)
{
    return record->is_linkto ||
           (S_ISDIR(record->type) && (record->uid == 0 || trash_is_inner(&record->gfid)));
}

int admit_chown(struct admission *admission, struct item *item,
                const uint32_t ids[QUOTA_OWNER_TYPES])
{
    uint64_t bytes;

    if (!item || !(checked_classes(admission) & ADMIT_OWNERS) || !is_glusterfs(admission) ||
        admission->call->pid < 0)
        return 0;
    {
        HOLD(&admission->ledger->mutex);
        const struct census_record *record = &item->record;
        const uint32_t gained[QUOTA_OWNER_TYPES] = {
            ids[QUOTA_USER] == record->uid ? QUOTA_ANY_ID : ids[QUOTA_USER],
            ids[QUOTA_GROUP] == record->gid ? QUOTA_ANY_ID : ids[QUOTA_GROUP],
        };
        if (!record->type || is_made_for_another(record) || item_is_shard_locked(item) ||
            limits_choose_locked(admission, ADMIT_OWNERS, gained) < 0)
            return 0;
        bytes = record->bytes;
    }
    return take(admission, bytes, 1);
}

int admit_arrival(struct admission *admission, struct inode *inode, const char *name,
                  struct inode *parent)
{
    __attribute__((cleanup(gfids_fini))) struct gfids own = { 0 };
    struct ledger *ledger = admission->ledger;
    struct gfids *gained = &admission->limits;
    uint64_t bytes;

    if (!(checked_classes(admission) & ADMIT_DIRECTORIES) || !is_glusterfs(admission) ||
        admission->call->pid < 0)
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
