/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One guest's right to use the image.
 *
 *                  a queue runs            locked
 *     SUSPENDED ----------------> WAITING --------> ACTIVE ---> SUSPENDED, when all queues stop
 *                                    | in use          | lock lost
 *                                    +---> REFUSED <---+
 *
 * A suspended disk keeps its lock, unless the guest is migrating. A refusal is final: a second
 * guest that went on waiting would take the image while the first one migrates. */
#pragma once

#include "vhost/device.h"
#include "vhost/image.h"

enum disk_state {
    DISK_SUSPENDED,
    DISK_WAITING, /* requests stay in their rings */
    DISK_ACTIVE,
    DISK_REFUSED, /* requests fail */
};

struct disk {
    const struct image *image;
    struct blk *blk;
    struct device *device;
    uint64_t lock_wait_ns;

    enum disk_state state;
    glfs_fd_t *fd;        /* locked, or NULL */
    glfs_fd_t *reserved;  /* instead, while a migration may still be cancelled */
    uint64_t retry_ns;    /* while waiting */
    uint64_t conflict_ns; /* since when it has been in use; 0: the last attempt did not find that */
    int reported;         /* the reason for waiting that was logged */
    bool must_announce;   /* the size, to the front end */
};

static inline struct disk_record *disk_record(const struct disk *disk)
{
    return inflight_disk(&disk->device->inflight);
}

/* Makes an attempt to leave SUSPENDED or WAITING, if one is due. */
void disk_activate(struct disk *disk);
/* Logs the failure of an operation, and notices a lost lock. */
void disk_note_error(struct disk *disk, int error, const char *operation);

/* These wait, so no I/O may be in flight. */
void disk_suspend(struct disk *disk); /* after a flush */
void disk_unlock(struct disk *disk);
/* Lets a migration's destination lock the image. */
void disk_hand_over(struct disk *disk);
/* Reads the image's size again. The disk never shrinks under its guest. */
void disk_resize(struct disk *disk);
/* A guest that has used the image needs the lock back before it stops, to replay and to flush.
 * Waits for a killed process's lock to end, but not for a volume that is out of reach. */
void disk_await_resumption(struct disk *disk);
