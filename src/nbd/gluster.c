/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* nbdkit-gluster-plugin: a file of a volume as a network block device, for programs that know NBD
 * but not libgfapi.
 *
 *     nbdkit -U /run/disk gluster gluster://server1/volume/disk.img
 *
 * Requests run at once, on nbdkit's threads. What a flush, or a write with FUA, has answered is on
 * the brick's disk, whichever connection wrote it. */
#define NBDKIT_API_VERSION 2
#include <nbdkit-plugin.h>

#include <errno.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "api/glfs.h"

#define THREAD_MODEL NBDKIT_THREAD_MODEL_PARALLEL

enum { PORT_DEFAULT = 24007 };

static struct {
    char *host, *volume, *path; /* pieces of one string, which begins at host */
    int port;
    glfs_t *fs;
} disk = { .port = PORT_DEFAULT };

static int fails(const char *what)
{
    int error = errno;

    nbdkit_error("%s: %s", what, strerror(error));
    errno = error;
    return -1;
}

/* libgfapi locks the image at its first change. NBD has no error for EBUSY. */
static int change_fails(const char *what)
{
    if (errno != EBUSY)
        return fails(what);
    nbdkit_error("%s: another guest or program has locked %s, or has changed it since this client "
                 "read it. Stop that one, then disconnect all clients and connect again. Guests "
                 "that share a disk must use one nbdkit",
                 what, disk.path);
    errno = EPERM;
    return -1;
}

/* --- which disk ------------------------------------------------------------------------------- */

/* "HOST", "HOST:PORT", "[ADDRESS]:PORT"; false: none of them. */
static bool host_split(void)
{
    char *end = disk.host + strcspn(disk.host, ":");

    if (disk.host[0] == '[') {
        end = strchr(disk.host, ']');
        if (!end)
            return false;
        disk.host++;
        *end++ = '\0';
    }
    if (*end == ':') {
        *end++ = '\0';
        return nbdkit_parse_int("port", end, &disk.port) == 0 && disk.port > 0;
    }
    return *end == '\0' && disk.host[0];
}

static bool address_split(const char *url)
{
    static const char scheme[] = "gluster://";

    if (disk.host || strncmp(url, scheme, strlen(scheme)) != 0)
        return false;
    disk.host = strdup(url + strlen(scheme));
    disk.volume = disk.host ? strchr(disk.host, '/') : NULL;
    disk.path = disk.volume ? strchr(disk.volume + 1, '/') : NULL;
    if (!disk.path || !disk.path[1])
        return false;
    *disk.volume++ = '\0';
    *disk.path++ = '\0';
    return disk.volume[0] && host_split();
}

static int disk_config(const char *key, const char *value)
{
    if (strcmp(key, "disk") == 0 && address_split(value))
        return 0;
    nbdkit_error("%s=%s: expected exactly one gluster://HOST[:PORT]/VOLUME/PATH", key, value);
    return -1;
}

static int disk_config_complete(void)
{
    if (!disk.host)
        nbdkit_error("missing disk: give gluster://HOST[:PORT]/VOLUME/PATH");
    return disk.host ? 0 : -1;
}

static int disk_connect(void)
{
    disk.fs = glfs_new(disk.volume);
    if (!disk.fs || glfs_set_volfile_server(disk.fs, "tcp", disk.host, disk.port) < 0 ||
        glfs_init(disk.fs) < 0)
        return fails(disk.volume);
    return 0;
}

static void disk_disconnect(void)
{
    if (disk.fs)
        glfs_fini(disk.fs);
    disk.fs = NULL;
}

/* Says what is wrong while somebody hears it. nbdkit then goes into the background, which threads
 * do not survive: the connection that serves comes after it. */
static int disk_try(void)
{
    struct stat stat;
    int ret = disk_connect();

    if (ret == 0 && glfs_stat(disk.fs, disk.path, &stat) < 0)
        ret = fails(disk.path);
    disk_disconnect();
    return ret;
}

/* --- requests --------------------------------------------------------------------------------- */

struct handle {
    glfs_fd_t *fd;
    bool can_write;
};

static glfs_fd_t *fd_of(const struct handle *handle)
{
    return handle->fd;
}

/* A file that may not be written is exported read-only. */
static void *disk_open(int readonly)
{
    struct handle *handle = calloc(1, sizeof(*handle));

    if (handle) {
        handle->fd = readonly ? NULL : glfs_open(disk.fs, disk.path, O_RDWR);
        handle->can_write = handle->fd != NULL;
        if (!handle->fd && (readonly || errno == EROFS || errno == EACCES || errno == EPERM))
            handle->fd = glfs_open(disk.fs, disk.path, O_RDONLY);
        if (handle->fd)
            return handle;
    }
    (void)fails(disk.path);
    free(handle);
    return NULL;
}

static void disk_close(void *arg)
{
    glfs_close(fd_of(arg));
    free(arg);
}

static int disk_can_write(void *arg)
{
    const struct handle *handle = arg;

    return handle->can_write;
}

static int64_t disk_size(void *arg)
{
    struct stat stat;

    return glfs_fstat(fd_of(arg), &stat) < 0 ? fails("size") : stat.st_size;
}

static int disk_multi_conn(void *arg)
{
    (void)arg;
    return 1;
}

static int disk_read(void *arg, void *buffer, uint32_t count, uint64_t offset, uint32_t flags)
{
    char *to = buffer;

    (void)flags;
    while (count > 0) {
        ssize_t bytes = glfs_pread(fd_of(arg), to, count, (off_t)offset, 0, NULL);
        if (bytes < 0)
            return fails("read");
        if (bytes == 0) { /* somebody made the file shorter */
            memset(to, 0, count);
            return 0;
        }
        to += bytes, offset += (uint64_t)bytes, count -= (uint32_t)bytes;
    }
    return 0;
}

static int disk_write(void *arg, const void *buffer, uint32_t count, uint64_t offset,
                      uint32_t flags)
{
    const char *from = buffer;

    (void)flags;
    while (count > 0) {
        ssize_t bytes = glfs_pwrite(fd_of(arg), from, count, (off_t)offset, 0, NULL, NULL);
        if (bytes < 0)
            return change_fails("write");
        from += bytes, offset += (uint64_t)bytes, count -= (uint32_t)bytes;
    }
    return 0;
}

static int disk_flush(void *arg, uint32_t flags)
{
    (void)flags;
    return glfs_fdatasync(fd_of(arg), NULL, NULL) < 0 ? fails("flush") : 0;
}

static int disk_trim(void *arg, uint32_t count, uint64_t offset, uint32_t flags)
{
    (void)flags;
    return glfs_discard(fd_of(arg), (off_t)offset, count) < 0 ? change_fails("trim") : 0;
}

/* On EOPNOTSUPP nbdkit writes zeros itself. */
static int disk_zero(void *arg, uint32_t count, uint64_t offset, uint32_t flags)
{
    int ret = flags & NBDKIT_FLAG_MAY_TRIM ? glfs_discard(fd_of(arg), (off_t)offset, count) :
                                             glfs_zerofill(fd_of(arg), (off_t)offset, count);

    return ret < 0 && errno != EOPNOTSUPP ? change_fails("zero") : ret;
}

/* --- where data is ---------------------------------------------------------------------------- */

/* The next data or hole; the end where there is none. */
static int64_t boundary(glfs_fd_t *fd, uint64_t from, uint64_t end, int whence)
{
    off_t found = glfs_lseek(fd, (off_t)from, whence);

    if (found < 0 && errno != ENXIO)
        return fails("extents");
    return found < 0 || (uint64_t)found > end ? (int64_t)end : found;
}

static int disk_extents(void *arg, uint32_t count, uint64_t offset, uint32_t flags,
                        struct nbdkit_extents *extents)
{
    uint64_t end = offset + count;

    while (offset < end) {
        int64_t data = boundary(fd_of(arg), offset, end, SEEK_DATA);
        bool is_hole = data > (int64_t)offset;
        int64_t until = data < 0 || is_hole ? data : boundary(fd_of(arg), offset, end, SEEK_HOLE);
        if (until < 0 ||
            nbdkit_add_extent(extents, offset, (uint64_t)until - offset,
                              is_hole ? NBDKIT_EXTENT_HOLE | NBDKIT_EXTENT_ZERO : 0) < 0)
            return -1;
        offset = (uint64_t)until;
        if (flags & NBDKIT_FLAG_REQ_ONE)
            break;
    }
    return 0;
}

static struct nbdkit_plugin plugin = {
    .name = "gluster",
    .longname = "a file of a GlusterFS volume",
    .magic_config_key = "disk",
    .config = disk_config,
    .config_complete = disk_config_complete,
    .config_help = "disk=gluster://HOST[:PORT]/VOLUME/PATH",
    .get_ready = disk_try,
    .after_fork = disk_connect,
    .cleanup = disk_disconnect,
    .open = disk_open,
    .close = disk_close,
    .get_size = disk_size,
    .can_write = disk_can_write,
    .can_multi_conn = disk_multi_conn,
    .pread = disk_read,
    .pwrite = disk_write,
    .flush = disk_flush,
    .trim = disk_trim,
    .zero = disk_zero,
    .extents = disk_extents,
    .errno_is_preserved = 1,
};

NBDKIT_REGISTER_PLUGIN(plugin)
