/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Supervises the daemons that run beside the bricks. Each kind is a struct service_kind; a process
 * is started when the applied configuration wants it, restarted when it dies and stopped when it is
 * no longer wanted. It fetches its volfile from this glusterd and follows changes like any client.
 *
 *     services_follow(glusterd->services, config);            // after every change
 *     ret = services_ask(glusterd->services, "shd", volume, request, until_ns, &reply);
 */
#pragma once

#include "mgmt/config/config.h"

struct paths;
struct services;

enum {
    SERVICE_ARGUMENTS_MAX = 8
};

/* In the strings, "%v" stands for the volume's name, "%n" for this server's UUID, "%s" for
 * its socket and "%w" for the working directory. */
struct service_kind {
    const char *name;   /* as in `volume status VOLUME shd` */
    bool is_per_volume; /* otherwise it is supervised once, for all volumes that want it */
    const char *verb;   /* the first argument, or NULL */
    const char *volfile_id;
    const char *pid_file; /* below the run directory */
    const char *log_file; /* below the log directory */
    const char *arguments[SERVICE_ARGUMENTS_MAX];
    /* None of these may wait. Whether the volume needs the service on server config->node. */
    bool (*is_wanted)(const struct config *config, const struct volume *volume);
    /* Whether it has a row in `volume status`. NULL: never. */
    bool (*is_listed)(const struct config *config, const struct volume *volume);
    /* The TCP port in that row. NULL: none. */
    uint16_t (*port)(const struct config *config, const struct volume *volume);
    /* Whether a wanted service has done its job and can stop. Polled; may wait. NULL: never. */
    bool (*is_finished)(const struct paths *paths, const struct volume *volume);
    /* With this, the volumes share one process, to which each is attached. It returns the sets to
     * attach (rpc/heal_host.h), and may not wait. */
    int64_t (*sets)(const struct config *config, const struct volume *volume);
    /* Of the process that GlusterFS or an earlier release ran for the volume, which is ended. */
    const char *former_pid_file;
};

/* In the order of `volume status`. NULL: past the last. */
const struct service_kind *service_kind_at(unsigned index) nowait;
#define for_each_service_kind(kind)                                                                \
    for (unsigned kind##_index = 0, kind##_once = 1; kind##_once; kind##_once = 0)                 \
        for (const struct service_kind *kind; (kind = service_kind_at(kind##_index));              \
             kind##_index++)

must_check int services_new(const struct paths *paths, struct services **ret_services);
/* The processes keep running, and the next glusterd adopts them. */
void services_free(struct services *services);
void services_follow(struct services *services, const struct config *config) nowait;
/* Until this call, running processes are adopted and stopped, but none is started. */
void services_allow_starts(struct services *services) nowait;

/* The remaining functions treat a NULL supervisor as one without services. */

/* Waits until the volume's services have started, failed to start, or stopped. */
void services_wait(struct services *services, const struct volume *volume, uint64_t until_ns);
/* `start force`: those that failed are tried at once, whatever their backoff. */
void services_kick(struct services *services) nowait;
/* Replaces every running process; services_wait then waits for the new ones. */
void services_restart(struct services *services) nowait;
/* {kind, volume, online, pid, error} for each service that this server should run. */
json_t *services_list(struct services *services) nowait;
/* Sends a request (borrowed) to the control socket, after waiting for a start that is under way.
 * {"command": "ask", "what": X} reaches the translators' `ask` hooks. -ENOTCONN: not running.
 * volume may be NULL for a kind that serves all volumes. */
must_check int services_ask(struct services *services, const char *kind,
                            const struct volume *volume, const json_t *request, uint64_t until_ns,
                            json_t **ret_reply);
/* The reply to "ask" with `what`, owned. NULL: the service does not run, or has refused. */
json_t *services_inquire(struct services *services, const char *kind, const struct volume *volume,
                         const char *what, uint64_t until_ns);
/* This server's rows of `volume status`, as a new array. kind: "" for all. */
json_t *services_status(struct services *services, const struct config *config,
                        const struct volume *volume, const char *kind) nowait;
