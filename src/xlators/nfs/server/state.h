/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The state of nfs/server, which all of its parts share. */
#pragma once

#include "core/gids.h"
#include "graph/xlator.h"
#include "rpc/refusals.h"
#include "xlators/nfs/server/line_file.h"

enum {
    NFS_PROGRAM = 100003,
    MOUNT_PROGRAM = 100005,
    RQUOTA_PROGRAM = 100011,
    NLM_PROGRAM = 100021,
    NFSACL_PROGRAM = 100227,
    NFS_VERSION = 3, /* of MOUNT and NFSACL too */
    NLM_VERSION = 4,
    MOUNT_PORT = 38465,
    NLM_PORT = 38468,
    NFS_DATA_BYTES_MAX = 1 << 20,
};

struct nfs_server {
    struct xlator *xl;

    /* Options. */
    _Atomic int64_t port, outstanding_max, cached_replies_max, decision_s, refresh_s;
    _Atomic uint64_t read_bytes, write_bytes, readdir_bytes, lanes;
    struct refusals refusals; /* of mounts; all zeros at first */
    _Atomic bool exports_squash_root;
    _Atomic bool has_ino32, exports_dirs, exports_volumes, registers, has_nlm, has_acl;
    _Atomic bool has_mount_udp, looks_up_groups, caches_replies, has_readdirplus;
    _Atomic bool has_exports_file;
    char *work_dir, *bind_address, *address_family;

    struct nfs_transport *transport;
    struct nfs_reply_cache *replies;
    struct nfs_monitor *monitor;
    struct line_file mounts; /* "host:/path" */
    struct gids_cache gids;
    struct fgroup fibers; /* background work, which the server awaits when it stops */
    struct fmutex rpcbind_mutex;
    bool has_tried_rpcbind;
    _Atomic bool serves_ipv6;
    _Atomic int rpcbind_result; /* of the latest attempt, so that only changes are logged */
    _Atomic unsigned lock_waiters, reclaims;
    _Atomic bool is_stopping;
    int graph_count;
    struct fmutex table_loading;
    char table_error[256]; /* why the access files are not used, or "" */
    uint64_t table_sum;    /* of the access files as they were last read */

    pthread_mutex_t mutex; /* the exports, with their `rules` and `users` */
    struct fcond changed;
    struct nfs_table *table;    /* NULL: the access files have never been valid */
    unsigned deferred_reclaims; /* granted, but not yet by the bricks */
    TAILQ_HEAD(, nfs_export) exports;
};

/* Sleeps. false: the server is stopping. */
bool nfs_server_pause(struct nfs_server *server, uint64_t ns);
