/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Two sites: VOLUME replicates to NEIGHBOUR, which has other servers, with recovery points. Each
 * site's commands run on a server of its own, but both are in one simulated log. */
#pragma once

#include "admin.h"

enum {
    SECOND_MANAGER = MANAGER - 1, /* runs the commands for NEIGHBOUR */
    WORKER_HOST = REBALANCER,     /* gsyncd: both sites' workers, and their agents */
    TOOL_HOST = HEALER,           /* the short runs of gsyncd */
};

/* run.c */
void sites_run(void);

/* programs.c: in place of ssh, and of glusterd's socket and volfiles for gsyncd. */
extern bool has_sites;
/* Runs a command at the site of the request's volume. Takes the request. */
json_t *site_command(json_t *request);
/* Tells gsyncd's clients that their volfiles may have changed. */
void site_clients_notify(void);

/* worker.c */
/* Runs the started sessions from now on, whenever WORKER_HOST is up. */
void workers_begin(void);
must_check int worker_ask(const struct volume *volume, const json_t *request, json_t **ret_reply);
/* Cuts the link of every session. */
void workers_disconnect(void);

/* points.c */
enum {
    RETENTION_S = 60
};
/* Before each commit. Fails the seed if a point goes early. */
void points_audit(const struct config *next);
/* What that point of NEIGHBOUR may show. */
struct taken *point_taken(const char *name);
