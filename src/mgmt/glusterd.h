/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The management daemon: what its parts share. */
#pragma once

#include "core/env.h"
#include "core/sync.h"
#include "mgmt/base/paths.h"
#include "mgmt/config/config.h"
#include "rpc/command.h"
#include "rpc/refusals.h"

struct bricks;
struct console;
struct definition_writer;
struct events;
struct link_watch;
struct peers;
struct placement_work;
struct pool;
struct quota_watch;
struct services;
struct snapshot_upkeep;
struct user_names;
struct watchers;

#define BROKER_OPTION_PREFIX "mountbroker-geo-replication."

/* See health/survey_cache.h. All zeros at first. It needs no lock, as glusterd has one lane. */
struct survey_cache {
    struct fmutex asking; /* held by one of those who are renewing it */
    bool has_mutex;
    uint64_t state, began_ns;
    char *text; /* much smaller than its JSON */
};

struct glusterd {
    struct paths paths;
    const struct option_set *accounts; /* glusterd.vol's options with that prefix */
    const char *accepted_hosts;        /* its accept-peers, or NULL */
    struct pool *pool;
    struct peers *peers;
    struct bricks *bricks;
    struct services *services;
    struct events *events;
    struct console *console;
    struct user_names *user_names; /* of features/top; NULL while that is not open */
    /* Each of these five is NULL before its feature's `start` and after its `stop`. */
    struct definition_writer *definition_writer;
    struct link_watch *link_watch;
    struct placement_work *placement;
    struct quota_watch *quota_watch;
    struct snapshot_upkeep *snapshot_upkeep;
    LIST_HEAD(, running) running_snapshots; /* that this server is creating */
    struct survey_cache survey_cache, answers_cache;
    struct watchers *watchers; /* clients that have a volume file of ours (handshake.h) */
    struct refusals refusals;  /* of volume files; all zeros at first */
    struct fmutex changing; /* held by a command from its checks to its commit */
    struct fmutex hooking;  /* held while the scripts run that follow one change */
    struct fmutex preparing; /* see command/brick_pending.h */
    bool is_settled;         /* no brick directory is pending; under `preparing` */
    uint64_t quorum_grace_ns; /* server quorum is missing, and is lost then; 0: it is met */
    bool is_witness;         /* this server votes, and refuses bricks */
};
