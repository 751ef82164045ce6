/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A volume's move in the configuration: the brick, or the copy of a snapshot, that a drain takes to
 * another disk. */
#pragma once

#include "mgmt/config/records/placement.h"

enum {
    MOVE_TEXT_SIZE = 1024
};

enum move_stage {
    MOVE_NONE,
    MOVE_FAILED, /* this plan empties whole sets instead */
    MOVE_NEXT,
    MOVE_COPYING, /* from here on the other fields are set */
    MOVE_CLOSING,
};

struct move {
    enum move_stage stage;
    uint64_t bytes;
    char id[DISK_ID_SIZE];
    char outage[DISK_ID_SIZE]; /* new each time that the source goes offline; otherwise "" */
    char source[DISK_ID_SIZE], target[DISK_ID_SIZE]; /* disks */
    char from[MOVE_TEXT_SIZE], to[MOVE_TEXT_SIZE];
    char owner[MOVE_TEXT_SIZE]; /* the ID of the brick or the snapshot */
    /* Only for a snapshot's copy: the path of its new entry, and that of its home. */
    char entry[MOVE_TEXT_SIZE], home[MOVE_TEXT_SIZE];
};

/* Returns the stage. */
enum move_stage move_get(const struct volume *volume, struct move *ret_move) nowait;
enum move_stage move_stage_get(const struct volume *volume) nowait;
/* Whether the plan was stopped while it moved whole bricks or copies. */
bool move_was_stopped(const struct volume *volume) nowait;
must_check int move_put(struct volume *volume, const struct move *move) nowait;
/* The volume whose move is under way, or NULL. */
const struct volume *move_find(const struct config *config, struct move *ret_move) nowait;
/* The index of the brick that moves, or -ENOENT. */
int move_brick(const struct volume *volume, const struct move *move) nowait;
/* Whether a move has taken the brick or copy with that ID and path offline. */
bool move_is_closing(const struct volume *volume, const char *owner, const char *path) nowait;
/* Before any commit: a brick that somebody starts needs another last pass. */
must_check int move_follow(struct volume *volume) nowait;
/* Gives up a move that is under way, and sets a stage before MOVE_COPYING. */
must_check int move_reset(const struct config *config, struct volume *volume, enum move_stage stage)
    nowait;
