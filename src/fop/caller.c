/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/caller.h"

#include "core/env.h"
#include "core/env_fs.h"
#include "core/env_proc.h"
#include "core/offload.h"

enum {
    THREAD_SLOTS = 1024,
    ID_BITS = 22, /* Linux has no larger IDs */
    PERIOD_BITS = 20,
    PERIOD_SHIFT = 33, /* 8.6 s, after which an ID may have been reused */
};

struct known_thread {
    uint64_t thread : ID_BITS, process : ID_BITS, period : PERIOD_BITS;
};
static _Atomic struct known_thread known_threads[THREAD_SLOTS]; /* direct-mapped */

static void process_find(void *arg)
{
    struct known_thread *known = arg;
    struct env_lineage lineage;

    if (env_thread_lineage(known->thread, &lineage) == 0 && lineage.process > 0)
        known->process = (uint64_t)lineage.process;
}

void caller_learn_process(pid_t thread)
{
    if (thread <= 0 || thread >= 1 << ID_BITS || env_kind() == ENV_SIM)
        return;
    const struct known_thread before = known_threads[thread % THREAD_SLOTS];
    struct known_thread now = { (uint64_t)thread, (uint64_t)thread, env_now_ns() >> PERIOD_SHIFT };

    if (before.thread == now.thread && before.period == now.period)
        return;
    const pid_t guess = before.thread == now.thread ? before.process : thread;
    if (env_process_has_thread(guess, thread))
        now.process = (uint64_t)guess;
    else
        hop(pool_default(), process_find, &now);
    known_threads[thread % THREAD_SLOTS] = now;
}

pid_t caller_process_of(pid_t pid)
{
    if (pid <= 0)
        return pid;
    const struct known_thread known = known_threads[pid % THREAD_SLOTS];

    return known.thread == pid ? known.process : pid;
}

bool caller_is_dying(const struct call *call)
{
    AUTO_FREE char *status = NULL;

    if (call->client || call->pid <= 0 || env_kind() == ENV_SIM)
        return false;
    return env_status_read(call->pid, &status) == 0 && env_status_has_kill(status, "SigPnd");
}
