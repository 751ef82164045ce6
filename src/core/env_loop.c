/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/env_loop.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/loop.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

enum {
    TRIES_MAX = 64 /* another program can take a free device first */
};

/* A container's /dev is a fixed copy, which lacks the devices that came later. */
static int private_node_open(int number)
{
    char path[64], text[32] = "";
    unsigned major, minor;

    snprintf(path, sizeof(path), "/sys/block/loop%d/dev", number);
    AUTO_FD numbers = open(path, O_RDONLY | O_CLOEXEC);
    if (numbers < 0 || read(numbers, text, sizeof(text) - 1) < 0)
        return -errno;
    if (sscanf(text, "%u:%u", &major, &minor) != 2)
        return -ENODEV;
    snprintf(path, sizeof(path), "/dev/.glusterfs-loop%d-%d", number, gettid());
    if (mknod(path, S_IFBLK | 0600, makedev(major, minor)) < 0)
        return -errno;
    const int device = open(path, O_RDWR | O_CLOEXEC), error = errno;
    unlink(path);
    return device < 0 ? -error : device;
}

static int device_open(int number, char path[ENV_LOOP_PATH_SIZE])
{
    snprintf(path, ENV_LOOP_PATH_SIZE, "/dev/loop%d", number);
    int device = open(path, O_RDWR | O_CLOEXEC);

    if (device >= 0 || errno != ENOENT)
        return device < 0 ? -errno : device;
    device = private_node_open(number);
    snprintf(path, ENV_LOOP_PATH_SIZE, "/proc/thread-self/fd/%d", MAX(device, 0));
    return device;
}

static int free_device_attach(int control, int file, char path[ENV_LOOP_PATH_SIZE])
{
    const struct loop_config config = { .fd = (unsigned)file, .info.lo_flags = LO_FLAGS_AUTOCLEAR };
    const int number = ioctl(control, LOOP_CTL_GET_FREE);

    if (number < 0)
        return -errno;
    AUTO_FD device = device_open(number, path);
    if (device < 0)
        return device;
    return ioctl(device, LOOP_CONFIGURE, &config) < 0 ? -errno : TAKE_FD(device);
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
