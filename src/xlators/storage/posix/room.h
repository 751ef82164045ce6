/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The brick's part in reservations, and in snapshots that give way (docs/spec/mortar-space.md).
 * glusterd says each second how much of the disk belongs to other volumes. A request that does not
 * fit waits for glusterd to make room. */
#pragma once

#include <jansson.h>

#include "core/auto.h"

struct call;
struct posix;

struct room {
    _Atomic uint64_t withheld_bytes;   /* reserved for other volumes; it outlasts glusterd */
    _Atomic uint64_t watched_until_ns; /* nothing waits for a glusterd that has fallen silent */
    _Atomic uint64_t freeable_bytes, verdict_until_ns;
    _Atomic int64_t credit_bytes; /* may be written until credit_until_ns, without a look */
    _Atomic uint64_t credit_until_ns;
    _Atomic uint64_t unsettled_bytes; /* admitted, but perhaps not counted by the file system yet */
    _Atomic uint64_t waiters, needed_bytes, relieved, looks;
    _Atomic uint64_t tentative; /* such claims that were admitted */
};

struct room_claim {
    int fd;
    uint64_t offset, bytes;
    bool is_write;     /* which needs new blocks in place of shared ones */
    bool is_tentative; /* SHARD_TENTATIVE_KEY: nothing is to give way for it */
};

/* Before data is written or allocated. Waits. -ENOSPC: it would take another volume's space. */
must_check int room_admit(struct posix *posix, const struct call *call, struct room_claim request);
/* ROOM_REQUEST */
must_check int room_ask(struct posix *posix, const json_t *request, json_t *answer);
