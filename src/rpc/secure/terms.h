/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What glusterd, bricks and clients of a secured pool agree on: states, grants and tokens
 * (docs/spec/mortar-secure.md). The parsers take untrusted text. */
#pragma once

#include "core/auto.h"

#define POOL_STATE_OPTION "pool-state"
#define POOL_KEY_PREFIX "pool-key."
#define POOL_KEY_SERVER "server"
#define POOL_CHECK_KEY "pool-check" /* in a SETVOLUME that only asks whether its key would do */
#define AUTHORITY_OPTION "transport.socket.ssl-authority"
#define TLS_ENABLED_OPTION "transport.socket.ssl-enabled"

#define REFUSAL_NO_KEY                                                                             \
    "the pool is secured, and this client has no key for it, or may not read the key. Run "        \
    "'gluster client add' on a server, and gluster-join on the client"

enum {
    AUTHORITY_ID_SIZE = 33,
    TOKEN_SIZE = 2 * AUTHORITY_ID_SIZE,
    GRANT_DIRECTORY_SIZE = 512,
    GRANT_TEXT_SIZE = 3 * GRANT_DIRECTORY_SIZE,
};

enum pool_state {
    POOL_OPEN, /* it has no authority */
    POOL_OFF,
    POOL_PERMISSIVE,
    POOL_ENFORCED,
};

const char *pool_state_name(enum pool_state state) nowait;
/* NULL is POOL_OPEN, and an unknown name POOL_ENFORCED. */
enum pool_state pool_state_parse(const char *name) nowait;

struct grant {
    bool is_read_only, squashes_root;
    char directory[GRANT_DIRECTORY_SIZE]; /* "/" or "/a/b" */
};

/* Drops surplus slashes. -EINVAL: it is relative or too long, or has ".", ".." or a control
 * character. */
must_check int grant_set_directory(struct grant *grant, const char *path) nowait;
void grant_format(const struct grant *grant, char text[GRANT_TEXT_SIZE]) nowait;
/* Takes the first grant off a list, which may be NULL. false: it has ended, or is malformed. */
must_check bool grant_next(const char **list, struct grant *ret_grant) nowait;
/* The grant for a mount of that directory. */
must_check bool grant_choose(const char *list, const char *path, struct grant *ret_grant) nowait;
/* Whether it lacks a restriction that the other has, apart from their directories. */
bool grant_exceeds(const struct grant *grant, const struct grant *other) nowait;
/* Whether its directory is that path, or lies above it. */
bool grant_contains(const struct grant *grant, const char *path) nowait;
/* Whether the list allows any mount more than the other does. */
bool grants_exceed(const char *list, const char *other) nowait;

/* Whether the text begins with an authority's ID, which is then copied. */
must_check bool authority_id_take(const char *text, char ret_id[AUTHORITY_ID_SIZE]) nowait;
must_check bool token_parse(const char *text, char ret_authority[AUTHORITY_ID_SIZE]) nowait;
/* The first token in a pasted text, in lower case. */
must_check bool token_find(const char *text, char ret_token[TOKEN_SIZE]) nowait;
