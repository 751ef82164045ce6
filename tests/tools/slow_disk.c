/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The file behind a loop device with latency: each read, write and flush takes a fixed time, and
 * up to THREADS of them overlap. It speaks FUSE itself, so that it adds few microseconds.
 *
 * With a rate, requests first take turns at one head, in the order of their arrival. A flush costs
 * a seek, and so does a request that is more than NEAR_BYTES from the end of the previous one.
 *
 *     slow-disk DIRECTORY IMAGE CONTROL-FILE
 *
 * Every name in DIRECTORY is the image. CONTROL-FILE holds a struct control, which may change at
 * any time. The program prints a line once it serves, and ends with its mount. */
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum {
    THREADS = 64,
    PAYLOAD_BYTES = 1 << 20,
    REQUEST_BYTES = PAYLOAD_BYTES + 4096,
    NEAR_BYTES = 4 << 20, /* a drive sorts neighbours that arrive out of order */
    IMAGE_NODE = 2,
    VALID_S = 86400,
    NS_PER_S = 1000000000,
};

static int device, image;
static struct control {
    _Atomic uint64_t delay_ns;
    _Atomic uint64_t reading, reading_peak; /* reads at once */
    _Atomic uint64_t flushes;
    _Atomic uint64_t bytes_per_s, seek_ns; /* a rate of 0: there is no head */
} * control;

static struct {
    pthread_mutex_t mutex;
    uint64_t offset, free_ns;
} head = { .mutex = PTHREAD_MUTEX_INITIALIZER };

static void reply(const struct fuse_in_header *in, ssize_t result, void *body)
{
    const size_t bytes = result < 0 ? 0 : (size_t)result;
    struct fuse_out_header out = {
        .len = (uint32_t)(sizeof(out) + bytes),
        .error = result < 0 ? (int)result : 0,
        .unique = in->unique,
    };

    if (writev(device, (struct iovec[]){ { &out, sizeof(out) }, { body, bytes } }, 2) < 0)
        warn("cannot reply");
}

static struct fuse_attr attributes_of(uint64_t node)
{
    struct stat status = { 0 };

    fstat(image, &status);
    return (struct fuse_attr){ .ino = node,
                               .size = (uint64_t)status.st_size,
                               .mode = node == IMAGE_NODE ? S_IFREG | 0600 : S_IFDIR | 0700,
                               .nlink = 1 };
}

/* Returns when the head will have served the request. */
static uint64_t head_reserve(const struct fuse_in_header *in, uint64_t now_ns)
{
    const struct fuse_read_in *range = (const void *)(in + 1); /* a WRITE begins alike */
    const uint64_t bytes_per_s = control->bytes_per_s;
    uint64_t cost_ns = control->seek_ns;

    if (!bytes_per_s)
        return now_ns;
    pthread_mutex_lock(&head.mutex);
    if (in->opcode != FUSE_FSYNC) {
        if (llabs((long long)(range->offset - head.offset)) <= NEAR_BYTES)
            cost_ns = 0;
        cost_ns += (uint64_t)range->size * NS_PER_S / bytes_per_s;
        head.offset = range->offset + range->size;
    }
    const uint64_t end_ns = (head.free_ns > now_ns ? head.free_ns : now_ns) + cost_ns;
    head.free_ns = end_ns;
    pthread_mutex_unlock(&head.mutex);
    return end_ns;
}

/* The time of the transfer itself counts towards the delay. */
static void transfer(const struct fuse_in_header *in, char *data)
{
    const struct fuse_read_in *reading = (const void *)(in + 1);
    const struct fuse_write_in *writing = (const void *)(in + 1);
    struct timespec due;
    ssize_t result = 0;

    clock_gettime(CLOCK_MONOTONIC, &due);
    const uint64_t ns = head_reserve(in, (uint64_t)due.tv_sec * NS_PER_S + (uint64_t)due.tv_nsec) +
                        control->delay_ns;
    control->reading += in->opcode == FUSE_READ;
    const uint64_t depth = control->reading;
    if (depth > control->reading_peak)
        control->reading_peak = depth;
    control->flushes += in->opcode == FUSE_FSYNC;
    due = (struct timespec){ (time_t)(ns / NS_PER_S), (long)(ns % NS_PER_S) };
    if (in->opcode == FUSE_READ)
        result = pread(image, data, reading->size, (off_t)reading->offset);
    if (in->opcode == FUSE_WRITE)
        result = pwrite(image, writing + 1, writing->size, (off_t)writing->offset);
    if (result < 0)
        result = -errno;
    clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &due, NULL);
    control->reading -= in->opcode == FUSE_READ;
    struct fuse_write_out written = { .size = (uint32_t)result };
    if (in->opcode == FUSE_WRITE && result >= 0)
        reply(in, sizeof(written), &written);
    else
        reply(in, result, data);
}

static void answer(const struct fuse_in_header *in, char *data)
{
    struct fuse_init_out init = { .major = FUSE_KERNEL_VERSION,
                                  .minor = FUSE_KERNEL_MINOR_VERSION,
                                  .flags = FUSE_ASYNC_DIO | FUSE_MAX_PAGES,
                                  .max_background = 4 * THREADS,
                                  .max_write = PAYLOAD_BYTES,
                                  .max_pages = PAYLOAD_BYTES / 4096 };

    switch (in->opcode) {
    case FUSE_READ:
    case FUSE_WRITE:
    case FUSE_FSYNC:
        return transfer(in, data);
    case FUSE_INIT:
        return reply(in, sizeof(init), &init);
    case FUSE_LOOKUP:
        return reply(in, sizeof(struct fuse_entry_out),
                     &(struct fuse_entry_out){ .nodeid = IMAGE_NODE,
                                               .entry_valid = VALID_S,
                                               .attr_valid = VALID_S,
                                               .attr = attributes_of(IMAGE_NODE) });
    case FUSE_GETATTR:
        return reply(in, sizeof(struct fuse_attr_out),
                     &(struct fuse_attr_out){ .attr_valid = VALID_S,
                                              .attr = attributes_of(in->nodeid) });
    case FUSE_OPEN:
        return reply(in, sizeof(struct fuse_open_out),
                     &(struct fuse_open_out){ .open_flags = FOPEN_DIRECT_IO });
    case FUSE_FORGET:
    case FUSE_BATCH_FORGET:
    case FUSE_INTERRUPT:
        return;
    default:
        return reply(in, -ENOSYS, NULL);
    }
}

static void *serve(void *unused)
{
    struct fuse_in_header *in = malloc(REQUEST_BYTES);
    char *data = malloc(PAYLOAD_BYTES);

    (void)unused;
    if (!in || !data)
        err(1, "cannot start");
    while (read(device, in, REQUEST_BYTES) > 0)
        answer(in, data);
    _exit(0);
}

int main(int argc, char **argv)
{
    char options[128];
    pthread_t thread;

    if (argc != 4)
        errx(2, "usage: slow-disk DIRECTORY IMAGE CONTROL-FILE");
    device = open("/dev/fuse", O_RDWR);
    image = open(argv[2], O_RDWR);
    control = mmap(NULL, sizeof(*control), PROT_READ | PROT_WRITE, MAP_SHARED,
                   open(argv[3], O_RDWR), 0);
    snprintf(options, sizeof(options), "fd=%d,rootmode=40000,user_id=0,group_id=0", device);
    if (image < 0 || control == MAP_FAILED || mount("slow", argv[1], "fuse", 0, options) < 0)
        err(1, "cannot mount %s", argv[1]);
    prctl(PR_SET_TIMERSLACK, 1);
    for (unsigned i = 1; i < THREADS; i++)
        if (pthread_create(&thread, NULL, serve, NULL) != 0)
            errx(1, "cannot start a thread");
    puts("ready");
    fflush(stdout);
    serve(NULL);
}
