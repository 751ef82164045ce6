/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* TLS under a connection: both ends show a certificate, and each checks the other's against its
 * list of authorities (spec/wire.md 1.1).
 *
 *     ret = tls_config_new(&xl->options, &config);          // which files; read at each handshake
 *     ret = tls_open(config, fd, TLS_CLIENT, why, &tls);    // the handshake; why: what was wrong
 *     bytes = tls_recv(tls, buffer, sizeof(buffer));        // as env_recv, and so on
 *
 * The handshake runs on workers, few at a time: it takes stack, and a stranger can ask for many.
 * After it, one caller receives and one sends at a time, each on any thread. */
#pragma once

#include <sys/types.h>
#include <sys/uio.h>

#include "core/auto.h"
#include "core/option.h"

enum { TLS_WHY_SIZE = 640, TLS_NAME_SIZE = 256, TLS_FINGERPRINT_SIZE = 65 };

/* Which files and rules. Immutable and shared. */
struct tls_config;
/* From transport.socket.ssl-own-cert and its like, or the same without the prefix. -EINVAL: one of
 * them makes no sense, the log says which. */
must_check int tls_config_new(const struct option_set *options, struct tls_config **ret_config)
    nowait;
/* Certificate and key are in one file, and there is no authority: any peer that holds the key of
 * its certificate passes. Its name is its fingerprint, which the caller must check. */
must_check int tls_config_new_pinned(const char *path, struct tls_config **ret_config) nowait;
/* For a secured pool. A client checks the server's certificate against the authority (NULL: not
 * at all), but no dates. A server accepts any key, as above, and also peers without TLS.
 * NULL: no memory. */
struct tls_config *tls_config_new_pool(const char *certificate, const char *key,
                                       const char *authority) nowait;
bool tls_config_is_pool(const struct tls_config *config) nowait; /* NULL is fine */
/* SHA-256 of the public key, in hex. */
struct x509_st;
bool tls_fingerprint(const struct x509_st *certificate, char text[TLS_FINGERPRINT_SIZE]) nowait;
struct tls_config *tls_config_ref(struct tls_config *config) nowait; /* NULL is fine */
void tls_config_unref(struct tls_config *config) nowait;
AUTO_DEFINE(tls_config, tls_config_unref)

/* Whether a server on this host could speak it now. -EKEYREJECTED, ...: no, and why; of a file that
 * is missing, how to make it. Waits. */
must_check int tls_server_check(struct tls_config *config, char why[TLS_WHY_SIZE]);

/* The path of this host's file with that extension (pem, key or ca). path: what an option says, or
 * NULL. Blocks. */
enum { TLS_PATH_SIZE = 1024 };
void tls_file_find(const char *path, const char *extension, char ret_path[TLS_PATH_SIZE]);

/* Connections with management daemons speak TLS when the host has /var/lib/glusterd/secure-access,
 * or when the command line says so. */
enum tls_management { TLS_BY_FILE, TLS_ALWAYS, TLS_NEVER };
void tls_management_set(enum tls_management wanted) nowait; /* of this process, at its start */
/* *ret_config: NULL, they do not. */
must_check int tls_management_config(struct tls_config **ret_config);

struct tls;
enum tls_role { TLS_CLIENT, TLS_SERVER };
/* -EKEYREJECTED: one end does not accept the other; -EPROTO: the peer speaks something else;
 * -ETIMEDOUT, -ECONNRESET, ... The descriptor stays the caller's and outlives the result.
 * *ret_tls stays as it is for a peer without TLS that the configuration accepts. */
must_check int tls_open(struct tls_config *config, int fd, enum tls_role role,
                        char why[TLS_WHY_SIZE], struct tls **ret_tls);
void tls_free(struct tls *tls) nowait; /* NULL is fine */
/* The common name in the peer's certificate; "" when there is none. */
const char *tls_peer_name(const struct tls *tls) nowait;
/* Why receiving failed, when that was not the socket's fault; else NULL. */
const char *tls_why(const struct tls *tls) nowait;
/* One message. Some of it may wait for tls_flush, so that many leave in one system call. */
must_check int tls_write(struct tls *tls, const struct iovec *iov, int count);
must_check int tls_flush(struct tls *tls);
/* As env_recv and env_recv_all. -EKEYREJECTED, -EPROTO as above: a peer may look at our certificate
 * after the handshake was over for us. */
ssize_t tls_recv(struct tls *tls, void *buffer, size_t bytes);
ssize_t tls_recv_all(struct tls *tls, const struct iovec *iov, int count);
/* For the receiver: whether tls_recv has something to work on before it reads the socket. */
bool tls_has_input(const struct tls *tls) nowait;
