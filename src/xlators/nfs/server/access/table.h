/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The parsed files `exports` and `netgroups`, in the formats of exports(5) and netgroup(5). A table
 * never changes, apart from its cache of decisions. */
#pragma once

#include <pthread.h>

#include "core/map.h"
#include "xlators/nfs/server/access/peer.h"

enum {
    NFS_TABLE_ERROR_SIZE = 256
};

struct nfs_terms { /* what an entry adds to the volume's options; all zero: nothing */
    bool is_read_only, squashes_root, squashes_all, needs_low_port;
    bool has_uid, has_gid, names_root_squash;
    uint32_t anonymous_uid, anonymous_gid;
};

struct nfs_table_entry {
    const char *path; /* "/VOLUME/directory", normalized */
    const char *client;
    struct nfs_terms terms;
};

struct nfs_table {
    _Atomic unsigned refs;
    char *exports, *netgroups; /* the texts, into which entries and groups point */
    struct nfs_table_entry *entries;
    size_t count;
    bool is_flawed;        /* see nfs_table_parse */
    struct map groups;     /* name -> struct nfs_netgroup */
    pthread_mutex_t mutex; /* of the decisions */
    struct map decisions;
};

struct nfs_netgroup {
    struct nfs_netgroup_member {
        const char *name;
        bool is_group;
        unsigned line;
    } * members;
    size_t count;
    bool is_incomplete; /* a mistake may hide members */
};

struct nfs_table_decision {
    const struct nfs_table_entry *entry; /* NULL: refused */
    const char *directory;               /* of the handle's scope, if the table has it */
    uint64_t made_ns, lifetime_ns;
};

/* parse.c. -EINVAL: error has the file, the line and the mistake. An item that no client can
 * match, and a netgroup that is undefined or not understood, are mistakes too. But earlier releases
 * took them, so the table is still returned. */
must_check int nfs_table_parse(const char *exports, const char *netgroups,
                               char error[NFS_TABLE_ERROR_SIZE], struct nfs_table **ret_table)
    nowait;
void nfs_table_unref(struct nfs_table *table) nowait;
AUTO_DEFINE(nfs_table, nfs_table_unref)

/* match.c. The entry's directory in that volume ("" for its root), or NULL. */
const char *nfs_table_directory(const struct nfs_table_entry *entry, const char *volume) nowait;
/* Of the entries that admit the client to a directory, that of the innermost export, or NULL.
 * Also NULL if a netgroup that is not understood may have been meant to restrict the client. */
const struct nfs_table_entry *nfs_table_match(const struct nfs_table *table, struct nfs_peer *peer,
                                              const char *volume, const char *directory);
