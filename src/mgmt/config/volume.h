/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Small questions about a volume of the configuration, and edits, that every floor needs. */
#pragma once

#include "mgmt/config/config.h"

/* Whether that option is set and on. volume may be NULL. */
bool volume_has(const struct volume *volume, const char *option) nowait;
/* The index of that brick in the volume, which may be NULL, or -ENOENT. */
int brick_at(const struct volume *volume, const gfid_t *node, const char *path) nowait;
/* The name by which daemons and changelogs know a brick. */
json_t *heal_brick_id(const struct volume *volume, unsigned index) nowait;
/* Returns the volume in `next`, as a copy that may be changed. NULL: none, or no memory. */
struct volume *config_edit_volume(struct config *next, const char *name) nowait;
/* Whether `inner` is `outer` or lies below it. */
bool path_holds(const char *outer, const char *inner) nowait;

/* Bricks keep a feature's files by generation, so that those of an earlier time are never used. */
uint64_t generation_get(const struct volume *volume, const char *line) nowait;
must_check int generation_renew(struct volume *volume, const char *line) nowait;
