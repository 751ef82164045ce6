/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The private socket between a mount's process and its successor. A message is one byte, and may
 * carry a descriptor. A state travels in an unnamed file. Every wait is limited. */
#pragma once

#include "daemon/service.h"
#include "graph/handover/codec.h"

enum message {
    MESSAGE_DESCRIPTOR = 'd',
    MESSAGE_STATE = 's',
    MESSAGE_READY = 'r',   /* new: it can reach the bricks */
    MESSAGE_LOADED = 'l',  /* new: it has read the state */
    MESSAGE_COMMIT = 'c',  /* old: the mount is the successor's */
    MESSAGE_LEFT = 'x',    /* old: it has returned its cache leases */
    MESSAGE_SERVING = 'v', /* new: the old connections are not needed any more */
};

must_check int channel_send(int channel, enum message message);
/* -EPIPE: the other process has ended. -EBADMSG: another message. -ETIMEDOUT. */
must_check int channel_expect(int channel, enum message message, unsigned limit_s);
must_check int channel_send_state(int channel, const struct handover *state);
must_check int channel_receive_state(int channel, struct handover *state, unsigned limit_s);

/* The offer, from which the successor prepares before the mount pauses. Its head has the volfile
 * and the text of contacts.h, as for handover_text. */
void offer_transfer_head(struct handover *state, char **volfile, char **contacts) nowait;
/* The rest says which bricks are connected. Returns a flag for each translator, owned. */
bool *offer_transfer_graph(struct handover *state, struct graph *graph) nowait;
