/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include <fcntl.h>
#include <unistd.h>

#include "backends.h"
#include "core/fiber.h"
#include "core/lane.h"

enum {
    TRIES = 10 * POLL_PROBE_INTERVAL
};

static unsigned count_polls(struct poll_budget *budget, unsigned hit_every)
{
    unsigned polls = 0;

    for (unsigned i = 0; i < TRIES; i++)
        if (poll_budget_allows(budget))
            poll_budget_record(budget, ++polls % hit_every == 0);
    return polls;
}

static void polling_continues_while_half_succeed(void)
{
    check_equal(count_polls(&(struct poll_budget){ .credit = POLL_CREDIT_MAX }, 2), TRIES);
}

static void polling_in_vain_is_reduced_to_probes(void)
{
    check_equal(count_polls(&(struct poll_budget){ 0 }, UINT32_MAX), TRIES / POLL_PROBE_INTERVAL);
}

static void a_successful_probe_resumes_polling(void)
{
    struct poll_budget budget = { 0 };

    check_equal(count_polls(&budget, 1), TRIES - POLL_PROBE_INTERVAL + 1);
    check_equal(budget.credit, POLL_CREDIT_MAX);
}

static void pause_briefly(void *arg)
{
    (void)arg;
    usleep(1000);
}

static void a_polling_lane_sees_work_from_another_thread(void)
{
    lane_self()->poll_budget.credit = 1;
    /* The worker may finish before the lane is idle, and then there is nothing to poll for. */
    for (unsigned i = 0; i < TRIES && lane_self()->poll_budget.credit == 1; i++) {
        lane_expect_event(60 * NS_PER_S);
        hop(pool_default(), pause_briefly, NULL);
    }
    check_equal(lane_self()->poll_budget.credit, 2);
}

static void write_byte(void *arg)
{
    check_equal(write(*(int *)arg, "x", 1), 1);
}

static void a_polling_lane_sees_a_readable_descriptor(void)
{
    int ends[2];
    char byte;

    check_equal(pipe2(ends, O_NONBLOCK), 0);
    lane_self()->poll_budget.credit = 1;
    check_equal(fiber_start("writer", write_byte, &ends[1]), 0);
    lane_expect_event(60 * NS_PER_S);
    check_equal(env_read(ends[0], &byte, 1), 1);
    check_equal(lane_self()->poll_budget.credit, 2);
    close(ends[0]);
    close(ends[1]);
}

static void a_lane_sleeps_when_the_event_does_not_come(void)
{
    lane_self()->poll_budget.credit = 1;
    /* The time may be over before the lane is idle. */
    for (unsigned i = 0; i < TRIES && lane_self()->poll_budget.credit > 0; i++) {
        lane_expect_event(NS_PER_MS);
        env_sleep(10 * NS_PER_MS);
    }
    check_equal(lane_self()->poll_budget.credit, 0);
    check_equal(lane_self()->poll_until_ns, 0);
}

static void slow_reads_do_not_end_polling_for_requests(void)
{
    lane_self()->poll_budget.credit = lane_self()->read_poll_budget.credit = 1;
    for (unsigned i = 0; i < TRIES && lane_self()->read_poll_budget.credit > 0; i++) {
        lane_expect_read(NS_PER_MS);
        env_sleep(10 * NS_PER_MS);
    }
    check_equal(lane_self()->read_poll_budget.credit, 0);
    check_equal(lane_self()->poll_budget.credit, 1);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(polling_continues_while_half_succeed, SIM_ONLY),
    FIBER_CASE(polling_in_vain_is_reduced_to_probes, SIM_ONLY),
    FIBER_CASE(a_successful_probe_resumes_polling, SIM_ONLY),
    FIBER_CASE(a_polling_lane_sees_work_from_another_thread, REAL),
    FIBER_CASE(a_polling_lane_sees_a_readable_descriptor, REAL),
    FIBER_CASE(a_lane_sleeps_when_the_event_does_not_come, REAL),
    FIBER_CASE(slow_reads_do_not_end_polling_for_requests, REAL),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
