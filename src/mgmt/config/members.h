/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The servers of a pool, as part of its configuration.
 *
 * An epoch is a period with one fixed list of members. Each epoch has its own Raft log, which
 * starts from the configuration that ended the previous one (docs/spec/mortar-pool.md). */
#pragma once

#include <jansson.h>

#include "core/uuid.h"

enum {
    MEMBERS_MAX = 128,
    MEMBER_NAMES_MAX = 8,
    MEMBER_NAME_SIZE = 256,
    MEMBER_KEY_SIZE = 65,
    PROPOSALS_KEPT = 32,
};

struct member {
    gfid_t node;
    char key[MEMBER_KEY_SIZE]; /* SHA-256 of its public key, in hex; "": unknown */
    bool is_suspended;         /* by `pool survive`: it has no vote until it is back */
    unsigned name_count;
    char names[MEMBER_NAMES_MAX][MEMBER_NAME_SIZE];
};

struct epoch {
    gfid_t pool, id;
    uint64_t number; /* 0: the members have not formed a pool with Mortar yet */
    /* A recovery without a majority starts a new lineage, from the change fork_index. */
    gfid_t lineage;
    uint64_t recoveries, fork_index;
};

struct members {
    struct epoch epoch;
    struct member *list; /* includes this server; empty if it never had a peer */
    unsigned count;
    /* The random IDs of the latest changes, at their index modulo the size. A server that catches
     * up through a snapshot learns from them whether its own proposal was committed. */
    uint64_t proposals[PROPOSALS_KEPT];
};

void members_fini(struct members *members) nowait; /* leaves it empty */
/* Replaces what `to` holds. -ENOMEM. */
must_check int members_copy(struct members *to, const struct members *from) nowait;
bool members_equal(const struct members *a, const struct members *b) nowait; /* ignores proposals */
/* Whether both list the same UUIDs, apart from self. */
bool members_have_same_peers(const struct members *a, const struct members *b, const gfid_t *self)
    nowait;
struct member *members_find(const struct members *members, const gfid_t *node) nowait;
struct member *members_find_key(const struct members *members, const char *key) nowait;
struct member *members_find_name(const struct members *members, const char *name) nowait;
/* NULL: the pool is full, or no memory. */
struct member *members_add(struct members *members, const gfid_t *node) nowait;
void members_remove(struct members *members, const gfid_t *node) nowait;
/* Whether these are peers from GlusterFS's files that have no common log yet. */
static inline bool members_are_unformed(const struct members *members)
{
    return members->count > 1 && members->epoch.number == 0;
}

/* A known name is accepted again. -EINVAL: not a host name; -E2BIG: too many names. */
must_check int member_add_name(struct member *member, const char *name) nowait;

/* Every change of the list needs a new epoch. */
void epoch_advance(struct epoch *epoch) nowait;
enum epoch_order {
    EPOCH_SAME,
    EPOCH_OLDER,
    EPOCH_NEWER,
    EPOCH_DIVERGED, /* each side has changes that the other lacks */
    EPOCH_FOREIGN,  /* of another pool, or of none */
};
/* How a relates to b. The indices are those of the two configurations. */
enum epoch_order epoch_compare(const struct epoch *a, uint64_t a_index, const struct epoch *b,
                               uint64_t b_index) nowait;

json_t *epoch_to_json(const struct epoch *epoch) nowait;
json_t *members_to_json(const struct members *members) nowait;
/* Untrusted input: -EBADMSG. *ret_members starts empty and needs members_fini in any case. */
must_check int epoch_of_json(const json_t *json, struct epoch *ret_epoch) nowait;
must_check int members_of_json(const json_t *json, struct members *ret_members) nowait;

json_t *uuid_to_json(const gfid_t *uuid) nowait;
/* The null UUID if the field is missing or malformed. */
gfid_t uuid_field(const json_t *object, const char *key) nowait;
