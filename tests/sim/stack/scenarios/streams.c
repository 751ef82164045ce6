/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "streams.h"

#include "../compare.h"
#include "core/guards.h"
#include "graph/dump.h"

static uint64_t earlier_guards[GUARD_COUNT]; /* from the start of the bricks */

void links_limit(unsigned kbit_per_s)
{
    for (unsigned guard = 0; guard < GUARD_COUNT; guard++)
        earlier_guards[guard] = guards_total(guard);
    for (unsigned host = FIRST_SERVER; host < HOSTS; host++)
        sim_set_rate(host, kbit_per_s);
}

uint64_t host_received(unsigned host)
{
    uint64_t bytes = 0;

    for (unsigned other = 0; other < HOSTS; other++)
        bytes += sim_sent_bytes(other, host);
    return bytes;
}

uint64_t host_sent(unsigned host)
{
    uint64_t bytes = 0;

    for (unsigned other = 0; other < HOSTS; other++)
        bytes += sim_sent_bytes(host, other);
    return bytes;
}

uint64_t dumped(const struct program *program, const char *key)
{
    const struct graph *graph = program_graph(program);
    AUTO_FREE char *text = NULL;
    size_t bytes = 0;
    struct dump dump = { .out = open_memstream(&text, &bytes) };
    uint64_t sum = 0;

    for (uint32_t i = 0; i < graph->count; i++)
        if (graph->xlators[i]->type->dump)
            graph->xlators[i]->type->dump(graph->xlators[i], &dump);
    fclose(dump.out);
    demand(strstr(text, key), key);
    for (const char *at = text; (at = strstr(at, key)); at++)
        sum += strtoull(at + strlen(key) + 1, NULL, 10);
    return sum;
}

uint64_t dumped_by_bricks(const char *key)
{
    uint64_t sum = 0;

    for (unsigned brick = 0; brick < pool_volume()->brick_count; brick++)
        sum += dumped(server_brick(admin_server(brick)), key);
    return sum;
}

/* Each word of a file holds its offset and the version. */
int range_write(struct file *file, uint64_t offset, uint32_t bytes, uint8_t version)
{
    struct writev_args in = { .fd = file->fd, .offset = offset };
    AUTO_FREE uint64_t *words = malloc(bytes);

    assert(words);
    for (uint64_t i = 0; i < bytes / 8; i++)
        words[i] = (offset + 8 * i) << 8 | version;
    payload_add_borrowed(&in.payload, words, bytes);
    return app_run(file->app, FOP_WRITEV, &in);
}

int range_read(struct file *file, uint64_t offset, uint32_t bytes)
{
    const struct readv_args in = { .fd = file->fd, .offset = offset, .size = bytes };
    AUTO_FREE uint64_t *words = malloc(bytes);
    union fop_reply out;

    assert(words);
    demand(must(app_call(file->app, FOP_READV, &in, &out), "read") == (int)bytes, "a whole read");
    payload_copy_out(&out.readv.payload, words);
    readv_reply_fini(&out.readv);
    const uint8_t version = (uint8_t)words[0];
    for (uint64_t i = 0; i < bytes / 8; i++)
        if (words[i] != ((offset + 8 * i) << 8 | version))
            wrong("data is wrong at %llu", offset + 8ULL * i);
    return version;
}

struct stream stream_new(unsigned name, uint64_t file_bytes)
{
    struct stream stream = { .file = file_create(&first, ROOT, name),
                             .request_bytes = MIB,
                             .depth = 4,
                             .file_bytes = file_bytes };

    demand(stream.file, "create");
    stream_run(&stream, FOP_WRITEV, file_bytes);
    return stream;
}

static void stream_work(void *arg)
{
    struct stream *stream = arg;
    const uint32_t bytes = stream->request_bytes;

    while (stream->begun_bytes < stream->total_bytes) {
        const uint64_t offset = stream->begun_bytes % stream->file_bytes;
        stream->begun_bytes += bytes;
        if (stream->op == FOP_WRITEV)
            must(range_write(stream->file, offset, bytes, stream->version), "write");
        else if (range_read(stream->file, offset, bytes) != stream->version)
            wrong("data is stale at %llu", (unsigned long long)offset);
        stream->done_bytes += bytes;
    }
    stream->running--;
}

void stream_start(struct stream *stream, enum fop op, uint64_t total_bytes)
{
    stream->op = op;
    stream->total_bytes = total_bytes;
    stream->begun_bytes = stream->done_bytes = 0;
    for (stream->running = 0; stream->running < stream->depth; stream->running++)
        run_later(0, stream_work, stream);
}

static void stream_await(struct stream *stream)
{
    while (stream->running)
        sleep_ms(1);
    if (stream->op == FOP_WRITEV)
        must(file_sync(stream->file), "sync");
}

void stream_stop(struct stream *stream)
{
    stream->total_bytes = 0;
    stream_await(stream);
}

uint64_t stream_run(struct stream *stream, enum fop op, uint64_t total_bytes)
{
    const uint64_t began_ns = env_now_ns();

    stream_start(stream, op, total_bytes);
    stream_await(stream);
    return total_bytes * 8 * NS_PER_MS / LINK_KBIT * 100 / (env_now_ns() - began_ns);
}

void at_least(uint64_t count, uint64_t limit, const char *what)
{
    tell("COUNT: %llu %s", (unsigned long long)count, what);
    if (count < limit)
        wrong("too little: %llu %s, not at least %llu", (unsigned long long)count, what,
              (unsigned long long)limit);
}

void expect_undisturbed(void)
{
    sleep_ms(7000);
    for (unsigned guard = 0; guard < GUARD_COUNT; guard++)
        if (guards_total(guard) > earlier_guards[guard])
            wrong("the guard %s has fired", guards_name(guard));
    at_most(dumped_by_bricks("bulk-memory"), 0, "bytes that bricks hold");
    replicas_compare();
}
