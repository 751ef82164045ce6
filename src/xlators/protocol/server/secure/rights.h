/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Refuses the requests that a client's grant does not cover, apart from its directory. A client
 * chooses its pid and uid, so neither counts here. */
#pragma once

#include "graph/fop_call.h"
#include "xlators/protocol/server/secure/keyring.h"

/* 0, -EROFS or -EPERM. */
must_check int rights_check(const struct rights *rights, enum fop op, const union fop_args *args)
    nowait;
