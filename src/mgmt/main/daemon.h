/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The process of glusterd: serves until a signal ends it.
 *
 *     struct daemon daemon = { .settings = &settings, .signal_fd = fd };
 *     ret = lanes_run(daemon_main, &daemon);  ...  return daemon.status;
 */
#pragma once

#include "mgmt/glusterd.h"
#include "mgmt/main/metrics.h"
#include "mgmt/main/settings.h"

enum { REMOTE_TURNS = 4 };

struct daemon {
    const struct settings *settings;
    int signal_fd;
    int status; /* of the process, afterwards */

    struct glusterd glusterd;
    struct rpc_server *local, *remote; /* the unix socket, and TCP */
    struct fmutex remote_turns[REMOTE_TURNS]; /* a command over TCP has one, by its port */
    struct metrics *metrics;           /* NULL: no metrics-port */
    struct command_tally tallies[TALLIES_MAX]; /* of glusterd_commands, row by row */
    pthread_mutex_t mutex;             /* what follows */
    struct fcond changed;
    bool must_stop;
};

/* A lane's first fiber. */
void daemon_main(void *arg);

enum { DAEMON_SIGNALS = 5 };
extern const int daemon_signals[DAEMON_SIGNALS];
