/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The authority and the clients, as lines among the pool's options. */
#pragma once

#include "mgmt/features/secure/secure.h"

enum {
    CLIENTS_MAX = 1000, /* with the members, they fit into a translator's options */
    CLIENT_NAME_SIZE = 64,
    TOKEN_DIGEST_SIZE = 65,
    CLIENT_ADDRESS_SIZE = 48,
};

must_check int secure_state_put(struct config *config, enum pool_state state) nowait;
/* Ends the authority, and with it all keys and tokens. */
must_check int secure_records_drop(struct config *config, bool keeps_grants) nowait;

must_check int authority_create(struct config *config);
const char *authority_id(const struct config *config) nowait; /* NULL: none */
/* The IDs of its latest predecessors, with spaces between. */
const char *former_authorities(const struct config *config) nowait;
/* These are owned, and NULL after a failure. subject: any certificate of the key to certify.
 * Without a name, it is certified as a server's. */
char *authority_certificate(const struct config *config) nowait;
char *authority_sign(const struct config *config, const char *client_name, const char *subject);
/* The members' names, each behind a space. */
char *secure_server_names(const struct config *config, bool with_own) nowait;

struct client_record {
    char name[CLIENT_NAME_SIZE];
    char key[TLS_FINGERPRINT_SIZE]; /* "": it has not joined */
    char token[TOKEN_DIGEST_SIZE];  /* "": none */
    long long token_end_s;
    char address[CLIENT_ADDRESS_SIZE]; /* from which it has joined, or "" */
    unsigned line;                     /* where client_next continues */
};

must_check bool client_next(const struct config *config, struct client_record *client) nowait;
#define for_each_client(client, config)                                                            \
    for (struct client_record client = { 0 }; client_next(config, &client);)
must_check bool client_by_name(const struct config *config, const char *name,
                               struct client_record *ret_client) nowait;
must_check bool client_by_key(const struct config *config, const char *key,
                              struct client_record *ret_client) nowait;
/* {KEY: name} of those that have joined; owned. */
json_t *clients_by_key(const struct config *config) nowait;
/* -E2BIG, here and for grants: the pool has too many records. */
must_check int client_put(struct config *config, const struct client_record *client) nowait;
void client_drop(struct config *config, const char *name) nowait; /* with its grants */

/* A list for grant_next, or NULL. */
const char *client_grants(const struct config *config, const char *name,
                          const struct volume *volume) nowait;
/* An empty list drops the line. */
must_check int client_grants_put(struct config *config, const char *name,
                                 const struct volume *volume, const char *list) nowait;

must_check int token_generate(const struct config *config, char ret_token[TOKEN_SIZE]);
must_check int token_digest(const char *token, char ret_digest[TOKEN_DIGEST_SIZE]);
