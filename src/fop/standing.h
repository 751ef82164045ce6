/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick's standing in its replica set: whether it has a vote, and what it knows of the other
 * bricks (docs/spec/mortar-replication.md). The brick stores it. Clients read it and the heal
 * daemon changes it, both with FOP_IPC. */
#pragma once

#include "core/dict.h"
#include "fop/keys.h"
#include "rpc/xdr.h"

enum standing_state {
    STANDING_FILLED,  /* it votes */
    STANDING_FILLING, /* it receives changes; whatever it has from before is demoted */
    STANDING_SUSPECT, /* it has contents of unknown age, and takes no part */
};

/* Flags in the counters of a brick's own dirty mark. Every healer subtracts the counter that it
 * saw, and so clears them. */
enum {
    DIRTY_INTERRUPTED = 1 << 23, /* the host has rebooted since the mark was set */
    DIRTY_DEMOTED = 1 << 24,     /* this copy is no source */
};

enum {
    STANDING_PEERS_MAX = 8,
    STANDING_GAPS = 3,
    STANDING_BYTES_MAX = 28 + 20 * STANDING_PEERS_MAX + 16 * STANDING_GAPS,
};

/* The brick has never had a stamp that lies strictly between these two. */
struct standing_gap {
    uint64_t from, to;
};

struct standing_peer {
    uint64_t id;      /* a hash of the name of its changelog xattr */
    uint64_t floor;   /* its stamp has been at least this high */
    bool is_excluded; /* it is filling, so no quorum needs it */
};

/* All zero: the standing of a brick that has never stored one. */
struct standing {
    enum standing_state state;
    bool is_intact;   /* it has lost nothing: suspect by a command only, or never used */
    bool is_needed;   /* suspect, but it has changes that the filled bricks lack */
    bool is_restored; /* of a dispersed set: self-heal has yet to compare its files */
    uint64_t serial;  /* counts updates */
    uint64_t stamp;   /* rises while the brick is in use, so that a rollback shows */
    uint32_t peer_count;
    struct standing_peer peer[STANDING_PEERS_MAX];
    struct standing_gap gap[STANDING_GAPS]; /* the latest first */
};

/* Whether a stamp that another brick has recorded is from a past that this one has lost. */
bool standing_lacks(const struct standing *standing, uint64_t stamp) nowait;
void standing_write(struct writer *w, const struct standing *standing) nowait;
/* -EBADMSG */
must_check int standing_read(struct reader *r, struct standing *ret_standing) nowait;
/* Creates *dict if it is NULL. */
must_check int standing_to_dict(const struct standing *standing, struct dict **dict) nowait;
/* -ENODATA: it has none. -EBADMSG */
must_check int standing_from_dict(const struct dict *dict, struct standing *ret_standing) nowait;
const char *standing_state_name(enum standing_state state) nowait;
