/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/busy_time.h"

#include <errno.h>
#include <string.h>

#include "core/env.h"
#include "fop/keys.h"
#include "job/pacer.h"
#include "xlators/protocol/server/session.h"

void busy_time_init(struct busy_time *busy)
{
    pthread_mutex_init(&busy->mutex, NULL);
}

static void advance_locked(struct busy_time *busy)
{
    const uint64_t now_ns = env_now_ns();

    busy->total_ns += busy->running > 0 ? now_ns - busy->since_ns : 0;
    busy->since_ns = now_ns;
    busy->is_measured = now_ns < busy->asked_ns + BUSY_TIME_TERM_NS;
}

static void running_add(struct busy_time *busy, int count)
{
    HOLD(&busy->mutex);

    advance_locked(busy);
    busy->running += (unsigned)count;
}

uint64_t busy_time_total(struct busy_time *busy)
{
    HOLD(&busy->mutex);

    busy->asked_ns = env_now_ns();
    advance_locked(busy);
    return busy->total_ns;
}

static int total_report(struct busy_time *busy, struct getxattr_reply *out)
{
    out->dict = dict_new();
    return out->dict ? dict_set_uint(out->dict, BUSY_TIME_KEY, busy_time_total(busy)) : -ENOMEM;
}

static bool is_background(const struct client *client)
{
    return strcmp(client->kind, "glustershd") == 0 || strcmp(client->kind, "rebalance") == 0 ||
           strcmp(client->kind, "trash") == 0 || strcmp(client->kind, "gsyncd") == 0;
}

/* An IPC may wait for an event. */
int busy_time_call(struct session *session, struct call *call, enum fop op, const void *args,
                   void *reply)
{
    struct busy_time *busy = &((struct server *)session->server->state)->busy;
    const char *name = op == FOP_GETXATTR ? ((const struct getxattr_args *)args)->name : NULL;

    if (name && strcmp(name, BUSY_TIME_KEY) == 0)
        return total_report(busy, reply);
    if (!busy->is_measured || op == FOP_IPC || call->pid == PID_SELF_HEAL ||
        is_background(session->client))
        return stages_call(session, call, op, args, reply);
    running_add(busy, 1);
    const int ret = stages_call(session, call, op, args, reply);
    running_add(busy, -1);
    return ret;
}
