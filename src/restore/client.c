/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "restore/client.h"

#include <stdlib.h>

enum {
    LOG_WARNINGS = 5,
    PID_NO_ROOT_SQUASH = -4
};

int glfs_setfspid(glfs_t *fs, pid_t pid);

int volume_connect(glfs_t *fs, const char *server, const char *port, const char *log,
                   bool is_exempt)
{
    if (!fs || glfs_set_volfile_server(fs, "tcp", server, (int)strtol(port, NULL, 10)) < 0 ||
        glfs_set_logging(fs, log, LOG_WARNINGS) < 0 ||
        (is_exempt && glfs_setfspid(fs, PID_NO_ROOT_SQUASH) < 0) || glfs_init(fs) < 0)
        return errno ? -errno : -ENOTCONN;
    return 0;
}

int directory_sync(glfs_t *fs, glfs_object_t *directory)
{
    glfs_fd_t *fd = glfs_h_opendir(fs, directory);
    if (!fd)
        return -errno;

    int ret = result_of(glfs_fsync(fd, NULL, NULL));
    glfs_closedir(fd);
    return ret;
}
