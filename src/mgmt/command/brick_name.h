/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bricks as commands name them: HOST:/path. */
#pragma once

#include "core/auto.h"

struct change;
struct glusterd;
struct volume;

/* Splits a name; the path comes back without double and trailing slashes. Refuses what is none. */
must_check int brick_name_parse(struct change *change, const char *name, char **ret_host,
                                char **ret_path);
/* Whether a new brick can be there at all: its files' names must fit, its host be in the pool. */
must_check int brick_name_check(struct change *change, const char *host, const char *path);
/* The index of the volume's brick of that name, slashes aside; -ENOENT. The host may be any name or
 * address of the brick's server. Waits, unless it is the name that the volume stores. */
int brick_name_find(struct glusterd *glusterd, const struct volume *volume, const char *name);
/* A list with commas, in which each brick has the name that the volume stores, and a server stands
 * for its bricks. Other words stay. Owned; NULL: no memory. Waits. */
char *brick_names_respell(struct glusterd *glusterd, const struct volume *volume, const char *list);
/* Whether a line of a store file can hold it. */
bool text_is_plain(const char *text) nowait;
