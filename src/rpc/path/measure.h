/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Measures the path to an RPC server. Each function fills in its own figures. */
#pragma once

#include "rpc/path/echo.h"

struct path_figures {
    uint32_t packet_bytes; /* the largest of the usual sizes that passes */
    bool drops_large;      /* the hosts would send larger ones */

    uint64_t latency_ns; /* the shortest round trip */
    unsigned round_trips, retransmissions;

    uint64_t bits_per_s; /* towards the server */
    bool is_full;        /* the link was the limit, not either host */
};

must_check int path_measure_packets(const struct echo_target *target, struct path_figures *figures);
must_check int path_measure_loss(const struct echo_target *target, struct path_figures *figures);
/* Sends until that time has passed, or at least so many bytes have. */
must_check int path_measure_speed(const struct echo_target *target, uint64_t limit_ns,
                                  uint64_t limit_bytes, struct path_figures *figures);
