/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The options that a new volume stores, and what an older volume lacks against them.
 *
 *     ret = volume_defaults_set(volume);              // volume create
 *     count = volume_gaps(volume, gaps);              // volume modernize, health
 */
#pragma once

#include "mgmt/config/config.h"

enum {
    VOLUME_GAPS_MAX = 16
};

/* For a new volume that has its type. A value that it has already stays. */
must_check int volume_defaults_set(struct volume *volume) nowait;
/* For a volume that Samba has not shared before this change. */
must_check int volume_defaults_share(const struct volume *old, struct volume *volume) nowait;
/* Those that `volume reset` puts back. */
must_check int volume_defaults_restore(struct volume *volume) nowait;

struct volume_gap {
    const char *key;
    const char *value; /* NULL: the option is to be reset */
    const char *gain;  /* a clause */
    bool is_reported;  /* by health, because programs fail without it */
};

/* A value that the administrator has set is no gap. Returns their number. */
unsigned volume_gaps(const struct volume *volume, struct volume_gap gaps[VOLUME_GAPS_MAX]) nowait;
bool volume_has_gap(const struct volume *volume, const char *key) nowait;
