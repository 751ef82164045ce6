/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The file has the data and then their XXH3-64. Its seed is the file's own identity, so a copy
 * fails the check as a torn file does. */
#include "brick/handover.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "brick/evidence.h"
#include "brick/layout.h"
#include "brick/own_files.h"
#include "core/env_fs.h"

static int directory_open(int root)
{
    return env_openat(root, BRICK_UNLINK_DIR, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
}

static int checksum_of(int fd, const void *data, size_t bytes, uint64_t *ret_sum)
{
    struct file_identity identity = { 0 };
    const int ret = file_identity_of(fd, &identity);

    *ret_sum = htobe64(XXH3_64bits_withSeed(data, bytes, identity.inode ^ identity.birth_ns));
    return ret;
}

int handover_put(int root, const char *name, const void *data, size_t bytes)
{
    AUTO_FD dir = directory_open(root);
    uint64_t sum;

    int ret = dir < 0 ? dir : env_commit_metadata(dir);
    if (ret < 0)
        return ret;
    AUTO_FD fd = env_openat(dir, name, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0)
        return fd;
    ret = checksum_of(fd, data, bytes, &sum);
    if (ret == 0)
        ret = file_write_at(fd, data, bytes, 0);
    if (ret == 0)
        ret = file_write_at(fd, &sum, sizeof(sum), bytes);
    return ret < 0 ? ret : env_fsync(fd, false) ?: env_fsync(dir, false);
}

int handover_take(int root, const char *name, uint8_t **ret_data, size_t *ret_bytes)
{
    AUTO_FD dir = directory_open(root);
    AUTO_FD fd = dir < 0 ? dir : env_openat(dir, name, O_RDONLY | O_CLOEXEC, 0);
    AUTO_FREE uint8_t *data = NULL;
    size_t bytes = 0;
    uint64_t sum;

    *ret_data = NULL;
    if (dir < 0 || fd == -ENOENT)
        return fd == -ENOENT ? 0 : fd;
    const bool is_valid = fd >= 0 && file_read_all(fd, &data, &bytes) == 0 &&
                          bytes >= sizeof(sum) &&
                          checksum_of(fd, data, bytes - sizeof(sum), &sum) == 0 &&
                          memcmp(data + bytes - sizeof(sum), &sum, sizeof(sum)) == 0;
    const int ret = env_unlinkat(dir, name, 0) ?: env_fsync(dir, false);
    if (ret < 0 || !is_valid)
        return ret == -EROFS ? 0 : ret;
    *ret_data = TAKE(data);
    *ret_bytes = bytes - sizeof(sum);
    return 0;
}
