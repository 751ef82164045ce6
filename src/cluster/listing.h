/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The state of one directory listing: its brick, and the history of what it has returned.
 *
 * A brick's offsets mean nothing on another brick, so a cookie names the brick too:
 *
 *     bit 50: low bits dropped | 49..6: the brick's offset | 5..0: the brick's tag, 1 to 63
 *
 * Any client can continue such a cookie on that brick. With the history, a listing can also move:
 * it starts over on another brick and skips what it has returned. Its cookies then have tag 0 and
 * are serial numbers from a random base, which only this history can continue.
 *
 * NFS opens a directory again for every page. So the listing of a closed descriptor is parked, and
 * a new descriptor that continues at one of its cookies takes it over. */
#pragma once

#include "cluster/cluster.h"

struct listed_name {
    uint64_t hash, offset, cookie;
};

struct cluster_listing {
    TAILQ_ENTRY(cluster_listing) link;
    gfid_t dir;
    uint64_t brick_id; /* 0: none */
    uint32_t connection, tag;
    struct listed_name *history; /* [0, skipped): of former bricks, by hash; the rest in order */
    size_t skipped, count, room; /* count: the position */
    size_t known;                /* names after the position stay until they are read again */
    uint64_t start_cookie;       /* stands for the start of this brick */
    uint64_t serial_base;
    uint64_t parked_ns;
    bool is_incomplete; /* the history lacks names, so the listing cannot move */
    bool is_raw;        /* it began before this translator was in the graph: cookies are offsets */
    bool is_at_end;
};

struct cluster_listing *cluster_listing_new(const gfid_t *dir) nowait; /* NULL: no memory */
/* Goes to the position after the cookie. -EIO: the cookie is
 * of no brick of this set, or needs a history that is gone. */
must_check int cluster_listing_seek(const struct cluster *cluster, struct cluster_listing *listing,
                                    uint64_t cookie) nowait;
/* The brick's offset of the position, or of so many names before it. */
uint64_t cluster_listing_offset(const struct cluster_listing *listing, size_t back) nowait;
/* The listing's brick; empty if it has none, or if that brick has left the set. */
brick_set cluster_listing_brick(const struct cluster *cluster,
                                const struct cluster_listing *listing) nowait;
/* Continues from the start of that brick. */
void cluster_listing_move(struct cluster *cluster, struct cluster_listing *listing, unsigned brick)
    nowait;
/* Records the entry and replaces its offset by a cookie. -EEXIST: a former brick has returned the
 * name. -ENOMEM. */
must_check int cluster_listing_add(struct cluster_listing *listing, struct dirent_entry *entry)
    nowait;
/* Whether the entry, as a brick returned it, is the one just before the position. */
bool cluster_listing_ends_with(const struct cluster_listing *listing,
                               const struct dirent_entry *entry) nowait;

void cluster_listing_free(struct cluster_listing *listing) nowait;
/* Takes the listing. */
void cluster_listing_park(struct cluster *cluster, struct cluster_listing *listing) nowait;
/* Returns a parked listing that has this cookie, owned, or NULL. */
struct cluster_listing *cluster_listing_unpark(struct cluster *cluster, const gfid_t *dir,
                                               uint64_t cookie) nowait;

void cluster_free_listings(struct cluster *cluster) nowait;

/* readdir.c: the state of an open directory. */
struct cluster_dir {
    struct fmutex mutex;
    struct cluster_listing *listing;
    uint64_t requests;
    bool was_opened; /* through this translator */
};

/* Creates it if necessary. NULL: no memory. */
struct cluster_dir *cluster_dir_of(struct cluster *cluster, struct fd *fd, bool is_opening) nowait;
void cluster_release_listing(struct cluster *cluster, void *state);
