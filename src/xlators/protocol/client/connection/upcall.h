/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Decodes the brick's callbacks. */
#pragma once

#include "graph/upcall.h"
#include "rpc/xdr.h"

enum { /* of RPC_CALLBACK_PROGRAM */
    CALLBACK_INVALIDATION = 5,
    CALLBACK_CHILD_UP = 6,
    CALLBACK_CHILD_DOWN = 7,
    CALLBACK_RECALL = 8
};
/* -EOPNOTSUPP: the callback is another one. */
must_check int upcall_read(struct reader *body, uint32_t procedure, struct upcall *ret_upcall);
