/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A snapshot is served as a read-only volume, which is named by its ID and derived from its record
 * when needed. It has the present options and login of its origin, so that access rules apply. */
#pragma once

#include "mgmt/config/records/snapshot.h"

/* Lines of a brick whose file system glusterd mounts. GlusterFS writes the first too. */
#define BRICK_DEVICE "device_path"
#define BRICK_SHARE_WITH "share-with" /* of a copy that is being rebuilt: the brick beside it */
#define BRICK_METHOD "mortar-method"

/* The results are references of the caller's. NULL: there is none, or no memory. */
struct volume *snapshot_volume(const struct config *config, const struct snapshot *record) nowait;
/* A volume, or the snapshot with that ID. */
struct volume *served_volume(const struct config *config, const char *name) nowait;
/* The configuration with every snapshot that may have processes. */
struct config *served_config(const struct config *config) nowait;
/* If the volfile ID is that of an activated snapshot: a configuration that has its volume, and the
 * ID in there (free it). Otherwise NULL. */
struct config *served_config_for(const struct config *config, const char *id, char **ret_id) nowait;

/* Whether its processes run: it is activated, or being repaired. */
bool snapshot_is_served(const struct snapshot *record) nowait;
bool volume_is_snapshot(const struct volume *volume) nowait;
/* Such a one whose processes end with the commands that read it. */
bool volume_is_only_read(const struct volume *volume) nowait;
/* The name that marks and linkto files on its bricks use. */
const char *volume_origin_name(const struct volume *volume) nowait;

/* Gives the volume the record's type and sharding. Its bricks are left alone. */
must_check int volume_take_layout(struct volume *volume, const struct snapshot *record) nowait;
/* Appends the entry's copy, or the brick that it was taken from. */
must_check int volume_take_brick(struct volume *volume, const struct snapshot_entry *entry,
                                 bool is_copy) nowait;
/* Drops options that belong to the origin alone, and its thin arbiter. */
void volume_drop_origin_options(struct volume *volume) nowait;
const char *brick_line(const struct volume *volume, unsigned index, const char *key) nowait;
/* Self-heal parks entries in a directory that is named after a volume's ID. A copy may have been
 * taken with some in it, so snapshots and clones go on using that of their origin. */
const char *volume_parking_id(const struct volume *volume, const char *own_id) nowait;
must_check int volume_take_parking(struct volume *volume, const struct volume *origin) nowait;
