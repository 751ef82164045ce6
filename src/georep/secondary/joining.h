/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Further ssh sessions to one agent. sshd starts a process for each, which passes its bytes on
 * through a local socket (docs/spec/mortar-geo-replication.md#further-sessions).
 *
 *     ret = joining_open(&joining, &primary, serve, arg);    // the agent, which sends the token
 *     ret = joining_relay(&primary, &token);                 // the other process
 */
#pragma once

#include "georep/link.h"

struct joined {
    struct link link;
    struct joining *joining;
};

struct joining {
    gfid_t token; /* null: it is not open */
    int listener;
    void (*serve)(void *arg, struct link *link);
    void *arg;
    bool is_closing;
    unsigned count;
    struct joined links[LINK_SIDES_MAX];
    struct fgroup fibers;
};

/* Calls `serve` on a fiber of its own for each link that joins. */
must_check int joining_open(struct joining *joining, const gfid_t *primary,
                            void (*serve)(void *arg, struct link *link), void *arg);
/* Ends the links' streams, and waits for `serve`. Both do nothing unless it is open. */
void joining_stop(struct joining *joining);
/* When nobody sends on the links any more. */
void joining_close(struct joining *joining);
/* Connects the standard streams to the agent. Returns when one side has ended. */
must_check int joining_relay(const gfid_t *primary, const gfid_t *token);
