/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/statedump.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "core/buf.h"
#include "core/env.h"
#include "core/env_zero_copy.h"
#include "core/offload.h"
#include "core/paths.h"
#include "core/process.h"
#include "graph/dump.h"
#include "graph/graph.h"

struct job {
    const char *directory, *brick; /* borrowed */
    char *text;
    size_t bytes;
    time_t now;
    char path[4096];
    int ret;
};

static void dump_time(struct dump *dump, const char *what)
{
    struct timespec now = env_wallclock();
    struct tm tm;
    char date[32];

    gmtime_r(&now.tv_sec, &tm);
    strftime(date, sizeof(date), "%F %T", &tm);
    fprintf(dump->out, "%s: %s.%06ld +0000\n", what, date, now.tv_nsec / 1000);
}

static void dump_buffers(struct dump *dump)
{
    struct buf_stats stats;

    buf_get_stats(&stats);
    dump_section(dump, "iobuf.global");
    dump_value(dump, "iobuf_pool", "see [buffers]");
    dump_section(dump, "buffers");
    dump_value(dump, "arena_bytes", "%llu", (unsigned long long)stats.arena_bytes);
    dump_value(dump, "used_bytes", "%llu", (unsigned long long)stats.used_bytes);
    dump_value(dump, "limit_bytes", "%llu", (unsigned long long)stats.limit_bytes);
    dump_value(dump, "waits", "%llu", (unsigned long long)stats.waits);
}

static void dump_calls(struct dump *dump)
{
    dump_section(dump, "global.callpool");
    dump_value(dump, "global.callpool.fibers", "%llu", (unsigned long long)fiber_count());
    dump_section(dump, "lanes");
    dump_value(dump, "count", "%u", lanes_count());
    dump_value(dump, "env", "%s", env_name());
    dump_section(dump, "offload");
    for (enum offload_kind kind = 0; kind < OFFLOAD_KINDS; kind++)
        dump_value(dump, offload_kind_name(kind), "%llu",
                   (unsigned long long)offload_job_count(kind));
    dump_value(dump, "requests", "%llu", (unsigned long long)offload_request_count());
    const struct env_zero_copy_stats zero_copy = env_zero_copy_stats();
    dump_section(dump, "zero-copy");
    dump_value(dump, "sends", "%llu", (unsigned long long)zero_copy.sends);
    dump_value(dump, "copied-sends", "%llu", (unsigned long long)zero_copy.copied_sends);
    dump_value(dump, "held-bytes", "%llu", (unsigned long long)zero_copy.held_bytes);
    dump_section(dump, "fibers");
    dump_value(dump, "count", "%llu", (unsigned long long)fiber_count());
}

/* That clients have of this process's files. */
static void dump_leases(struct dump *dump, const struct graph *graph)
{
    json_t *answer = json_object();
    int ret = graph_ask(graph, "leases", NULL, answer);

    dump_section(dump, "leases");
    dump_value(dump, "count", "%lld",
               ret < 0 ? 0 : (long long)json_integer_value(json_object_get(answer, "leases")));
    json_decref(answer);
}

/* Of each client, and of all. */
static void dump_fds(struct dump *dump, const struct graph *graph)
{
    json_t *answer = json_object(), *client;
    int ret = graph_ask(graph, "fd", NULL, answer);
    json_int_t all = 0;
    size_t i;

    json_array_foreach(json_object_get(answer, "fd"), i, client) {
        json_int_t count = json_integer_value(json_object_get(client, "refs"));
        dump_section(dump, "conn.%zu.fdtable", i);
        dump_value(dump, "client", "%s", json_string_value(json_object_get(client, "name")));
        dump_value(dump, "fd-count", "%lld", (long long)count);
        all += count;
    }
    if (ret == 0) {
        dump_section(dump, "fdtables");
        dump_value(dump, "active-fd-count", "%lld", (long long)all);
    }
    json_decref(answer);
}

static void dump_parts(struct dump *dump, const struct graph *graph, unsigned parts)
{
    if (parts & STATEDUMP_MEM) {
        dump_memory(dump);
        dump_section(dump, "mempool");
        dump_value(dump, "pools", "0");
    }
    if (parts & STATEDUMP_CALLPOOL) {
        dump_calls(dump);
        dump_leases(dump, graph);
    }
    if (parts & STATEDUMP_IOBUF)
        dump_buffers(dump);
    if (parts & STATEDUMP_INODE) {
        dump_section(dump, "active graph - %d", graph->id);
        dump_value(dump, "inodes", "%llu", (unsigned long long)inode_table_count(graph->inodes));
    }
    if (parts & STATEDUMP_FD)
        dump_fds(dump, graph);
    if (parts & STATEDUMP_PRIV)
        graph_dump(graph, dump);
}

int statedump_part(const char *word, unsigned *parts)
{
    static const struct {
        const char *word;
        unsigned parts;
    } words[] = {
        { "all", STATEDUMP_ALL },   { "mem", STATEDUMP_MEM },   { "iobuf", STATEDUMP_IOBUF },
        { "priv", STATEDUMP_PRIV }, { "fd", STATEDUMP_FD },     { "callpool", STATEDUMP_CALLPOOL },
        { "history", 0 },           { "inode", STATEDUMP_INODE },
    };

    for (size_t i = 0; i < ARRAY_SIZE(words); i++)
        if (strcmp(words[i].word, word) == 0) {
            *parts |= words[i].parts;
            return 0;
        }
    return -EINVAL;
}

static const char *directory_of(const struct graph *graph)
{
    for (uint32_t i = 0; i < graph->count; i++) {
        const char *path = option_set_get(&graph->xlators[i]->options, "statedump-path");
        if (path)
            return path;
    }
    return STATEDUMP_DIR;
}

static void job_run(void *arg)
{
    struct job *job = arg;
    char name[2048];

    snprintf(name, sizeof(name), "%.2000s",
             job->brick ? job->brick + (job->brick[0] == '/') : "glusterdump");
    for (char *c = name; *c; c++)
        if (*c == '/')
            *c = '-';
    snprintf(job->path, sizeof(job->path), "%.1900s/%.2000s.%d.dump.%lld", job->directory, name,
             (int)getpid(), (long long)job->now);
    job->ret = process_text_write(job->path, job->text, job->bytes); /* it names files */
}

int statedump_write(const struct graph *graph, const char *directory, const char *brick,
                    unsigned parts, char **ret_path)
{
    struct job *job = calloc(1, sizeof(*job)); /* too large for a fiber's stack */
    struct dump dump = { 0 };

    if (!job)
        return -ENOMEM;
    directory = directory ? directory : directory_of(graph);
    job->directory = directory;
    job->brick = brick;
    job->now = env_wallclock().tv_sec;
    dump.out = open_memstream(&job->text, &job->bytes);
    if (dump.out) {
        dump_time(&dump, "DUMP-START-TIME");
        dump_parts(&dump, graph, parts);
        fputc('\n', dump.out);
        dump_time(&dump, "DUMP-END-TIME");
    }
    if (!dump.out || fclose(dump.out) != 0)
        job->ret = -ENOMEM;
    else
        hop(pool_default(), job_run, job);
    if (job->ret < 0)
        log_error("glusterfsd", job->ret, "cannot write a statedump in %s", directory);
    else
        log_info("glusterfsd", 0, "statedump written to %s", job->path);
    int ret = job->ret;
    if (ret == 0 && ret_path && !(*ret_path = strdup(job->path)))
        ret = -ENOMEM;
    free(job->text);
    free(job);
    return ret;
}
