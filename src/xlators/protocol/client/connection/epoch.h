/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps the brick informed of the topology epoch of this client's graph. The handshake carries it
 * among the options; a later change is announced on the connection. */
#pragma once

#include "xlators/protocol/client/state/remote.h"

/* The graph now matches the volfile that has these options. */
void remote_epoch_take(struct remote *remote, const struct option_set *set) nowait;
/* Before that. If the new options tell of a restore, all open files become void: a program would
 * otherwise write its newer state into the restored data. */
void remote_epoch_note_restore(struct remote *remote, const struct option_set *set);
/* After a successful SETVOLUME. */
void remote_epoch_note(struct remote *remote, const struct dict *request) nowait;
/* The brick's NOTICE. */
void remote_epoch_ends(struct remote *remote, struct reader *body) nowait;
/* Announces the epoch on that connection if the brick has another one. */
void remote_epoch_announce_locked(struct remote *remote, uint32_t generation) nowait;
