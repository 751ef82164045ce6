/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A process on a simulated host: a brick, a mount, a heal daemon or a rebalance. It runs the
 * volfile that glusterd generates for it, and follows changes through volume/follow.h. */
#pragma once

#include "hosts.h"
#include "mgmt/config/config.h"
#include "volume/follow.h"

#define BRICK_PORT "49152" /* of every brick, unless the servers have port mappers */

enum {
    PROGRAM_OVERRIDES_MAX = 4,
    PROGRAM_ID_SIZE = 256,
};

struct program {
    unsigned host;
    const char *kind; /* as --process-name; NULL: a mount */
    char volfile_id[PROGRAM_ID_SIZE];
    struct config *const *config; /* of the glusterd from which it fetches */
    struct graph_override overrides[PROGRAM_OVERRIDES_MAX];
    unsigned override_count;
    const struct lineage *lineage; /* optional: of a mount that has a guard */
    bool copies_volume;            /* see struct graph */
    unsigned outages;              /* above 0: it cannot reach its glusterd */

    unsigned life; /* of the host, when it was started */
    struct graph *graph;
    bool has_failed;
    /* Optional: what its supervisor does before and after the start, on its host. */
    int (*prepare)(const struct program *program);
    void (*started)(const struct program *program);
    char *text;
    struct follow follow;
    struct fmutex work; /* keeps edits and requests apart */
};

/* Bricks and clients then know every brick by the same path, as in most real pools. */
extern bool bricks_share_path;

void program_override(struct program *program, const char *glob, const char *key,
                      const char *value);
/* For a client of the volume: names BRICK_PORT if it cannot ask for ports. */
void program_find_bricks(struct program *program);
void program_brick_id(const struct volume *volume, unsigned index, char id[PROGRAM_ID_SIZE]);
/* Starts it on its host, which must be up. Does not wait. */
void program_start(struct program *program);
/* Ends it as SIGTERM does, and waits. The other programs of its host go on. */
void program_stop(struct program *program);
bool program_exists(const struct program *program);
/* NULL until it serves. */
struct graph *program_graph(const struct program *program);
/* Waits while it is starting. */
struct graph *program_await(const struct program *program);
/* Tells it that its volfile may have changed. */
void program_notify(void *program);
/* A request to its control socket. -ENOTCONN: it is not running. */
must_check int program_ask(struct program *program, const json_t *request, json_t **ret_reply);
