/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "vhost/image.h"

#include <errno.h>
#include <string.h>

#include "core/log.h"
#include "vhost/blk.h"

#define QCOW_MAGIC "QFI\xfb"

int image_open(const struct image *image, glfs_fd_t **ret_fd)
{
    *ret_fd = glfs_open(image->fs, image->path,
                        (image->is_read_only ? O_RDONLY : O_RDWR) | O_DIRECT);
    return *ret_fd ? 0 : -errno;
}

static int probe(glfs_fd_t *fd, uint64_t *ret_bytes, bool *ret_is_qcow)
{
    char start[SECTOR_BYTES] = { 0 };
    struct image_mark mark = { 0 };
    struct stat st;

    if (glfs_fstat(fd, &st) < 0 || glfs_pread(fd, start, sizeof(start), 0, 0, NULL) < 0)
        return -errno;
    const int ret = image_read_mark(fd, &mark);
    *ret_bytes = (uint64_t)st.st_size;
    *ret_is_qcow = memcmp(start, QCOW_MAGIC, strlen(QCOW_MAGIC)) == 0 && mark.bytes != *ret_bytes;
    return ret;
}

int image_check(const struct image *image, uint64_t *ret_bytes)
{
    const char *path = image->path;
    bool is_qcow = false;
    glfs_fd_t *fd;
    const int ret = image_open(image, &fd) ?: probe(fd, ret_bytes, &is_qcow);

    if (fd)
        glfs_close(fd);
    if (ret < 0)
        log_error("vhost", ret, "cannot open %s for %s", path,
                  image->is_read_only ? "reading" : "writing");
    else if (is_qcow && !image->is_raw)
        log_error("vhost", 0,
                  "%s is a qcow2 image. Convert it on a mount: qemu-img convert -f qcow2 -O raw "
                  "%s %s.raw (but if it is raw and its guest wrote that header, use --raw instead)",
                  path, path, path);
    else if (*ret_bytes == 0 || *ret_bytes % SECTOR_BYTES != 0)
        log_error("vhost", 0, "the size of %s must be a positive multiple of 512 bytes", path);
    else
        return 0;
    return ret ?: -EINVAL;
}

/* With an owner of its own, so that closing the locked descriptor leaves it. */
int image_reserve(const struct image *image, glfs_fd_t **ret_fd)
{
    char owner[] = "migration";
    glfs_fd_t *fd = glfs_open(image->fs, image->path, O_RDONLY);

    if (!fd)
        return -errno;
    *ret_fd = fd;
    if (glfs_fd_set_lkowner(fd, owner, sizeof(owner)) < 0)
        return -errno;
    return image_forbid_reads(fd);
}
