/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Runs the steps of a compound request (fop/compound.h) as ordinary operations, in order. */
#pragma once

#include "xlators/protocol/server/stages.h"

stage_fn compound_stage;
/* The same with the steps going to `step`. Any other request is a single step. */
must_check int compound_call(stage_fn *step, struct session *session, struct call *call,
                             enum fop op, const void *args, void *reply);

struct server;
struct dump;
/* How many of each kind have run. */
void compounds_dump(const struct server *server, struct dump *dump) nowait;
