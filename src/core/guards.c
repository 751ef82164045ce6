/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/guards.h"

static const char *const names[GUARD_COUNT] = {
    [GUARD_LOCK_LOST] = "lock_lost",
    [GUARD_LOCK_WITHOUT_QUORUM] = "lock_without_quorum",
    [GUARD_LOCK_LEFT_BEHIND] = "lock_left_behind",
    [GUARD_LOCK_CHECK_EXPIRED] = "lock_check_expired",
    [GUARD_DESCRIPTOR_LOST] = "descriptor_lost",
    [GUARD_MAPPING_LOST] = "mapping_lost",
    [GUARD_UNSYNCED_LOST] = "unsynced_lost",
    [GUARD_KERNEL_TRUNCATE] = "kernel_truncate",
    [GUARD_BRICK_DISCONNECTED] = "brick_disconnected",
    [GUARD_BRICK_SLOW] = "brick_slow",
    [GUARD_INVALID_REPLY] = "invalid_reply",
    [GUARD_QUORUM_LOST] = "quorum_lost",
    [GUARD_COPY_BLAMED] = "copy_blamed",
    [GUARD_COPY_DEMOTED] = "copy_demoted",
    [GUARD_NO_CURRENT_COPY] = "no_current_copy",
    [GUARD_LISTING_LOST] = "listing_lost",
    [GUARD_DATA_PAST_END] = "data_past_end",
    [GUARD_BRICK_OUTDATED] = "brick_outdated",
    [GUARD_CLIENT_UNRESPONSIVE] = "client_unresponsive",
    [GUARD_LOCK_REVOKED] = "lock_revoked",
    [GUARD_LEASE_EXPIRED] = "lease_expired",
    [GUARD_NAME_LOCK_LOST] = "name_lock_lost",
    [GUARD_TOPOLOGY_OUTDATED] = "topology_outdated",
    [GUARD_OLDER_CLIENT] = "older_client",
    [GUARD_CHECKSUM_MISMATCH] = "checksum_mismatch",
    [GUARD_JOURNAL_DISTRUSTED] = "journal_distrusted",
};

static _Atomic uint64_t totals[GUARD_COUNT];

void guards_count(enum guard_id guard)
{
    totals[guard]++;
}

uint64_t guards_total(enum guard_id guard)
{
    return totals[guard];
}

const char *guards_name(enum guard_id guard)
{
    return names[guard];
}
