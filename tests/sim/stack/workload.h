/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Random applications that share files, directories and locks. */
#pragma once

#include "clients.h"

/* Seeds that concentrate on one thing reach its corners sooner. */
enum focus {
    FOCUS_NONE,
    FOCUS_NAMES,
    FOCUS_DATA,
    FOCUS_LOCKS,
    FOCUSES
};
extern enum focus focus;

/* Creates and syncs a few files and directories. */
void workload_prepare(void);
/* Starts applications on each client. They call the hook before each step. */
void workload_start(unsigned steps, void (*hook)(void));
/* Lets them finish: each does its steps, and goes on at a slow pace until this call. */
void workload_stop(void);
/* One application takes so many steps, and closes its file. */
void workload_run(struct client_host *client, unsigned steps);
/* One application changes the data and the owner of the shared file. */
void workload_rewrite(struct client_host *client);
/* All applications change names at once, without pauses. Waits for them. */
void workload_race(unsigned steps);
