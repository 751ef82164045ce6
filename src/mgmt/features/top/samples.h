/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The rows of all bricks as samples. Equal things are one object, so pointers identify them. */
#pragma once

#include <jansson.h>

#include "core/map.h"
#include "rpc/top_wire.h"

enum figure { /* each for a second */
    FIGURE_LOAD,
    FIGURE_OPERATIONS,
    FIGURE_READ,
    FIGURE_WRITTEN,
    FIGURE_WAITING, /* in milliseconds */
    FIGURES
};

enum {
    USER_UNKNOWN = -2 /* beside TOP_SEVERAL */
};

struct span {
    double first, last; /* as fractions of the window */
};

struct host {
    const char *name, *address; /* either may be ""; both are for several hosts */
};

struct directory {
    const char *volume, *path;
    const struct directory *parent;
    unsigned depth;
};

struct actor { /* it has no padding */
    const char *volume, *kind;
    const char *job; /* or NULL */
    const struct host *host;
    int64_t uid, pid;
};

struct process {
    struct actor actor;
    struct span span;
    unsigned short_lived;              /* of one with the pid TOP_SEVERAL: how many could join it */
    bool is_folded;                    /* likewise: a brick has sent it */
    double weight;                     /* of its samples that have a directory */
    const struct directory *directory; /* the deepest with a majority of that */
};

struct sample {
    struct process *process;
    const struct directory *directory; /* NULL: not known */
    struct span span;                  /* in that directory */
    double figures[FIGURES];
    double weight; /* the load, but never 0 */
};

struct samples {
    struct sample *list;
    size_t count;
    struct map texts, names, hosts, owners, directories, processes;
    bool lacks_memory;
};

/* It needs samples_fini even after a failure, and borrows nothing. */
must_check int samples_init(struct samples *samples, const json_t *sources);
void samples_fini(struct samples *samples);
/* For rows that samples_init has not seen: call it for all of them before samples_actor. */
void samples_note_name(struct samples *samples, const json_t *row);
/* From the "client", "uid" and "pid" of a brick's row. It is not valid after lacks_memory. */
struct actor samples_actor(struct samples *samples, const char *volume, const json_t *row);

static inline bool is_majority(double part, double whole)
{
    return 3 * part >= 2 * whole;
}

/* views.c: {total, processes, clients, users, directories}. NULL: no memory. */
json_t *views_make(struct samples *samples);
/* {client, address, user, uid, process, pid, job}; null where a part is NULL. */
json_t *party_json(const struct samples *samples, const struct host *host, const struct actor *user,
                   const struct actor *process);
/* Whether several hosts have this one's name. */
bool host_is_ambiguous(const struct samples *samples, const struct host *host);

/* lock_list.c. NULL: no memory. */
json_t *lock_list_make(struct samples *samples, const json_t *sources);
