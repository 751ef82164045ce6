/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A directory's subdirectories in byte order, within a limit on memory. If they do not fit, each
 * listing of the directory yields the next batch.
 *
 *     du_names_begin(&names, bytes_max);
 *     for (each subdirectory)
 *         ret = du_names_offer(&names, name);
 *     du_names_sort(&names);
 *     while (du_names_next(&names))
 *         ...                      // names.current; afterwards again, if names.has_more
 */
#pragma once

#include <stddef.h>

#include "core/auto.h"

struct du_names {
    char **list;
    size_t count, capacity, next;
    size_t bytes, bytes_max;
    char *current; /* NULL before the first */
    bool has_more; /* names after the batch have been left out */
    char *end;     /* the first of those */
};

void du_names_begin(struct du_names *names, size_t bytes_max) nowait;
/* -ENOMEM */
must_check int du_names_offer(struct du_names *names, const char *name) nowait;
void du_names_sort(struct du_names *names) nowait;
bool du_names_next(struct du_names *names) nowait;
void du_names_fini(struct du_names *names) nowait;
