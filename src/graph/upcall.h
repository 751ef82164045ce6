/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a brick says of an inode that a client has used: EVENT_UPCALL's data, valid during the
 * event. */
#pragma once

#include "fop/iatt.h"

struct client;

enum upcall_flags { /* what has changed; spec/wire.md 7 */
    UPCALL_NLINK = 1, UPCALL_MODE = 2, UPCALL_OWNER = 4, UPCALL_SIZE = 8, UPCALL_TIMES = 0x10,
    UPCALL_RENAMED = 0x80, UPCALL_PARENT_TIMES = 0x200, UPCALL_XATTR = 0x400,
    UPCALL_XATTR_REMOVED = 0x800,
    UPCALL_FORGET = 0x100, /* the brick no longer reports changes to this inode */
};

enum upcall_contention { /* the numbers of the callback procedures */
    CONTENTION_NONE = 0, CONTENTION_INODELK = 10, CONTENTION_ENTRYLK = 11,
};

struct upcall {
    gfid_t gfid;
    bool is_recall;                      /* of a lease; else others changed it */
    uint32_t flags, expire_s;
    struct iatt stat, parent, old_parent; /* as far as the flags speak of them, else all zero */
    uint32_t lease_type;                 /* the one that may stay */
    uint8_t lease_id[LEASE_ID_BYTES];
    enum upcall_contention contention;   /* if set, nothing changed: somebody wants our lock */
    const char *domain, *name;           /* of that lock; name is "" unless it locks one entry */
    uint32_t lock_type;
    int32_t lock_pid;
    /* On a brick: who is to hear it, to compare only. */
    const struct client *const *clients;
    unsigned client_count;
};
