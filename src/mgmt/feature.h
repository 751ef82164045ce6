/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* All that the core knows of a feature: one table, in which every member is optional.
 *
 *     const struct feature trash_feature = { .commands = commands, .check = check, ... };
 *
 * main/features.c lists the tables, and each hook is called in the order of that list. The core
 * uses such tables for its own commands and findings too. A hook may wait unless it says otherwise.
 * docs/management.md shows how to add a feature. */
#pragma once

#include <stdio.h>

#include "mgmt/glusterd.h"

struct change;
struct finding_kind;
struct inquiry;
struct job_control;
struct service_kind;
struct survey;
struct volgen;

/* Flags of a command, beside COMMAND_READS. */
enum {
    COMMAND_HINTED = 2,     /* a refusal says what may have been meant */
    COMMAND_NOTED = 4,      /* the same, with a line in cmd_history.log and `command_done` */
    COMMAND_DROPS_DISK = 8, /* it can take a disk out of a volume, so it runs inside `guard` */
};

enum {
    FINDING_TABLES_MAX = 3
};

/* One who asks for a volfile, or about its volume. */
struct volfile_caller {
    struct rpc_conn *conn;
    const char *id;
    bool has_login, is_glusterfs;
    char why[REFUSAL_TEXT_SIZE]; /* it is refused */
};

struct feature {
    /* --- commands; the argument of each is the struct glusterd --- */
    const struct command *commands; /* of `gluster` */
    const struct command *steps;    /* of the pool's servers (command/servers.h) */
    /* A sentence for a refused request, or NULL. Must not wait. */
    json_t *(*hint)(const struct config *config, const json_t *request, const char *message);
    /* Runs the command, or replies in its place. At most one feature has this. */
    json_t *(*guard)(command_fn *command, const json_t *request, struct glusterd *glusterd);
    /* Whether it replies in place of a command on the TCP port. The reply is owned. */
    bool (*screen)(struct glusterd *glusterd, struct rpc_conn *conn, const json_t *request,
                   json_t **ret_reply);
    void (*command_done)(struct glusterd *glusterd, const json_t *request, const json_t *reply);

    /* --- changes of the configuration (command/change.h) --- */
    /* Before every commit, with change->before and change->next. The feature's invariants stand
     * here. It may refuse the change, or add what follows from it. A state that existed before is
     * no reason to refuse: the command may be the one that repairs it. */
    int (*check)(struct change *change);
    /* Whether `volume reset` must leave that option, and why. Must not wait. */
    bool (*needs_option)(const struct volume *volume, const char *key, char *why, size_t size);
    /* In the prepare function of `peer detach`, while the server is still a member. */
    int (*detach)(struct change *change, const gfid_t *node, const char *host);
    /* On every connected server, before the command of a committed change replies. */
    void (*settle)(struct glusterd *glusterd);

    /* --- bricks, daemons and volfiles --- */
    /* May refuse a new brick of this server. `real` is its resolved path. Runs on a worker. */
    int (*check_brick)(struct change *change, const struct brick *brick, const char *real);
    /* Before a brick's directory is used. `error` has BRICKS_ERROR_SIZE bytes. */
    int (*prepare_brick)(const struct paths *paths, const struct volume *volume, unsigned index,
                         char *error);
    void (*brick_started)(struct glusterd *glusterd, const struct volume *volume, const char *path);
    const struct service_kind *service; /* one daemon for glusterd to supervise */
    /* Adds layers below write-behind, for Mortar's clients. Must not wait. */
    void (*client_layers)(struct volgen *gen, bool is_trusted);
    /* May refuse a volfile to a caller, and logs that. */
    int (*admit)(struct glusterd *glusterd, struct volfile_caller *caller);
    /* As volgen_by_id, for the feature's daemon. -ENOENT: the ID is not one of its own. */
    int (*volfile)(const struct config *config, const char *id, bool is_trusted, char **ret_text);

    /* --- health (health/health.h) --- */
    /* Adds to this server's survey. What waits must go through survey_ask. */
    void (*survey)(struct survey *survey, json_t *reply);
    /* Whether a server without a brick of the volume must be surveyed for it. Must not wait. */
    bool (*has_data_on)(const struct volume *volume, const gfid_t *node);
    /* Adds what the servers' surveys say to the report. Must not wait. */
    void (*report)(const struct inquiry *inquiry, json_t *surveys, json_t *report);
    /* These two run beside the surveys. They return fields for the report, or for the row of a
     * volume; or NULL. See inquiry_volumes for `is_asked`. Other servers may use the fields. */
    json_t *(*ask_pool)(const struct inquiry *inquiry);
    json_t *(*ask_volume)(const struct inquiry *inquiry, const struct volume *volume);
    bool (*is_asked)(const struct volume *volume);
    /* Adds what follows from those fields of several volumes, which are shared. Must not wait. */
    void (*conclude)(json_t *report);
    const struct finding_kind *findings[FINDING_TABLES_MAX];
    /* Acts on a report of the background monitor. Returns whether it needs another one soon. */
    bool (*review)(struct glusterd *glusterd, const json_t *report);

    /* --- metrics, jobs and events; only the first may wait --- */
    void (*metrics)(FILE *out, struct glusterd *glusterd, uint64_t until_ns);
    void (*report_metrics)(FILE *out, const json_t *report); /* from a health report */
    /* Adds rows for work that has no struct job (health/job_rows.h). */
    void (*jobs)(json_t *list, const struct config *config, const json_t *report);
    const struct job_control *job_controls; /* of the kinds that can be paused or stopped */
    /* Appends events (health/event.h) for a change. */
    void (*events)(json_t *events, const struct config *before, const struct config *now);

    /* --- life cycle, in this order; the last three run even if the first two did not --- */
    int (*open)(struct glusterd *glusterd);  /* before peers and `gluster` can connect */
    int (*start)(struct glusterd *glusterd); /* of its fibers */
    /* Once glusterd serves, and after each change, when bricks and daemons have been told. */
    void (*wake)(struct glusterd *glusterd, const struct config *now);
    /* After each change, when clients have been told too. Other changes wait for both. */
    void (*changed)(struct glusterd *glusterd, const struct config *before,
                    const struct config *now);
    void (*quiesce)(struct glusterd *glusterd); /* while peers and bricks can still be reached */
    void (*stop)(struct glusterd *glusterd);    /* when the listeners have closed */
    void (*close)(struct glusterd *glusterd);   /* when no change can be applied any more */
};

extern const struct feature *const features[]; /* NULL ends it */

#define for_each_feature(name)                                                                     \
    for (const struct feature *const *name##_at = features, *name; (name = *name##_at); name##_at++)
