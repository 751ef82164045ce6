/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Stands in for the pool, the bricks, volume files and the table of options, so that commands can
 * be tested alone and any of these can fail.
 *
 *     struct glusterd *glusterd = doubles_begin(base, work_dir);
 *     doubles.commit_ret = -ENOSPC;                        // the next commit fails
 *     json_t *reply = command("volume-list", json_object());
 *     doubles_end(); */
#pragma once

#include "mgmt/glusterd.h"
#include "mgmt/config/volume_option.h"
#include "mgmt/pool/pool.h"
#include "mgmt/process/bricks.h"

struct doubles {
    struct glusterd glusterd;
    struct config *now;
    int commit_ret;          /* of the next pool_commit; then 0 again */
    void (*at_commit)(void); /* before it is in force */
    unsigned commits;
    void (*at_wait)(void);   /* in bricks_wait for a started volume */
    int wait_ret;            /* what that returns */
    const char *wait_error;
    bool is_down;       /* all bricks */
    bool is_alone;      /* no host is this server */
    const char *answer; /* of each brick, JSON; NULL: {"ret": 0} */
    unsigned asked, kicked;
};
extern struct doubles doubles;

/* base: for logs and the run directory. */
struct glusterd *doubles_begin(const char *base, const char *work_dir);
void doubles_end(void);
/* Runs a command of the table; the request is taken over. */
json_t *command(const char *name, json_t *request);
