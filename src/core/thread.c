/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Threads that are no fibers (workers, a host program's) wait as fibers do: each has a stand-in, a
 * struct fiber without a lane, whose state is a futex. Whoever wakes it may touch it after it has
 * ended: only as a futex, which the kernel finds gone. */
#include <errno.h>
#include <linux/futex.h>
#include <sys/syscall.h>

#include "core/fiber_local.h"
#include "core/env.h"
#include "core/lane.h"

const void **fiber_local_gate(void)
{
    static _Thread_local const void *of_thread;

    return lane_current && lane_current->current ? &lane_current->current->gate : &of_thread;
}

struct fiber *fiber_here(void)
{
    static _Thread_local struct fiber thread;
    if (lane_current && !lane_current->current)
        fiber_misuse(NULL, "would block its lane (a simulated worker)", NULL);
    if (lane_current)
        return lane_current->current;
    if (thread.state == FIBER_DEAD) {
        thread.name = "thread";
        thread.state = FIBER_RUNNING;
    }
    return &thread;
}

/* false: the time came first. */
static bool futex_wait(_Atomic unsigned *word, unsigned seen, uint64_t until_ns)
{
    struct timespec until = { .tv_sec = (time_t)(until_ns / NS_PER_S),
                              .tv_nsec = (long)(until_ns % NS_PER_S) };
    long ret = syscall(SYS_futex, word, FUTEX_WAIT_BITSET | FUTEX_PRIVATE_FLAG, seen,
                       until_ns ? &until : NULL, NULL, FUTEX_BITSET_MATCH_ANY);
    return ret == 0 || errno != ETIMEDOUT;
}

void thread_wake(struct fiber *thread)
{
    syscall(SYS_futex, &thread->state, FUTEX_WAKE | FUTEX_PRIVATE_FLAG, 1, NULL, NULL, 0);
}

bool thread_leave(struct fiber *thread, unsigned state, unsigned token, uint64_t until_ns)
{
    unsigned old = thread->state, parked;
    while (!(old & token)) {
        parked = (old & ~(unsigned)FIBER_STATE) | state;
        if (!atomic_compare_exchange_weak(&thread->state, &old, parked))
            continue;
        bool is_in_time = futex_wait(&thread->state, parked, until_ns);
        old = thread->state;
        if (!is_in_time)
            break;
    }
    while (!atomic_compare_exchange_weak(&thread->state, &old,
                                         (old & ~(token | FIBER_STATE)) | FIBER_RUNNING))
        ;
    return old & token;
}
