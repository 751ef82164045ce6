/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The exported volumes, each with its client graph.
 *
 *     struct nfs_export *export = nfs_export_find(server, &id, NULL, &rules);
 *     ...
 *     nfs_export_unref(export);
 */
#pragma once

#include "xlators/nfs/server/handle.h"
#include "xlators/nfs/server/rules.h"
#include "xlators/nfs/server/state.h"

struct nfs_export {
    struct nfs_server *server;
    char *name;
    gfid_t id;
    EVP_MAC_CTX *key;
    struct graph *graph;
    struct nfs_files *files;
    struct nfs_locks *locks;
    _Atomic uint64_t verifier_base;    /* random at first; grows when a write may have been lost */
    _Atomic uint64_t connect_until_ns; /* requests wait so long for the first connection; then 0 */
    _Atomic bool is_up;                /* it reaches enough bricks of some set */

    TAILQ_ENTRY(nfs_export) link; /* this and the rest: under the server's mutex */
    struct nfs_rules *rules;
    unsigned users;
    bool is_removed;
};

/* By ID or by name. Both results are references. NULL: not exported. */
struct nfs_export *nfs_export_find(struct nfs_server *server, const gfid_t *id, const char *name,
                                   struct nfs_rules **ret_rules) nowait;
/* A reference, or NULL past the end. The list may change between two calls. */
struct nfs_export *nfs_export_at(struct nfs_server *server, unsigned index) nowait;
struct nfs_export *nfs_export_ref(struct nfs_export *export) nowait;
void nfs_export_unref(struct nfs_export *export) nowait;
/* Waits for a new export's first connection to its bricks, for a few seconds at most. */
void nfs_export_await(struct nfs_export *export);
/* Changes whenever unstable writes may have been lost. */
uint64_t nfs_export_verifier(const struct nfs_export *export) nowait;
/* Each export ends on one of server->fibers, after its last request. */
void nfs_exports_remove_all(struct nfs_server *server);
