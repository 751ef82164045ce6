/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What replicated small writes cost without a file system's logic: batches of 4 KiB blocks go to
 * each server, which writes them at random places with O_DIRECT and sends one byte back.
 *
 *     bare_replicas serve FILE
 *     bare_replicas BATCHES ADDRESS... */
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum {
    DEPTH = 32,
    BLOCK_BYTES = 4096,
    PORT = 7811,
    SERVERS_MAX = 8,
};

static alignas(BLOCK_BYTES) char batch[DEPTH][BLOCK_BYTES];

static int socket_new(void)
{
    const int fd = socket(AF_INET, SOCK_STREAM, 0), yes = 1;

    if (fd < 0 || setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof(yes)) < 0)
        err(1, "socket");
    return fd;
}

static void batch_write(aio_context_t context, int file, long blocks)
{
    struct iocb writes[DEPTH], *list[DEPTH];
    struct io_event done[DEPTH];

    for (int i = 0; i < DEPTH; i++) {
        writes[i] = (struct iocb){ .aio_lio_opcode = IOCB_CMD_PWRITE,
                                   .aio_fildes = (unsigned)file,
                                   .aio_buf = (uintptr_t)batch[i],
                                   .aio_nbytes = BLOCK_BYTES,
                                   .aio_offset = random() % blocks * BLOCK_BYTES };
        list[i] = &writes[i];
    }
    if (syscall(SYS_io_submit, context, DEPTH, list) != DEPTH ||
        syscall(SYS_io_getevents, context, DEPTH, DEPTH, done, NULL) != DEPTH)
        err(1, "write");
    for (int i = 0; i < DEPTH; i++)
        if (done[i].res != BLOCK_BYTES)
            errx(1, "a write has failed");
}

[[noreturn]] static void serve(const char *path)
{
    const struct sockaddr_in any = { .sin_family = AF_INET, .sin_port = htons(PORT) };
    const int listener = socket_new(), file = open(path, O_WRONLY | O_DIRECT | O_CLOEXEC);
    const long blocks = lseek(file, 0, SEEK_END) / BLOCK_BYTES;
    aio_context_t context = 0;

    if (blocks <= 0 || bind(listener, (const struct sockaddr *)&any, sizeof(any)) < 0 ||
        listen(listener, 1) < 0 || syscall(SYS_io_setup, DEPTH, &context) < 0)
        err(1, "%s", path);
    for (int peer; (peer = accept(listener, NULL, NULL)) >= 0; close(peer))
        while (recv(peer, batch, sizeof(batch), MSG_WAITALL) == sizeof(batch)) {
            batch_write(context, file, blocks);
            if (write(peer, "", 1) != 1)
                err(1, "reply");
        }
    err(1, "accept");
}

static int connect_to(const char *address)
{
    struct sockaddr_in to = { .sin_family = AF_INET, .sin_port = htons(PORT) };
    const int fd = socket_new();

    if (inet_pton(AF_INET, address, &to.sin_addr) != 1 ||
        connect(fd, (const struct sockaddr *)&to, sizeof(to)) < 0)
        err(1, "%s", address);
    return fd;
}

int main(int argc, char **argv)
{
    const int count = argc - 2;
    int servers[SERVERS_MAX];
    char reply;

    if (count < 1 || count > SERVERS_MAX)
        errx(2, "usage: bare_replicas serve FILE | bare_replicas BATCHES ADDRESS...");
    if (strcmp(argv[1], "serve") == 0)
        serve(argv[2]);
    for (int i = 0; i < count; i++)
        servers[i] = connect_to(argv[2 + i]);
    for (long left = strtol(argv[1], NULL, 10); left > 0; left--) {
        for (int i = 0; i < count; i++)
            if (write(servers[i], batch, sizeof(batch)) != sizeof(batch))
                err(1, "send");
        for (int i = 0; i < count; i++)
            if (read(servers[i], &reply, 1) != 1)
                err(1, "reply");
    }
    return 0;
}
