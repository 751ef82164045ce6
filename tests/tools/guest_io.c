/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The application of tests/costs/guest_io.py: direct requests of 4 KiB, one at a time.
 *
 *     guest-io PATH                    on a mount
 *     guest-io PATH VOLUME SERVER      through libgfapi
 *
 * Each line of its input is "read|write|flush COUNT OFFSET BLOCKS", and is answered with an empty
 * one. The requests go to random ones of so many blocks. A flush is a write and an fdatasync. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "api/glfs.h"

enum {
    BLOCK_BYTES = 4096,
    GLUSTERD_PORT = 24007,
};

static alignas(BLOCK_BYTES) long block[BLOCK_BYTES / sizeof(long)];
static glfs_fd_t *image;
static int fd = -1;

static bool request(const char *kind, off_t offset)
{
    if (strcmp(kind, "read") == 0)
        return (image ? glfs_pread(image, block, BLOCK_BYTES, offset, 0, NULL)
                      : pread(fd, block, BLOCK_BYTES, offset)) == BLOCK_BYTES;
    block[0] = random();
    if ((image ? glfs_pwrite(image, block, BLOCK_BYTES, offset, 0, NULL, NULL)
               : pwrite(fd, block, BLOCK_BYTES, offset)) != BLOCK_BYTES)
        return false;
    return strcmp(kind, "flush") != 0 ||
           (image ? glfs_fdatasync(image, NULL, NULL) : fdatasync(fd)) == 0;
}

static bool serve(void)
{
    char line[128];

    puts("");
    while (fflush(stdout) == 0 && fgets(line, sizeof(line), stdin)) {
        char *rest = line;
        const char *kind = strsep(&rest, " ");
        const long count = strtol(rest, &rest, 10), start = strtol(rest, &rest, 10);
        const long blocks = strtol(rest, NULL, 10);
        for (long i = 0; i < count; i++)
            if (!request(kind, start + random() % blocks * BLOCK_BYTES))
                return false;
        puts("");
    }
    return true;
}

int main(int argc, char **argv)
{
    glfs_t *fs = argc == 4 ? glfs_new(argv[2]) : NULL;

    memset(block, 0xa5, sizeof(block));
    if (argc == 2)
        fd = open(argv[1], O_RDWR | O_DIRECT);
    else if (fs && glfs_set_volfile_server(fs, "tcp", argv[3], GLUSTERD_PORT) == 0 &&
             glfs_init(fs) == 0)
        image = glfs_open(fs, argv[1], O_RDWR | O_DIRECT);
    if ((fd >= 0 || image) && serve() &&
        (image ? glfs_close(image) || glfs_fini(fs) : close(fd)) == 0)
        return 0;
    perror("guest-io");
    return 1;
}
