/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The file systems that hold bricks, whether or not they are disks of the pool. Each is an object:
 *
 *     key, name, size, used, inodes   `name` is for people; a ZFS pool counts as one file system
 *     available, for-data             as df shows it; what a brick can really fill
 *     bricks   [{path, volume, index}]
 *     copies   [{path, volume, id, name, time, deleting, method, device, held}], newest first
 *
 * A measurement adds `unshared` and `bytes` to each brick; `frees` and `estimated` to each copy;
 * and:
 *
 *     space     see account_divide
 *     outside   the bytes of ZFS's snapshots, which are no part of `used`
 *     fresh     the figures are as recent as was asked for */
#pragma once

#include "mgmt/config/config.h"
#include "mgmt/glusterd.h"

#define FILE_SYSTEMS_STEP "file-systems"

struct measuring {
    uint64_t since_ns, until_ns; /* of the oldest figures that will do, and of the wait for them */
    bool waits;                  /* also for a file system that is slow to measure */
    bool asks_devices;           /* which runs a script for each copy on ZFS */
    bool is_whole;               /* no sample, and figures for the copies only */
    const char *only;            /* with is_whole: a snapshot's ID, or NULL */
};

/* This server's, in {"all": [..]}. One that does not respond in time is left out. */
json_t *file_systems_list(const struct config *config, uint64_t until_ns);
void file_system_measure(struct glusterd *glusterd, json_t *fs, struct measuring how);
/* Its brick of that path, or NULL. */
json_t *file_system_brick(const json_t *fs, const char *path) nowait;
/* ROOM_REQUEST to one of them, with those fields, which it takes. NULL: no reply. */
json_t *file_system_brick_ask(struct glusterd *glusterd, const struct config *config,
                              const json_t *brick, json_t *fields, int *ret_error);

command_fn file_systems_here;
/* Those of all servers, measured now, with the command's progress. Takes `fields`: "volume", or
 * "reserving" from 0.9, limits the work to that volume's, and "exact" is the ID of a snapshot.
 * Returns {"all": [..], "failed": [REPLY]}. Each has its "node" and "host" too. */
json_t *file_systems_survey(struct glusterd *glusterd, json_t *fields);
/* The one with that brick, or NULL. */
json_t *file_systems_find(const json_t *survey, const struct brick *brick) nowait;
