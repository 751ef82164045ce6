/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Directories with any number of names, beside those that the checker knows, and what their heal
 * costs. An odd seed has replica 3, and an even one 4+2. A step that fails ends the seed. */
#pragma once

#include "../trace.h"
#include "core/map.h"
#include "steps.h"

enum {
    SOURCE = 0, /* bricks */
    SINK = 2,
};

struct folder {
    char path[16];
    gfid_t gfid;
    struct map names; /* of bool: whether the name must exist or must not */
    /* What self-heal has asked of it on all bricks, since the last outage began. */
    unsigned requests, lookups, listings;
};

extern bool is_dispersed;
/* Runs inside the counting, if it is set. */
extern request_fn *folder_hook;

/* Creates the volume. The heal daemon runs only inside folders_heal. */
void folders_begin(void);
/* In the root, with links named old-0, old-1 and so on. */
struct folder *folder_make(const char *name, unsigned links);
/* Counts the requests for a directory that something else has made. */
struct folder *folder_watch(const char *name, const char *gfid);
bool request_is_in(const struct folder *folder, enum fop op, const void *args);
/* A path on a brick's disk, valid until the next call. */
const char *folder_disk_path(const struct folder *folder, unsigned brick, const char *name);

/* These may fail, and then expect nothing of the name. */
int folder_try_add(struct app *app, struct folder *folder, const char *name, bool is_dir);
int folder_try_remove(struct app *app, struct folder *folder, const char *name, bool is_dir);
/* By the second client. */
void folder_add(struct folder *folder, const char *name);
void folder_remove(struct folder *folder, const char *name);
void folder_link(struct folder *folder, const char *name);
void folder_move(struct folder *from, const char *old_name, struct folder *to, const char *name);

/* Waits until all bursts have ended. */
void folders_rest(void);
/* Kills the sink while the directories are at rest. */
void outage_begin(void);
/* Starts every brick and the heal daemon, and waits until nothing is pending. */
void folders_heal_unchecked(void);
/* Then the bricks must be equal, and have the expected names. */
void folders_heal(void);
void expect_partial_heal(const struct folder *folder);
void expect_full_heal(const struct folder *folder);
/* The heal daemon's count of directories. reason: NULL for partial heals. */
unsigned heals_counted(const char *reason);
