/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Changes that must not reach the brick late (SEND_BEFORE_KEY in fop/keys.def). */
#pragma once

#include "xlators/protocol/client/remote.h"

/* Before each attempt. -ETIME: it is too late. -ENOTCONN: the connection has ended. */
must_check int remote_expiry_check(struct remote *remote, enum fop op, const void *args,
                                   uint32_t generation);
