/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* This host's keys for secured pools, one directory for each (docs/spec/mortar-secure.md).
 * The files are read at every use, so a running program notices a join. Everything here may wait.
 *
 *     AUTO(tls_config) tls = identity_tls(authority);         // NULL: this host has not joined
 */
#pragma once

#include "rpc/client.h"
#include "rpc/secure/terms.h"

#define IDENTITIES_VARIABLE "GLUSTER_IDENTITIES"
#define IDENTITIES_DEFAULT "/var/lib/glusterd/identities"
#define IDENTITY_SERVER "server"
#define IDENTITY_KEY "glusterfs.key"
#define IDENTITY_CERTIFICATE "glusterfs.pem"
#define IDENTITY_AUTHORITY "glusterfs.ca"

struct identity_dir {
    struct identity_dir *next;
    char *path;
    char *heading; /* the authority's ID and the servers' names, with spaces between */
    char authority[AUTHORITY_ID_SIZE];
    bool is_server;
};

const char *identities_directory(void) nowait;
/* Those whose key this process can read, the server's first. */
struct identity_dir *identities_list(void);
void identities_free(struct identity_dir *list) nowait;
AUTO_DEFINE(identity_dir, identities_free)
bool identity_names_server(const struct identity_dir *identity, const char *host) nowait;

/* Owned. NULL: it cannot be read. */
char *identity_file_read(const char *directory, const char *name);
/* Atomically and durably. Only the owner can read a key. */
must_check int identity_file_write(const char *directory, const char *name, const char *text);
/* It need not exist. */
must_check int identity_remove(const char *directory);

/* These return NULL without memory too. */
struct tls_config *identity_tls(const char *authority);
struct tls_config *identity_tls_at(const char *directory) nowait;
struct tls_config *identity_tls_of_server(void) nowait;

struct glusterd_dial {
    const char *host;
    uint16_t port;
    int family;
    enum rpc_bind bind;
    uint64_t limit_ns;                 /* of each attempt */
    bool is_own_host;                  /* it need not prove anything */
    char authority[AUTHORITY_ID_SIZE]; /* of the latest identity that has fitted, or "" */
    bool has_identity;                 /* the connection uses it */
    bool is_impostor;                  /* it failed, because the host should have that authority */
};
#define IMPOSTOR_ADVICE                                                                            \
    "it is not a server of the secured pool that this host has joined. If the pool has lost its "  \
    "authority, join it again or run gluster-join --leave"

/* Connects with the identity that fits the server, or else as tls_management_config says. */
must_check int identity_connect(struct rpc_client *client, struct glusterd_dial *dial);
/* Renews a client's certificate over that connection, if it is due and this process may. */
void identity_renew(struct rpc_client *client, const char *authority);
