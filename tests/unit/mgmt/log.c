/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The pool's log, driving a machine that adds numbers up. */
#include "mgmt/pool/log.h"

#include "../core/backends.h"
#include "folder.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <sys/resource.h>

struct sum {
    long total, count;
    unsigned restores, snapshots;
};

static int sum_apply(const char *text, void *arg)
{
    struct sum *sum = arg;

    if (text[0] == 'x')
        return -ESTALE;
    sum->total += atol(text);
    sum->count++;
    return 0;
}

static char *sum_snapshot(void *arg)
{
    struct sum *sum = arg;
    char *text = NULL;

    sum->snapshots++;
    check(asprintf(&text, "%ld %ld", sum->total, sum->count) > 0);
    return text;
}

static int sum_restore(const char *text, void *arg)
{
    struct sum *sum = arg;

    sum->restores++;
    return sscanf(text, "%ld %ld", &sum->total, &sum->count) == 2 ? 0 : -EBADMSG;
}

static void alone(struct log_group *ret_group, void *arg)
{
    (void)arg;
    *ret_group = (struct log_group){ .count = 1, .self = 1, .is_voter[1] = true };
}

static int try_begin(struct sum *sum, struct pool_log **ret_log)
{
    const struct pool_machine machine = { sum_apply, sum_snapshot, sum_restore, .group = alone,
                                          .arg = sum, .append_bytes_max = POOL_LOG_APPEND_BYTES };
    char path[PATH_MAX], error[POOL_LOG_ERROR_SIZE];

    *sum = (struct sum){ 0 };
    int ret = pool_log_open(folder_path("log", path), &machine, ret_log, error);
    check((ret < 0) == (error[0] != '\0'));
    if (ret < 0)
        fprintf(stderr, "# refused: %s\n", error);
    return ret;
}

static struct pool_log *begin(struct sum *sum)
{
    struct pool_log *log = NULL;

    check_equal(try_begin(sum, &log), 0);
    return log;
}

static void add(struct pool_log *log, unsigned times)
{
    int applied = 1;

    for (unsigned i = 0; i < times; i++) {
        check_equal(pool_log_append(log, "3", &applied), 0);
        check_equal(applied, 0);
    }
}

/* --- cases ------------------------------------------------------------------------------------ */

static void what_was_appended_is_there_after_a_restart(void)
{
    const unsigned many = 2 * POOL_LOG_ENTRIES_MAX + 5;
    struct sum sum;

    folder_begin();
    for (unsigned round = 0; round < 3; round++) {
        struct pool_log *log = begin(&sum);
        check_equal(sum.count, round * many);
        check_equal(sum.total, 3 * sum.count);
        check_equal(sum.restores, round > 0);
        add(log, many);
        check(sum.snapshots >= 2);
        pool_log_close(log);
    }
    folder_end();
}

static void a_refused_entry_stops_nobody(void)
{
    struct sum sum;
    int applied = 0;

    folder_begin();
    struct pool_log *log = begin(&sum);
    check_equal(pool_log_append(log, "x", &applied), 0);
    check_equal(applied, -ESTALE);
    add(log, 1);
    pool_log_close(log);
    log = begin(&sum);
    check_equal(sum.count, 1);
    pool_log_close(log);
    folder_end();
}

static void a_long_entry_is_kept_whole(void)
{
    const size_t bytes = (3 << 20) + 1;
    char *text = malloc(bytes + 1);
    struct sum sum;
    int applied = 1;

    folder_begin();
    memset(text, ' ', bytes);
    text[bytes] = '\0';
    text[0] = '5';
    struct pool_log *log = begin(&sum);
    add(log, 1);
    check_equal(pool_log_append(log, text, &applied), 0);
    add(log, 1);
    pool_log_close(log);
    log = begin(&sum);
    check_equal(sum.total, 11);
    pool_log_close(log);
    free(text);
    folder_end();
}

static void two_do_not_write_to_one_log(void)
{
    struct pool_log *other = NULL;
    struct sum sum, sum_of_other;

    folder_begin();
    struct pool_log *log = begin(&sum);
    check_equal(try_begin(&sum_of_other, &other), -EBUSY);
    pool_log_close(log);
    folder_end();
}

/* Files may not grow: what was not written is not there, and the log goes on. */
static void a_failed_write_is_told_and_passes(void)
{
    struct rlimit small = { 4096, RLIM_INFINITY }, all = { RLIM_INFINITY, RLIM_INFINITY };
    struct sum sum;
    int ret = 0, applied = 0;
    unsigned count = 0;

    folder_begin();
    struct pool_log *log = begin(&sum);
    add(log, 10);
    check_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
    for (; ret == 0; count++)
        ret = pool_log_append(log, "3", &applied);
    check(ret == -ENOSPC || ret == -EIO);
    check(pool_log_append(log, "3", &applied) < 0);
    check_equal(setrlimit(RLIMIT_FSIZE, &all), 0);
    add(log, 1);
    pool_log_close(log);
    log = begin(&sum);
    check_equal(sum.count, 10 + count);
    add(log, 10);
    pool_log_close(log);
    folder_end();
}

static void a_torn_last_record_is_dropped(void)
{
    static const char tails[][9] = { "0123 {\"t", "\0\0\0\0\0\0\0\0", "\0\0\0\0]]}\n" };
    char path[PATH_MAX];
    struct sum sum;

    folder_begin();
    for (unsigned i = 0; i < 2 * ARRAY_SIZE(tails); i++) {
        struct pool_log *log = begin(&sum);
        check_equal(sum.count, i);
        add(log, 1);
        pool_log_close(log);
        FILE *file = fopen(folder_path("log/journal", path), "a");
        check(file && fwrite(tails[i % ARRAY_SIZE(tails)], 8, 1, file) == 1);
        fclose(file);
    }
    folder_end();
}

static void damage_is_told(void)
{
    char path[PATH_MAX];
    struct pool_log *log;
    struct sum sum;

    folder_begin();
    log = begin(&sum);
    add(log, 2);
    pool_log_close(log);
    FILE *file = fopen(folder_path("log/journal", path), "r+");
    check(file && fseek(file, -20, SEEK_END) == 0 && fputs("damage", file) >= 0);
    fclose(file);
    check_equal(try_begin(&sum, &log), -EBADMSG);
    folder_end();
}

static const struct fiber_case cases[] = {
    FIBER_CASE(what_was_appended_is_there_after_a_restart, REAL),
    FIBER_CASE(a_refused_entry_stops_nobody, URING_ONLY),
    FIBER_CASE(a_long_entry_is_kept_whole, URING_ONLY),
    FIBER_CASE(two_do_not_write_to_one_log, URING_ONLY),
    FIBER_CASE(a_failed_write_is_told_and_passes, URING_ONLY),
    FIBER_CASE(a_torn_last_record_is_dropped, URING_ONLY),
    FIBER_CASE(damage_is_told, URING_ONLY),
};

int main(void)
{
    signal(SIGXFSZ, SIG_IGN);
    return on_backends(cases, ARRAY_SIZE(cases));
}
