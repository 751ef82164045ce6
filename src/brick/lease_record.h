/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The format of .glusterfs/mortar/leases, which has one record for each lent descriptor. The brick
 * writes it; glusterd reads it when the brick is down. */
#pragma once

#include <fcntl.h>

#include "fop/lease_message.h"

enum {
    LEASE_SLOTS = 8192,
    LEASE_BAR_SHIFT = 8,
};

struct lease_record { /* in host byte order */
    gfid_t gfid;
    struct lease_time backing_mtime; /* at the grant */
    uint32_t rights; /* enum bypass, and an enum lease_bar from LEASE_BAR_SHIFT on; 0: it is free */
    int32_t holder_pid, opener_pid;
    uint32_t token; /* it and the next are zero before release 0.8 */
    gfid_t session;
};
static_assert(sizeof(struct lease_record) == 64, "disk size");

/* Reads the journal at that path, inside hop. Returns the number of slots in *ret_records, which
 * the caller frees. A journal that does not exist is empty. */
must_check int lease_records_read(int dir, const char *path, struct lease_record **ret_records);
/* Marks a descriptor that is about to be lent with an OFD lock on the slot's own byte. */
must_check int lease_slot_lock(int fd, uint32_t slot, bool is_writable);
/* Whether that descriptor still exists anywhere. fd is another descriptor of the same file. */
bool lease_slot_is_locked(int fd, uint32_t slot);
/* Whether the kernel has the file in passthrough for the mount with that token. */
bool lease_token_is_locked(int fd, uint32_t token);
