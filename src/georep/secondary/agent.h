/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The secondary's side: it applies one worker's requests to one volume.
 * Promises: it changes nothing unless the volume has lately been seen to accept its primary, and
 *           no other agent has taken over. An inode loses its last name only by a REMOVE with
 *           GEO_MAY_DESTROY. No request reaches a translator's own names or xattrs. */
#pragma once

#include "fop/keys.h"
#include "georep/link.h"
#include "georep/secondary/joining.h"
#include "journal/feed.h"
#include "journal/tree.h"

enum {
    AGENT_STRIPES = 512,
    AGENT_PERMIT_MS = 3000, /* a promotion or another agent waits for longer */
};

/* In an xattr of the secondary's root. */
struct agent_mark {
    gfid_t primary, owner; /* the volume; the agent at work, or null */
    gfid_t lineage;        /* a worker's position holds only for this one */
    uint64_t grant, sequence, clean_s, released_s;
    uint32_t held_loss; /* as in struct sync */
    uint32_t flags;
    uint64_t epoch;         /* of this volume; the lineage holds only for that one */
    uint64_t primary_epoch; /* as in struct sync */
    uint64_t taken_s;       /* of the first HELLO under this grant, or 0 */
};

/* The volume's latest. */
struct promotion {
    uint64_t time_s; /* since when applications could write; 0: it has had none */
    uint64_t grant;  /* that it ended; 0: unknown */
};

struct agent {
    /* Given: */
    struct graph *graph;
    struct link *link;
    gfid_t primary; /* the only volume that it serves */
    /* Returns a number that changes when others may have written to the volume; 0 if it does not
     * accept geo-replication; or -errno. May wait. */
    int64_t (*grant)(void *arg);
    /* Sends glusterd a verb of GEO_POINT_COMMAND, and returns the reply. May be NULL. */
    json_t *(*ask)(void *arg, const char *verb, json_t *fields);
    void *grant_arg; /* for both */
    /* If not 0, it serves a promotion while `grant` returns this, and needs no HELLO or mark. */
    int64_t promotion_token;
    struct promotion promotion;
    bool is_open;  /* any host can mount the volume; `grant` keeps it current */
    bool may_join; /* further ssh sessions can reach this process */

    struct agent_mark mark;
    struct fmutex marking;
    uint64_t permit_until_ns; /* 0: before HELLO */
    uint64_t boots;           /* of the bricks, at the last commit */
    bool is_fenced, is_over;
    bool has_staging;                          /* that directory is known to exist */
    bool may_fail_back;                        /* either volume has been promoted */
    bool lacks_position;                       /* the last one could not be stored */
    uint32_t position_room;                    /* the longest one that was stored */
    struct frwlock moving;                     /* exclusive while a directory moves */
    struct frwlock directories[AGENT_STRIPES]; /* exclusive while one may be created */
    struct fmutex names[AGENT_STRIPES], inodes[AGENT_STRIPES], staging;
    struct sync *changes; /* that CHANGES has yet to send; or NULL */
    struct map listings;
    uint64_t last_listing;
    struct budget bytes, reading;
    struct fgroup requests;
    struct joining joining;
};

/* Until the stream ends. */
void agent_run(struct agent *agent);
/* 1 if the volume has no files, 0 or -errno. */
must_check int agent_volume_is_empty(struct graph *graph);
/* Whether its journals prove that nothing has changed since. */
bool agent_volume_is_unchanged(struct graph *graph, const struct promotion *promotion);
/* All zero if it has none. */
must_check int agent_mark_load(struct graph *graph, struct agent_mark *ret_mark);
/* The former primary's position up to which this volume has all its changes, as the text of
 * geo_position_encode. The caller's; NULL if there is none. */
must_check int agent_position_load(struct graph *graph, char **ret_text);

/* --- between its files ------------------------------------------------------------------------ */

/* out->data may point into out->body. */
typedef int agent_fn(struct agent *agent, const struct geo_message *in, struct geo_message *out);
agent_fn agent_stat, agent_list, agent_place, agent_remove;  /* agent_names.c */
agent_fn agent_sums, agent_write, agent_begin, agent_finish; /* agent_data.c */

agent_fn agent_point, agent_changes; /* agent_points.c */
/* Fails if another agent has taken over, or a brick's host has rebooted, since the last COMMIT. */
must_check int agent_confirm(struct agent *agent);
must_check int agent_sync_bricks(struct agent *agent);
/* tree_call, unless the permit has run out. */
must_check int agent_change(struct agent *agent, enum fop op, const void *args);
must_check int agent_set_xattr(struct agent *agent, const gfid_t *gfid, const char *name,
                               const void *value, uint32_t bytes);
void agent_listings_free(struct agent *agent);

/* agent_unsent.c */
/* Marks the files that have changed since the position, or with NULL since the promotion.
 * -ENODATA: the journals do not tell. */
must_check int agent_unsent_mark(struct agent *agent, const json_t *position,
                                 char why[FEED_WHY_SIZE]);
/* 1: the file has no change that this volume never sent. 0: it may have one. */
must_check int agent_file_is_sent(struct agent *agent, const gfid_t *gfid);
/* From now on it counts as sent, because it has only data of the other site. */
must_check int agent_file_receive(struct agent *agent, const gfid_t *gfid);
