/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Enforces the brick's standing (fop/standing.h). A client that does not know standings would count
 * an unfilled brick in its quorum, so such a brick is down as far as that client can tell. */
#pragma once

#include "fop/standing.h"
#include "xlators/protocol/server/stages.h"

struct stamp_clock {
    _Atomic bool has_changed; /* since the stamp was raised */
    _Atomic uint64_t raised_ns;
    _Atomic uint64_t set_ns; /* when the standing was last stored */
};

/* -EAGAIN: the export is not filled, and the handshake is of GlusterFS, which would not notice. */
must_check int standing_admit(struct xlator *export_, const struct dict *handshake);
/* Serves the standing commands, and notes changes for the stamp. */
stage_fn standing_stage;
/* Tells a client which mount holds the brick, if the export knows it. */
must_check int standing_announce_mount(struct xlator *export_, struct dict *answer);
