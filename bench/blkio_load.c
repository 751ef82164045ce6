/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Random I/O through libblkio; prints requests per second. vhost_user_blk.py builds it.
 *
 *     blkio_load DRIVER PATH read|write BYTES DEPTH SECONDS */
#if __has_include(<blkio.h>) /* the linters run without it */
#include <blkio.h>
#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum {
    DEPTH_MAX = 64
};

struct load {
    struct blkioq *queue;
    char *buffers;
    uint64_t bytes, capacity;
    int depth;
    bool is_write;
};

static int must(int ret)
{
    if (ret < 0)
        errx(1, "%s", blkio_get_error_msg());
    return ret;
}

static double now_s(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void submit(const struct load *load, void *buffer)
{
    const uint64_t offset = (uint64_t)random() % (load->capacity / load->bytes) * load->bytes;

    if (load->is_write)
        blkioq_write(load->queue, offset, buffer, load->bytes, buffer, 0);
    else
        blkioq_read(load->queue, offset, buffer, load->bytes, buffer, 0);
}

static double run(const struct load *load, double seconds)
{
    struct blkio_completion done[DEPTH_MAX];
    const double start_s = now_s();
    double total = 0;

    for (int i = 0; i < load->depth; i++)
        submit(load, load->buffers + i * load->bytes);
    for (int in_flight = load->depth; in_flight > 0;) {
        const int count = must(blkioq_do_io(load->queue, done, 1, DEPTH_MAX, NULL));
        const bool is_over = now_s() > start_s + seconds;
        for (int i = 0; i < count; i++) {
            if (done[i].ret < 0)
                errx(1, "a request failed: %s", strerror(-done[i].ret));
            if (!is_over)
                submit(load, done[i].user_data);
        }
        in_flight -= is_over ? count : 0;
        total += count;
    }
    return total / (now_s() - start_s);
}

int main(int argc, char **argv)
{
    struct blkio_mem_region region;
    struct blkio *blkio;

    if (argc != 7)
        errx(2, "usage: DRIVER PATH read|write BYTES DEPTH SECONDS");
    const double seconds = strtod(argv[6], NULL);
    struct load load = { .is_write = strcmp(argv[3], "write") == 0,
                         .bytes = strtoul(argv[4], NULL, 10),
                         .depth = (int)strtol(argv[5], NULL, 10) };
    must(blkio_create(argv[1], &blkio));
    must(blkio_set_str(blkio, "path", argv[2]));
    if (strcmp(argv[1], "io_uring") == 0)
        must(blkio_set_bool(blkio, "direct", true));
    must(blkio_connect(blkio));
    must(blkio_get_uint64(blkio, "capacity", &load.capacity));
    must(blkio_start(blkio));
    must(blkio_alloc_mem_region(blkio, &region, load.bytes * load.depth));
    must(blkio_map_mem_region(blkio, &region));
    load.queue = blkio_get_queue(blkio, 0);
    load.buffers = memset(region.addr, 'x', region.len);
    run(&load, 0);           /* waits for the lock */
    run(&load, seconds / 4); /* obtains leases */
    printf("%f\n", run(&load, seconds));
    if (load.is_write) { /* so that the next run does not pay for this one */
        blkioq_flush(load.queue, NULL, 0);
        must(blkioq_do_io(load.queue, &(struct blkio_completion){ 0 }, 1, 1, NULL));
    }
    blkio_destroy(&blkio);
    return 0;
}
#endif
