/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The brick processes of this server: started when their volume is, brought back when they die,
 * given another port when theirs is taken, asked over their sockets.
 *
 *     bricks_follow(bricks, now);                            // after every change
 *     ret = bricks_wait(bricks, volume, until_ns, error);    // until each one answers
 */
#pragma once

#include "mgmt/config/config.h"
#include "mgmt/process/server_quorum.h"

struct bricks;
struct glusterd;

enum { BRICKS_ERROR_SIZE = 512 };
/* A removed replica serves this much longer: clients need its vote until they have switched. */
enum { REPLICA_LINGER_S = 2 };

must_check int bricks_new(struct glusterd *glusterd, struct bricks **ret_bricks);
/* We are ending: who waits here is let go, nothing is started any more. The processes serve on, and
 * are taken over by the next glusterd. */
void bricks_end(struct bricks *bricks) nowait;
void bricks_free(struct bricks *bricks); /* nobody calls any more */
/* Makes it so: bricks of started volumes run, unless they were taken out; others end. Does not wait
 * for them. */
void bricks_follow(struct bricks *bricks, const struct config *now);
/* Until this call, running bricks are taken over and stopped, but none is started. */
void bricks_allow_starts(struct bricks *bricks) nowait;
/* For the volumes to which it applies. Returns whether that is a change. */
bool bricks_set_quorum(struct bricks *bricks, enum server_quorum quorum) nowait;
/* Until every local brick that has to run answers, and every other one is gone. -ETIMEDOUT, or
 * the reason why one cannot start; error names the brick. */
must_check int bricks_wait(struct bricks *bricks, const struct volume *volume, uint64_t until_ns,
                           char error[BRICKS_ERROR_SIZE]);
/* `start force`: who is dead is tried at once, whatever its back-off. */
void bricks_kick(struct bricks *bricks, const struct volume *volume);

/* Ends the processes of the volume's local bricks; bricks_wait then waits for new ones. */
void bricks_restart(struct bricks *bricks, const struct volume *volume) nowait;

struct brick_state {
    bool is_local, is_online;
    bool has_trouble; /* it has reported a heal backlog, or a disk that is slow or fails */
    uint16_t port; /* 0: none */
    pid_t pid;     /* -1: none */
    uint64_t since_ns;             /* when that process was started or found */
    char error[BRICKS_ERROR_SIZE]; /* why it does not run, or "" */
};
void bricks_state(struct bricks *bricks, const struct volume *volume, unsigned index,
                  struct brick_state *ret_state) nowait;
/* A command to a brick's control socket (docs/management.md). -ENOTCONN: it is down.
 * With "routine", a question that bricks_calm_report answers is not sent. */
must_check int bricks_ask(struct bricks *bricks, const struct volume *volume, unsigned index,
                          const json_t *request, uint64_t until_ns, json_t **ret_reply);

enum { BRICK_REPORT_AGE_MAX_MS = 11000 }; /* pings come at most 10 s apart */
/* The brick's state now, by the names of its parts (rpc/brick_report.h). It is owned, and must not
 * be changed. A part that was not read in time is missing. NULL: the brick has not replied. */
json_t *bricks_report(struct bricks *bricks, const struct volume *volume, unsigned index,
                      bool must_test, uint64_t until_ns);
/* The same as of the latest ping. NULL: that report is too old, incomplete or shows trouble. */
json_t *bricks_calm_report(struct bricks *bricks, const struct volume *volume,
                           unsigned index) nowait;

/* The port mapper (spec/wire.md 2): path of a brick to its port. -ENOENT. */
must_check int bricks_port(struct bricks *bricks, const char *path, uint16_t *ret_port) nowait;
/* The same for who can wait for a brick that is just being started. */
must_check int bricks_port_wait(struct bricks *bricks, const char *path, uint64_t until_ns,
                                uint16_t *ret_port);
/* Somebody on this host says that he serves path on port, or does no longer: we ask the brick. */
void bricks_signed(struct bricks *bricks, const char *path, uint16_t port) nowait;
