/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "vhost/server.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <sys/file.h>

#include "core/process.h"

#define COMPLETION_POLL_NS (200 * NS_PER_US)
#define REQUEST_POLL_NS (150 * NS_PER_US)
#define BUSY_NS_MAX NS_PER_MS /* between two checks for messages */
#define PREDECESSOR_PAUSE_NS (20 * NS_PER_MS)

enum {
    BACKLOG = 8,

    TAG_SIGNAL = 1,
    TAG_LISTENER = 2,
    TAG_SOCKET = 4,
};

/* The disk I/O of a killed process goes on, and could overwrite newer data in the image or in the
 * guest's memory. Its io_uring keeps this file locked until that has ended. */
static int await_predecessor(const char *socket_path)
{
    char path[PATH_MAX];

    snprintf(path, sizeof(path), "%s.lock", socket_path);
    AUTO_FD fd = env_openat(AT_FDCWD, path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0)
        return fd;
    for (bool is_first = true;; is_first = false) {
        int ret = env_flock(fd, LOCK_EX | LOCK_NB);
        if (ret != -EAGAIN)
            return ret ?: TAKE_FD(fd);
        struct env_address address;
        AUTO_FD peer = env_address_unix(socket_path, &address)
                           ?: env_connect(&address, NULL, env_now_ns() + NS_PER_S);
        if (peer >= 0)
            return -EADDRINUSE;
        if (is_first)
            log_info("vhost", 0, "waiting for the previous process to release %s", path);
        env_sleep(PREDECESSOR_PAUSE_NS);
    }
}

static int watch(const struct vhost_server *server, int fd, uint32_t tag)
{
    return fd < 0 ? fd : env_events_add(server->events, fd, tag);
}

int server_open(struct vhost_server *server, const char *path)
{
    static const int signals[] = { SIGTERM, SIGINT, SIGHUP };
    const char *polling = env_variable("MORTAR_POLL");
    struct env_address address;
    const int lock_fd = env_address_unix(path, &address) ?: await_predecessor(path);

    if (lock_fd < 0)
        return lock_fd;
    server->may_poll = !polling || strcmp(polling, "off") != 0;
    server->events = env_events_open();
    if (server->events < 0)
        return server->events;
    const int ret = io_queue_init(&server->io, server->events, lock_fd)
                        ?: process_socket_clear(path);
    if (ret < 0)
        return ret;
    server->signals = env_signal_open(signals, ARRAY_SIZE(signals));
    server->listener = env_listen(&address, BACKLOG);
    return watch(server, server->signals, TAG_SIGNAL)
               ?: watch(server, server->listener, TAG_LISTENER);
}

static void accept_front_end(struct vhost_server *server)
{
    struct session_config *config = server->config;
    AUTO_FD socket = env_accept(server->listener, NULL);

    if (server->session) {
        log_warn("vhost", 0, "refusing a second connection: each guest needs a process of its own");
        return;
    }
    if (image_check(&config->image, &config->blk.bytes) < 0) /* it may have been replaced */
        return;
    const int ret = watch(server, socket, TAG_SOCKET);
    if (ret == 0)
        server->session = session_open(config, &server->io, server->events, socket);
    if (!server->session) {
        log_error("vhost", ret ?: -ENOMEM, "cannot accept a connection");
        return;
    }
    (void)TAKE_FD(socket);
    log_info("vhost", 0, "a front end has connected");
}

/* Polls for the local disk or the guest's next request while that mostly succeeds. It never polls
 * for bricks, which would take the CPU from the thread that talks to them. */
static bool poll_briefly(struct vhost_server *server)
{
    const bool has_io = server->io.in_flight > 0;
    struct poll_budget *budget = has_io ? &server->completion_budget : &server->request_budget;
    bool has_worked;

    if (!server->may_poll || server->io.in_flight > server->io.leased ||
        !poll_budget_allows(budget))
        return false;
    const uint64_t until_ns = env_now_ns() + (has_io ? COMPLETION_POLL_NS : REQUEST_POLL_NS);
    do
        has_worked = session_run(server->session);
    while (!has_worked && env_now_ns() < until_ns);
    poll_budget_record(budget, has_worked);
    return has_worked;
}

/* Returns until when the loop may sleep. */
static uint64_t serve(struct vhost_server *server)
{
    const uint64_t start_ns = env_now_ns();

    while (session_run(server->session) || poll_briefly(server) ||
           !session_prepare_wait(server->session))
        if (env_now_ns() > start_ns + BUSY_NS_MAX)
            return start_ns;
    return session_due_ns(server->session);
}

void server_run(struct vhost_server *server)
{
    for (;;) {
        const uint32_t ready = env_events_wait(server->events, server->session ? serve(server) : 0);
        if (ready & TAG_SIGNAL) {
            if (env_signal_wait(server->signals) != SIGHUP)
                break;
            if (server->session)
                session_resize(server->session);
        } else if (ready & TAG_SOCKET) {
            if (!session_receive(server->session)) {
                session_close(TAKE(server->session));
                log_info("vhost", 0, "the front end has disconnected");
            }
        } else if (ready & TAG_LISTENER) {
            accept_front_end(server);
        }
    }
    env_close(server->listener);
    session_close(TAKE(server->session));
}
