/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One started session on one server. Of a pool's runners, the one with a lock on the primary's root
 * works. Should two believe that they have it, the secondary's agent shuts out the earlier one. */
#pragma once

#include "georep/points/points.h"
#include "georep/primary/ssh_link.h"

enum {
    RUNNER_ERROR_SIZE = FEED_WHY_SIZE
};

struct runner {
    /* Given: */
    struct graph *graph;
    const char *volume, *socket; /* the primary's name; glusterd's socket */
    json_t *session;             /* from glusterd's geo-settings; owned */
    int64_t checkpoint_s;
    unsigned workers; /* that compete for the session; 0: unknown */

    struct fgroup fibers;
    bool is_ending, is_over, lacks_key;
    const char *status;
    char error[RUNNER_ERROR_SIZE];
    int64_t checkpoint_seen_s, checkpoint_done_s;
    struct sync sync;
    struct points points;
    struct ssh_link ssh;
    unsigned retry_ms;
    json_t *hosts; /* of the secondary; the first is in use */
};

must_check int runner_start(struct runner *runner);
void runner_set_checkpoint(struct runner *runner, int64_t checkpoint_s) nowait;
/* Cuts the link at once. is_over follows when the runner's operations have ended. */
void runner_end(struct runner *runner) nowait;
void runner_fini(struct runner *runner);
json_t *runner_state(struct runner *runner) nowait;
