/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The format of .glusterfs/mortar/leases, which has one record for each lent descriptor. The brick
 * writes it; glusterd reads it when the brick is down. */
#pragma once

#include <fcntl.h>

#include "fop/lease_message.h"

enum {
    LEASE_SLOTS = 8192,
};

struct lease_record { /* in host byte order */
    gfid_t gfid;
    struct lease_time backing_mtime; /* at the grant */
    uint32_t rights;                 /* enum bypass; 0: the slot is free */
    int32_t holder_pid, opener_pid;
    uint8_t unused[20];
};
static_assert(sizeof(struct lease_record) == 64, "disk size");

/* Reads the journal at that path, inside hop. Returns the number of slots in *ret_records, which
 * the caller frees. A journal that does not exist is empty. */
must_check int lease_records_read(int dir, const char *path, struct lease_record **ret_records);
/* Marks a descriptor that is about to be lent with an OFD lock on the slot's own byte. */
must_check int lease_slot_lock(int fd, uint32_t slot, bool is_writable);
/* Whether that descriptor still exists anywhere. fd is another descriptor of the same file. */
bool lease_slot_is_locked(int fd, uint32_t slot);
