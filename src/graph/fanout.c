/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/fanout.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/slab.h"

enum {
    SLAB_LEGS = 3
};

/* Too large for malloc's quick lists. */
static struct slab small = { .bytes = sizeof(struct fanout) +
                                      SLAB_LEGS * sizeof(struct fanout_leg) };

struct fanout *fanout_new(const struct call *call, unsigned count)
{
    struct fanout *fan = count <= SLAB_LEGS ? slab_get(&small)
                                            : malloc(sizeof(*fan) + count * sizeof(fan->leg[0]));

    if (!fan)
        return NULL;
    *fan = (struct fanout){ .mutex = PTHREAD_MUTEX_INITIALIZER, .count = count };
    fcond_init(&fan->idle);
    for (unsigned i = 0; i < count; i++) {
        struct fanout_leg *leg = &fan->leg[i];
        leg->call = i == 0 ? call_clone(call) : fan->leg[0].call;
        memset(&leg->reply, 0, sizeof(*leg) - offsetof(struct fanout_leg, reply));
        leg->ret = -ENOTCONN;
        leg->fan = fan;
    }
    return fan;
}

void fanout_free(struct fanout *fan)
{
    if (!fan)
        return;
    assert(fan->running == 0);
    for (unsigned i = 0; i < fan->count; i++)
        if (fan->leg[i].child)
            fop_reply_fini(fan->leg[i].op, &fan->leg[i].reply);
    pthread_mutex_destroy(&fan->mutex);
    if (fan->count <= SLAB_LEGS)
        slab_put(&small, fan);
    else
        free(fan);
}

static void leg_run(void *arg)
{
    struct fanout_leg *leg = arg;
    struct fanout *fan = leg->fan;

    leg->ret = fop_call(leg->child, &leg->call, leg->op, leg->args, &leg->reply);
    leg->done_ns = env_now_ns() | 1; /* never 0 */
    for (unsigned running = fan->running; running > 1;)
        if (atomic_compare_exchange_weak(&fan->running, &running, running - 1))
            return;
    HOLD(&fan->mutex);
    if (--fan->running == 0)
        fcond_wake_all(&fan->idle);
}

void fanout_start(struct fanout *fan, unsigned index, struct xlator *child, enum fop op,
                  const void *args)
{
    assert(index < fan->count);
    struct fanout_leg *leg = &fan->leg[index];

    if (leg->child) {
        assert(leg->done_ns);
        fop_reply_fini(leg->op, &leg->reply);
        leg->done_ns = 0;
    }
    leg->child = child;
    leg->op = op;
    leg->args = args;
    fan->running++;
    if (fiber_start(fop_info[op].name, leg_run, leg) < 0)
        leg_run(leg);
}

void fanout_wait(struct fanout *fan)
{
    HOLD(&fan->mutex);
    while (fan->running > 0)
        fcond_wait(&fan->idle, &fan->mutex, "legs");
}

int fanout_wait_until(struct fanout *fan, uint64_t until_ns)
{
    int ret = 0;

    HOLD(&fan->mutex);
    while (fan->running > 0 && ret == 0)
        ret = fcond_wait_until(&fan->idle, &fan->mutex, "legs", until_ns);
    return fan->running > 0 ? -ETIMEDOUT : 0;
}

int fanout_take(struct fanout *fan, unsigned index, void *reply)
{
    assert(index < fan->count);
    struct fanout_leg *leg = &fan->leg[index];

    if (leg->child) {
        memcpy(reply, &leg->reply, fop_info[leg->op].reply_size);
        memset(&leg->reply, 0, fop_info[leg->op].reply_size);
    }
    return leg->ret;
}

struct fanout *fanout_all(struct xlator *xl, const struct call *call, enum fop op, const void *args)
{
    struct fanout *fan = fanout_new(call, xl->child_count);

    if (!fan)
        return NULL;
    for (unsigned i = 0; i < xl->child_count; i++)
        fanout_start(fan, i, xl->children[i], op, args);
    fanout_wait(fan);
    return fan;
}
