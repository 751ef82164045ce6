/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Raft messages as JSON (docs/spec/mortar-pool.md). The texts of entries and snapshots stay in the
 * JSON object: libraft looks only at their terms and indices. */
#pragma once

#include <raft.h>

#include "mgmt/pool/log_file.h"

enum {
    LOG_MESSAGE_ENTRIES_MAX = 32
};

/* Entries come from state. The caller adds the text of a snapshot. NULL: no memory. */
json_t *log_message_encode(const struct raft_message *message, const struct log_state *state)
    nowait;
/* Fills in all but the sender and the pointers. -EBADMSG: no correct server sends this. */
must_check int log_message_decode(const json_t *json, struct raft_message *ret_message) nowait;
