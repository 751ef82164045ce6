/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The process remembers each host name's latest addresses. env_resolve always looks the name up
 * again, but returns those if the name service fails or is slow.
 *
 *     env_name_refresh("client1");
 *     ...
 *     count = env_resolve_listed("client1", addresses, ARRAY_SIZE(addresses));
 */
#pragma once

#include "core/env.h"

/* Starts a lookup in the background. */
void env_name_refresh(const char *host) nowait;
/* As env_resolve, for access lists: only a name's first lookup is ever awaited to its end. */
must_check int env_resolve_listed(const char *host, struct env_address *ret_addresses, int max);

struct env_name_state {
    uint64_t begun_ns; /* of the latest lookup; 0: there was none */
    uint64_t took_ns;  /* the latest that has ended, or the running one if that is longer */
    int error;         /* of the latest that has ended, as env_resolve */
    bool has_address;  /* from any of them */
    bool is_running;
};
struct env_name_state env_name_state(const char *host) nowait;

/* For a process that replaces this one. `note` gets each name with each of its addresses, under a
 * lock. A remembered address counts as the result of an earlier lookup. */
void env_names_each(void (*note)(const char *host, const char *address, void *arg), void *arg)
    nowait;
void env_name_remember(const char *host, const char *address) nowait;
