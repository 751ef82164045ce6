/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What distribute asks of a brick about linkto files and the destination of a migration. */
#pragma once

#include "xlators/storage/posix/object.h"

bool object_is_linkto(const struct object *object, const struct stat *st);
/* With "force-replace" in xdata, removes a linkto file that has the name. Its lock is held. */
void linkto_replace(struct posix *posix, int dir, const gfid_t *parent, const char *name,
                    const struct dict *xdata);

/* Whether a change of contents must pass migration_guard, and exclude all others meanwhile. */
bool migration_is_guarded(const struct dict *xdata) nowait;
/* A client's write marks the destination. From then on the migrator's writes fail with -EBUSY:
 * they could replace the client's data with older data. */
must_check int migration_guard(int fd, const struct dict *xdata);
/* Removes that mark if xdata asks for it. */
void migration_unguard(const struct object *object, const struct dict *xdata);
