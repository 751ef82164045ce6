/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The socket and the event loop, for one front end at a time. One thread serves all queues.
 *
 *     ret = server_open(&server, path);
 *     server_run(&server); */
#pragma once

#include "core/poll_budget.h"
#include "vhost/session.h"

struct vhost_server {
    struct session_config *config;

    /* Private. */
    struct vhost_session *session;
    struct io_queue io;
    int events, signals, listener;
    bool may_poll;
    struct poll_budget completion_budget, request_budget;
};

/* What it opens lasts as long as the process. */
must_check int server_open(struct vhost_server *server, const char *path);
/* Returns after SIGTERM or SIGINT, with the image flushed and unlocked. */
void server_run(struct vhost_server *server);
