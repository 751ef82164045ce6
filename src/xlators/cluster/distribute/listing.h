/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The state of one listing, which belongs to an open directory.
 *
 * NFS opens a directory again for every page. So a closed listing is parked for a while, and a new
 * descriptor that continues at one of its latest cookies takes it over, if it has the same lock
 * owner. NFS has one for each client host, whose own listings cannot be told apart. */
#pragma once

#include "fop/cache_lease.h"
#include "xlators/cluster/distribute/directory.h"
#include "xlators/cluster/distribute/seen.h"

enum {
    LISTING_WINDOW = 16
}; /* subvolumes that are read at once */

/* Entries of one subvolume that have been read. */
struct batch {
    struct subvol *subvol; /* NULL: unused */
    uint64_t offset;       /* what they follow */
    uint64_t clock, read_ns;
    struct cache_cover cover; /* until when a change of these entries would be recalled */
    int error;
    bool eof;
    struct dirent_entry *first;
    struct readdirp_reply reply;
};

struct dir_listing {
    gfid_t dir;
    uint32_t generation;
    struct layout *layout; /* as of the start, so that each subdirectory has one source */
    struct lkowner reader;
    bool has_history, saw_migration, saw_outage, is_at_end;
    bool is_finished;  /* its caller has all names, and returns only if that reply was lost */
    bool is_ambiguous; /* the history may be that of another listing, which got other names */
    int error;         /* of a subvolume that was skipped, reported at the end */
    uint64_t started_ns, parked_until_ns;
    struct seen seen;
    struct seen_name *latest; /* the latest request's cookie, then the entries of its reply */
    uint32_t latest_count;
    uint8_t opened[SUBVOLS_MAX / 8];    /* bits by index */
    struct batch batch[LISTING_WINDOW]; /* by index modulo LISTING_WINDOW */
};

struct open_dir {
    struct fmutex mutex;
    struct dir_listing *listing;
    uint64_t requests;
};

struct open_dir *open_dir_of(struct dht *dht, struct fd *fd); /* NULL: no memory */
/* Takes over a parked listing that has returned this cookie, if there is one. */
void open_dir_resume(struct dht *dht, struct open_dir *dir, uint64_t cookie);
void dir_listing_note_reply(struct dir_listing *listing, uint64_t offset,
                            const struct readdirp_reply *reply) nowait;
/* The caller has taken the latest reply only up to this cookie. The rest may migrate meanwhile. */
void dir_listing_take_back(struct dir_listing *listing, uint64_t cookie) nowait;
/* Lets a second sweep from the start return exactly the names that the caller has not taken. */
void dir_listing_restart(struct dir_listing *listing) nowait;
void dir_listing_clear_batches(struct dir_listing *listing);
void dht_parked_free(struct dht *dht);
