/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* How many more bricks of a set may fail before its clients lose quorum. The rules are those of
 * cluster/replicate (docs/spec/mortar-replication.md), applied to a set of the health report. */
#pragma once

#include "mgmt/config/config.h"

#define RECONNECT_LIMIT_MS 30000 /* a client has that long to reach a running brick */

enum assumption {
    ASSUME_NOTHING,    /* a brick counts if it is known to be up */
    ASSUME_UNKNOWN_UP, /* also if nothing is known of it */
    ASSUME_HEALTHY,    /* every brick is up, filled and healed */
};

/* -1: the set is unavailable. stopped: servers whose bricks do not count, as the keys of an object,
 * by name; may be NULL. */
int set_redundancy(const struct volume *volume, const json_t *set, enum assumption assumption,
                   const json_t *stopped) nowait;
/* Whether that brick takes changes while the others of its set are down. */
bool brick_is_quorum_alone(const struct volume *volume, unsigned brick) nowait;
/* Entries that some brick of the set has not got yet. Its sources list the same ones. */
long long set_pending(const json_t *set) nowait;
/* Whether the set has a quorum, but only a brick that is not up has the current copy of a file. */
bool set_lacks_source(const json_t *set) nowait;
/* Whether both the brick and its heal daemon have reported. Only then is "filled" certain. */
bool brick_has_heal_figures(const json_t *brick) nowait;
/* Of a dispersed volume: the bricks that a set needs to take changes. */
unsigned set_bricks_needed(const struct volume *volume) nowait;
/* Whether the brick has run for long enough that its clients have reconnected. */
bool brick_is_established(const json_t *brick) nowait;
/* With an idle timeout, clients of several sets close connections that they do not use. */
bool clients_may_idle(const struct volume *volume) nowait;

/* All bricks of a volume of a report, as a new array. */
json_t *report_bricks(const json_t *volume) nowait;
