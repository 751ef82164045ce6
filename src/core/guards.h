/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Counts how often this process has refused, fenced, demoted or disconnected on suspicion. On a
 * healthy pool every count stays 0. docs/reference/guards.md describes each guard. */
#pragma once

#include <stdint.h>

enum guard_id {
    GUARD_LOCK_LOST,
    GUARD_LOCK_WITHOUT_QUORUM,
    GUARD_LOCK_LEFT_BEHIND,
    GUARD_LOCK_CHECK_EXPIRED,
    GUARD_DESCRIPTOR_LOST,
    GUARD_MAPPING_LOST,
    GUARD_UNSYNCED_LOST,
    GUARD_KERNEL_TRUNCATE,
    GUARD_BRICK_DISCONNECTED,
    GUARD_BRICK_SLOW,
    GUARD_INVALID_REPLY,
    GUARD_QUORUM_LOST,
    GUARD_COPY_BLAMED,
    GUARD_COPY_DEMOTED,
    GUARD_NO_CURRENT_COPY,
    GUARD_LISTING_LOST,
    GUARD_DATA_PAST_END,
    GUARD_BRICK_OUTDATED,
    GUARD_CLIENT_UNRESPONSIVE,
    GUARD_LOCK_REVOKED,
    GUARD_LEASE_EXPIRED,
    GUARD_NAME_LOCK_LOST,
    GUARD_TOPOLOGY_OUTDATED,
    GUARD_OLDER_CLIENT,
    GUARD_CHECKSUM_MISMATCH,
    GUARD_JOURNAL_DISTRUSTED,
    GUARD_COUNT
};

void guards_count(enum guard_id guard);
uint64_t guards_total(enum guard_id guard);
const char *guards_name(enum guard_id guard);
