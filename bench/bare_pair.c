/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* bare_pair FILE read|write BYTES SECONDS: what TCP and the disk alone cost. One process asks for a
 * block at a random place and waits; another receives, does one pread or pwrite with O_DIRECT, and
 * answers. No protocol, no attributes, no fio. Prints operations a second. */
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

enum { WORD_BYTES = 8, BLOCK_BYTES_MAX = 8 << 20 }; /* of a message without a block, and with one */

static char *block;

static long must(long ret, const char *what)
{
    if (ret < 0)
        err(1, "%s", what);
    return ret;
}

static double now_s(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void connect_ends(int ends[2])
{
    struct sockaddr_in address = { .sin_family = AF_INET, .sin_addr = { htonl(INADDR_LOOPBACK) } };
    socklen_t bytes = sizeof(address);
    int listener = (int)must(socket(AF_INET, SOCK_STREAM, 0), "socket"), on = 1;

    must(bind(listener, (void *)&address, bytes), "bind");
    must(listen(listener, 1), "listen");
    must(getsockname(listener, (void *)&address, &bytes), "getsockname");
    ends[0] = (int)must(socket(AF_INET, SOCK_STREAM, 0), "socket");
    must(connect(ends[0], (void *)&address, bytes), "connect");
    ends[1] = (int)must(accept(listener, NULL, NULL), "accept");
    for (int i = 0; i < 2; i++)
        must(setsockopt(ends[i], IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)), "TCP_NODELAY");
}

static void serve(int fd, const char *path, bool writes, size_t bytes)
{
    int file = (int)must(open(path, O_RDWR | O_DIRECT), path);
    off_t blocks = lseek(file, 0, SEEK_END) / (off_t)bytes;

    while (blocks > 0 && recv(fd, block, writes ? bytes : WORD_BYTES, MSG_WAITALL) > 0) {
        off_t offset = random() % blocks * (off_t)bytes;
        must(writes ? pwrite(file, block, bytes, offset) : pread(file, block, bytes, offset), path);
        must(send(fd, block, writes ? WORD_BYTES : bytes, 0), "send");
    }
}

static double ask(int fd, bool writes, size_t bytes, double seconds)
{
    double began_s = now_s(), count = 0;

    memset(block, 0x5a, bytes);
    for (; now_s() - began_s < seconds; count++) {
        must(send(fd, block, writes ? bytes : WORD_BYTES, 0), "send");
        if (recv(fd, block, writes ? WORD_BYTES : bytes, MSG_WAITALL) <= 0)
            errx(1, "no answer");
    }
    return count / (now_s() - began_s);
}

int main(int argc, char **argv)
{
    size_t bytes = argc == 5 ? strtoul(argv[3], NULL, 10) : 0;
    int ends[2];

    if (bytes == 0 || bytes > BLOCK_BYTES_MAX)
        errx(64, "usage: bare_pair FILE read|write BYTES SECONDS");
    bool writes = strcmp(argv[2], "write") == 0;
    connect_ends(ends);
    bool is_server = must(fork(), "fork") == 0;
    close(ends[!is_server]);
    block = aligned_alloc(2 << 20, BLOCK_BYTES_MAX);
    if (!block)
        err(1, "memory");
    if (is_server) /* as a brick's buffers are: the disk takes them in fewer pieces */
        (void)madvise(block, BLOCK_BYTES_MAX, MADV_HUGEPAGE);
    if (is_server)
        serve(ends[1], argv[1], writes, bytes);
    else
        printf("%.0f\n", ask(ends[0], writes, bytes, atof(argv[4])));
    return 0;
}
