/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Moving one file to another subvolume while it is in use (docs/spec/mortar-migration.md).
 *
 *     struct migration migration = { .dht = dht, .source = from, .target = to, .stat = *stat };
 *     ret = file_names_add(&migration.names, &dir->gfid, name);
 *     ret = dht_migrate(&migration);
 *
 * The migrator talks to each brick of a replica set itself, and needs them all. */
#pragma once

#include "fop/range_map.h"
#include "xlators/cluster/distribute/directory.h"

/* The hard links of a file. */
struct file_names {
    struct file_name {
        gfid_t parent;
        char *name;
    } * list;
    uint32_t count;
};

struct migration {
    struct dht *dht;
    struct subvol *source, *target;
    struct iatt stat;
    struct file_names names; /* at least one */
    double free_share;       /* of the target's disks, which must be free after the copy */
    bool (*goes_on)(struct migration *migration,
                    uint64_t bytes_copied); /* called during the copy */
    /* Optional: may pause. Called only in the first pass, while nobody waits for the copy. */
    int (*pace)(struct migration *migration, uint64_t bytes_copied);

    struct call call;
    struct inode *inode;
    struct fd *source_fd, *target_fd;
    struct dht_entry *entries; /* the names, while they are locked */
    uint64_t target_size;
    uint64_t target_connections; /* changes if a brick of the target may have lost unsynced data */
    bool has_fragments; /* each brick of the source is copied to the same one of the target */
    uint32_t position;  /* of the brick that is being read */
    uint64_t source_version, target_version; /* of fragments, when the copy began */
    struct range_map doubted; /* what was copied although no second brick has confirmed it */
    bool is_frozen;           /* and no mark asks for a heal, so the copies must be equal */
    bool is_first_pass;
    bool is_tracked;
    bool is_decisive; /* the target's copy may be needed, or in use */
    bool has_users;
    bool has_foreign_clients; /* of GlusterFS, when the file was frozen */
};

/* On failure the file stays where it is.
 * -EBUSY: it needs healing, or its users cannot follow. -EAGAIN: its names changed; try again.
 * -ENOENT: it is gone, or need not move any more.       -EMLINK: some of its names are unknown.
 * -EEXIST: another file has its name.                   -ECANCELED: goes_on said no.
 * -ENOTUNIQ: its copies differ without a majority.
 * -ENOSPC: unless is_decisive, the target has no room, and another one may be tried. */
must_check int dht_migrate(struct migration *migration);

/* --- migrate_names.c --- */
must_check int file_names_add(struct file_names *names, const gfid_t *parent, const char *name)
    nowait;
void file_names_fini(struct file_names *names) nowait;
/* Replaces the names by those that the source brick has recorded. */
must_check int migration_read_names(struct migration *migration);
/* Locks the names and checks that they all lead to the file on the source. */
must_check int migration_lock_names(struct migration *migration, struct lockset *locks);
void migration_unlock_names(struct migration *migration, struct lockset *locks);
/* Gives the target's copy exactly the locked names. */
must_check int migration_name_target(struct migration *migration, bool is_thorough);
/* Of a frozen file, which can only lose names. -EAGAIN: GlusterFS's client, which takes no lock for
 * that, has exchanged one for another. */
must_check int migration_check_names(struct migration *migration);
/* Points the linkto files to the target, and removes the names from the source. */
must_check int migration_leave_source(struct migration *migration);

/* --- migrate_data.c --- */
/* Sends a command to every brick of the source. NULL: no memory. */
struct fanout *migration_command(struct migration *migration, enum migration_command command,
                                 uint64_t dirty_limit);
/* Copies the contents, then what changes meanwhile, until little is left. */
must_check int migration_copy(struct migration *migration);
/* Copies the ranges in the replies, up to migration->stat.size. Returns the number of bytes. */
must_check int64_t migration_copy_changes(struct migration *migration,
                                          const struct fanout *replies);
/* Copies the doubted ranges again. */
must_check int migration_copy_doubted(struct migration *migration);
/* After the last change of the target's size: copies what is reserved beyond it. */
must_check int migration_copy_excess(struct migration *migration);
/* The space that the copy will take on each brick. */
must_check int64_t migration_measure(struct migration *migration);

/* --- migrate_witnesses.c --- */
/* Reads from a source that has several copies. It may return less than the file has. */
must_check int migration_read_confirmed(struct migration *migration, const struct readv_args *in,
                                        struct readv_reply *out);

/* --- migrate_attr.c --- */
/* Whether a brick's xattrs have marks that ask for a heal. replicas may be NULL. */
bool migration_needs_heal(const struct xlator *replicas, const struct dict *xattrs) nowait;
/* Reads the source's xattrs and updates migration->stat. Fails unless the file can move now. */
must_check int migration_read_attributes(struct migration *migration,
                                         struct lookup_reply *ret_source);
/* Copies owner, times and xattrs. A regular file keeps the mode of a linkto file. */
must_check int migration_copy_attributes(struct migration *migration,
                                         const struct lookup_reply *source);

/* --- migrate_fragments.c: these do nothing for copies --- */
/* Before the copy. -EBUSY: the file needs healing. */
must_check int migration_note_versions(struct migration *migration);
/* For the frozen file: checks that the copy is valid, and gives the target the file's size. */
must_check int migration_finish_fragments(struct migration *migration);
/* Whether self-heal or a client has begun to recover the target, which voids the copy. */
bool migration_is_disturbed(struct migration *migration);
/* Lists a target whose marks ask for a heal in the bricks' indexes. */
void migration_index_target(struct migration *migration);
/* Makes a linkto file's fragments those of an empty file, or has self-heal do it. */
void migration_discard_fragments(struct migration *migration, const struct subvol *subvol,
                                 struct fd *fd);

/* --- migrate_locks.c --- */
/* Has the clients take the frozen file's locks on the target. -EBUSY: not all did so in time. */
must_check int migration_copy_locks(struct migration *migration);

/* --- migrate_node.c --- */
must_check int migrate_node(struct migration *migration); /* symlinks, FIFOs, sockets and devices */
