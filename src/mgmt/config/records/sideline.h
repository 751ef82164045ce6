/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The sidelined bricks in a volume's configuration. */
#pragma once

#include "mgmt/config/config.h"

#define SIDELINE_OPTION "cluster.sideline"

/* Stored in the pool's configuration. */
enum sideline_state {
    SIDELINE_IN,
    SIDELINE_OUT,
    SIDELINE_TOLERATED, /* it was only overloaded, and stays in */
};

struct sideline_record {
    enum sideline_state state;
    unsigned count;  /* times that it has been sidelined */
    int64_t since_s; /* wall clock of the latest change */
};

/* Zeros if there is none. */
struct sideline_record sideline_record_get(const struct volume *volume, unsigned brick) nowait;
/* A count of 0 removes it. */
must_check int sideline_record_put(struct volume *volume, unsigned brick,
                                   struct sideline_record record) nowait;
/* Whether the layout and the options allow it. */
bool sideline_is_allowed(const struct volume *volume) nowait;
bool sideline_is_forced(const struct volume *volume, unsigned brick) nowait;
/* The sidelined brick of that brick's set, as an index in the volume; or -1. */
int sideline_choice(const struct volume *volume, unsigned brick) nowait;
/* Whether a value of SIDELINE_OPTION, which may be NULL, is a list. */
bool sideline_names_bricks(const char *value) nowait;
/* Drops the bricks that have left from that list, and renames those whose server was renamed.
 * `before` may be NULL. */
must_check int sideline_option_follow(struct volume *volume, const struct volume *before) nowait;
/* Why that is no value for SIDELINE_OPTION, or NULL. */
const char *sideline_option_check(const struct volume *volume, const char *value) nowait;
