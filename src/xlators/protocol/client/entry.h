/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Where operations enter the translator. Each wakes an idle connection, and keeps it open. */
#pragma once

#include "xlators/protocol/client/state/remote.h"

/* The translator's any hook. */
int idle_any(struct xlator *xl, struct call *call, enum fop op, const void *args, void *reply);
