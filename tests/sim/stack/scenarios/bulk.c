/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "bulk.h"

#include <endian.h>
#include <fcntl.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "../compare.h"
#include "rpc/command.h"

enum {
    PATH_BYTES = 512,
    CHUNK_BYTES = 128 * 1024,
};

unsigned bulk_directory = ROOT;

unsigned scaled(unsigned size)
{
    return world_seed % 2 ? size : 10 * size;
}

void set_option(const char *key, const char *value)
{
    json_auto_t *reply = pool_command(
        json_pack("{s:s, s:[[s, s]]}", "command", "volume-set", "pairs", key, value));

    demand(command_number(reply, "ret", -1) == 0, key);
}

json_t *heal_rows(const char *verb, const char *view)
{
    json_auto_t *reply = pool_command(
        json_pack("{s:s, s:[s, s, s]}", "command", "volume-heal", "words", VOLUME, verb, view));

    demand(command_number(reply, "ret", -1) == 0, verb);
    return json_incref(json_object_get(reply, "bricks"));
}

void switch_heal(bool is_on)
{
    json_decref(heal_rows(is_on ? "enable" : "disable", ""));
    sleep_ms(1000);
}

void begin_unhealed(struct shape shape)
{
    client_count = 1;
    begin_without_heal(shape);
    server_boot(HEALER);
    sleep_ms(3000);
    switch_heal(false);
}

static void file_fill(struct fd *fd, unsigned number, uint64_t bytes)
{
    static char chunk[CHUNK_BYTES];

    for (uint64_t offset = 0; offset < bytes; offset += sizeof(chunk)) {
        struct writev_args args = { .fd = fd, .offset = offset };
        memset(chunk, (int)(1 + (number + offset / sizeof(chunk)) % 255), sizeof(chunk));
        payload_add_borrowed(&args.payload, chunk, (uint32_t)MIN(bytes - offset, sizeof(chunk)));
        must(app_run(&first, FOP_WRITEV, &args), "write");
    }
    must(app_run(&first, FOP_FLUSH, &(struct flush_args){ .fd = fd }), "flush");
}

void bulk_create(unsigned from, unsigned count, uint64_t bytes)
{
    for (unsigned number = from; number < from + count; number++) {
        AUTO(dict) xdata = dict_new();
        char name[32];
        gfid_t gfid;
        const struct create_args args = { .parent = app_inode(&first, bulk_directory),
                                          .name = name,
                                          .fd = fd_new(NULL, O_RDWR, first.call.pid),
                                          .flags = O_RDWR | O_CREAT | O_EXCL,
                                          .mode = S_IFREG | 0644,
                                          .xdata = xdata };

        snprintf(name, sizeof(name), "bulk%u", number);
        gfid_generate(&gfid);
        must(dict_set_gfid(xdata, "gfid-req", &gfid), "request a gfid");
        must(app_run(&first, FOP_CREATE, &args), "create");
        file_fill(args.fd, number, bytes);
        app_release(&first, args.fd, first.client->mount);
        if (number % 64 == 63) /* so that bursts end: the simulator has few descriptors */
            sleep_ms(2000);
    }
}

static void planted(long ret, const char *path)
{
    if (ret < 0 && errno != EEXIST)
        wrong("cannot plant %s: %s", path, strerror(errno));
}

static void file_make(const char *path)
{
    const int fd = open(path, O_CREAT | O_WRONLY, 0644);

    planted(fd < 0 ? fd : write(fd, "x", 1), path);
    close(fd);
}

void bulk_plant(unsigned brick, unsigned from, unsigned count, int blamed)
{
    const uint32_t counters[] = { htobe32(1), 0, 0 };
    const char *disk = disk_path(admin_server(brick));
    char base[PATH_BYTES], file[PATH_BYTES], other[PATH_BYTES], key[64], text[UUID_TEXT_SIZE];

    snprintf(base, sizeof(base), "%s/.glusterfs/indices/xattrop/xattrop-%s", disk,
             gfid_format(&gfid_root, text));
    file_make(base);
    snprintf(other, sizeof(other), "%s/.glusterfs/00/00", disk);
    planted(mkdir(other, 0700), other);
    snprintf(key, sizeof(key), "trusted.afr." VOLUME "-client-%d", blamed);
    for (uint32_t number = from; number < from + count; number++) {
        gfid_t gfid = { .bytes[2] = 0xb0 };
        memcpy(&gfid.bytes[4], &number, sizeof(number));
        snprintf(file, sizeof(file), "%s/bulk%u", disk, number);
        file_make(file);
        planted(setxattr(file, "trusted.gfid", &gfid, sizeof(gfid), 0), file);
        snprintf(other, sizeof(other), "%s/.glusterfs/00/00/%s", disk, gfid_format(&gfid, text));
        planted(link(file, other), other);
        if (blamed < 0)
            continue;
        planted(setxattr(file, key, counters, sizeof(counters), 0), file);
        snprintf(other, sizeof(other), "%s/.glusterfs/indices/xattrop/%s", disk, text);
        planted(link(base, other), other);
    }
}

void bulk_verify(void)
{
    switch_heal(true);
    run_settle();
    replicas_compare();
}

void counting_begin(void)
{
    memset(served, 0, sizeof(served));
    longest_answer_ns = 0;
}

void at_most(uint64_t count, uint64_t limit, const char *what)
{
    tell("COUNT: %llu %s", (unsigned long long)count, what);
    if (count > limit)
        wrong("too costly: %llu %s, not at most %llu", (unsigned long long)count, what,
              (unsigned long long)limit);
}
