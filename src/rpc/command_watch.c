/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/command_watch.h"

#include <errno.h>

#include "core/sync.h"

#define PROBE_EVERY_NS (2 * NS_PER_S)

struct watcher {
    struct rpc_client *client;
    const struct command_watch *watch;
    pthread_mutex_t mutex;
    struct fcond changed;
    bool is_answered, has_given_up;
};

static bool answer_await(struct watcher *watcher, uint64_t until_ns)
{
    HOLD(&watcher->mutex);

    while (!watcher->is_answered &&
           fcond_wait_until(&watcher->changed, &watcher->mutex, "the next probe", until_ns) == 0)
        continue;
    return watcher->is_answered;
}

static bool shows_progress(const struct watcher *watcher, uint64_t until_ns)
{
    const struct command_watch *watch = watcher->watch;
    json_auto_t *probe = json_pack("{s:s}", "command", watch->probe);
    json_auto_t *reply = NULL;

    return probe && command_call(watcher->client, probe, until_ns, &reply) == 0 &&
           command_number(reply, "ret", -1) == 0 &&
           (!watch->is_progress || watch->is_progress(reply, watch->arg));
}

/* Silence counts from a probe, so a caller that was suspended does not mistake that for it. */
static void watcher_run(void *arg)
{
    struct watcher *watcher = arg;
    uint64_t until_ns = 0;

    while (!answer_await(watcher, env_now_ns() + PROBE_EVERY_NS)) {
        until_ns = until_ns ?: env_now_ns() + watcher->watch->silence_ns;
        if (shows_progress(watcher, MAX(until_ns, env_now_ns() + PROBE_EVERY_NS))) {
            until_ns = 0;
        } else if (env_now_ns() >= until_ns) {
            watcher->has_given_up = true;
            rpc_client_disconnect(watcher->client);
            return;
        }
    }
}

static void answer_note(struct watcher *watcher)
{
    HOLD(&watcher->mutex);

    watcher->is_answered = true;
    fcond_wake_all(&watcher->changed);
}

int command_call_watched(struct rpc_client *client, const json_t *request,
                         const struct command_watch *watch, json_t **ret_reply)
{
    struct watcher watcher = { .client = client,
                               .watch = watch,
                               .mutex = PTHREAD_MUTEX_INITIALIZER };
    struct fgroup group;

    fcond_init(&watcher.changed);
    fgroup_init(&group, 0);
    const int ret = fgroup_start(&group, "watch a command", watcher_run, &watcher)
                        ?: command_call(client, request, COMMAND_NO_LIMIT, ret_reply);
    answer_note(&watcher);
    rpc_client_disconnect(client); /* a probe may be under way */
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    return ret < 0 && watcher.has_given_up ? -ETIMEDOUT : ret;
}
