/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Data and xattrs of a volume's files, for both sides. */
#pragma once

#include "fop/holes.h"
#include "journal/tree.h"

/* An anonymous descriptor. NULL: no memory. */
struct fd *geo_file_of(struct graph *graph, const gfid_t *gfid);
/* Opens it for reading, so that it stays readable after its last name is removed. */
must_check int geo_file_open(struct graph *graph, const gfid_t *gfid, struct fd **ret_fd);
/* The index of the set on which a file with that name would probably be created, or -errno. */
int geo_hashed_set(struct graph *graph, const struct tree_entry *entry);
/* Returns the number of bytes, which is smaller only at the end of the file. */
must_check int geo_file_read(struct fd *fd, struct graph *graph, uint64_t offset, void *data,
                             uint32_t bytes);
/* UINT64_MAX: there is none. Returns `fallback` if the volume cannot tell. */
uint64_t geo_file_seek(struct fd *fd, struct graph *graph, uint64_t offset, enum seek_what what,
                       uint64_t fallback);
/* name NULL: all of them. *ret_xattrs may be NULL if there are none. */
must_check int geo_file_xattrs(struct graph *graph, const gfid_t *gfid, const char *name,
                               struct dict **ret_xattrs);
/* A NULL value removes it, if it is there. */
must_check int geo_file_set_xattr(struct graph *graph, const gfid_t *gfid, const char *name,
                                  const void *value, uint32_t bytes);
/* Without its holes. */
uint64_t geo_used_bytes(const struct iatt *stat) nowait;
/* The volume's free bytes. UINT64_MAX: unknown. */
uint64_t geo_volume_free(struct graph *graph);
/* The bytes that can be written before any set, or a quota on the root, is nearly full. */
uint64_t geo_volume_room(struct graph *graph);

/* It rises when the volume's bricks change, and when a snapshot is restored. */
uint64_t geo_volume_epoch(struct graph *graph);
/* Calls fn with an xattr of the root as each replica set or other subvolume has it; NULL if it has
 * none. Does nothing on a volume of one set. Fails if a set cannot be asked. */
typedef void geo_value_fn(void *arg, const struct dict_value *value);
must_check int geo_root_xattr_each(struct graph *graph, const char *name, geo_value_fn *fn,
                                   void *arg);
/* The same for each filled replica that replies. */
void geo_root_xattr_of_replicas(struct graph *graph, const char *name, geo_value_fn *fn, void *arg);
