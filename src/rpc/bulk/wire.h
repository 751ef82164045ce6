/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The messages of a bulk connection, which carries only payloads (docs/spec/mortar-bulk.md). */
#pragma once

#include "core/buf.h"
#include "rpc/xdr.h"

enum {
    BULK_PROGRAM = 1297044066,
    BULK_VERSION = 1,
};

enum bulk_procedure {
    BULK_JOIN = 1,
    BULK_PUSH,
    BULK_PULL,
};

enum {
    BULK_SLICES_MAX = 16,
    BULK_ROUTE_MAX = 7,
    BULK_SET_MAX = BULK_ROUTE_MAX + 1,
    /* Where the payloads of a PUSH and of a reply begin, as in struct rpc_procedure. */
    BULK_PUSH_FIXED = 44,
    BULK_PUSH_SIZE_AT = 40,
    BULK_REPLY_FIXED = 12,
    BULK_REPLY_SIZE_AT = 8,
    BULK_PULL_SIZE_AT = 32,
};

/* A client presents its ticket. A brick has none, and presents the volume's login. */
struct bulk_join {
    gfid_t ticket;
    char *brick, *user, *password;
};

/* Names a payload on one brick. This is all that a PULL has. */
struct bulk_name {
    gfid_t ticket;
    uint64_t number, flow;
    uint32_t bytes;
};

/* One slice of a payload. */
struct bulk_push {
    struct bulk_name name;
    uint32_t offset;
    unsigned hops; /* further bricks that get it, one from the other */
    struct bulk_hop {
        uint32_t index; /* in the replica set */
        gfid_t ticket;
    } route[BULK_ROUTE_MAX];
};

/* The size of all slices of a payload but the last. */
uint32_t bulk_slice_bytes(uint32_t payload_bytes) nowait;

/* The size that a PUSH with so much data implies: it may have a payload of up to 1 MiB whole. */
uint32_t bulk_push_step(const struct bulk_push *push, uint32_t data_bytes) nowait;

/* Decoders return -EBADMSG or -E2BIG. Strings point into the input. */
void bulk_join_encode(struct writer *w, const struct bulk_join *join) nowait;
must_check int bulk_join_decode(struct reader *r, struct bulk_join *ret_join) nowait;
void bulk_name_encode(struct writer *w, const struct bulk_name *name) nowait;
must_check int bulk_name_decode(struct reader *r, struct bulk_name *ret_name) nowait;
void bulk_push_encode(struct writer *w, const struct bulk_push *push) nowait;
/* slice_bytes: of the data that came with it, which must be one slice or a whole payload. */
must_check int bulk_push_decode(struct reader *r, uint32_t slice_bytes, struct bulk_push *ret_push)
    nowait;
/* Every reply has -errno, or a result up to BULK_SET_MAX. */
void bulk_reply_encode(struct writer *w, int result) nowait;
must_check int bulk_reply_decode(struct reader *r) nowait;
