/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Grants: getting them from the bricks, spending them and returning them. */
#include <errno.h>

#include "core/env.h"
#include "graph/fanout.h"
#include "graph/gate.h"
#include "xlators/features/quota/enforcer.h"

#define GRANT_NS (2 * NS_PER_S)
#define IDLE_NS (200 * NS_PER_MS)
#define WAIT_NS ((QUOTA_RESERVATION_S + 2) * NS_PER_S) /* outlasts a dead client's reservation */
#define HELD_NS (4 * NS_PER_S) /* for a migration to end, or the NFS server to close a file */

enum {
    SHARE = 4, /* a grant is at most this fraction of the free space */
    BACKOFF_MS_MAX = 64,
    QUOTA_LACKING = 128, /* a flag of a sum: it leaves out a set that does not know the limit */
};

static const uint64_t spare_min[QUOTA_KINDS] = { 1 << 20, 16 };

/* --- asking the bricks ------------------------------------------------------------------------ */

static struct xlator *sets_of(const struct enforcer *enforcer)
{
    const struct quota *quota = enforcer->xl->state;
    struct xlator *xl = enforcer->xl;

    while (xl->child_count > 0 && strcmp(xl->name, quota->sets) != 0)
        xl = first_child(xl);
    return xl;
}

/* The translator whose children are the set's bricks, or its only brick. */
static struct xlator *set_at(const struct xlator *sets, uint32_t index)
{
    struct xlator *set = sets->children[index];

    while (set->child_count == 1)
        set = first_child(set);
    return set;
}

/* A replica that is down is skipped. The only brick of a set is waited for, if may_wait. */
static struct fanout *bricks_ask(struct xlator *sets, const struct call *call,
                                 const struct getxattr_args *in, bool may_wait)
{
    unsigned legs = 0;

    for (uint32_t i = 0; i < sets->child_count; i++)
        legs += MAX(set_at(sets, i)->child_count, 1u);
    struct fanout *fan = fanout_new(call, legs);
    if (!fan)
        return NULL;
    for (uint32_t i = 0, leg = 0; i < sets->child_count; i++) {
        struct xlator *set = set_at(sets, i);
        for (uint32_t brick = 0; brick < set->child_count; brick++, leg++) {
            fan->leg[leg].call.fail_fast = true;
            fop_getxattr_start(fan, leg, set->children[brick], in);
        }
        if (set->child_count > 0)
            continue;
        fan->leg[leg].call.deadline_ns = env_now_ns() + (may_wait ? WAIT_NS : IDLE_NS);
        fop_getxattr_start(fan, leg++, set, in);
    }
    fanout_wait(fan);
    return fan;
}

static void report_note(struct quota_report *total, const struct quota_report *brick)
{
    for (int kind = 0; kind < QUOTA_KINDS; kind++) {
        if (brick->hard[kind] && (!total->hard[kind] || brick->hard[kind] < total->hard[kind]))
            total->hard[kind] = brick->hard[kind];
        total->reserved[kind] = MAX(total->reserved[kind], brick->reserved[kind]);
    }
}

static void record_note(struct quota *quota, const struct quota_report *brick)
{
    const uint32_t bytes = 1u << (brick->flags >> QUOTA_RECORD_SHIFT & QUOTA_RECORD_MASK);

    if (bytes > quota->record_bytes)
        quota->record_bytes = bytes;
}

/* Files are on one set, and directories on all. What a set may have missed goes to `unhealed`. */
static int set_add(struct quota_report *total, uint64_t unhealed[QUOTA_KINDS],
                   const struct fanout_leg *legs, const struct xlator *set, struct quota *quota)
{
    struct quota_replies replies = { .data_bricks = (size_t)quota->data_bricks };
    struct quota_report report;
    size_t lacking = 0; /* the limit */

    for (uint32_t i = 0; i < MAX(set->child_count, 1u); i++) {
        const char *brick = set->child_count ? set->children[i]->name : set->name;
        if (!quota_replica_bit(brick))
            continue;
        if (legs[i].ret == -FOP_OUTDATED)
            return legs[i].ret;
        replies.set_size++;
        lacking += legs[i].ret == -ENODATA || legs[i].ret == -EOPNOTSUPP;
        if (legs[i].ret < 0 || !quota_report_get(legs[i].reply.getxattr.dict, &report))
            continue;
        report_note(total, &report);
        record_note(quota, &report);
        quota_replies_add(&replies, brick, &report);
    }
    if (2 * replies.count < replies.set_size || !quota_replies_usage(&replies, &report)) {
        total->flags |= QUOTA_LACKING;
        return lacking ? 0 : -ENOTCONN;
    }
    total->bytes = quota_add(total->bytes, report.bytes);
    total->files = quota_add(total->files, report.files);
    total->held = quota_add(total->held, report.held);
    total->dirs = MAX(total->dirs, report.dirs);
    total->flags |= report.flags;
    for (int kind = 0; kind < QUOTA_KINDS; kind++)
        unhealed[kind] = quota_add(unhealed[kind], report.reserved[kind]);
    return 0;
}

static int sets_add(struct enforcer *enforcer, const struct fanout *fan,
                    struct quota_report *ret_report)
{
    const struct quota *quota = enforcer->xl->state;
    struct xlator *sets = sets_of(enforcer);
    uint64_t unhealed[QUOTA_KINDS] = { 0 };
    int ret = 0;

    *ret_report = (struct quota_report){ 0 };
    for (uint32_t i = 0, leg = 0; ret == 0 && i < sets->child_count; i++) {
        ret = set_add(ret_report, unhealed, &fan->leg[leg], set_at(sets, i), enforcer->xl->state);
        leg += MAX(set_at(sets, i)->child_count, 1u);
    }
    for (int kind = 0; kind < QUOTA_KINDS; kind++) {
        ret_report->reserved[kind] = quota_add(ret_report->reserved[kind], unhealed[kind]);
        if (ret_report->hard[kind])
            ret_report->hard[kind] = quota_add(ret_report->hard[kind], quota->overdraft[kind]);
    }
    return ret;
}

/* Sends every brick a GETXATTR of `name`, with the bound under the same key. NULL: no memory. */
static struct fanout *bound_send(struct enforcer *enforcer, const struct call *call,
                                 const char *name, const struct quota_bound *bound, bool may_wait)
{
    AUTO(inode) root = inode_get(enforcer->xl->graph->inodes, &gfid_root);
    AUTO(dict) xdata = dict_new();

    if (!root || !xdata || quota_bounds_put(xdata, name, bound, 1) < 0)
        return NULL;
    const struct getxattr_args in = { .inode = root, .name = name, .xdata = xdata };
    return bricks_ask(sets_of(enforcer), call, &in, may_wait);
}

/* Replaces this client's reservation by `amount`. Without ret_report nobody waits for a brick. */
static int bricks_reserve(struct enforcer *enforcer, const struct account *account,
                          const uint64_t amount[QUOTA_KINDS], struct quota_report *ret_report)
{
    const struct quota_bound bound = { account->gfid,
                                       { amount[QUOTA_BYTES], amount[QUOTA_OBJECTS] } };
    AUTO(fanout)
    fan = bound_send(enforcer, &(struct call){ 0 }, QUOTA_RESERVE_XATTR, &bound,
                     ret_report != NULL);

    if (!fan || !ret_report)
        return fan ? 0 : -ENOMEM;
    return sets_add(enforcer, fan, ret_report);
}

/* GlusterFS's brick has no figures, and a sum without it would be wrong. */
int owner_usage(struct enforcer *enforcer, const struct call *call, const gfid_t *owner,
                struct quota_report *ret_report)
{
    const struct call own = call_clone(call);
    struct quota_report brick;
    uint64_t flags = 0;

    subjects_flush(enforcer);
    AUTO(fanout)
    fan = bound_send(enforcer, &own, QUOTA_USAGE_XATTR, &(struct quota_bound){ .gfid = *owner },
                     true);
    if (!fan)
        return -ENOMEM;
    for (uint32_t i = 0; i < fan->count; i++) {
        const int ret = fan->leg[i].ret;
        if (ret == -EACCES || ret == -EOVERFLOW)
            return ret;
        if (ret >= 0 && quota_report_get(fan->leg[i].reply.getxattr.dict, &brick))
            flags |= brick.flags & QUOTA_ESTIMATED;
    }
    const int ret = sets_add(enforcer, fan, ret_report);
    if (ret == 0 && (ret_report->flags & QUOTA_LACKING))
        return -EOPNOTSUPP;
    ret_report->flags |= flags;
    return ret;
}

/* --- returning grants ------------------------------------------------------------------------- */

/* Ends the grant. What is in flight stays reserved, and all else is known to the bricks. */
static void account_close(struct enforcer *enforcer, struct account *account,
                          uint64_t ret_flying[QUOTA_KINDS])
{
    {
        HOLD(&enforcer->mutex);
        account->until_ns = 0;
        memcpy(ret_flying, account->flying, sizeof(account->flying));
    }
    subjects_flush(enforcer);
}

static int account_return(struct enforcer *enforcer, struct account *account,
                          struct quota_report *ret_report)
{
    uint64_t flying[QUOTA_KINDS];

    account_close(enforcer, account, flying);
    int ret = bricks_reserve(enforcer, account, flying, ret_report);
    HOLD(&enforcer->mutex);
    account->is_reserved = flying[QUOTA_BYTES] || flying[QUOTA_OBJECTS];
    account->used_ns = env_now_ns();
    return ret;
}

int account_usage(struct enforcer *enforcer, struct account *account,
                  struct quota_report *ret_report)
{
    FLOCK(&account->renewing);
    return account_return(enforcer, account, ret_report);
}

/* Waits for an account with an idle reservation, and references it. NULL: the fiber ends, and must
 * not touch the enforcer again. */
static struct account *idle_await(struct enforcer *enforcer)
{
    HOLD(&enforcer->mutex);
    for (bool has_any = true; has_any && !enforcer->is_stopping;) {
        has_any = false;
        for (size_t i = 0; i < ACCOUNT_BUCKETS; i++)
            for (struct account *account = enforcer->accounts[i]; account;
                 account = account->next) {
                if (account->is_reserved && env_now_ns() >= account->used_ns + IDLE_NS) {
                    account->refs++;
                    return account;
                }
                has_any |= account->is_reserved;
            }
        if (has_any)
            (void)fcond_wait_until(&enforcer->changed, &enforcer->mutex, "an idle quota grant",
                                   env_now_ns() + IDLE_NS / 2);
    }
    enforcer->is_returning = false;
    fcond_wake_all(&enforcer->changed);
    return NULL;
}

/* It also renews the reservation of a slow request. */
static void return_fiber(void *arg)
{
    struct enforcer *enforcer = arg;

    for (struct account *account; (account = idle_await(enforcer)) != NULL;) {
        graph_enter(enforcer->xl->graph);
        if (!enforcer->is_stopping)
            (void)account_usage(enforcer, account, NULL); /* else it expires */
        graph_leave(enforcer->xl->graph);
        account_unref(account);
    }
}

/* --- taking ----------------------------------------------------------------------------------- */

enum verdict {
    GRANTED,
    RESERVED, /* by requests in flight or by other clients, or a recount is about to end */
    HELD,     /* by files that may be gone in a moment */
    FULL,
};

static bool account_spend_locked(struct account *account, const uint64_t need[QUOTA_KINDS])
{
    const uint64_t now_ns = env_now_ns();

    if (now_ns >= account->until_ns || need[QUOTA_BYTES] > account->left[QUOTA_BYTES] ||
        need[QUOTA_OBJECTS] > account->left[QUOTA_OBJECTS])
        return false;
    for (int kind = 0; kind < QUOTA_KINDS; kind++) {
        account->left[kind] -= need[kind];
        account->flying[kind] += need[kind];
        account->spent[kind] = quota_add(account->spent[kind], need[kind]);
    }
    account->used_ns = now_ns;
    return true;
}

static bool account_spend(struct enforcer *enforcer, struct account *account,
                          const uint64_t need[QUOTA_KINDS])
{
    HOLD(&enforcer->mutex);
    return account_spend_locked(account, need);
}

/* A busy client's grants grow, and all shrink as the space runs out. */
static void grant_size(struct enforcer *enforcer, struct account *account,
                       const uint64_t need[QUOTA_KINDS], uint64_t ret_size[QUOTA_KINDS])
{
    HOLD(&enforcer->mutex);
    for (int kind = 0; kind < QUOTA_KINDS; kind++) {
        uint64_t spent = account->spent[kind];
        uint64_t spare = MAX(quota_add(spent, quota_add(spent, spent)), spare_min[kind]);
        ret_size[kind] = quota_add(need[kind], MIN(spare, account->room[kind] / SHARE));
        account->spent[kind] = 0;
    }
}

static enum verdict verdict_of(const struct quota_report *report, const uint64_t need[QUOTA_KINDS],
                               const uint64_t flying[QUOTA_KINDS], bool has_shards,
                               uint64_t ret_room[QUOTA_KINDS])
{
    const uint64_t used[QUOTA_KINDS] = { report->bytes, quota_add(report->files, report->dirs) };
    const uint64_t held[QUOTA_KINDS] = { report->held, 0 };
    enum verdict verdict = GRANTED;

    for (int kind = 0; kind < QUOTA_KINDS; kind++) {
        uint64_t unused = quota_subtract(report->hard[kind] ?: UINT64_MAX, used[kind]);
        uint64_t unheld = quota_subtract(unused, held[kind]);
        ret_room[kind] = quota_subtract(unheld, quota_add(report->reserved[kind], flying[kind]));
        enum verdict own = need[kind] > unused           ? FULL
                           : need[kind] > unheld         ? HELD
                           : need[kind] > ret_room[kind] ? RESERVED
                                                         : GRANTED;
        verdict = MAX(verdict, own);
    }
    /* The usage of a sharded file is too high while it is being written. */
    if (verdict == FULL && has_shards && need[QUOTA_BYTES] &&
        (flying[QUOTA_BYTES] || report->reserved[QUOTA_BYTES]))
        return RESERVED;
    return report->flags & QUOTA_SETTLING ? RESERVED : verdict;
}

/* A stream of directory renames starts one count after another, and must not starve a writer. */
static void settling_limit(struct enforcer *enforcer, struct account *account,
                           struct quota_report *report)
{
    const uint64_t now_ns = env_now_ns();

    HOLD(&enforcer->mutex);
    if (!(report->flags & QUOTA_SETTLING))
        account->settling_ns = 0;
    else if (!account->settling_ns || now_ns > account->settling_ns + WAIT_NS)
        account->settling_ns = now_ns;
    else if (now_ns > account->settling_ns + QUOTA_SETTLING_S * NS_PER_S)
        report->flags &= ~(uint64_t)QUOTA_SETTLING;
}

/* Returns an enum verdict or -errno. */
static int account_renew(struct enforcer *enforcer, struct account *account,
                         const uint64_t need[QUOTA_KINDS])
{
    uint64_t size[QUOTA_KINDS], flying[QUOTA_KINDS], amount[QUOTA_KINDS], room[QUOTA_KINDS] = { 0 };
    const struct quota *quota = enforcer->xl->state;
    struct quota_report report;

    account_close(enforcer, account, flying);
    grant_size(enforcer, account, need, size);
    for (int kind = 0; kind < QUOTA_KINDS; kind++)
        amount[kind] = quota_add(size[kind], flying[kind]);
    int ret = bricks_reserve(enforcer, account, amount, &report);
    if (ret == 0) {
        settling_limit(enforcer, account, &report);
        ret = (int)verdict_of(&report, need, flying, quota->has_shards, room);
    }
    if (ret != GRANTED)
        (void)account_return(enforcer, account, NULL); /* else it expires */
    HOLD(&enforcer->mutex);
    memcpy(account->room, room, sizeof(room));
    account->is_tight = ret != GRANTED;
    if (ret == HELD && account->held != report.held)
        account->held_ns = env_now_ns();
    account->held = ret == HELD ? report.held : 0;
    if (ret == HELD && env_now_ns() - account->held_ns > HELD_NS)
        return FULL;
    if (ret != GRANTED)
        return ret;
    for (int kind = 0; kind < QUOTA_KINDS; kind++)
        account->left[kind] = MIN(size[kind], room[kind]);
    account->until_ns = env_now_ns() + GRANT_NS;
    account->is_reserved = true;
    if (!enforcer->is_returning && !enforcer->is_stopping)
        enforcer->is_returning = fiber_start("quota-return", return_fiber, enforcer) == 0;
    return account_spend_locked(account, need) ? GRANTED : RESERVED;
}

static int account_take(struct enforcer *enforcer, struct account *account,
                        const uint64_t need[QUOTA_KINDS])
{
    if (account_spend(enforcer, account, need))
        return GRANTED;
    FLOCK(&account->renewing);
    return account_spend(enforcer, account, need) ? GRANTED
                                                  : account_renew(enforcer, account, need);
}

static void accounts_settle(struct enforcer *enforcer, const struct scope *scope, size_t count,
                            const uint64_t need[QUOTA_KINDS])
{
    HOLD(&enforcer->mutex);
    for (size_t i = 0; i < count; i++)
        for (int kind = 0; kind < QUOTA_KINDS; kind++)
            scope->accounts[i]->flying[kind] -= need[kind];
}

void grants_settle(struct enforcer *enforcer, const struct scope *scope,
                   const uint64_t need[QUOTA_KINDS])
{
    accounts_settle(enforcer, scope, scope->count, need);
}

static int accounts_take(struct enforcer *enforcer, const struct scope *scope,
                         const uint64_t need[QUOTA_KINDS])
{
    for (size_t i = 0; i < scope->count; i++) {
        int ret = account_take(enforcer, scope->accounts[i], need);
        if (ret != GRANTED) {
            accounts_settle(enforcer, scope, i, need);
            return ret;
        }
    }
    return GRANTED;
}

uint64_t grants_spare(struct enforcer *enforcer, const struct scope *scope)
{
    uint64_t bytes = UINT64_MAX;

    HOLD(&enforcer->mutex);
    for (size_t i = 0; i < scope->count; i++)
        bytes = MIN(bytes, scope->accounts[i]->left[QUOTA_BYTES]);
    return bytes;
}

/* Two clients that refuse each other must not try again in step. */
static void back_off(unsigned attempt)
{
    uint8_t random;

    env_random(&random, sizeof(random));
    env_sleep((1 + random % MIN(2u << MIN(attempt, 8u), BACKOFF_MS_MAX)) * NS_PER_MS);
}

int grants_take(struct enforcer *enforcer, const struct scope *scope,
                const uint64_t need[QUOTA_KINDS], bool may_wait)
{
    uint64_t began_ns = 0;

    for (unsigned attempt = 0;; attempt++) {
        int ret = accounts_take(enforcer, scope, need);
        if (ret == GRANTED)
            return 0;
        if (!began_ns)
            began_ns = env_now_ns();
        bool may_pass = ret >= 0 ? ret != FULL : ret == -ENOTCONN;
        if (!may_wait || !may_pass || env_now_ns() - began_ns >= WAIT_NS)
            return ret < 0 ? ret : -EDQUOT;
        back_off(attempt);
    }
}
