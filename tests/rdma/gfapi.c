/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* rdma-gfapi TRANSPORT HOST VOLUME: writes 12 MiB through libgfapi from unaligned memory, reads
 * them back and compares. The library's log goes to stderr. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/glfs.h"

enum {
    BYTES = 12 << 20,
    LOG_INFO = 7,
};

static void require(int is_so, const char *what)
{
    if (is_so)
        return;
    perror(what);
    exit(1);
}

int main(int argc, char **argv)
{
    static unsigned char written[BYTES + 1], read_back[BYTES + 3];

    require(argc == 4, "usage: rdma-gfapi TRANSPORT HOST VOLUME");
    for (size_t i = 0; i < sizeof(written); i++)
        written[i] = (unsigned char)(i % 251 + (i >> 20));
    glfs_t *fs = glfs_new(argv[3]);
    require(fs && glfs_set_volfile_server(fs, argv[1], argv[2], 0) == 0, "set the server");
    require(glfs_set_logging(fs, "-", LOG_INFO) == 0 && glfs_init(fs) == 0, "init");
    glfs_fd_t *fd = glfs_creat(fs, "gfapi", O_RDWR | O_TRUNC, 0600);
    require(fd != NULL, "create");
    require(glfs_write(fd, written + 1, BYTES, 0) == BYTES, "write");
    require(glfs_lseek(fd, 0, SEEK_SET) == 0, "seek");
    require(glfs_read(fd, read_back + 3, BYTES, 0) == BYTES, "read");
    require(memcmp(written + 1, read_back + 3, BYTES) == 0, "compare");
    require(glfs_close(fd) == 0 && glfs_fini(fs) == 0, "close");
    return 0;
}
