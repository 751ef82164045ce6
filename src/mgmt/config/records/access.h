/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a volume's options say about who may use it (docs/spec/mortar-access.md). */
#pragma once

#include "mgmt/config/config.h"
#include "rpc/admission.h"

#define ALLOW_OPTION "auth.allow"
#define REJECT_OPTION "auth.reject"
#define ANY_USER_OPTION "auth.any-user"
#define INSECURE_OPTION "server.allow-insecure"
#define NFS_ALLOW_OPTION "nfs.rpc-auth-allow"
#define EXPORTS_SQUASH_OPTION "nfs.exports-root-squash"
/* The first item of the lists that `volume create` and `volume close` begin. */
#define OWN_HOST "localhost"
#define NO_HOST "none"

/* Admits only root on the pool's servers. -ENOMEM. */
must_check int access_close(struct volume *volume) nowait;
/* The same for users alone. */
must_check int access_close_to_users(struct volume *volume) nowait;
/* False for a volume of GlusterFS or of an earlier release, until its owner has decided. */
bool access_is_decided(const struct volume *volume) nowait;
bool access_admits_any_user(const struct volume *volume) nowait;
/* Whether a client with a key needs no listed address. */
bool access_keys_suffice(const struct volume *volume) nowait;

/* Owned lists; NULL: no memory. */
char *access_servers(const struct config *config, const struct volume *volume) nowait;
char *access_nfs_clients(const struct config *config, const struct volume *volume) nowait;
/* Whether NFS has no list of its own, and admits the hosts of auth.allow. */
bool access_nfs_follows(const struct config *config, const struct volume *volume) nowait;
/* They point into the volume, and to `servers`. */
struct admission_rules access_rules(const struct volume *volume, const char *servers) nowait;

/* Whether the option restricts who may use a volume, or as whom. */
bool access_is_protection(const char *key) nowait;
/* Whether that value can only admit less than the volume does now. */
bool access_only_tightens(const struct volume *volume, const char *key, const char *value) nowait;

/* --- lists of hosts, separated by commas; NULL is an empty one -------------------------------- */

/* Whether a value of auth.allow or nfs.rpc-auth-allow, or its absence, admits any host. */
bool host_list_is_open(const char *list) nowait;
bool host_list_has(const char *list, const char *item) nowait;
/* These edit an owned list. "none" goes with the first item, and comes after the last. -ENOMEM. */
must_check int host_list_add(char **list, const char *item) nowait;
must_check int host_list_drop(char **list, const char *item) nowait;
/* Its items without "none", as an array of texts; owned. */
json_t *host_list_items(const char *list) nowait;
