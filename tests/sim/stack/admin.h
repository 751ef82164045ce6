/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The administrator's commands. Each returns whether glusterd reported success. A refusal is no
 * failure of the seed: the checker only demands that nothing is lost. */
#pragma once

#include "servers.h"

struct shape {
    unsigned sets, replica, arbiter;
    unsigned redundancy; /* not 0: the sets are dispersed, and `replica` is their size */
};

/* Any command. Takes the request. */
bool admin_run(json_t *request);
/* Lets all client hosts mount it. */
bool admin_allow_clients(const char *volume);
/* Creates the volume on the first servers, allows the clients, and starts it.
 * options: key, value, ..., NULL. */
void admin_create(struct shape shape, const char *const *options);
/* Pauses, or fails the seed if the first attempt was long ago. */
void admin_wait_to_retry(uint64_t since_ns, const char *what);
unsigned admin_set_count(void);
/* The server of the volume's nth brick. */
unsigned admin_server(unsigned brick);

bool admin_add_set(void);
bool admin_raise_replica(unsigned replica, unsigned arbiter);
/* Drops the bricks at these positions from each set. */
bool admin_lower_replica(unsigned positions);
bool admin_replace_brick(unsigned brick);
/* verb: "start" or "commit". */
bool admin_reset_brick(unsigned brick, const char *verb);
/* Waits until a brick that was taken out has stopped. */
void admin_await_stop(unsigned host);
/* Repeats the commit until it succeeds. */
void admin_commit_reset(unsigned brick);
bool admin_start_force(void);
bool admin_sideline(unsigned brick);
void admin_end_sideline(void);
/* verb: "start", "stop" or "commit". */
bool admin_remove_set(unsigned set, const char *verb);
/* verb: "start", "fix-layout" or "stop". */
bool admin_rebalance(const char *verb);
/* Whether the task has ended within that time. */
bool admin_await_task(unsigned limit_s);
bool admin_heal_full(void);
/* Whether `heal info` reaches every brick and lists nothing. */
bool admin_sees_healed(void);
bool admin_await_heal(unsigned limit_s);
