/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The keys that a brick of a secured pool admits, from its options (docs/spec/mortar-secure.md). */
#pragma once

#include "graph/xlator.h"
#include "rpc/secure/terms.h"
#include "rpc/server.h"

struct keyring {
    pthread_mutex_t mutex;
    struct keyring_rules {
        _Atomic enum pool_state state;
        struct option_set keys; /* from a key to POOL_KEY_SERVER or its grants */
    } rules;
};

/* What one connection may do. Without is_client, anything. */
struct rights {
    char key[TLS_FINGERPRINT_SIZE];
    bool is_client, is_read_only, squashes_root, is_confined;
};

static inline bool rights_are_restricted(const struct rights *rights)
{
    return rights->is_read_only || rights->squashes_root || rights->is_confined;
}

void keyring_init(struct keyring *keyring) nowait;
void keyring_fini(struct keyring *keyring) nowait;
/* Closes the connections whose rights change, and ends the sessions that have none left. */
must_check int keyring_configure(struct xlator *xl, const struct option_set *set);
/* For a mount of that directory. Returns NULL, or why it is refused. */
must_check const char *keyring_admit(struct keyring *keyring, const struct rpc_conn *conn,
                                     const char *directory, struct rights *ret_rights) nowait;
/* Of a connection that keyring_admit has passed: whether that was for its key. */
bool keyring_knows(const struct keyring *keyring, const struct rpc_conn *conn) nowait;
