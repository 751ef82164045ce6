/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The management daemon: what its parts share. */
#pragma once

#include "core/env.h"
#include "core/sync.h"
#include "mgmt/process/bricks.h"
#include "mgmt/pool/pool.h"
#include "mgmt/process/services/services.h"
#include "rpc/command.h"

struct console;
struct events;
struct peers;
struct watchers;

/* Where things are; every one can be moved by an option of glusterd.vol or --xlator-option, so that
 * several daemons run on one host. */
struct paths {
    char *work_dir;  /* /var/lib/glusterd */
    char *run_dir;   /* /var/run/gluster */
    char *log_dir;   /* /var/log/glusterfs */
    char *socket;    /* /var/run/glusterd.socket */
    char *sbin_dir;  /* of glusterfsd: beside our own program */
    char *bind;      /* address; NULL: all */
    bool is_inet6;   /* it listens on IPv6 only */
    uint16_t listen_port, base_port, max_port;
    char node[UUID_TEXT_SIZE];
};

struct glusterd {
    struct paths paths;
    struct pool *pool;
    struct peers *peers;
    struct bricks *bricks;
    struct services *services;
    struct events *events;
    struct console *console;
    struct watchers *watchers; /* clients that have a volume file of ours (handshake.h) */
    struct fmutex changing; /* held by a command from its checks to its commit */
    struct fmutex hooking;  /* held while the scripts run that follow one change */
    struct fmutex preparing; /* see commands/brick_pending.h */
    bool is_settled;         /* no brick directory is pending; under `preparing` */
    uint64_t quorum_grace_ns; /* server quorum is missing, and is lost then; 0: it is met */
    bool is_witness;         /* this server votes, and refuses bricks */
};

/* All commands of docs/management.md. arg is the struct glusterd. */
extern const struct command glusterd_commands[];
/* Whether host is this server: one of its names or addresses. Waits (names). */
bool host_is_local(const struct paths *paths, const char *host);
/* Whether a connection from that address comes from this server. */
bool address_is_local(const struct paths *paths, const struct env_address *address);
