/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The guest's memory as mapped here, and the log of the pages that we change during a migration.
 *
 *     struct iovec piece = memory_find(memory, guest_address, bytes);
 *     memory_log_piece(memory, piece);     // after writing to it */
#pragma once

#include "vhost/message.h"

enum {
    MEMORY_REGIONS_MAX = 256
};

struct mapping { /* of a range of a file; zeroed: none */
    uint8_t *data;
    uint64_t bytes;
    struct iovec pages;
};

/* -EINVAL: the range is empty, or not within the file. */
must_check int mapping_open(int fd, uint64_t offset, uint64_t bytes, struct mapping *ret_mapping);
void mapping_close(struct mapping *mapping);

struct memory_region {
    uint64_t guest_address, user_address;
    struct mapping mapping;
};

struct memory { /* starts zeroed */
    unsigned count;
    bool is_logging;
    struct mapping log;
    struct memory_region regions[MEMORY_REGIONS_MAX];
};

must_check int memory_add(struct memory *memory, const struct message_region *region, int fd);
must_check int memory_remove(struct memory *memory, const struct message_region *region);
void memory_remove_all(struct memory *memory);
/* The start of a range, as far as one region has it. Empty if the address is not the guest's. */
struct iovec memory_find(const struct memory *memory, uint64_t guest_address, uint64_t bytes);
/* A whole range by its address in the front end, or NULL. */
void *memory_find_user(const struct memory *memory, uint64_t user_address, uint64_t bytes);
/* false: a part is not the guest's. */
must_check bool memory_read(const struct memory *memory, uint64_t guest_address, void *to,
                            size_t bytes);
void memory_log(const struct memory *memory, uint64_t guest_address, uint64_t bytes);
void memory_log_piece(const struct memory *memory, struct iovec piece);
