/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the cache cannot answer goes to a leased descriptor, a wide lock, or the brick. */
#pragma once

#include "xlators/protocol/client/state/remote.h"

int remote_any(struct xlator *xl, struct call *call, enum fop op, const void *args, void *reply);
