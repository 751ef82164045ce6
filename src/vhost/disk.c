/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "vhost/disk.h"

#include <errno.h>
#include <inttypes.h>

#include "core/log.h"

#define RETRY_NS (200 * NS_PER_MS)

static void refuse(struct disk *disk, const char *reason)
{
    struct disk_record *record = disk_record(disk);

    log_error("vhost", 0, "%s %s: all requests fail until the virtual machine is started again",
              disk->image->path, reason);
    record->is_fenced = record->inode != 0;
    disk->state = DISK_REFUSED;
}

void disk_note_error(struct disk *disk, int error, const char *operation)
{
    if (disk->state == DISK_REFUSED)
        return;
    if (error == -EBADFD)
        refuse(disk, "has lost its lock");
    else
        log_warn("vhost", error, "cannot %s %s", operation, disk->image->path);
}

/* A guest can run without it, for example on a full volume. */
static void update_mark(struct disk *disk, bool is_unflushed)
{
    const struct image_mark mark = { disk_record(disk)->generation, disk->blk->bytes,
                                     is_unflushed };
    const int ret = disk->image->is_read_only ? 0 : image_write_mark(disk->fd, &mark);

    if (ret < 0)
        disk_note_error(disk, ret, "mark");
}

static void apply_size(struct disk *disk, const struct stat *st)
{
    const uint64_t bytes = (uint64_t)st->st_size / SECTOR_BYTES * SECTOR_BYTES;

    if (bytes < disk->blk->bytes)
        log_error("vhost", 0, "%s has shrunk under its guest: reads past its end fail",
                  disk->image->path);
    if (bytes <= disk->blk->bytes)
        return;
    log_info("vhost", 0, "%s has grown to %" PRIu64 " bytes", disk->image->path, bytes);
    disk->blk->bytes = bytes;
    disk->must_announce = true;
}

void disk_resize(struct disk *disk)
{
    struct stat st;

    disk->must_announce = true; /* it may have grown before this process started */
    if (disk->state != DISK_ACTIVE)
        return;
    if (glfs_fstat(disk->fd, &st) < 0) {
        disk_note_error(disk, -errno, "get the size of");
        return;
    }
    apply_size(disk, &st);
    update_mark(disk, true);
}

static void close_if_open(glfs_fd_t **fd)
{
    if (*fd)
        glfs_close(TAKE(*fd));
}

void disk_unlock(struct disk *disk)
{
    close_if_open(&disk->fd);
    close_if_open(&disk->reserved);
}

/* Readers share the lock. The mark reveals another guest of this program. */
void disk_hand_over(struct disk *disk)
{
    if (!disk->fd || disk->image->is_read_only)
        return;
    assert(!disk->reserved);
    const int ret = image_reserve(disk->image, &disk->reserved);
    if (ret < 0)
        disk_note_error(disk, ret, "reserve");
    close_if_open(&disk->fd);
}

static int lock(struct disk *disk)
{
    const int ret = image_open(disk->image, &disk->fd)
                        ?: image_lock(disk->fd, disk->image->is_read_only);

    close_if_open(ret < 0 ? &disk->fd : &disk->reserved);
    return ret;
}

/* With the lock: checks that the image is as this guest has left it. */
static int admit(struct disk *disk)
{
    struct disk_record *record = disk_record(disk);
    struct image_mark mark = { 0 };
    struct stat st;
    const int ret = glfs_fstat(disk->fd, &st) < 0 ? -errno : image_read_mark(disk->fd, &mark);

    if (ret < 0)
        return ret;
    if (!record->inode) {
        record->generation = mark.generation + !disk->image->is_read_only;
        record->has_loss = mark.is_unflushed && !disk->image->is_read_only &&
                           device_was_used(disk->device);
        __atomic_store_n(&record->inode, st.st_ino, __ATOMIC_RELEASE);
        if (record->has_loss)
            log_warn("vhost", 0, "the guest's previous host did not flush %s: its next flush fails",
                     disk->image->path);
    } else if (record->inode != st.st_ino || mark.generation > record->generation) {
        refuse(disk, "was replaced, or used by another guest");
        return 0;
    }
    disk->state = DISK_ACTIVE;
    apply_size(disk, &st);
    update_mark(disk, true);
    return 0;
}

static void retry_later(struct disk *disk, int error)
{
    const uint64_t now_ns = env_now_ns();

    disk->state = DISK_WAITING;
    disk->retry_ns = now_ns + RETRY_NS;
    disk->conflict_ns = error == -EAGAIN ? disk->conflict_ns ?: now_ns : 0;
    if (error == -EAGAIN && now_ns >= disk->conflict_ns + disk->lock_wait_ns)
        refuse(disk, "is in use by another guest or program");
    else if (error == -EBADFD && disk->fd)
        disk_note_error(disk, error, "lock");
    else if (error != disk->reported)
        log_info("vhost", error == -EAGAIN ? 0 : error, "waiting for the lock of %s",
                 disk->image->path);
}

void disk_activate(struct disk *disk)
{
    if (disk->state != DISK_SUSPENDED &&
        (disk->state != DISK_WAITING || env_now_ns() < disk->retry_ns))
        return;
    if (disk_record(disk)->is_fenced) {
        refuse(disk, "was taken from this guest earlier");
        return;
    }
    int ret = disk->fd ? 0 : lock(disk);
    if (ret == 0)
        ret = admit(disk);
    if (ret < 0)
        retry_later(disk, ret);
    else
        disk->conflict_ns = 0;
    disk->reported = ret;
}

void disk_await_resumption(struct disk *disk)
{
    if (!disk_record(disk)->inode)
        return;
    disk_activate(disk);
    while (disk->state == DISK_WAITING && disk->conflict_ns) {
        env_sleep(RETRY_NS);
        disk_activate(disk);
    }
}

void disk_suspend(struct disk *disk)
{
    const struct disk_record *record = disk_record(disk);

    if (disk->state == DISK_ACTIVE && !record->is_dirty && !record->has_loss)
        update_mark(disk, false);
    if (disk->state != DISK_REFUSED)
        disk->state = DISK_SUSPENDED;
}
