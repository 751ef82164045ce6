/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Ages are never too high, whatever the clock does, and not much too low. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "core/age.h"

#define HOUR_S 3600LL
#define DAY_S (24 * HOUR_S)
#define START_S (20000 * DAY_S)

/* An owner that stores its log only when it is told to. */
struct host {
    struct age_log log;
    char stored[AGE_TEXT_SIZE];
    gfid_t boot;
    int64_t true_s, error_s, booted_s;
};

static int64_t wall_s(const struct host *host)
{
    return host->true_s + host->error_s;
}

static struct age_reading reading_of(const struct host *host)
{
    return (struct age_reading){ host->boot, wall_s(host), host->true_s - host->booted_s };
}

static void tick(struct host *host)
{
    const struct age_reading now = reading_of(host);

    age_log_advance(&host->log, &now);
    if (!age_log_is_unsaved(&host->log))
        return;
    age_log_format(&host->log, host->stored);
    age_log_note_saved(&host->log);
}

static struct host host_new(void)
{
    struct host host = { .true_s = START_S, .booted_s = START_S };
    const struct age_reading now = reading_of(&host);

    age_log_begin(&host.log, START_S, &now);
    tick(&host);
    return host;
}

static void run(struct host *host, int64_t seconds)
{
    for (int64_t step_s; (step_s = MIN(seconds, (int64_t)60)) > 0; seconds -= step_s) {
        host->true_s += step_s;
        tick(host);
    }
}

static void step(struct host *host, int64_t error_s)
{
    host->error_s = error_s;
    tick(host);
}

/* After a power cut. */
static void boot(struct host *host, int64_t off_s, int64_t error_s)
{
    host->booted_s = host->true_s += off_s;
    host->boot.bytes[0]++;
    assert_int_equal(age_log_parse(host->stored, &host->log), 0);
    step(host, error_s);
}

static int64_t age_of(const struct host *host, int64_t stamp_s)
{
    return wall_s(host) - age_correct(&host->log, stamp_s);
}

static void a_right_clock_needs_no_correction(void **state)
{
    struct host host = host_new();

    (void)state;
    run(&host, DAY_S);
    assert_int_equal(age_of(&host, START_S + HOUR_S), 23 * HOUR_S);
    assert_int_equal(age_of(&host, START_S - DAY_S), 2 * DAY_S);
    assert_int_equal(age_of(&host, START_S + 2 * DAY_S), -DAY_S);
}

static void stamps_of_wrong_clocks_age_like_others(void **state)
{
    (void)state;
    for (int64_t error_s = -30 * DAY_S; error_s <= 30 * DAY_S; error_s += 60 * DAY_S) {
        struct host host = host_new();
        run(&host, HOUR_S);
        step(&host, error_s);
        const int64_t wrong_s = wall_s(&host);
        run(&host, HOUR_S);
        assert_int_equal(age_of(&host, START_S), 2 * HOUR_S);
        step(&host, 0);
        run(&host, HOUR_S);
        assert_int_equal(age_of(&host, START_S), 3 * HOUR_S);
        assert_int_equal(age_of(&host, wrong_s), 2 * HOUR_S);
    }
}

static void a_first_log_does_not_believe_the_present_clock(void **state)
{
    struct host host = { .true_s = START_S, .error_s = 30 * DAY_S };
    const struct age_reading now = reading_of(&host);

    (void)state;
    age_log_begin(&host.log, START_S, &now);
    assert_int_equal(age_of(&host, START_S - HOUR_S), HOUR_S);
}

static void no_history_makes_a_stamp_too_old(void **state)
{
    enum {
        EVENTS = 150
    };
    static const int64_t errors[] = { 0, 0, 0, 300, -HOUR_S, DAY_S, -30 * DAY_S, 3650 * DAY_S };

    (void)state;
    for (unsigned short seed = 0; seed < 40; seed++) {
        unsigned short random[3] = { seed, seed, 1 };
        int64_t stamps[EVENTS], made[EVENTS];
        struct host host = host_new();
        for (unsigned i = 0; i < EVENTS; i++) {
            const int64_t error_s = errors[nrand48(random) % 8];
            if (nrand48(random) % 2)
                boot(&host, nrand48(random) % HOUR_S, error_s);
            else
                step(&host, error_s);
            run(&host, nrand48(random) % HOUR_S);
            stamps[i] = wall_s(&host);
            made[i] = host.true_s;
            run(&host, nrand48(random) % 300);
            for (unsigned j = 0; j <= i; j++)
                assert_true(age_of(&host, stamps[j]) <= host.true_s - made[j]);
        }
    }
}

/* For two years. Each stamp must have at least half of the time for which the host has run. */
static void check_daily(void (*day)(struct host *host), int64_t running_s)
{
    enum {
        DAYS = 730
    };
    struct host host = host_new();
    int64_t stamps[DAYS];

    for (unsigned i = 0; i < DAYS; i++) {
        stamps[i] = wall_s(&host);
        day(&host);
    }
    for (unsigned days = 1; days <= DAYS; days++)
        assert_in_range(age_of(&host, stamps[DAYS - days]), days * running_s / 2, days * DAY_S);
}

static void day_with_a_reboot(struct host *host)
{
    boot(host, 300, 0);
    run(host, DAY_S - 300);
}

static void day_with_a_night_off(struct host *host)
{
    boot(host, 8 * HOUR_S, 0);
    run(host, 16 * HOUR_S);
}

static void day_with_a_dead_battery(struct host *host)
{
    boot(host, 300, 1000 - host->true_s);
    run(host, 60);
    step(host, 0);
    run(host, DAY_S - 360);
}

static void day_with_hourly_steps(struct host *host)
{
    for (unsigned hour = 0; hour < 24; hour++) {
        step(host, host->error_s - 5);
        run(host, HOUR_S);
    }
}

static void restless_hosts_still_count(void **state)
{
    (void)state;
    check_daily(day_with_a_reboot, DAY_S);
    check_daily(day_with_a_night_off, 16 * HOUR_S);
    check_daily(day_with_a_dead_battery, DAY_S);
    check_daily(day_with_hourly_steps, DAY_S);
}

static void short_runs_count_too(void **state)
{
    struct host host = host_new();

    (void)state;
    for (unsigned i = 0; i < 100; i++) {
        boot(&host, HOUR_S, 0);
        run(&host, 300);
    }
    assert_in_range(age_of(&host, START_S), 100 * 150, 100 * 300);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_right_clock_needs_no_correction),
        cmocka_unit_test(stamps_of_wrong_clocks_age_like_others),
        cmocka_unit_test(a_first_log_does_not_believe_the_present_clock),
        cmocka_unit_test(no_history_makes_a_stamp_too_old),
        cmocka_unit_test(restless_hosts_still_count),
        cmocka_unit_test(short_runs_count_too),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
