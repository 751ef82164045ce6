/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The command line of gluster-vhost-user-blk. */
#pragma once

#include "core/log.h"

enum {
    HOSTS_MAX = 16
};

struct arguments {
    const char *socket, *serial, *volume, *path;
    struct {
        const char *name;
        int port;
    } hosts[HOSTS_MAX];
    unsigned host_count, lock_wait_s;
    bool is_read_only, is_raw;
    enum log_level log_level;
    char *url; /* owned; the names above point into it */
};

/* Exits after --help, --version or a mistake. */
void arguments_parse(int argc, char **argv, struct arguments *ret_arguments);
