/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Where a walk last saw each file that has several names. A struct map would take five times the
 * memory, and a volume of backups has millions of them. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "core/auto.h"

struct du_links {
    size_t bytes_max;
    size_t count, capacity;
    struct du_link *slots;
    bool is_full;
};

/* Records a directory's serial number, which is not 0, and returns the one before: 0 for a new
 * file. -ENOSPC: the file is not in the table, and never will be. */
must_check int64_t du_links_swap(struct du_links *links, uint64_t ino, int64_t serial) nowait;
void du_links_fini(struct du_links *links) nowait;
