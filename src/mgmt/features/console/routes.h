/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the console serves: the files of web/, and JSON under /api/. */
#pragma once

#include "core/http.h"
#include "mgmt/features/console/access.h"
#include "mgmt/features/console/charts.h"

struct site {
    struct glusterd *glusterd;
    struct charts *charts;
    const char *token;

    struct fmutex listing; /* what follows: the latest list of files to heal */
    json_t *files;
    uint64_t files_ns;

    struct fmutex surveying; /* what follows: the latest list of jobs */
    json_t *jobs;
    uint64_t jobs_ns;

    struct fmutex measuring; /* what follows: the latest reply of `top` */
    json_t *top;
    uint64_t top_ns;
};

/* The caller fills in `token`. */
void site_init(struct site *site, struct glusterd *glusterd, struct charts *charts) nowait;
void site_fini(struct site *site) nowait;

/* For struct http_config; the argument is the struct site. */
extern const char *const site_headers[];
http_handler_fn site_serve;
