/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A volume as answers show it. */
#pragma once

#include "mgmt/glusterd.h"

/* "tcp", "rdma", "tcp,rdma" */
const char *transport_name(enum volume_transport transport) nowait;
/* [[key, value], ..] */
json_t *options_view(const struct option_set *set) nowait;
/* What volume-info says of it: the pool's changed options come last. */
json_t *volume_view(const struct config *config, const struct volume *volume) nowait;
/* "HOST:/path" */
json_t *brick_name_view(const struct brick *brick) nowait;
