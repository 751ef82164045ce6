/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What each server keeps in memory about a floating address. glusterd has one lane, so there are
 * no locks. From the moment at which the holder last asked for votes:
 *
 *     0 ---- VOTE_MS ---- + LIFETIME_S ---- FENCE_MS ---- PROMISE_MS
 *            last chance  the address       its NFS       another server
 *            to renew     expires           server ends   may get votes
 */
#pragma once

#include "mgmt/base/alarm.h"
#include "mgmt/config/records/floating.h"
#include "mgmt/features/floating/floating.h"

enum {
    ROUND_MS = 500,
    RETRY_MS = 100,
    VOTE_MS = 1000,
    LIFETIME_S = 3,
    KERNEL_DELAY_MS = 1500, /* Linux looks for expired addresses at most once a second */
    FENCE_MS = 5000,
    PROMISE_MS = VOTE_MS + LIFETIME_S * 1000 + KERNEL_DELAY_MS,
};
static_assert(FENCE_MS < PROMISE_MS, "the old NFS server ends before the next one begins");

struct floating_address {
    struct glusterd *glusterd;
    struct floating_record record;
    struct alarm alarm;
    bool is_running;
    json_t *clients; /* "connections" and "lock-clients", as the latest holder has reported them */

    /* As a voter. */
    gfid_t promised_node; /* null: unknown, because it was before this process's time */
    json_int_t promised_tenure;
    uint64_t promised_until_ns;
    uint64_t heard_ns; /* when the assigned server last asked for a vote */

    /* As the holder. */
    json_int_t tenure; /* random; 0: this server has asked for no vote since its last release */
    struct env_interface interface;
    uint64_t held_until_ns; /* 0: this process has not added the address */
    json_t *inherited;      /* the former holder's clients */
    unsigned announcements; /* still to be sent */
    uint64_t served_ns;     /* when NFS was last unimpaired, or others were last compared */
    int error;              /* of the latest round */
};

static inline bool floating_is_held(const struct floating_address *address)
{
    return env_now_ns() < address->held_until_ns;
}

/* --- floating.c ------------------------------------------------------------------------------- */
/* NULL: it is not in the configuration. Valid until the caller waits. */
struct floating_address *floating_find(const char *name) nowait;
bool floating_is_leaving(void) nowait;

/* --- assign.c --------------------------------------------------------------------------------- */
/* Each server's reply to "address-check", as for servers_call. */
json_t *assign_survey(struct glusterd *glusterd, const struct floating_record *record, bool probes);
/* Sets record->node to the best server in a survey. false: none can hold it. */
bool assign_choose(const struct config *config, const json_t *survey,
                   struct floating_record *record) nowait;
bool assign_is_due(struct floating_address *address, const struct config *config) nowait;
/* Surveys, chooses and commits. */
void assign_run(struct glusterd *glusterd, const struct floating_record *record);

/* --- votes.c ---------------------------------------------------------------------------------- */
/* Whether a majority has promised the address to this server by until_ns. */
bool votes_collect(struct floating_address *address, uint64_t until_ns);
/* Ends the tenure's promises early. */
void votes_return(struct floating_address *address);
/* Waits for the requests that these two have left running. */
void votes_drain(void);

/* --- holder.c --------------------------------------------------------------------------------- */
/* Why this server cannot hold the address, or 0. probe_ms: how long other hosts get to claim it.
 * ret_reply, which may be NULL, gets the NFS server's reply. */
must_check int holder_check(struct glusterd *glusterd, const struct floating_record *record,
                            unsigned probe_ms, struct env_interface *ret_interface,
                            json_t **ret_reply);
/* An error of holder_check or of a round, as a clause about the server. */
const char *holder_explain(int error) nowait;
/* Takes or renews the address, and gives it up when that has failed for too long. */
void holder_round(struct floating_address *address);
void holder_release(struct floating_address *address);
