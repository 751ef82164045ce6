/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* This server's directories, addresses and ports. hosts.c has the functions. */
#pragma once

#include "core/env.h"
#include "core/uuid.h"

/* Where things are; every one can be moved by an option of glusterd.vol or --xlator-option, so that
 * several daemons run on one host. */
struct paths {
    char *work_dir; /* /var/lib/glusterd */
    char *run_dir;  /* /var/run/gluster */
    char *log_dir;  /* /var/log/glusterfs */
    char *socket;   /* /var/run/glusterd.socket */
    char *sbin_dir; /* of glusterfsd: beside our own program */
    char *bind;     /* address; NULL: all */
    bool is_inet6;  /* it listens on IPv6 only */
    uint16_t listen_port, base_port, max_port;
    char node[UUID_TEXT_SIZE];
};

/* Whether host is this server: one of its names or addresses. Waits (names). */
bool host_is_local(const struct paths *paths, const char *host);
/* Whether a connection from that address comes from this server. */
bool address_is_local(const struct paths *paths, const struct env_address *address);
