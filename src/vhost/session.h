/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Serves one front end: takes its guest's requests from the queues and runs them on the image.
 *
 *     if (!session_run(session) && session_prepare_wait(session))
 *         env_events_wait(events, session_due_ns(session)); */
#pragma once

#include "api/io_queue.h"
#include "vhost/blk.h"
#include "vhost/image.h"

struct session_config {
    struct image image;
    struct blk blk;
    uint64_t lock_wait_ns;
};

struct vhost_session;

/* Takes the socket over, unless it returns NULL. */
struct vhost_session *session_open(struct session_config *config, struct io_queue *io, int events,
                                   int socket);
/* Completes what is in flight, flushes and unlocks. NULL is fine. */
void session_close(struct vhost_session *session);
/* When the socket is readable. false: the connection has ended. */
must_check bool session_receive(struct vhost_session *session);
/* Returns whether it has started or completed a request. */
bool session_run(struct vhost_session *session);
/* false: there is work. */
must_check bool session_prepare_wait(struct vhost_session *session);
uint64_t session_due_ns(const struct vhost_session *session); /* 0: only events matter */
void session_resize(struct vhost_session *session);
