/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whether the pool is secured. Its authority and clients are in features/secure/records.h. */
#pragma once

#include "mgmt/config/records/placement.h"
#include "rpc/secure/terms.h"

/* With this prefix, no release shows or resets the records with the pool's options. */
#define SECURE_PREFIX PLACEMENT_KEY "-secure-"
#define SECURE_STATE_LINE SECURE_PREFIX "state"

enum pool_state secure_state(const struct config *config) nowait;
/* Whether any host that reaches the servers can mount it. */
bool volume_is_open(const struct config *config, const struct volume *volume) nowait;
