/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "image.h"

#include <fcntl.h>
#include <stdlib.h>

#include "../compare.h"
#include "fop/standing.h"

enum {
    BYTES_MAX = 32 * MIB,
    CHUNK = 128 * 1024,
    UNKNOWN_MAX = 8,
};

struct heal_cost heal_cost;
request_fn *image_hook;
struct file *image;
uint64_t image_size;

static uint8_t contents[BYTES_MAX]; /* zeros beyond the end */
static uint64_t unknown_pages[UNKNOWN_MAX];
static unsigned unknown_count, generation;

static int request_count(struct xlator *xl, struct call *call, enum fop op, const void *args,
                         void *reply)
{
    const union fop_args *in = args;
    const struct inode *inode = fop_subject(op, args);

    if (call->pid == PID_SELF_HEAL && image) {
        heal_cost.requests += inode && gfid_equal(&inode->gfid, &objects[image->object].gfid);
        heal_cost.data_requests += op == FOP_READV || op == FOP_WRITEV || op == FOP_RCHECKSUM ||
                                   op == FOP_SEEK || op == FOP_DISCARD;
        heal_cost.bytes_written += op == FOP_WRITEV ? in->writev.payload.bytes : 0;
        heal_cost.bytes_read += op == FOP_READV       ? in->readv.size
                                : op == FOP_RCHECKSUM ? in->rchecksum.size
                                                      : 0;
    }
    return (image_hook ?: request_serve)(xl, call, op, args, reply);
}

bool image_is_dispersed(void)
{
    return pool_volume()->disperse > 0;
}

void image_rest(void)
{
    sleep_ms(3000);
}

void image_reopen(void)
{
    image = open_file(&second, image->object);
}

void image_begin(struct shape shape, uint64_t size)
{
    plugins_enable("write-through");
    begin_without_heal(shape);
    request_hook = request_count;
    image = open_file(&first, make_file(ROOT, NAME_A, 0));
    for (uint64_t offset = 0; offset < size; offset += CHUNK)
        image_write(offset, CHUNK);
    image_sync();
    image_rest();
    for (unsigned brick = 0; brick < pool_volume()->brick_count; brick++)
        sim_disk_sync(admin_server(brick));
}

/* --- changes ---------------------------------------------------------------------------------- */

static int bytes_write(struct file *file, uint64_t offset, uint32_t bytes)
{
    struct writev_args args = { .fd = file->fd, .offset = offset };

    assert(offset + bytes <= BYTES_MAX);
    memset(contents + offset, (int)(1 + generation++ % 255), bytes);
    memcpy(contents + offset, &generation, MIN(bytes, sizeof(generation)));
    image_size = MAX(image_size, offset + bytes);
    payload_add_borrowed(&args.payload, contents + offset, bytes);
    return app_run(file->app, FOP_WRITEV, &args);
}

void image_write(uint64_t offset, uint32_t bytes)
{
    must(bytes_write(image, offset, bytes), "write");
}

static void unknown_write(void *page)
{
    (void)bytes_write(image, *(const uint64_t *)page * PAGE, PAGE);
}

void image_try_write(uint64_t offset)
{
    assert(offset % PAGE == 0 && offset < image_size && unknown_count < UNKNOWN_MAX);
    unknown_pages[unknown_count] = offset / PAGE;
    run_later(0, unknown_write, &unknown_pages[unknown_count++]);
}

void image_sync(void)
{
    must(app_run(image->app, FOP_FSYNC, &(struct fsync_args){ .fd = image->fd }), "sync");
}

void image_truncate(uint64_t size)
{
    const struct ftruncate_args args = { .fd = image->fd, .offset = size };

    must(app_run(image->app, FOP_FTRUNCATE, &args), "truncate");
    if (size < image_size)
        memset(contents + size, 0, image_size - size);
    image_size = size;
}

void image_change_space(enum fop op, uint64_t offset, uint64_t bytes)
{
    union fop_args in;

    if (op == FOP_DISCARD)
        in.discard = (struct discard_args){ .fd = image->fd, .offset = offset, .size = bytes };
    else if (op == FOP_ZEROFILL)
        in.zerofill = (struct zerofill_args){ .fd = image->fd, .offset = offset, .size = bytes };
    else
        in.fallocate = (struct fallocate_args){ .fd = image->fd, .offset = offset, .size = bytes };
    const int ret = app_run(image->app, op, &in);
    if (ret == -EOPNOTSUPP && op == FOP_ZEROFILL) /* tmpfs */
        return;
    must(ret, fop_info[op].title);
    if (op != FOP_FALLOCATE)
        memset(contents + offset, 0, bytes);
    if (op != FOP_DISCARD)
        image_size = MAX(image_size, offset + bytes);
}

void image_copy(uint64_t from, uint64_t to, uint32_t bytes)
{
    const struct copy_file_range_args args = {
        .in = image->fd, .out = image->fd, .in_offset = from, .out_offset = to, .size = bytes
    };
    union fop_reply reply;
    const int copied = app_call(image->app, FOP_COPY_FILE_RANGE, &args, &reply);

    fop_reply_fini(FOP_COPY_FILE_RANGE, &reply);
    if (copied == -EOPNOTSUPP || copied == -EXDEV) /* applications then read and write */
        return;
    memmove(contents + to, contents + from, (size_t)must(copied, "copy a range"));
    image_size = MAX(image_size, to + (uint64_t)copied);
}

const char *image_disk_path(unsigned brick)
{
    static char path[600];

    snprintf(path, sizeof(path), "%s/%s", disk_path(admin_server(brick)), name_texts[NAME_A]);
    return path;
}

void image_spoil(unsigned brick)
{
    AUTO_FD fd = must(open(image_disk_path(brick), O_RDWR | O_CLOEXEC), "open a copy");
    const off_t offset = lseek(fd, 0, SEEK_END) - (off_t)5 * PAGE;
    uint8_t byte;

    assert(pread(fd, &byte, 1, offset) == 1);
    byte ^= 1;
    assert(pwrite(fd, &byte, 1, offset) == 1);
}

/* --- healing ---------------------------------------------------------------------------------- */

void image_heal_unchecked(void)
{
    image_rest();
    for (unsigned brick = 0; brick < pool_volume()->brick_count; brick++)
        server_boot(admin_server(brick));
    sleep_ms(5000);
    heal_cost = (struct heal_cost){ 0 };
    server_boot(HEALER);
    run_settle();
}

static void chunk_check(uint64_t offset)
{
    static uint8_t found[CHUNK];
    const struct readv_args args = { .fd = image->fd, .offset = offset, .size = CHUNK };
    union fop_reply reply;
    size_t bytes = 0;

    must(app_call(image->app, FOP_READV, &args, &reply), "read");
    for (uint32_t i = 0; i < reply.readv.payload.segs; i++) {
        const struct iovec *iov = &reply.readv.payload.iov[i];
        memcpy(found + bytes, iov->iov_base, iov->iov_len);
        bytes += iov->iov_len;
    }
    fop_reply_fini(FOP_READV, &reply);
    for (unsigned i = 0; i < unknown_count; i++)
        if (unknown_pages[i] * PAGE - offset < CHUNK)
            memcpy(contents + unknown_pages[i] * PAGE, found + unknown_pages[i] * PAGE - offset,
                   PAGE);
    if (bytes != MIN(image_size - offset, CHUNK) || memcmp(found, contents + offset, bytes) != 0)
        wrong("the file is wrong in the chunk at %llu", (unsigned long long)offset);
}

void image_check(void)
{
    for (uint64_t offset = 0; offset < image_size; offset += CHUNK)
        chunk_check(offset);
    unknown_count = 0;
}

void image_heal(void)
{
    image_heal_unchecked();
    replicas_compare();
    image_check();
}

unsigned image_heals(const char *reason)
{
    json_auto_t *request = json_pack("{s:s, s:s}", "command", "ask", "what", "heal-progress");
    json_auto_t *reply = NULL;
    json_int_t sum = 0;
    const char *id;
    json_t *brick;

    must(program_ask(servers_healer(), request, &reply), "ask the heal daemon");
    json_object_foreach(json_object_get(reply, "bricks"), id, brick)
    {
        const json_t *counts = json_object_get(json_object_get(brick, "scopes"), "data");
        AUTO_FREE char *text = json_dumps(counts, 0);
        tell("%s: %s", id, text);
        sum += json_integer_value(reason ? json_object_get(json_object_get(counts, "full"), reason)
                                         : json_object_get(counts, "partial"));
    }
    return (unsigned)sum;
}

void image_expect_partial(uint64_t bytes_max)
{
    image_heal();
    tell("the heal has made %u requests, %u for data, and read %llu bytes", heal_cost.requests,
         heal_cost.data_requests, (unsigned long long)heal_cost.bytes_read);
    if (image_heals(NULL) == 0 || heal_cost.bytes_read > bytes_max)
        wrong("%u partial heals have read %llu bytes, of at most %llu", image_heals(NULL),
              (unsigned long long)heal_cost.bytes_read, (unsigned long long)bytes_max);
    fault_crash(HEALER, false);
}

void image_expect_full(const char *reason)
{
    image_heal();
    if (image_heals(reason) == 0)
        wrong("no full heal has the reason %s", reason);
    fault_crash(HEALER, false);
}
