/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/barrier: holds back the answers that tell a client that something is safe, while a
 * snapshot of the brick's file system is taken.
 * Promises: while the barrier is up, no unlink, rmdir, rename, truncate, fsync or synchronous write
 *           is acknowledged, though each is done; everything else passes. It comes down by order,
 *           or by itself after barrier-timeout, and then all answers go out.
 * Keeps:    whether it is up, and until when.
 * Locks:    `mutex` over that, left while waiting. */
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <string.h>

#include "core/env.h"
#include "core/sync.h"
#include "graph/bypass.h"
#include "graph/client.h"
#include "graph/fop_call.h"

enum { LOOK_MS = 250 }; /* whether the brick is ending, or the client has crashed */

struct barrier {
    bool wanted;                 /* options */
    _Atomic uint64_t timeout_ns;

    _Atomic bool is_up;          /* written under the mutex */
    pthread_mutex_t mutex;       /* what follows */
    uint64_t until_ns;
    struct fcond down;
    unsigned held;               /* answers that wait */
};

static void lower_locked(struct barrier *barrier)
{
    barrier->is_up = false;
    fcond_wake_all(&barrier->down);
}

/* A brick that ends waits for what runs, before it comes to our stop hook. */
static bool must_go_on(const struct xlator *xl)
{
    return xl->graph->is_stopping || xl->graph->is_ending;
}

/* It will hear no answer, and its successor is admitted only when its requests have ended. */
static bool has_crashed(const struct client *client)
{
    return client && client->has_successor;
}

static void hold_back(struct xlator *xl, const struct client *client)
{
    struct barrier *barrier = xl->state;

    HOLD(&barrier->mutex);
    barrier->held++;
    while (barrier->is_up && env_now_ns() < barrier->until_ns && !must_go_on(xl) &&
           !has_crashed(client)) {
        uint64_t until_ns = MIN(barrier->until_ns, env_now_ns() + LOOK_MS * NS_PER_MS);
        int ret = fcond_wait_until(&barrier->down, &barrier->mutex, "barrier", until_ns);
        (void)ret; /* woken or late: look again */
    }
    barrier->held--;
    if (!barrier->is_up || has_crashed(client))
        return;
    if (!must_go_on(xl))
        log_warn(xl, 0, "the barrier timed out: releasing %u replies",
                 barrier->held + 1);
    lower_locked(barrier);
}

static int pass(struct xlator *xl, const struct call *call, int ret)
{
    struct barrier *barrier = xl->state;

    if (atomic_load_explicit(&barrier->is_up, memory_order_relaxed) && ret >= 0) {
        call_step_aside(call); /* all else of its client passes, however much is held back */
        hold_back(xl, call->client);
    }
    return ret;
}

#define HELD_BACK(op)                                                                              \
    static int barrier_##op(struct xlator *xl, struct call *call, const struct op##_args *in,      \
                            struct op##_reply *out)                                                \
    {                                                                                              \
        return pass(xl, call, fop_##op(first_child(xl), call, in, out));                           \
    }
HELD_BACK(unlink)
HELD_BACK(rmdir)
HELD_BACK(rename)
HELD_BACK(truncate)
HELD_BACK(ftruncate)
HELD_BACK(fsync)
HELD_BACK(fsyncdir)

static int barrier_open(struct xlator *xl, struct call *call, const struct open_args *in,
                        struct open_reply *out)
{
    int ret = fop_open(first_child(xl), call, in, out);
    return in->flags & O_TRUNC ? pass(xl, call, ret) : ret;
}

/* A new file has the gfid that its maker wants; another one was there, and is empty now. */
static int barrier_create(struct xlator *xl, struct call *call, const struct create_args *in,
                          struct create_reply *out)
{
    gfid_t wanted;
    int ret = fop_create(first_child(xl), call, in, out);
    bool is_new = dict_get_gfid(in->xdata, "gfid-req", &wanted) == 0 &&
                  gfid_equal(&wanted, &out->stat.gfid);

    return (in->flags & O_TRUNC) && !is_new ? pass(xl, call, ret) : ret;
}

static int barrier_writev(struct xlator *xl, struct call *call, const struct writev_args *in,
                          struct writev_reply *out)
{
    int ret = fop_writev(first_child(xl), call, in, out);
    return (in->flags | in->fd->flags) & (O_SYNC | O_DSYNC) ? pass(xl, call, ret) : ret;
}

/* -EALREADY: it is as wanted. */
static int barrier_set(struct xlator *xl, bool up)
{
    struct barrier *barrier = xl->state;
    uint64_t now_ns = env_now_ns();

    HOLD(&barrier->mutex);
    if (barrier->is_up && now_ns >= barrier->until_ns)
        lower_locked(barrier);
    if (barrier->is_up == up)
        return -EALREADY;
    if (up) {
        barrier->until_ns = now_ns + barrier->timeout_ns;
        barrier->is_up = true;
        log_info(xl, 0, "the barrier is enabled");
    } else {
        log_info(xl, 0, "the barrier is disabled: releasing %u replies", barrier->held);
        lower_locked(barrier);
    }
    return 0;
}

/* --- life ------------------------------------------------------------------------------------- */
static int barrier_init(struct xlator *xl)
{
    struct barrier *barrier = xl->state;

    pthread_mutex_init(&barrier->mutex, NULL);
    fcond_init(&barrier->down);
    if (barrier->wanted)
        (void)barrier_set(xl, true); /* it cannot be up already */
    return 0;
}

/* Only a change of the option counts: an order to the process may be newer than the volume file. */
static int barrier_reconfigure(struct xlator *xl, const struct option_set *set)
{
    struct barrier *barrier = xl->state;
    const char *text = option_set_get(set, "barrier");
    bool wanted = false;
    int ret = text ? option_parse_bool(text, &wanted) : 0;

    if (ret < 0 || wanted == barrier->wanted)
        return ret;
    barrier->wanted = wanted;
    (void)barrier_set(xl, wanted); /* -EALREADY: so much the better */
    return 0;
}

static int barrier_ask(struct xlator *xl, const char *what, const json_t *request, json_t *answer)
{
    (void)answer;
    if (strcmp(what, "barrier") != 0)
        return -EOPNOTSUPP;
    return barrier_set(xl, json_is_true(json_object_get(request, "enable")));
}

/* Nobody may be kept by what is not there any more. */
static void barrier_stop(struct xlator *xl)
{
    (void)barrier_set(xl, false); /* -EALREADY: nobody waits */
}

static int barrier_detach(struct xlator *xl)
{
    barrier_stop(xl);
    return 0;
}

static void barrier_fini(struct xlator *xl)
{
    pthread_mutex_destroy(&((struct barrier *)xl->state)->mutex);
}

static void barrier_dump(struct xlator *xl, struct dump *dump)
{
    struct barrier *barrier = xl->state;

    HOLD(&barrier->mutex);
    dump_value(dump, "barrier", "%s", barrier->is_up ? "up" : "down");
    dump_value(dump, "held", "%u", barrier->held);
}

static unsigned barrier_bypass(struct xlator *xl, struct inode *inode, struct xlator **child)
{
    const struct barrier *barrier = xl->state;

    (void)inode, (void)child;
    return barrier->is_up ? BYPASS_ALL & ~BYPASS_WRITE : BYPASS_ALL;
}

static const struct option barrier_options[] = {
    OPTION_BOOL(struct barrier, wanted, "barrier", .fallback = "disable", .flags = OPTION_BY_HOOK,
                .help = "Hold back replies."),
    OPTION_TIME(struct barrier, timeout_ns, "barrier-timeout", .fallback = "120",
                .max = 3600 * (double)NS_PER_S, .flags = OPTION_LIVE | OPTION_CLAMPED,
                .help = "Time after which the barrier is disabled automatically."),
    OPTION_END,
};

const struct xlator_type xlator_features_barrier = {
    .name = "features/barrier",
    .state_size = sizeof(struct barrier),
    .options = barrier_options,
    .children_min = 1,
    .children_max = 1,
    .bypass = barrier_bypass,
    .init = barrier_init,
    .stop = barrier_stop,
    .fini = barrier_fini,
    .reconfigure = barrier_reconfigure,
    .detach = barrier_detach,
    .dump = barrier_dump,
    .ask = barrier_ask,
    .fops = {
        .unlink = barrier_unlink,
        .rmdir = barrier_rmdir,
        .rename = barrier_rename,
        .truncate = barrier_truncate,
        .ftruncate = barrier_ftruncate,
        .open = barrier_open,
        .create = barrier_create,
        .fsync = barrier_fsync,
        .fsyncdir = barrier_fsyncdir,
        .writev = barrier_writev,
    },
};
