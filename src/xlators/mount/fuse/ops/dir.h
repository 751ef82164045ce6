/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Entries of a directory in the kernel's form, as many as it has room for.
 *
 *     struct listing list = { .req = req, .plus = true, .data = buf->data, .room = size };
 *     while (entry && listing_add(&list, entry)) ...
 */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

struct listing {
    struct request *req;
    bool is_long; /* its further entries go without attributes */
    bool plus; /* READDIRPLUS: with attributes, where the entry has some */
    uint8_t *data;
    uint32_t bytes, room;
    uint64_t end; /* the offset after the last entry */
};

/* false: there is no room for it. */
must_check bool listing_add(struct listing *list, const struct dirent_entry *entry) nowait;

void dir_handle_transfer(struct handover *state, struct fuse *fuse, struct handle *handle) nowait;
