/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_loop.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/loop.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/mman.h>

enum {
    TRIES_MAX = 64 /* another program can take a free device first */
};

static int free_device_attach(int control, int file, char path[ENV_LOOP_PATH_SIZE])
{
    const struct loop_config config = { .fd = (unsigned)file, .info.lo_flags = LO_FLAGS_AUTOCLEAR };
    const int number = ioctl(control, LOOP_CTL_GET_FREE);

    if (number < 0)
        return -errno;
    snprintf(path, ENV_LOOP_PATH_SIZE, "/dev/loop%d", number);
    AUTO_FD device = open(path, O_RDWR | O_CLOEXEC);
    return device < 0 || ioctl(device, LOOP_CONFIGURE, &config) < 0 ? -errno : TAKE_FD(device);
}

int env_loop_open(char path[ENV_LOOP_PATH_SIZE])
{
    AUTO_FD control = open("/dev/loop-control", O_RDWR | O_CLOEXEC);
    AUTO_FD file = control < 0 ? -1 : memfd_create("glusterfs", MFD_CLOEXEC);
    int ret = -EBUSY;

    if (file < 0)
        return -errno;
    for (int i = 0; i < TRIES_MAX && ret == -EBUSY; i++)
        ret = free_device_attach(control, file, path);
    return ret;
}
