/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Where operations enter the translator. */
#pragma once

#include "xlators/protocol/client/state/remote.h"

/* The translator's any hook. */
int remote_enter(struct xlator *xl, struct call *call, enum fop op, const void *args, void *reply);
