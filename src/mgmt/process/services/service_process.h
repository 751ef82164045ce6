/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One process of a supervised service: its command line, and how it is found, started and stopped.
 *
 *     ret = service_process_init(&process, paths, kind, "vms");
 *     if (service_process_find(&process) < 0)
 *         ret = service_process_start(&process, error);
 */
#pragma once

#include <sys/types.h>

#include "mgmt/process/bricks.h"
#include "mgmt/process/services/services.h"

enum {
    SERVICE_WORDS_MAX = 16 + SERVICE_ARGUMENTS_MAX
};

struct service_process {
    char *words[SERVICE_WORDS_MAX];     /* the command line; ends with NULL */
    const char *id, *pid_file, *socket; /* point into words */
    pid_t pid;
    int pidfd; /* -1: not running */
};

/* Call service_process_fini after a failure too. */
must_check int service_process_init(struct service_process *process, const struct paths *paths,
                                    const struct service_kind *kind, const char *volume) nowait;
void service_process_fini(struct service_process *process) nowait;
/* Finds a running process by its pid file. -ESRCH: there is none. */
must_check int service_process_find(struct service_process *process);
/* Returns when the process serves. After a failure, error may have the process's own reason. */
must_check int service_process_start(struct service_process *process,
                                     char error[BRICKS_ERROR_SIZE]);
/* Whether the process ended before until_ns. */
bool service_process_wait(struct service_process *process, uint64_t until_ns);
void service_process_stop(struct service_process *process);
/* Lets it run on. */
void service_process_forget(struct service_process *process) nowait;
/* Stops the process of the kind's former_pid_file, if there is one. */
must_check int service_process_stop_former(const struct paths *paths,
                                           const struct service_kind *kind, const char *volume);
/* -ENOTCONN: nothing listens on the socket. */
must_check int service_socket_ask(const char *socket, const json_t *request, uint64_t until_ns,
                                  json_t **ret_reply);
