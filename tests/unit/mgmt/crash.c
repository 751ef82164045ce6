/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A process that commits is killed at random moments: what it acknowledged is there when the next
 * one starts, and nothing is there by half.
 *
 *     unit-mgmt-crash [SEED]             100 kills; 1000 when MORTAR_ROUNDS is soak
 *
 * Each change sets one number in two volumes, and drops or makes a third; the files must say the
 * same as the log. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>

#include "core/env.h"
#include "core/log.h"
#include "folder.h"
#include "mgmt/pool/pool.h"
#include "mgmt/store/store.h"

/* --- who is killed: writes each number that is committed to stdout ---------------------------- */

static struct volume *volume_of(const struct config *now, const char *name, const char *number)
{
    const struct volume *old = config_volume(now, name);
    struct volume *volume = old ? volume_copy(old) : volume_new(name);

    if (!old) {
        gfid_generate(&volume->id);
        struct brick *brick = volume_add_brick(volume, "server", "/bricks/one");
        brick->node = now->node;
        brick->id = strdup("brick-0");
    }
    check_equal(volume_set_option(volume, "user.number", number), 0);
    return volume;
}

static long number_of(const struct config *config, const char *name)
{
    const struct volume *volume = config_volume(config, name);
    return volume ? atol(volume_option(volume, "user.number")) : 0;
}

static void say(long number)
{
    check_equal(write(STDOUT_FILENO, &number, sizeof(number)), sizeof(number));
}

static long commit_next(struct pool *pool)
{
    char text[32];
    AUTO(config) now = pool_get(pool);
    AUTO(config) next = config_copy(now);
    long number = number_of(now, "a") + 1;

    snprintf(text, sizeof(text), "%ld", number);
    check_equal(config_put_volume(next, volume_of(now, "a", text)), 0);
    check_equal(config_put_volume(next, volume_of(now, "b", text)), 0);
    if (number % 2)
        check_equal(config_put_volume(next, volume_of(now, "odd", text)), 0);
    else
        config_drop_volume(next, "odd");
    check_equal(pool_commit(pool, next), 0);
    return number;
}

static void child(void *dir)
{
    const struct pool_settings settings = { .work_dir = dir };
    char error[POOL_ERROR_SIZE];
    struct pool *pool;

    if (pool_open(&settings, &pool, error) < 0) {
        fprintf(stderr, "%s\n", error);
        abort();
    }
    AUTO(config) found = pool_get(pool);
    long number = number_of(found, "a");
    check_equal(number_of(found, "b"), number);
    check_equal(number_of(found, "odd"), number % 2 ? number : 0);
    check_equal(store_holds(dir, NULL, found), 1);
    say(number);
    for (;;)
        say(commit_next(pool));
}

/* --- who kills -------------------------------------------------------------------------------- */

static pid_t start(const char *program, int *ret_output)
{
    int ends[2];

    check_equal(pipe2(ends, O_CLOEXEC), 0);
    pid_t pid = fork();
    check(pid >= 0);
    if (pid == 0) {
        dup2(ends[1], STDOUT_FILENO);
        execl(program, program, "child", folder, (char *)NULL);
        _exit(127);
    }
    close(ends[1]);
    *ret_output = ends[0];
    return pid;
}

/* Kills it some time after it began, or after its first word; *acknowledged is its latest. */
static void round_of(const char *program, bool waits, unsigned after_us, long *acknowledged)
{
    int output, status;
    long number;
    bool is_first = true;
    pid_t pid = start(program, &output);

    for (unsigned word = 0;; word++) {
        if (word == waits) {
            usleep(after_us);
            kill(pid, SIGKILL);
        }
        if (read(output, &number, sizeof(number)) != sizeof(number))
            break;
        /* The first is what it found: one more may have been committed than was told. */
        check(number == *acknowledged + 1 || (is_first && number == *acknowledged));
        *acknowledged = number;
        is_first = false;
    }
    close(output);
    check_equal(waitpid(pid, &status, 0), pid);
    check(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
}

int main(int argc, char **argv)
{
    const char *length = getenv("MORTAR_ROUNDS");
    unsigned rounds = length && strcmp(length, "soak") == 0 ? 1000 : 100,
             seed = (unsigned)time(NULL);
    long acknowledged = 0;

    if (argc == 3 && strcmp(argv[1], "child") == 0) {
        log_set_level(LOG_ERROR);
        return env_init(NULL, 1) < 0 || lanes_run(child, argv[2]) < 0;
    }
    const char *given = argc > 1 ? argv[1] : getenv("MORTAR_SEED");
    if (given)
        seed = (unsigned)atoi(given);
    printf("seed %u\n", seed);
    srandom(seed);
    folder_begin();
    for (unsigned i = 0; i < rounds; i++)
        round_of(argv[0], random() % 4 > 0, (unsigned)random() % 60000, &acknowledged);
    check(acknowledged > 0);
    printf("%u kills, %ld changes acknowledged, none lost\n", rounds, acknowledged);
    folder_end();
    return 0;
}
