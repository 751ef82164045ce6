/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "georep/primary/ssh_link.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>

#include "core/env.h"
#include "core/process.h"
#include "rpc/georep.h"

#define DISTANT_NS (10 * NS_PER_MS) /* below this round trip, one session carries 200 MiB/s */
#define POLL_NS (50 * NS_PER_MS)
#define PING_NS (10 * NS_PER_S)
#define SILENCE_NS (180 * NS_PER_S)

enum {
    PIPE_BYTES = 1 << 20,
    BACKLOG_BYTES = 4 << 20,
};

static int spawn(struct ssh_link *ssh, json_t *words, struct process_program program)
{
    AUTO_FREE char **argv = geo_argv(words);

    program.words = argv;
    return argv ? process_spawn(&program, &ssh->pid) : -ENOMEM;
}

int ssh_link_open(struct ssh_link *ssh, const json_t *session, const char *host,
                  const char *command, int errors)
{
    json_auto_t *words = geo_ssh_words(session, host, command);
    int down[2] = { -1, -1 }, up[2] = { -1, -1 };
    int ret = pipe2(down, O_CLOEXEC) < 0 || pipe2(up, O_CLOEXEC) < 0 ||
                      fcntl(down[1], F_SETFL, O_NONBLOCK) < 0 ||
                      fcntl(up[0], F_SETFL, O_NONBLOCK) < 0
                  ? -errno
                  : 0;
    AUTO_FD input = down[0];
    AUTO_FD output = up[1];

    link_init(&ssh->link, up[0], down[1]);
    if (ret < 0)
        return ret;
    (void)fcntl(down[1], F_SETPIPE_SZ, PIPE_BYTES); /* a small one is only slower */
    const struct process_program program = {
        .input = input, .output = output, .errors = errors, .leads_session = true
    };
    return spawn(ssh, words, program) ?: link_start(&ssh->link);
}

void ssh_link_kill(const struct ssh_link *ssh)
{
    if (ssh->pid > 0)
        kill(-ssh->pid, SIGKILL);
}

void ssh_link_close(struct ssh_link *ssh)
{
    ssh_link_kill(ssh);
    while (ssh->pid > 0 && waitpid(ssh->pid, NULL, WNOHANG) == 0)
        env_sleep(NS_PER_MS);
    ssh->pid = 0;
    link_fini(&ssh->link);
    env_close(ssh->link.in);
    env_close(ssh->link.out);
}

/* --- further sessions ------------------------------------------------------------------------- */

struct side {
    struct ssh_link ssh;
    struct link **place; /* in the main link, once the agent has answered */
};

static void side_ping(void *arg)
{
    struct side *side = arg;
    struct link *link = &side->ssh.link;

    while (link_call(link, GEO_PING, &(struct geo_message){ 0 }, NULL) == 0) {
        *side->place = link;
        for (uint64_t ns = 0; ns < PING_NS && !link->is_broken; ns += POLL_NS)
            env_sleep(POLL_NS);
    }
}

/* The agent may still run a request whose side has failed, so that ends the main link too. */
static void sides_watch(struct ssh_link *main, struct side *sides)
{
    for (; !main->link.is_broken; env_sleep(POLL_NS)) {
        for (unsigned i = 0; i < LINK_SIDES_MAX; i++) {
            const struct link *link = main->link.sides[i];
            if (link && (link->is_broken || env_now_ns() - link->heard_ns > SILENCE_NS))
                ssh_link_kill(main);
        }
    }
    ssh_link_kill(main);
    for (unsigned i = 0; i < LINK_SIDES_MAX; i++)
        ssh_link_kill(&sides[i].ssh);
}

/* A side that does not get through, as to an sshd that limits logins, is not missed. */
static void sides_run(struct ssh_link *main, const json_t *session, const char *host,
                      const gfid_t *token)
{
    char command[sizeof(GEO_JOIN_COMMAND) + UUID_TEXT_SIZE], text[UUID_TEXT_SIZE];
    AUTO_FREE struct side *sides = calloc(LINK_SIDES_MAX, sizeof(*sides));
    AUTO_FD nowhere = env_openat(AT_FDCWD, "/dev/null", O_WRONLY | O_CLOEXEC, 0);
    struct fgroup pings;

    if (!sides || nowhere <= 0)
        return;
    snprintf(command, sizeof(command), GEO_JOIN_COMMAND "%s", gfid_format(token, text));
    fgroup_init(&pings, 0);
    for (unsigned i = 0; i < LINK_SIDES_MAX; i++) {
        sides[i].place = &main->link.sides[i];
        if (ssh_link_open(&sides[i].ssh, session, host, command, nowhere) == 0)
            (void)fgroup_start(&pings, "side ping", side_ping, &sides[i]);
    }
    sides_watch(main, sides);
    fgroup_wait(&pings, NULL, NULL);
    fgroup_fini(&pings);
    for (unsigned i = 0; i < LINK_SIDES_MAX; i++) {
        main->link.sides[i] = NULL;
        while (sides[i].ssh.link.callers > 0)
            env_sleep(NS_PER_MS);
        ssh_link_close(&sides[i].ssh);
    }
}

void ssh_link_widen(struct ssh_link *main, const json_t *session, const char *host)
{
    struct link *link = &main->link;
    GEO_MESSAGE reply = { 0 };

    while (!link->is_broken &&
           (link->calling_bytes < BACKLOG_BYTES || link->round_trip_ns < DISTANT_NS))
        env_sleep(POLL_NS);
    if (!link->bytes_per_s && link_call(link, GEO_JOIN, &(struct geo_message){ 0 }, &reply) == 0)
        sides_run(main, session, host, &reply.stat.gfid);
}
