/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "job/job.h"

#include <errno.h>

#include "../core/backends.h"
#include "rpc/json_fields.h"

static bool is_locked;
static unsigned saves;

static int lock(struct job *job)
{
    (void)job;
    if (is_locked)
        return -EBUSY;
    is_locked = true;
    return 0;
}

static void unlock(struct job *job)
{
    (void)job;
    is_locked = false;
}

static void save(struct job *job)
{
    (void)job;
    saves++;
}

static const struct job_type local = { "local", "files", .save = save, .save_steps = 10 };
static const struct job_type shared = { "shared", .lock = lock, .unlock = unlock };
static const struct job_target target = { .subject = "/a" };

static void a_job_has_one_owner(void)
{
    const struct job_target elsewhere = { .scope = &shared, .subject = "/a" };
    JOB first = { 0 };
    JOB second = { 0 };

    check_equal(job_claim(&first, &local, &target), 0);
    check_equal(job_claim(&second, &local, &target), -EBUSY);
    check_equal(job_claim(&second, &local, &(struct job_target){ .subject = "/b" }), 0);
    job_end(&first);
    job_end(&second);
    check_equal(job_claim(&first, &shared, &target), 0);
    check_equal(job_claim(&second, &shared, &elsewhere), -EBUSY);
    job_end(&second);
    check(is_locked);
    job_end(&first);
    check_equal(job_claim(&second, &shared, &elsewhere), 0);
}

static void a_job_is_listed_until_it_ends(void)
{
    JOB job = { 0 };

    job_begin(&job, &local, &(struct job_target){ .subject = "\xff" });
    job_progress(&job, 12, 10);
    job_wait(&job, "brick %d", 2);
    json_auto_t *rows = jobs_list();
    const json_t *row = json_array_get(rows, 0);
    check(field_is(row, "state", "waiting") && field_is(row, "waits-for", "brick 2"));
    check(field_is_known(row, "subject") && field_number(row, "percent") == 99);
    job_end(&job);
    json_auto_t *none = jobs_list();
    check_equal(json_array_size(none), 0);
}

static void the_estimate_leaves_out_earlier_work_and_pauses(void)
{
    JOB job = { 0 };

    job_begin(&job, &local, &target);
    for (uint64_t done = 500; done <= 600; done += 100) {
        job_progress(&job, done, 1000);
        env_sleep(10 * NS_PER_S);
        job_progress(&job, done + 100, 1000);
        check_equal(job_seconds_left(&job), (900 - done) / 10 + 1);
        job_pause(&job);
        env_sleep(1000 * NS_PER_S);
        check_equal(job_seconds_left(&job), 0);
        job_resume(&job);
    }
}

static bool shows_estimate_after(struct job *job, unsigned seconds, uint64_t done)
{
    env_sleep(seconds * NS_PER_S);
    job_progress(job, done, 1000000);
    json_auto_t *rows = jobs_list();
    return field_is_known(json_array_get(rows, 0), "seconds-left");
}

static void an_estimate_from_the_first_moments_is_not_shown(void)
{
    JOB job = { 0 };

    job_begin(&job, &local, &target);
    job_progress(&job, 0, 1000000);
    check(!shows_estimate_after(&job, 0, 0));
    check(!shows_estimate_after(&job, 1, 10));
    check(shows_estimate_after(&job, 0, 500000));
}

static void saves_are_few_and_lose_little(void)
{
    JOB job = { 0 };

    job_begin(&job, &local, &target);
    for (unsigned step = 1, unsaved = 0; step <= 100000; step++) {
        const unsigned before = saves;
        job_step(&job);
        unsaved = saves == before ? unsaved + 1 : 0;
        check(unsaved <= MAX(step / 30, 10U));
    }
    check(saves < 250);
}

int main(void)
{
    static const struct fiber_case cases[] = {
        FIBER_CASE(a_job_has_one_owner, REAL),
        FIBER_CASE(a_job_is_listed_until_it_ends, REAL),
        FIBER_CASE(the_estimate_leaves_out_earlier_work_and_pauses, SIM_ONLY),
        FIBER_CASE(an_estimate_from_the_first_moments_is_not_shown, REAL),
        FIBER_CASE(saves_are_few_and_lose_little, SIM_ONLY),
    };

    return on_backends(cases, ARRAY_SIZE(cases));
}
