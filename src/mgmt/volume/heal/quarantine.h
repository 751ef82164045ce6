/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume heal VOLUME quarantine list|restore|purge (docs/guide/quarantine.md). */
#pragma once

#include "mgmt/glusterd.h"

/* The request's words are the volume, "quarantine", the action and its arguments. */
json_t *quarantine_run(struct glusterd *glusterd, const struct volume *volume,
                       const json_t *request);
/* A step of server_call: restores "files" from the quarantine of this server's "brick". */
json_t *quarantine_restore_here(const json_t *request, void *arg);
