/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A volume's files by gfid, through a client's graph and past its caches. The functions return
 * -ENOENT only if the volume says that the thing does not exist. */
#pragma once

#include <limits.h>

#include "fop/journal.h"
#include "graph/fop_call.h"

enum {
    TREE_DEPTH_MAX = 4096
};

/* Sized by tree_entry_bytes, it is also the key of a name in a map. */
struct tree_entry {
    gfid_t parent;
    char name[NAME_MAX + 1];
};

struct tree_names {
    struct tree_entry *list;
    uint32_t count;
    bool is_complete; /* a file's names may be unrecorded, and any name may be changing */
};

struct tree_entry tree_entry_of(const gfid_t *parent, const char *name) nowait;
static inline size_t tree_entry_bytes(const struct tree_entry *entry)
{
    return sizeof(entry->parent) + strlen(entry->name);
}
/* Whether the name belongs to a translator. */
bool tree_is_private(const gfid_t *parent, const char *name) nowait;
/* The same where its inode is known: without shards, /.shard may be a user's. */
bool tree_is_hidden(const gfid_t *parent, const char *name, const gfid_t *gfid) nowait;

/* Runs an operation as geo-replication. reply is NULL, or needs fop_reply_fini. */
int tree_call(struct graph *graph, enum fop op, const void *args, void *reply);
must_check int tree_stat(struct graph *graph, const gfid_t *gfid, struct iatt *ret_stat);
must_check int tree_lookup(struct graph *graph, const gfid_t *parent, const char *name,
                           struct iatt *ret_stat);
/* path starts at the root. Surplus slashes are ignored. */
must_check int tree_resolve(struct graph *graph, const char *path, struct iatt *ret_stat);
/* The inode's names, each confirmed by a lookup. The root has none. -ENOENT: it is gone, or only
 * a translator has it. */
must_check int tree_names(struct graph *graph, const struct iatt *stat,
                          struct tree_names *ret_names);
void tree_names_fini(struct tree_names *names) nowait;
#define TREE_NAMES __attribute__((cleanup(tree_names_fini))) struct tree_names
/* Whether all of a file's names are in the trash: 1, 0 or -errno. */
must_check int tree_is_trashed(struct graph *graph, const struct iatt *stat);
/* A directory's name. -EAGAIN: it keeps changing. */
must_check int tree_place(struct graph *graph, const gfid_t *dir, struct tree_entry *ret_entry);
/* One of the inode's paths, without a leading slash, for messages. NULL: unknown. */
char *tree_path(struct graph *graph, const gfid_t *gfid);

/* cluster/distribute lists and changes a directory where it can reach it. This changes with each
 * connection that is made or lost, and is 0 while a subvolume is down. */
uint64_t tree_reach_stamp(struct graph *graph);
/* Calls fn on each entry until it fails. -ENOTCONN: some may have been missed. */
typedef int tree_entry_fn(void *arg, const char *name, const struct iatt *stat);
must_check int tree_list(struct graph *graph, const gfid_t *dir, tree_entry_fn *fn, void *arg);
/* The same in steps. Close it also after a failure. */
struct tree_listing {
    struct graph *graph;
    struct fd *fd;
    uint64_t stamp, offset;
    bool shows_hidden; /* may be set after the open */
};
must_check int tree_listing_open(struct graph *graph, const gfid_t *dir,
                                 struct tree_listing *ret_listing);
/* 1: there may be more. */
must_check int tree_listing_next(struct tree_listing *listing, tree_entry_fn *fn, void *arg);
void tree_listing_close(struct tree_listing *listing);
/* tree_list for everything below dir, parents first. The names are paths that begin with `path`. */
must_check int tree_walk(struct graph *graph, const gfid_t *dir, const char *path,
                         tree_entry_fn *fn, void *arg);
/* "a/b", or "b" below "". The caller's. */
char *path_join(const char *dir, const char *name) nowait;

/* If the name is a block of a sharded file, gives the file and the block's number. */
must_check bool tree_entry_is_block(const gfid_t *parent, const char *name, gfid_t *ret_file,
                                    uint64_t *ret_number) nowait;
/* The same for an inode: 1, 0 or -errno. -ENODATA: it has no recorded name (see blocks.h). */
must_check int tree_is_block(struct graph *graph, const gfid_t *gfid, gfid_t *ret_file,
                             uint64_t *ret_number);
/* 0: the file is not sharded. */
must_check int tree_block_size(struct graph *graph, const gfid_t *file, uint64_t *ret_bytes);
bool tree_is_sharded(struct graph *graph);
