/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The brick's part in reservations, and its reserve while it has snapshots
 * (docs/spec/mortar-space.md). glusterd says each second how much of the disk belongs to other
 * volumes. */
#pragma once

#include <jansson.h>

#include "core/auto.h"

struct call;
struct dict;
struct posix;

enum {
    ROOM_PEERS_MAX = 32
};

struct room {
    _Atomic uint64_t reserved_bytes; /* for other volumes; it outlasts glusterd */
    struct room_peer {
        _Atomic uint64_t bytes, until_ns; /* what this brick could take, but that one could not */
    } peers[ROOM_PEERS_MAX];              /* by their position in the set */
    _Atomic uint64_t withheld_bytes;      /* the first, plus the most for any peer */
    _Atomic bool guards_reserve;          /* snapshots share its blocks, and the reserve is near */
    _Atomic int64_t credit_bytes;         /* may be written until credit_until_ns, without a look */
    _Atomic uint64_t credit_until_ns;
    _Atomic uint64_t unsettled_bytes; /* admitted, but perhaps not counted by the file system yet */
    _Atomic uint64_t looks;
};

struct room_claim {
    int fd;
    uint64_t offset, bytes;
    bool is_write; /* which needs new blocks in place of shared ones */
    const struct dict *xdata;
};

/* Before data is written or allocated. -ENOSPC: it would take the reserve, or another volume's. */
must_check int room_admit(struct posix *posix, const struct call *call, struct room_claim request);
/* Every few seconds. Blocks. */
void room_review(struct posix *posix);
/* ROOM_REQUEST */
must_check int room_ask(struct posix *posix, const json_t *request, json_t *answer);
