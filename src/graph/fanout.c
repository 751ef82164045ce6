/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/fanout.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"

struct call call_clone(const struct call *call)
{
    struct call clone = *call;

    clone.cancel = NULL;
    clone.later = NULL;
    clone.place = NULL;
    clone.landing = NULL;
    return clone;
}

struct fanout *fanout_new(const struct call *call, unsigned count)
{
    struct fanout *fan = calloc(1, sizeof(*fan) + count * sizeof(fan->leg[0]));

    if (!fan)
        return NULL;
    pthread_mutex_init(&fan->mutex, NULL);
    fcond_init(&fan->idle);
    fan->count = count;
    for (unsigned i = 0; i < count; i++) {
        fan->leg[i].call = call_clone(call);
        fan->leg[i].ret = -ENOTCONN;
        fan->leg[i].fan = fan;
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
    free(fan);
}

static void leg_run(void *arg)
{
    struct fanout_leg *leg = arg;
    struct fanout *fan = leg->fan;

    leg->ret = fop_call(leg->child, &leg->call, leg->op, leg->args, &leg->reply);
    leg->done_ns = env_now_ns() | 1; /* never 0 */
    HOLD(&fan->mutex);
    if (--fan->running == 0)
        fcond_wake_all(&fan->idle);
}

static void count_leg(struct fanout *fan)
{
    HOLD(&fan->mutex);
    fan->running++;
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
    count_leg(fan);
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
