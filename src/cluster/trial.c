/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Transfers that share a link cannot be timed one by one. So they run in phases of one method,
 * and a phase begins only when the transfers of the previous one have finished. */
#include "cluster/trial.h"

#include "core/env.h"

#define UNCONFIRMED_NS (2 * NS_PER_S) /* an ordinary phase at first, and after a change */
#define CONFIRMED_NS (20 * NS_PER_S)
#define TRIAL_NS (50 * NS_PER_MS)
#define DRAIN_NS NS_PER_S
#define GAIN_MIN 1.2

enum {
    TRIAL_BYTES = 2 << 20,
};

void trial_init(struct trial *trial)
{
    *trial = (struct trial){ .pays = true, .length_ns = UNCONFIRMED_NS };
    flow_window_init(&trial->window);
    pthread_mutex_init(&trial->mutex, NULL);
    fcond_init(&trial->drained);
}

static void count_time_locked(struct trial *trial)
{
    const uint64_t now_ns = env_now_ns();

    trial->busy_ns += trial->running ? now_ns - trial->counted_ns : 0;
    trial->counted_ns = now_ns;
}

static bool phase_is_over(const struct trial *trial)
{
    if (trial->is_trying)
        return (double)trial->begun_bytes >= MAX(trial->usual_rate * TRIAL_NS, (double)TRIAL_BYTES);
    return trial->busy_ns >= trial->length_ns && trial->begun_bytes >= TRIAL_BYTES;
}

static void phase_end_locked(struct trial *trial)
{
    const double rate = ((double)trial->begun_bytes - (double)trial->failed_bytes) /
                        (double)(trial->busy_ns + 1);

    if (trial->is_trying) {
        const bool pays = trial->pays ? trial->usual_rate >= GAIN_MIN * rate
                                      : rate >= GAIN_MIN * trial->usual_rate;
        trial->length_ns = pays == trial->pays ? CONFIRMED_NS : UNCONFIRMED_NS;
        trial->pays = pays;
    }
    trial->usual_rate = rate;
    trial->is_trying = !trial->is_trying;
    trial->begun_bytes = trial->failed_bytes = trial->busy_ns = 0;
    fcond_wake_all(&trial->drained);
}

bool trial_begin(struct trial *trial, uint64_t flow, uint32_t bytes)
{
    flow_window_enter(&trial->window, flow, bytes);
    const uint64_t until_ns = env_now_ns() + DRAIN_NS;
    HOLD(&trial->mutex);
    while (phase_is_over(trial))
        if (!trial->running ||
            fcond_wait_until(&trial->drained, &trial->mutex, "earlier transfers", until_ns) < 0)
            break;
    if (phase_is_over(trial))
        phase_end_locked(trial);
    count_time_locked(trial);
    trial->running++;
    trial->begun_bytes += bytes;
    return trial->pays != trial->is_trying;
}

void trial_end(struct trial *trial, uint64_t flow, uint32_t bytes, bool has_succeeded)
{
    flow_window_leave(&trial->window, flow, bytes);
    HOLD(&trial->mutex);
    count_time_locked(trial);
    trial->failed_bytes += has_succeeded ? 0 : bytes;
    if (--trial->running == 0)
        fcond_wake_all(&trial->drained);
}
