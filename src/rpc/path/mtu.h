/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Survives a path that drops large packets silently, such as a switch port without jumbo frames.
 * The process remembers such hosts, and connects to them with small segments. */
#pragma once

#include "rpc/path/echo.h"

enum {
    MTU_SAFE_SEGMENT_BYTES = 1200
};

/* A connection to that host has stalled: the path is tested before the next one. */
void mtu_suspect(const struct env_address *address) nowait;
/* These return the segment size for a new connection, 0 for any, or the error of connecting.
 * The first tests the path only if that is due. */
must_check int mtu_segment_bytes(const struct echo_target *target);
must_check int mtu_test(const struct echo_target *target);
/* Counts the times that a path has begun to need small segments. */
uint64_t mtu_discoveries(void) nowait;
