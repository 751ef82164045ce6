/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One process extends a file. Another keeps reading the last byte that fstat shows through a
 * mapping, and fails on SIGBUS or a wrong byte.
 *
 *     growing-mapping write|large|append|truncate WRITER'S_PATH READER'S_PATH STEPS */
#include <err.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    SMALL_BYTES = 3000,
    LARGE_BYTES = (1 << 20) + 5000, /* more than one request */
    LARGE_EVERY = 20,
};

static void extend(const char *way, int fd, long steps)
{
    static char data[LARGE_BYTES];

    memset(data, 'x', sizeof(data));
    for (long step = 1; step <= steps; step++) {
        const bool is_large = strcmp(way, "large") == 0 && step % LARGE_EVERY == 0;
        const ssize_t bytes = is_large ? LARGE_BYTES : SMALL_BYTES;
        if (strcmp(way, "truncate") == 0 ? ftruncate(fd, step * SMALL_BYTES) < 0
                                         : write(fd, data, (size_t)bytes) != bytes)
            err(1, "cannot extend the file");
        usleep(100);
    }
}

int main(int argc, char **argv)
{
    if (argc != 5)
        errx(2, "usage: growing-mapping WAY WRITER'S_PATH READER'S_PATH STEPS");
    const char expected = strcmp(argv[1], "truncate") == 0 ? 0 : 'x';
    const int flags = strcmp(argv[1], "append") == 0 ? O_WRONLY | O_APPEND : O_RDWR;
    const int writer = open(argv[2], flags | O_CREAT | O_EXCL, 0600);
    const int reader = open(argv[3], O_RDONLY);
    const volatile char *mapping = mmap(NULL, (size_t)1 << 30, PROT_READ, MAP_SHARED, reader, 0);
    int status = 0;

    if (writer < 0 || mapping == MAP_FAILED)
        err(1, "cannot open or map the file");
    const pid_t child = fork();
    if (child < 0)
        err(1, "fork");
    if (child == 0) {
        extend(argv[1], writer, strtol(argv[4], NULL, 10));
        return 0;
    }
    while (waitpid(child, &status, WNOHANG) == 0) {
        struct stat st;
        if (fstat(reader, &st) < 0)
            err(1, "fstat");
        if (st.st_size > 0 && mapping[st.st_size - 1] != expected)
            errx(1, "byte %lld is wrong", (long long)st.st_size - 1);
    }
    return status != 0;
}
