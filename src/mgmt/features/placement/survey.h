/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The state of the pool's disks, and of the managed volumes' bricks, as all servers see it now.
 *
 *     AUTO(disk_survey) survey = disk_survey_take(glusterd, config, SURVEY_DISKS, limit_ms);
 */
#pragma once

#include "mgmt/config/records/placement.h"
#include "mgmt/glusterd.h"

enum {
    SURVEY_LIMIT_MS = 8000
};

enum survey_scope {
    SURVEY_DISKS,      /* with their latest measurements */
    SURVEY_CONDITIONS, /* asks the self-heal daemons instead */
    SURVEY_BRICKS,     /* both, for a plan or a repair */
};

enum disk_state {
    DISK_UNKNOWN, /* it, or its server, did not reply */
    DISK_UP,
    DISK_MISSING,
    DISK_FAILED,
};

enum brick_condition {
    CONDITION_UNKNOWN,
    CONDITION_DEAD, /* no self-heal daemon that replied reaches it */
    CONDITION_FILLING,
    CONDITION_WHOLE,
};

struct disk_survey {
    const struct config *config; /* borrowed */
    struct disk_list *disks;
    struct disk_status {
        enum disk_state state;
        uint64_t size, used, fsid;
        uint64_t kept;          /* `used` without the trash, which expires as the disk fills */
        const json_t *measured; /* see measure.h; may be NULL */
        const json_t *owners;   /* see account_owners, for the directories that exist */
        const json_t *found;    /* paths of the other brick directories */
        uint64_t index;         /* of its server's configuration; 0: it changed meanwhile */
    } status[DISKS_MAX];
    bool is_restarting;           /* a rolling restart is unfinished */
    const json_t *notes, *causes; /* the leader's: see leader.h */
    json_t *replies;
};

/* NULL: no memory. */
struct disk_survey *disk_survey_take(struct glusterd *glusterd, const struct config *config,
                                     enum survey_scope scope, unsigned limit_ms);
void disk_survey_free(struct disk_survey *survey) nowait;
AUTO_DEFINE(disk_survey, disk_survey_free)

/* The index of the brick's disk, or -ENOENT. */
int survey_brick_disk(const struct disk_survey *survey, const struct brick *brick) nowait;
enum brick_condition survey_brick_condition(const struct disk_survey *survey,
                                            const struct volume *volume, unsigned brick) nowait;
/* The brick's share, or else an even part of its disk. */
uint64_t survey_brick_weight(const struct disk_survey *survey, const struct volume *volume,
                             unsigned brick) nowait;
/* As its daemon has counted it. */
long long survey_trash_bytes(const struct disk_survey *survey, const struct volume *volume) nowait;
/* Of the volume's task, on its slowest server. */
int survey_task_percent(const struct disk_survey *survey, const struct volume *volume) nowait;
