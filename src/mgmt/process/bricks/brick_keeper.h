/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A keeper is the supervisor of one brick process. Private to the files that implement bricks.h. */
#pragma once

#include "mgmt/process/brick_process.h"
#include "mgmt/process/bricks.h"

enum phase {
    PHASE_STARTING, /* also: waits for other starts */
    PHASE_RUNNING,
    PHASE_PAUSING, /* after a failure: error says which */
};

struct keeper {
    TAILQ_ENTRY(keeper) link;
    _Atomic unsigned refs;
    struct bricks *bricks;
    char *name;               /* HOST:/path */
    struct brick_files files; /* the keeper's fiber's alone */
    unsigned failures;        /* the same */
    bool may_have_strays;     /* the same, once it runs */
    /* by bricks->mutex: */
    struct fcond changed;  /* only its fiber waits here, while the process runs */
    struct volume *volume; /* as configured last */
    unsigned index;
    bool is_wanted, is_kicked, has_died, is_answering, is_pinged, must_restart;
    enum phase phase;
    struct brick_process process; /* pid 0: none */
    uint16_t port;                /* kept for it, also while it is down */
    uint64_t since_ns;            /* of the process */
    uint64_t linger_ns;           /* if it is not wanted, it still runs until then */
    uint64_t ended_ns, ping_ns;   /* when it was told to end; when it is asked next */
    uint64_t lost_ns;             /* since when its socket is missing; 0: it is there */
    unsigned doubts, dispelled;   /* of `start force`: its answers of before do not count */
    json_t *report;               /* of the process; is replaced, never changed. NULL: none */
    uint64_t report_ns;           /* when that was asked for */
    bool has_trouble;             /* by its reports */
    char error[BRICKS_ERROR_SIZE];
};

struct bricks {
    _Atomic unsigned refs;
    struct glusterd *glusterd;
    const struct paths *paths;
    pthread_mutex_t mutex;
    struct fcond changed; /* anything below, or of a keeper */
    TAILQ_HEAD(, keeper) keepers;
    gfid_t node;
    enum server_quorum quorum;
    unsigned starting;
    uint64_t last_start_ns; /* when the latest start began */
    bool is_followed, may_start, is_ending;
};

/* bricks.c */
void bricks_unref(struct bricks *bricks);

/* brick_keeper.c */
struct keeper *keeper_new(struct bricks *bricks, const struct volume *volume, unsigned index);
struct keeper *keeper_ref(struct keeper *keeper);
void keeper_unref(struct keeper *keeper);
AUTO_DEFINE(keeper, keeper_unref)
void keeper_run(void *arg); /* its fiber; takes a reference */
/* Wakes its fiber and those who wait for any brick, but not the keepers of other running bricks. */
void keeper_wake_locked(struct keeper *keeper) nowait;
bool keeper_is_online_locked(const struct keeper *keeper);
enum server_quorum keeper_quorum_locked(const struct keeper *keeper); /* met, unless it applies */

/* brick_ping.c */
must_check int brick_socket_ask(const char *socket, const json_t *request, uint64_t until_ns,
                                json_t **ret_reply);
void keeper_process(struct keeper *keeper, struct brick_process *ret_process);
void keeper_ping_locked(struct keeper *keeper);

/* brick_report.c */
struct report_request {
    bool must_test;
    uint64_t limit_ms, until_ns; /* for the brick to read its state, and for its reply */
};
/* Pings the process. *ret_report is owned, or NULL. */
must_check int keeper_ask_changes(struct keeper *keeper, const struct brick_process *process,
                                  const struct report_request *wanted, json_t **ret_report);
/* As bricks_report and bricks_calm_report. */
json_t *keeper_report(struct keeper *keeper, bool must_test, uint64_t until_ns);
json_t *keeper_calm_report_locked(const struct keeper *keeper);

/* brick_port.c */
must_check int keeper_choose_port(struct keeper *keeper, uint16_t last);
