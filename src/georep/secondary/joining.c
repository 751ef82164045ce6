/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Promises: only a process of the agent's user joins. The socket's name has the primary that the
 *           ssh key is restricted to, so a key of another session cannot name it. */
#include "georep/secondary/joining.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "core/env_local.h"

#define HAND_OVER_NS (10 * NS_PER_S)

enum {
    NAME_SIZE = 96,
    RELAY_BYTES = 256 << 10,
};

static const char *name_of(const gfid_t *primary, const gfid_t *token, char name[NAME_SIZE])
{
    char one[UUID_TEXT_SIZE], two[UUID_TEXT_SIZE];

    snprintf(name, NAME_SIZE, "gsyncd/%s/%s", gfid_format(primary, one), gfid_format(token, two));
    return name;
}

static bool is_own_user(int channel)
{
    struct env_creds creds;

    return env_peer_creds(channel, &creds) == 0 && creds.uid == geteuid();
}

/* --- the agent -------------------------------------------------------------------------------- */

static void joined_run(void *arg)
{
    struct joined *joined = arg;

    joined->joining->serve(joined->joining->arg, &joined->link);
    env_shutdown(joined->link.in);
}

/* After a failure the other process ends, and the worker does without its session. */
static void admit(struct joining *joining, int channel)
{
    int pair[2];

    if (!is_own_user(channel) || env_local_pair(pair) < 0)
        return;
    AUTO_FD own = pair[0];
    AUTO_FD theirs = pair[1];
    if (env_local_send(channel, "", 1, theirs, 0) < 0)
        return;
    struct joined *joined = &joining->links[joining->count++];
    joined->joining = joining;
    link_init(&joined->link, own, own);
    if (fgroup_start(&joining->fibers, "joined session", joined_run, joined) < 0)
        env_shutdown(own);
    own = -1;
}

static void listener_run(void *arg)
{
    struct joining *joining = arg;
    struct env_address peer;

    while (joining->count < LINK_SIDES_MAX) {
        AUTO_FD channel = env_accept(joining->listener, &peer);
        if (channel < 0 || joining->is_closing)
            return;
        admit(joining, channel);
    }
}

int joining_open(struct joining *joining, const gfid_t *primary,
                 void (*serve)(void *arg, struct link *link), void *arg)
{
    char name[NAME_SIZE];
    gfid_t token;

    assert(gfid_is_null(&joining->token));
    gfid_generate(&token);
    const int listener = env_local_listen(name_of(primary, &token, name));
    if (listener < 0)
        return listener;
    *joining = (struct joining){ token, listener, serve, arg, .count = 0 };
    fgroup_init(&joining->fibers, 0);
    return fgroup_start(&joining->fibers, "joining", listener_run, joining);
}

void joining_stop(struct joining *joining)
{
    joining->is_closing = true;
    if (gfid_is_null(&joining->token))
        return;
    env_shutdown(joining->listener);
    for (unsigned i = 0; i < joining->count; i++)
        env_shutdown(joining->links[i].link.in);
    fgroup_wait(&joining->fibers, NULL, NULL);
}

void joining_close(struct joining *joining)
{
    if (gfid_is_null(&joining->token))
        return;
    fgroup_fini(&joining->fibers);
    env_close(joining->listener);
    for (unsigned i = 0; i < joining->count; i++) {
        link_fini(&joining->links[i].link);
        env_close(joining->links[i].link.in);
    }
}

/* --- the other process ------------------------------------------------------------------------ */

static int stream_receive(int channel)
{
    const uint64_t until_ns = env_now_ns() + HAND_OVER_NS;
    int fd = -1;
    char byte;

    while (env_local_receive(channel, &byte, 1, &fd) == -EAGAIN && env_now_ns() < until_ns)
        env_sleep(NS_PER_MS);
    return fd < 0 ? -ECONNREFUSED : fd;
}

static void bytes_pass(int from, int to)
{
    AUTO_FREE uint8_t *buffer = malloc(RELAY_BYTES);

    while (buffer) {
        const ssize_t got = from == STDIN_FILENO ? env_read(from, buffer, RELAY_BYTES)
                                                 : env_recv(from, buffer, RELAY_BYTES);
        if (got <= 0)
            return;
        for (ssize_t done = 0, sent; done < got; done += sent) {
            const struct iovec iov = { buffer + done, (size_t)(got - done) };
            sent = to == STDOUT_FILENO ? env_writev(to, &iov, 1) : env_send(to, &iov, 1);
            if (sent <= 0)
                return;
        }
    }
}

static void requests_pass(void *arg)
{
    const int *stream = arg;

    bytes_pass(STDIN_FILENO, *stream);
    env_shutdown(*stream);
}

/* The process ends with this function, and the other fiber with it. */
int joining_relay(const gfid_t *primary, const gfid_t *token)
{
    static int stream;
    char name[NAME_SIZE];
    AUTO_FD channel = env_local_connect(name_of(primary, token, name));

    stream = channel < 0 ? channel : is_own_user(channel) ? stream_receive(channel) : -EPERM;
    if (stream < 0)
        return stream;
    if (fcntl(STDIN_FILENO, F_SETFL, O_NONBLOCK) < 0 ||
        fcntl(STDOUT_FILENO, F_SETFL, O_NONBLOCK) < 0)
        return -errno;
    const int ret = fiber_start("requests", requests_pass, &stream);
    if (ret == 0)
        bytes_pass(stream, STDOUT_FILENO);
    return ret;
}
