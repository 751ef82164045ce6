/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* GlusterFS's clients keep a directory's layout until they look the directory up again. With an
 * outdated one they would lock and create names on the wrong subvolume, which leaves two files of
 * one name. The brick refuses such requests (docs/spec/mortar-migration.md). */
#pragma once

#include "graph/fop_call.h"

struct session;

/* Before a request runs. -ESTALE: it places a name here that belongs to another subvolume. */
must_check int placement_check(struct session *session, enum fop op, const union fop_args *in);
