/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "survey.h"

#include <fcntl.h>
#include <xxhash.h>

#include "clients.h"
#include "servers.h"

struct graph *survey_graph(bool is_settled)
{
    static struct client_host own = {
        .program = { .host = MANAGER,
                     .kind = "glusterfind",
                     .volfile_id = VOLUME,
                     .config = &pool_config },
    };

    if (!program_exists(&own.program)) {
        program_find_bricks(&own.program);
        program_start(&own.program);
        sleep_ms(100);
    }
    program_notify(&own.program);
    if (is_settled) {
        sleep_ms(5000);
        client_await_bricks(&own);
    }
    return program_await(&own.program);
}

struct listing {
    struct map *entries;
    gfid_t dir;
};

static int entry_add(void *arg, const char *name, const struct iatt *stat)
{
    struct listing *listing = arg;
    const struct tree_entry entry = tree_entry_of(&listing->dir, name);
    struct surveyed *row = map_put(listing->entries, &entry, tree_entry_bytes(&entry));

    row->stat = *stat;
    return 0;
}

static int file_digest(struct graph *graph, struct surveyed *row)
{
    static char data[BUF_BYTES_MAX];
    const gfid_t gfid = row->stat.gfid;
    int ret = tree_stat(graph, &gfid, &row->stat);
    AUTO(inode) inode = inode_get(graph->inodes, &gfid);
    AUTO(fd) fd = fd_anonymous(inode);

    for (uint64_t offset = 0; ret >= 0 && offset < row->stat.size; offset += sizeof(data)) {
        const struct readv_args in = { .fd = fd, .offset = offset, .size = sizeof(data) };
        struct readv_reply out = { 0 };
        ret = tree_call(graph, FOP_READV, &in, &out);
        payload_copy_out(&out.payload, data);
        row->digest = XXH3_64bits_withSeed(data, out.payload.bytes, row->digest);
        readv_reply_fini(&out);
    }
    return MIN(ret, 0);
}

static int survey_try(struct graph *graph, struct map *ret_entries)
{
    struct listing listing = { ret_entries, gfid_root };
    struct surveyed *row;

    *ret_entries = map_of(sizeof(struct surveyed));
    int ret = tree_list(graph, &gfid_root, entry_add, &listing);
    map_each(ret_entries, row) {
        listing.dir = row->stat.gfid;
        if (ret == 0)
            ret = S_ISDIR(row->stat.mode) ? tree_list(graph, &listing.dir, entry_add, &listing)
                                          : file_digest(graph, row);
    }
    return ret;
}

/* An idle client learns only from a request that a connection is dead. */
int survey_take(struct graph *graph, struct map *ret_entries)
{
    int ret = survey_try(graph, ret_entries);

    if (ret != -ENOTCONN)
        return ret;
    map_clear(ret_entries, NULL);
    sleep_ms(5000);
    return survey_try(graph, ret_entries);
}
