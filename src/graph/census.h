/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a brick holds, read straight from its disk: each inode's size and names. storage/posix
 * offers this to the translators above it. Everything here may wait.
 *
 *     struct census *census = census_of(xl);
 *     ret = census_read(census, &gfid, &record);
 */
#pragma once

#include "graph/xlator.h"

struct census;
struct range_map;

enum {
    CENSUS_BUCKETS = 65536
};

struct census_name {
    gfid_t parent;
    uint64_t hash; /* of parent and name */
};

struct census_record {
    gfid_t gfid;
    uint32_t type;       /* S_IFMT bits; 0: there is no such inode */
    uint32_t name_count; /* 0 for the root, and for the directories that hold Mortar's own files */
    struct census_name *names;
    uint64_t size, bytes; /* as clients see them: st_size, and st_blocks in bytes */
    uint32_t uid, gid;
    uint16_t blames;   /* the quota_replica_bit of each replica that has missed a change */
    bool is_sharded;   /* both figures are the whole file's */
    bool is_estimate;  /* `bytes` may yet change without an operation */
    bool passes_group; /* a set-group-ID directory */
    bool is_linkto;
    bool is_sealed;   /* a linkto file with data, in the middle of a migration */
    bool is_unlinked; /* `names` has its last name */
    bool is_stray;    /* it does not exist, but its handle does: it may have been removed by hand */
    bool lacks_names; /* it has further names, for which the disk has no record */
};

struct census_batch {
    struct census_record *records; /* in gfid order */
    size_t count, capacity;
};

/* The census of the brick below xl, or NULL. */
struct census *census_of(struct xlator *xl) nowait;
struct census_name census_name_of(const gfid_t *parent, const char *name) nowait;
static inline uint32_t census_bucket_of(const gfid_t *gfid)
{
    return (uint32_t)gfid->bytes[0] << 8 | gfid->bytes[1];
}

must_check int census_read(struct census *census, const gfid_t *gfid,
                           struct census_record *ret_record);
void census_record_fini(struct census_record *record) nowait;
/* Reads the inodes of the buckets from *bucket on, until it has a good number or reaches `end`.
 * Advances *bucket past them. */
must_check int census_scan(struct census *census, uint32_t *bucket, uint32_t end,
                           struct census_batch *ret_batch);
void census_batch_fini(struct census_batch *batch) nowait;

/* The inode that has this name. -ENOENT: none. */
must_check int census_lookup(struct census *census, struct inode *parent, const char *name,
                             struct iatt *ret_stat);
/* A directory's path, to be freed. -ENOENT: it does not exist. */
must_check int census_path(struct census *census, const gfid_t *dir, char **ret_path);
/* 1, 0 or -errno. */
must_check int census_is_empty(struct census *census, const gfid_t *dir);
/* A directory's xattr of exactly this size. -ENODATA: none. A NULL value removes it. */
must_check int census_get_xattr(struct census *census, const gfid_t *dir, const char *name,
                                void *value, size_t bytes);
must_check int census_set_xattr(struct census *census, const gfid_t *dir, const char *name,
                                const void *value, size_t bytes);

/* Frees the blocks past the end of a file that is shorter than `offset`. No figure shows those
 * until the file grows over them. */
must_check int census_trim(struct census *census, struct inode *inode, uint64_t offset);

/* For a translator whose own files must change together with the operation: a snapshot sees both
 * changes or neither. Pass the call on, and end the change also after a failure. */
must_check int census_change_begin(struct census *census, struct call *call, enum fop op,
                                   const void *args);
void census_change_end(struct census *census) nowait;
/* During a change: it takes one more census_change_end to end it. */
void census_change_prolong(struct census *census) nowait;
/* Whether a snapshot is about to wait for the running changes, or is being taken. */
bool census_awaits_snapshot(struct census *census) nowait;
/* After a translator may have changed an inode or its checksums directly on the disk. */
void census_note_change(struct census *census, const gfid_t *gfid, bool has_new_data) nowait;

/* A region map can bound the checksums that a crash leaves in doubt (docs/spec/mortar-bitrot.md).
 * Call this before an operation's checksums are stored: it puts the change into the map. */
must_check int census_regions_admit(struct census *census, enum fop op, const void *args);
/* Whether the file has a map that waits for a sync of its checksums. */
bool census_regions_need_sync(struct census *census, struct inode *inode, uint64_t run) nowait;
/* Its changes from before that time are on disk with their checksums, and none are in doubt. */
void census_regions_note_sync(struct census *census, struct inode *inode, uint64_t run,
                              uint64_t began_ns);
/* On a worker: gets the sorted ranges in which that run may have left checksums stale. false: it
 * may have anywhere. */
must_check bool census_regions_read(struct census *census, int fd, uint64_t run,
                                    struct range_map *ret_ranges);

/* Whether the brick has a vote in its replica set, or is in none. */
bool census_is_filled(struct census *census) nowait;
/* If a write into a hole takes a whole record but the file system shows that late, the brick
 * charges it at once from now on. Returns the size of a record then, and otherwise 0. */
uint32_t census_charge_records(struct census *census) nowait;
/* Grows whenever an inode is found to have come or gone without an operation: in a crash, or
 * by hand. Also when an option has changed the root's owner. */
uint64_t census_repairs(struct census *census) nowait;

/* Carries totals over the brick's inodes from a clean stop, after the last change, to the next
 * start. The result is the caller's, and NULL if the inodes may have changed in between. */
must_check int census_totals_put(struct census *census, const void *data, size_t bytes);
uint8_t *census_totals_take(struct census *census, size_t *ret_bytes) nowait;
/* Keeps estimates for the time after a crash. What is appended is not synced, so the end of the
 * result may be torn. The result is the caller's, and NULL if there is none. */
must_check int census_estimates_put(struct census *census, const void *data, size_t bytes,
                                    bool appends);
uint8_t *census_estimates_get(struct census *census, size_t *ret_bytes);

struct census_walker {
    const _Atomic bool *is_cancelled;
    /* census_complete calls it for each name that the disk has no space to record. */
    void (*unrecorded)(void *arg, const gfid_t *parent, const char *name);
    /* census_list calls it for each entry, until it fails. */
    int (*found)(void *arg, const gfid_t *gfid, bool was_repaired);
    void *arg;
};
/* Walks the tree, and adds the handles and the records of names that are missing. */
must_check int census_complete(struct census *census, const struct census_walker *walker);
/* The same below one directory. */
must_check int census_complete_tree(struct census *census, const gfid_t *dir,
                                    const struct census_walker *walker);
/* The same for the entries of one directory. -ENOENT: it does not exist. */
must_check int census_list(struct census *census, const gfid_t *dir,
                           const struct census_walker *walker);
