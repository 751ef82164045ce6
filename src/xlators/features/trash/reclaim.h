/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Deletes entries before their time, where space is short. The keeper does so ahead of need, and a
 * client when it meets a full set. */
#pragma once

#include "xlators/features/trash/sweep.h"

struct trash_reclaimer {
    struct trash_sweep sweep;
    struct map pauses;                 /* where trying again is useless for now */
    _Atomic uint64_t expects_until_ns; /* more space may yet be freed */
    /* As of the last call: */
    double fill_percent; /* of the fullest set */
    bool has_room;       /* some shortage has eased */
};

struct trash_need { /* an allocation that has failed */
    gfid_t file;
    uint64_t bytes;
    /* Or another volume's: the "sets" on that disk, and the "ppm" of it that are needed. */
    const struct json_t *demand;
};

void trash_reclaimer_init(struct trash_reclaimer *reclaimer, const struct trash_io *io) nowait;
void trash_reclaimer_fini(struct trash_reclaimer *reclaimer) nowait;
/* The trash has new entries, so it is worth reading again. */
void trash_reclaimer_resume(struct trash_reclaimer *reclaimer) nowait;
/* need may be NULL. -EBUSY: a restore is running. -EFBIG: the trash is too small for the need. */
must_check int trash_reclaim(struct trash_reclaimer *reclaimer, const struct trash_need *need);
