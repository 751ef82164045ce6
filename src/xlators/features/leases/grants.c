/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Who has which leases; who waits for their end. *_locked: the caller holds leases->mutex. */
#include "xlators/features/leases/leases.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/guards.h"
#include "graph/gate.h"
#include "graph/upcall.h"

#define LOOK_NS (100 * NS_PER_MS) /* whether the waiter's client is there, and the brick goes on */

/* --- who -------------------------------------------------------------------------------------- */

static bool has_id(const struct asker *asker)
{
    static const uint8_t none[LEASE_ID_BYTES];

    return memcmp(asker->id, none, sizeof(none)) != 0;
}

struct asker asker_of(const struct call *call)
{
    struct asker asker = { .client = call->client };

    memcpy(asker.id, call->lease_id, sizeof(asker.id));
    return asker;
}

static bool is_holder(const struct asker *holder, const struct asker *asker)
{
    return has_id(asker) ? memcmp(holder->id, asker->id, sizeof(holder->id)) == 0
                         : holder->client == asker->client;
}

/* --- state of inodes and clients -------------------------------------------------------------- */

struct leases_inode *leases_inode_of(struct xlator *xl, struct inode *inode)
{
    struct leases_inode *li = slot_get(&inode->slots, xl);

    if (li || !(li = calloc(1, sizeof(*li))))
        return li;
    li->inode = inode;
    TAILQ_INIT(&li->grants);
    TAILQ_INIT(&li->opened);
    fcond_init(&li->changed);
    struct leases_inode *kept = slot_add(&inode->slots, xl, li);
    if (kept != li)
        free(li);
    return kept;
}

static struct leases_client *leases_client_of(struct xlator *xl, struct client *client)
{
    struct leases *leases = xl->state;
    struct leases_client *lc = client ? slot_get(&client->slots, xl) : &leases->internal;

    if (lc || !(lc = calloc(1, sizeof(*lc))))
        return lc;
    TAILQ_INIT(&lc->grants);
    struct leases_client *kept = slot_add(&client->slots, xl, lc);
    if (kept != lc)
        free(lc);
    return kept;
}

/* --- grants ----------------------------------------------------------------------------------- */

static uint32_t type_of(const struct grant *grant)
{
    return (grant->reads ? LEASE_READ : 0) | (grant->writes ? LEASE_WRITE : 0);
}

/* Its reference may be the inode's last. */
static void grant_end_locked(struct leases *leases, struct grant *grant)
{
    struct leases_inode *li = grant->of;
    struct inode *inode = li->inode;

    TAILQ_REMOVE(&li->grants, grant, in_inode);
    TAILQ_REMOVE(&grant->client->grants, grant, in_client);
    grant->client->count--;
    li->grant_count--;
    leases->held--;
    fcond_wake_all(&li->changed);
    free(grant);
    inode_unref(inode);
}

/* The one in the way of who wants to use the inode so, or NULL. */
static struct grant *obstacle_locked(const struct leases_inode *li, const struct asker *asker,
                                     enum use use)
{
    struct grant *grant;

    TAILQ_FOREACH (grant, &li->grants, in_inode)
        if (!is_holder(&grant->holder, asker) && (use == USE_CHANGE || grant->writes))
            return grant;
    return NULL;
}

/* --- recalling -------------------------------------------------------------------------------- */

/* One that nobody has asked back yet; with what its holder is told. */
static bool recall_next(struct xlator *xl, struct leases_inode *li, const struct asker *asker,
                        enum use use, struct upcall *ret_upcall, const struct client **ret_client)
{
    struct leases *leases = xl->state;
    struct grant *grant;

    HOLD(&leases->mutex);
    TAILQ_FOREACH (grant, &li->grants, in_inode)
        if (grant->revoke_at_ns == 0 && !is_holder(&grant->holder, asker) &&
            (use == USE_CHANGE || grant->writes))
            break;
    if (!grant)
        return false;
    grant->revoke_at_ns = env_now_ns() + (uint64_t)leases->recall_timeout_s * NS_PER_S;
    count_add(&leases->recalled, 1);
    *ret_upcall = (struct upcall){ .gfid = li->inode->gfid, .is_recall = true, .client_count = 1 };
    memcpy(ret_upcall->lease_id, grant->holder.id, sizeof(ret_upcall->lease_id));
    *ret_client = grant->holder.client;
    return true;
}

static void recall(struct xlator *xl, struct leases_inode *li, const struct asker *asker,
                   enum use use)
{
    const struct client *client;
    struct upcall upcall;

    while (recall_next(xl, li, asker, use, &upcall, &client)) {
        upcall.clients = &client;
        xlator_notify(xl, EVENT_UPCALL, &upcall);
    }
}

/* Its holder had his time. He gets none for as long again: who never answers would keep others
 * waiting for ever. */
static void revoke_locked(struct xlator *xl, struct grant *grant)
{
    struct leases *leases = xl->state;
    char gfid[UUID_TEXT_SIZE];

    guards_count(GUARD_LEASE_EXPIRED);
    log_warn(xl, 0, "client %s did not return its lease on gfid %s in time: revoking it",
             grant->holder.client ? grant->holder.client->uid : "(none)",
             gfid_format(&grant->of->inode->gfid, gfid));
    count_add(&leases->revoked, 1);
    grant->client->barred_until_ns = env_now_ns() + (uint64_t)leases->recall_timeout_s * NS_PER_S;
    grant_end_locked(leases, grant);
}

/* --- using an inode --------------------------------------------------------------------------- */

static int wait_locked(struct xlator *xl, struct leases_inode *li, const struct call *call,
                       const struct grant *grant)
{
    struct leases *leases = xl->state;
    uint64_t until_ns = MIN(grant->revoke_at_ns, env_now_ns() + LOOK_NS);

    if (xl->graph->is_stopping || xl->graph->is_ending || (call->client && call->client->is_away))
        return -ENOTCONN; /* the client asks again where it finds us */
    if (call->client && gate_is_shut(xl->graph))
        return -FOP_AGAIN;
    int ret = fcond_wait_until(&li->changed, &leases->mutex, "a lease", until_ns);
    (void)ret; /* woken or late: look again */
    return 0;
}

/* Until nothing is in the way. No new lease is given meanwhile: li->waits. 1: what is in the way
 * has to be asked for: it is what its holder did not give back of more. */
static int wait_for_room(struct xlator *xl, struct call *call, struct leases_inode *li,
                         const struct asker *asker, enum use use)
{
    struct leases *leases = xl->state;
    struct grant *grant;
    int ret = 0;

    HOLD(&leases->mutex);
    while (ret == 0 && (grant = obstacle_locked(li, asker, use)) != NULL) {
        if (grant->revoke_at_ns == 0)
            return 1;
        if (grant->revoke_at_ns <= env_now_ns())
            revoke_locked(xl, grant);
        else
            ret = wait_locked(xl, li, call, grant);
    }
    if (ret == 0)
        li->running[use]++;
    return ret;
}

/* 0: there is room, and it is taken. 1: it has to wait, and is counted for that. */
static int take_or_queue(struct xlator *xl, struct leases_inode *li, struct leases_client *lc,
                         const struct asker *asker, enum use use, bool may_wait)
{
    HOLD(&((struct leases *)xl->state)->mutex);
    if (!obstacle_locked(li, asker, use)) {
        li->running[use]++;
        return 0;
    }
    if (may_wait && lc->waits >= WAITS_PER_CLIENT_MAX)
        return -EAGAIN;
    li->waits++;
    lc->waits++;
    return 1;
}

static void unqueue(struct xlator *xl, struct leases_inode *li, struct leases_client *lc)
{
    HOLD(&((struct leases *)xl->state)->mutex);
    li->waits--;
    lc->waits--;
}

int use_begin(struct xlator *xl, struct call *call, struct inode *inode, enum use use,
              bool may_wait)
{
    struct leases_inode *li = leases_inode_of(xl, inode);
    const struct asker asker = asker_of(call);

    if (!li)
        return -ENOMEM;
    /* First seen, then looking: who gives a lease does both the other way round. */
    li->running[use]++;
    if (li->grant_count == 0)
        return 0;
    li->running[use]--;

    struct leases_client *lc = leases_client_of(xl, call->client);
    int ret = lc ? take_or_queue(xl, li, lc, &asker, use, may_wait) : -ENOMEM;
    if (ret <= 0)
        return ret;
    do {
        recall(xl, li, &asker, use);
        ret = may_wait ? wait_for_room(xl, call, li, &asker, use) : -EAGAIN;
    } while (ret > 0);
    unqueue(xl, li, lc);
    return ret;
}

void use_end(struct xlator *xl, struct inode *inode, enum use use)
{
    struct leases_inode *li = slot_get(&inode->slots, xl);

    li->running[use]--;
}

/* --- files that are open under an id ---------------------------------------------------------- */

void opened_add(struct xlator *xl, const struct call *call, struct fd *fd)
{
    struct leases *leases = xl->state;
    const struct asker holder = asker_of(call);
    struct leases_inode *li = has_id(&holder) ? leases_inode_of(xl, fd->inode) : NULL;
    struct opened *opened = li ? malloc(sizeof(*opened)) : NULL;

    if (!opened)
        return; /* what is written through it is looked at all the same */
    *opened = (struct opened){ .of = li, .holder = holder,
                               .writes = (fd->flags & O_ACCMODE) != O_RDONLY };
    HOLD(&leases->mutex);
    if (slot_add(&fd->slots, xl, opened) == opened)
        TAILQ_INSERT_TAIL(&li->opened, opened, link);
    else
        free(opened);
}

void opened_end(struct xlator *xl, struct opened *opened)
{
    struct leases *leases = xl->state;

    {
        HOLD(&leases->mutex);
        TAILQ_REMOVE(&opened->of->opened, opened, link);
    }
    free(opened);
}

/* --- the operation ---------------------------------------------------------------------------- */

/* A lease to read is worth nothing while anybody has the file open for writing, be it the asker;
 * one to write, while anybody else has it open. */
static bool is_open_locked(const struct leases_inode *li, const struct asker *asker, uint32_t type)
{
    const struct opened *opened;

    TAILQ_FOREACH (opened, &li->opened, link)
        if (type == LEASE_READ ? opened->writes : !is_holder(&opened->holder, asker))
            return true;
    return false;
}

static struct grant *grant_find_locked(const struct leases_inode *li, const struct asker *asker)
{
    struct grant *grant;

    TAILQ_FOREACH (grant, &li->grants, in_inode)
        if (grant->holder.client == asker->client && is_holder(&grant->holder, asker))
            return grant;
    return NULL;
}

/* Whether what runs now was begun before anybody would have looked at the lease. It is over in a
 * moment, and the asker may ask again. */
static bool is_busy(const struct leases_inode *li, uint32_t type)
{
    return li->running[USE_CHANGE] > 0 || (type == LEASE_WRITE && li->running[USE_READ] > 0);
}

static int check_locked(const struct leases_inode *li, const struct leases_client *lc,
                        const struct asker *asker, const struct grant *grant, uint32_t type)
{
    if (lc->gone)
        return -ENOTCONN;
    if (!grant && (lc->count >= GRANTS_PER_CLIENT_MAX || li->grant_count >= GRANTS_PER_INODE_MAX))
        return -ENOSPC;
    if (env_now_ns() < lc->barred_until_ns)
        return -EPERM;
    if (li->waits > 0 || (grant && grant->revoke_at_ns) || is_open_locked(li, asker, type))
        return -EPERM;
    return obstacle_locked(li, asker, type == LEASE_WRITE ? USE_CHANGE : USE_READ) ? -EPERM : 0;
}

static void grant_enter_locked(struct leases *leases, struct grant *grant)
{
    (void)inode_ref(grant->of->inode); /* until grant_end_locked */
    TAILQ_INSERT_TAIL(&grant->of->grants, grant, in_inode);
    TAILQ_INSERT_TAIL(&grant->client->grants, grant, in_client);
    grant->client->count++;
    leases->held++;
}

/* *fresh becomes the holder's first of that inode, unless he has one already. */
static int give_locked(struct leases *leases, struct grant **fresh, uint32_t type)
{
    struct leases_inode *li = (*fresh)->of;
    struct grant *grant = grant_find_locked(li, &(*fresh)->holder);
    int ret = check_locked(li, (*fresh)->client, &(*fresh)->holder, grant, type);

    if (ret < 0)
        return ret;
    li->grant_count++; /* from here on nobody begins without looking */
    if (is_busy(li, type)) {
        li->grant_count--;
        return -EPERM;
    }
    if (grant)
        li->grant_count--;
    else
        grant_enter_locked(leases, grant = TAKE(*fresh));
    *(type == LEASE_WRITE ? &grant->writes : &grant->reads) += 1;
    return 0;
}

static int give(struct xlator *xl, struct call *call, struct leases_inode *li,
                const struct asker *asker, uint32_t type)
{
    struct leases *leases = xl->state;
    struct leases_client *lc = leases_client_of(xl, call->client);
    struct grant *fresh = lc ? malloc(sizeof(*fresh)) : NULL;
    int ret;

    if (!fresh)
        return -ENOMEM;
    *fresh = (struct grant){ .of = li, .client = lc, .holder = *asker };
    {
        HOLD(&leases->mutex);
        ret = give_locked(leases, &fresh, type);
    }
    free(fresh);
    count_add(ret < 0 ? &leases->refused : &leases->given, 1);
    if (ret == -EPERM)
        recall(xl, li, asker, type == LEASE_WRITE ? USE_CHANGE : USE_READ);
    return ret;
}

/* What he does not have he has given back already: when it was revoked, too. */
static void take_back(struct leases *leases, struct leases_inode *li, const struct asker *asker,
                      uint32_t type)
{
    HOLD(&leases->mutex);
    struct grant *grant = grant_find_locked(li, asker);
    uint32_t *times = !grant ? NULL : type == LEASE_WRITE ? &grant->writes : &grant->reads;

    if (!times || *times == 0 || --*times > 0)
        return;
    if (type_of(grant) == 0) {
        grant_end_locked(leases, grant);
        return;
    }
    grant->revoke_at_ns = 0; /* he has answered: who needs the rest asks for it */
    fcond_wake_all(&li->changed);
}

static uint32_t types_given(struct leases *leases, const struct leases_inode *li)
{
    const struct grant *grant;
    uint32_t types = 0;

    HOLD(&leases->mutex);
    TAILQ_FOREACH (grant, &li->grants, in_inode)
        types |= type_of(grant);
    return types;
}

int lease_serve(struct xlator *xl, struct call *call, const struct lease_args *in,
                struct lease *out)
{
    struct leases_inode *li = leases_inode_of(xl, in->inode);
    struct asker asker = { .client = call->client };

    memcpy(asker.id, in->lease.id, sizeof(asker.id));
    if (!li)
        return -ENOMEM;
    if (!has_id(&asker))
        return -EINVAL;
    *out = in->lease;
    switch (in->lease.cmd) {
    case LEASE_GET:
        out->type = types_given(xl->state, li);
        return 0;
    case LEASE_SET:
        if (in->lease.type != LEASE_READ && in->lease.type != LEASE_WRITE)
            return -EPERM; /* as ever: there is none of that kind */
        return give(xl, call, li, &asker, in->lease.type);
    case LEASE_UNLOCK:
        take_back(xl->state, li, &asker, in->lease.type);
        return 0;
    default:
        return -EINVAL;
    }
}

/* --- ends ------------------------------------------------------------------------------------- */

static void client_end_locked(struct leases *leases, struct leases_client *lc)
{
    struct grant *grant;

    while ((grant = TAILQ_FIRST(&lc->grants)) != NULL)
        grant_end_locked(leases, grant);
}

void client_ends(struct xlator *xl, struct client *client)
{
    struct leases *leases = xl->state;
    struct leases_client *lc = leases_client_of(xl, client);

    if (!lc)
        return; /* it never had one */
    HOLD(&leases->mutex);
    lc->gone = true;
    client_end_locked(leases, lc);
}

static void inode_end(struct inode *inode, void *arg)
{
    static const struct client nobody;
    const struct asker asker = { .client = &nobody };
    struct xlator *xl = arg;
    struct leases *leases = xl->state;
    struct leases_inode *li = slot_get(&inode->slots, xl);
    struct grant *grant;

    if (!li)
        return;
    if (!xl->graph->is_stopping) /* else there is nobody left to tell */
        recall(xl, li, &asker, USE_CHANGE);
    HOLD(&leases->mutex);
    while ((grant = TAILQ_FIRST(&li->grants)) != NULL)
        grant_end_locked(leases, grant);
}

void leases_end(struct xlator *xl)
{
    if (((struct leases *)xl->state)->held > 0)
        inode_table_each(xl->graph->inodes, inode_end, xl);
}
