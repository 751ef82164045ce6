/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Operations on names. Each records what it was told, and fails the seed if the history rules that
 * out. `dir` is an object and `name` an index into name_texts. They return -errno on failure. */
#pragma once

#include "clients.h"
#include "objects.h"

/* Whether self-heal may name a file NAME.GFID, because other files have won all of its names. */
extern bool names_allow_rescue;

/* Returns the object. */
int name_lookup(struct app *app, unsigned dir, unsigned name);
/* Creates a file or a directory, as the name implies, and returns it. ret_fd may be NULL. */
int name_create(struct app *app, unsigned dir, unsigned name, struct fd **ret_fd);
int name_remove(struct app *app, unsigned dir, unsigned name);
int name_rename(struct app *app, unsigned dir, unsigned name, unsigned to_dir, unsigned to_name);
/* Nothing else may change the two names meanwhile. */
int name_exchange(struct app *app, unsigned dir, unsigned name, unsigned to_dir, unsigned to_name);
int name_link(struct app *app, unsigned file, unsigned dir, unsigned name);
/* Returns a bit for each name that is listed. */
int directory_list(struct app *app, unsigned dir);
int directory_sync(struct app *app, unsigned dir);
