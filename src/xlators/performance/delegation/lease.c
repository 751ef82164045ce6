/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The mount's delegation lease. A renewal goes to every brick and lists all grants. Whatever
 * goes wrong ends the whole lease, and the next MKDIR begins another. */
#include <limits.h>
#include <stdlib.h>

#include "fop/cache_lease.h"
#include "fop/name_hash.h"
#include "fop/path_xattrs.h"
#include "graph/fanout.h"
#include "graph/gate.h"
#include "xlators/performance/delegation/state.h"

#define RENEW_NS (250 * NS_PER_MS)
#define REPLY_LIMIT_NS (DELEGATION_TERM_NS / 2)
#define GRANT_IDLE_NS (2 * NS_PER_S)
#define LEASE_IDLE_NS (5 * NS_PER_S)
#define REFUSAL_NS NS_PER_S
/* No brick recalls an answer that it has not given, so a grant outlasts the kernel's timeouts. */
#define KERNEL_NS (30 * NS_PER_MS)
#define KERNEL_MARGIN_NS (20 * NS_PER_MS)

/* --- bricks ----------------------------------------------------------------------------------- */

struct bricks {
    unsigned count, connected;
    uint64_t connections; /* changes with any of them */
    bool has_copies, splits_files;
    struct fanout *fan; /* if set, each brick is sent `request` */
    const struct ipc_args *request;
};

static void bricks_visit(struct xlator *xl, struct bricks *bricks)
{
    bricks->has_copies |= xl->type->children_hold == CHILDREN_HOLD_COPIES;
    bricks->splits_files |= xl->type->splits_files;
    for (uint32_t i = 0; i < xl->child_count; i++)
        bricks_visit(xl->children[i], bricks);
    if (xl->child_count)
        return;
    const uint32_t connection = xlator_link(xl).connection;
    if (bricks->fan && connection)
        fanout_start(bricks->fan, bricks->count, xl, FOP_IPC, bricks->request);
    bricks->count++;
    bricks->connected += connection != 0;
    bricks->connections = bricks->connections * 31 + connection;
}

static struct bricks bricks_of(const struct delegation *state)
{
    struct bricks bricks = { 0 };

    bricks_visit(state->xl, &bricks);
    return bricks;
}

/* Returns how many bricks have confirmed it. */
static unsigned bricks_renew(struct delegation *state, unsigned count,
                             const struct renewal *renewal, uint64_t *ret_wanted)
{
    const struct call call = { .fail_fast = true, .deadline_ns = env_now_ns() + REPLY_LIMIT_NS };
    AUTO(fanout) fan = fanout_new(&call, count);
    AUTO(dict) xdata = dict_new();
    const struct ipc_args request = { .op = DELEGATION_RENEW, .xdata = xdata };
    unsigned confirmed = 0;

    if (!fan || !xdata || renewal_put(xdata, renewal) < 0)
        return 0;
    bricks_visit(state->xl, &(struct bricks){ .fan = fan, .request = &request });
    fanout_wait(fan);
    for (const struct fanout_leg *leg = fan->leg; leg < fan->leg + count; leg++) {
        int64_t wanted = 0;
        if (renewal->flags & RENEWAL_ENDS) /* an older brick has nothing to end */
            confirmed += leg->ret != -ENOTCONN && leg->ret != -ETIMEDOUT;
        else if (leg->ret >= 0)
            confirmed += dict_get_int(leg->reply.ipc.xdata, DELEGATION_WANTED_KEY, &wanted) == 0;
        *ret_wanted |= (uint64_t)wanted;
    }
    return confirmed;
}

/* --- grants ----------------------------------------------------------------------------------- */

bool grant_is_valid_locked(const struct delegation *state, const struct grant *grant)
{
    return !grant->is_recalled && env_now_ns() < state->valid_until_ns;
}

void grant_use_locked(struct grant *grant, const struct call *call)
{
    grant->used_ns = env_now_ns();
    if (!call->cover)
        return;
    cache_cover_lower(&call->cover->name_until_ns, grant->used_ns + KERNEL_NS);
    cache_cover_lower(&call->cover->attr_until_ns, grant->used_ns + KERNEL_NS);
}

void grant_recall_locked(struct delegation *state, const gfid_t *dir)
{
    for (struct grant *one = TAILQ_FIRST(&state->grants); one; one = TAILQ_NEXT(one, link))
        if (!one->is_recalled && (!dir || gfid_equal(dir, &one->id.gfid))) {
            one->is_recalled = true;
            state->is_renewal_due |= one->is_pending;
        }
    fcond_wake_all(&state->must_renew);
}

void grants_recall_all_locked(struct delegation *state)
{
    state->is_renewal_due |= !state->is_ending;
    state->is_ending = true;
    grant_recall_locked(state, NULL);
}

/* Drops the grants that are recalled or idle, and returns when the next one may be. */
static uint64_t grants_sweep_locked(struct delegation *state)
{
    const bool is_crowded = state->grant_count > DELEGATION_DIRS_MAX * 3 / 4;
    uint64_t next_ns = UINT64_MAX;

    for (struct grant *grant = TAILQ_FIRST(&state->grants), *next; grant; grant = next) {
        const bool is_wanted = grant->is_recalled || (is_crowded && grant->was_used);
        const uint64_t due_ns = grant->used_ns +
                                (is_wanted ? KERNEL_NS + KERNEL_MARGIN_NS : GRANT_IDLE_NS);
        next = TAILQ_NEXT(grant, link);
        if (grant->jobs || grant->is_pending)
            continue;
        if (env_now_ns() < due_ns) {
            next_ns = MIN(next_ns, due_ns);
            continue;
        }
        state->is_renewal_due |= grant->is_recalled;
        state->used_ns = env_now_ns();
        known_drop_grant_locked(state, grant);
        TAILQ_REMOVE(&state->grants, grant, link);
        state->grant_count--;
        inode_unref(grant->inode);
        free(grant);
    }
    return next_ns;
}

/* --- renewals --------------------------------------------------------------------------------- */

static void describe(struct delegation *state, struct renewal *ret_renewal)
{
    HOLD(&state->mutex);
    *ret_renewal = (struct renewal){ .lease = state->lease,
                                     .serial = ++state->serial,
                                     .queued_bytes = state->bytes,
                                     .failures = state->lease_failures };
    memcpy(ret_renewal->first_failure, state->first_failure, sizeof(state->first_failure));
    if (state->is_ending && state->grant_count == 0)
        ret_renewal->flags = RENEWAL_ENDS;
    else if (state->serial == 1 || env_now_ns() < state->valid_until_ns)
        ret_renewal->flags = RENEWAL_MAY_BEGIN;
    /* A pending MKDIR may be waiting for the client that has recalled it. */
    for (struct grant *one = TAILQ_FIRST(&state->grants); one; one = TAILQ_NEXT(one, link))
        if (!one->is_pending || !one->is_recalled)
            ret_renewal->dirs[ret_renewal->count++] = one->id;
    state->is_renewal_due = false;
}

/* Call with `renewing`. Returns whether the lease has ended on every connected brick. */
static bool renew(struct delegation *state, const struct bricks *bricks)
{
    const uint64_t sent_ns = env_now_ns();
    struct renewal renewal;
    uint64_t wanted = 0;

    describe(state, &renewal);
    const unsigned confirmed = bricks_renew(state, bricks->count, &renewal, &wanted);
    HOLD(&state->mutex);
    if (confirmed == bricks->count)
        state->valid_until_ns = sent_ns + DELEGATION_TERM_NS;
    else
        state->refused_until_ns = env_now_ns() + REFUSAL_NS;
    if (confirmed < bricks->count || bricks->connections != state->connections)
        grants_recall_all_locked(state);
    state->connections = bricks->connections;
    state->carries_content = bricks->has_copies && !bricks->splits_files;
    for (uint32_t i = 0; i < renewal.count; i++)
        if (wanted >> i & 1)
            grant_recall_locked(state, &renewal.dirs[i].gfid);
    return (renewal.flags & RENEWAL_ENDS) && (confirmed >= bricks->connected || state->is_stopping);
}

static void await_renewal(struct delegation *state)
{
    const uint64_t due_ns = env_now_ns() + RENEW_NS;

    HOLD(&state->mutex);
    do {
        const uint64_t next_ns = grants_sweep_locked(state);
        if (state->grant_count == 0 && env_now_ns() > state->used_ns + LEASE_IDLE_NS)
            state->is_ending = true;
        if (state->is_renewal_due)
            break;
        (void)!fcond_wait_until(&state->must_renew, &state->mutex, "next renewal",
                                MIN(next_ns, due_ns));
    } while (env_now_ns() < due_ns);
    state->is_renewal_due = false;
}

/* Lowers the pause unless an edit is under way, and returns whether it is now that low. */
static bool resume(struct delegation *state, enum pause pause)
{
    HOLD(&state->mutex);
    if (state->pause > pause && !gate_is_shut(state->xl->graph))
        state->pause = pause;
    return state->pause <= pause;
}

static bool is_stopping(struct delegation *state)
{
    HOLD(&state->mutex);
    return state->is_stopping;
}

/* A brick that is away is told of the end when it returns, because it would wait for this lease. */
static void keep_lease(void *arg)
{
    struct delegation *state = arg;

    for (bool has_ended = false;;) {
        await_renewal(state);
        FLOCK(&state->renewing);
        if (!resume(state, PAUSE_JOBS))
            continue;
        const struct bricks bricks = bricks_of(state);
        if (!has_ended || bricks.connections != state->connections)
            has_ended = renew(state, &bricks);
        (void)resume(state, PAUSE_NONE); /* new bricks know the lease now */
        if (has_ended && (bricks.connected == bricks.count || is_stopping(state)))
            break;
    }
    HOLD(&state->mutex);
    assert(state->job_count == 0 && state->nodes.count == 0);
    free(TAKE(state->other_names));
    state->lease = 0;
    fcond_wake_all(&state->job_ended);
}

/* --- new directories -------------------------------------------------------------------------- */

static int lease_begin_locked(struct delegation *state, const struct bricks *bricks)
{
    AUTO_FREE uint8_t *names = calloc(NAME_BITS / CHAR_BIT, 1);
    uint64_t lease;

    if (!names || fiber_start("delegation lease", keep_lease, state) < 0)
        return -ENOMEM;
    env_random(&lease, sizeof(lease));
    state->lease = lease | 1;
    state->other_names = TAKE(names);
    state->connections = bricks->connections;
    state->serial = state->valid_until_ns = 0;
    state->other_count = state->lease_failures = 0;
    state->first_failure[0] = '\0';
    state->is_ending = false;
    state->blocks_edit = false;
    state->pause = PAUSE_NONE;
    return 0;
}

static struct grant *grant_add(struct delegation *state, const struct bricks *bricks,
                               const struct mkdir_args *in)
{
    struct delegated_dir id = { .parent = in->parent->gfid, .name_hash = name_hash(in->name) };

    if (bricks->connected < bricks->count || dict_count(in->xdata) != 1 ||
        dict_get_gfid(in->xdata, "gfid-req", &id.gfid) < 0)
        return NULL;
    AUTO(inode) inode = inode_get(in->parent->table, &id.gfid);
    AUTO_FREE struct grant *grant = malloc(sizeof(*grant));
    HOLD(&state->mutex);
    (void)grants_sweep_locked(state);
    if (!grant || !inode || env_now_ns() < state->refused_until_ns ||
        (!state->lease && lease_begin_locked(state, bricks) < 0) || state->is_ending ||
        state->grant_count == DELEGATION_DIRS_MAX)
        return NULL;
    *grant = (struct grant){ .id = id, .inode = TAKE(inode), .is_pending = true };
    TAILQ_INSERT_TAIL(&state->grants, grant, link);
    state->grant_count++;
    return TAKE(grant);
}

/* Returns the parent's path, for messages. NULL: the directory may have a default ACL. */
static char *inspect(struct delegation *state, struct inode *parent, struct inode *dir)
{
    const struct getxattr_args acl = { .inode = dir, .name = "system.posix_acl_default" };
    const struct getxattr_args ancestry = { .inode = parent, .name = ANCESTRY_PATH_XATTR };
    AUTO(fanout) fan = fanout_new(&(struct call){ 0 }, 2);

    if (!fan)
        return NULL;
    fop_getxattr_start(fan, 0, first_child(state->xl), &acl);
    fop_getxattr_start(fan, 1, first_child(state->xl), &ancestry);
    fanout_wait(fan);
    if (fan->leg[0].ret != -ENODATA && fan->leg[0].ret != -EOPNOTSUPP)
        return NULL;
    const char *path = dict_get_str(fan->leg[1].reply.getxattr.dict, ANCESTRY_PATH_XATTR) ?: "...";
    const size_t bytes = strlen(path);
    return strndup(path, bytes - (bytes && path[bytes - 1] == '/'));
}

int grant_mkdir(struct delegation *state, struct call *call, const struct mkdir_args *in,
                struct mkdir_reply *out)
{
    const struct bricks bricks = bricks_of(state);
    struct grant *grant = grant_add(state, &bricks, in);

    if (!grant)
        return fop_mkdir(first_child(state->xl), call, in, out);
    {
        FLOCK(&state->renewing);
        (void)renew(state, &bricks);
    }
    const int ret = fop_mkdir(first_child(state->xl), call, in, out);
    AUTO_FREE char *path = ret >= 0 ? inspect(state, in->parent, grant->inode) : NULL;

    HOLD(&state->mutex);
    grant->is_pending = false;
    if (path && !grant->is_recalled && gfid_equal(&out->stat.gfid, &grant->id.gfid) &&
        known_add_locked(state, grant, &in->parent->gfid, path, in->name, &out->stat))
        grant->used_ns = env_now_ns();
    else
        grant_recall_locked(state, &grant->id.gfid);
    return ret;
}
