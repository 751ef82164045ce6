/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The name service. As core/env_names.c does, a host keeps the addresses that it has looked up. */
#pragma once

/* Set before run_begin. Otherwise the pool knows its servers by their addresses. */
extern bool dns_is_used;

/* By which the pool knows a server. */
const char *dns_name(unsigned host);
/* Whether a lookup of that server's name on the host would fail now. */
bool dns_hides(unsigned server, unsigned host);
/* Outages nest. */
void dns_outage_begin(void);
void dns_outage_end(void);
