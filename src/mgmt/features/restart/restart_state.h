/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The record of an unfinished rolling restart: an object whose keys are the UUIDs of the servers
 * that are done. It is a file on the coordinator, which is the pool's first member. */
#pragma once

#include "mgmt/glusterd.h"

const gfid_t *restart_coordinator(const struct config *config) nowait;
/* Owned. NULL: there is none, or this server is not the coordinator. */
json_t *restart_state_read(const struct glusterd *glusterd, const struct config *config);
/* Durably. NULL removes it. */
must_check int restart_state_write(const struct glusterd *glusterd, const json_t *done);
