/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "bitrot.h"

#include <glob.h>
#include <sys/xattr.h>

#include "compare.h"
#include "fop/checksum.h"
#include "mgmt/config/records/bitrot.h"
#include "rpc/json_fields.h"
#include "servers.h"

enum {
    PATIENCE_S = 120,
    PATTERN_BYTES = 600,
};

static json_t *bitrot_run(const char *verb, const char *value)
{
    json_t *reply = pool_command(
        json_pack("{s:s, s:s, s:s}", "command", "volume-bitrot", "verb", verb, "value", value));

    tell("ADMIN: bitrot %s %s: %s", verb, value, command_text(reply, "message", "success"));
    return reply;
}

void bitrot_begin(void)
{
    volumes_get_checksums &= world_seed / 5 % 2;
}

void bitrot_operate(struct app *app)
{
    (void)app;
    if (!volume_has(pool_volume(), BITROT_OPTION))
        json_decref(bitrot_run("enable", ""));
    json_decref(bitrot_run("scrub", "ondemand"));
}

static long long sum_of(const char *key)
{
    json_auto_t *reply = bitrot_run("scrub", "status");
    long long sum = 0;

    for_each_in(node, reply, "nodes")
        sum += field_number(node, key) + command_truth(node, key);
    return sum;
}

static void await_none(const char *key)
{
    const uint64_t until_ns = env_now_ns() + PATIENCE_S * NS_PER_S;

    while (sum_of(key) > 0) {
        if (env_now_ns() > until_ns)
            wrong("unavailable: bitrot's status keeps saying %s", key);
        sleep_ms(2000);
    }
}

static void scrub(void)
{
    await_none("scrubbing");
    json_decref(bitrot_run("scrub", "ondemand"));
    await_none("scrubbing");
}

/* Flips the first byte of data of each signed file. Returns their paths. */
static json_t *brick_rot(unsigned index)
{
    char pattern[PATTERN_BYTES], byte;
    json_t *paths = json_array();
    glob_t found;

    snprintf(pattern, sizeof(pattern), "%s/.glusterfs/?\?/?\?/*",
             pool_volume()->bricks[index].path);
    must(-glob(pattern, 0, NULL, &found), "list the handles");
    for (size_t i = 0; i < found.gl_pathc; i++) {
        AUTO_FD fd = open(found.gl_pathv[i], O_RDWR | O_NOFOLLOW);
        const off_t offset = fd < 0 ? -1 : lseek(fd, 0, SEEK_DATA);
        struct stat st;
        if (offset < 0 || fstat(fd, &st) < 0 || st.st_nlink < 2 ||
            fgetxattr(fd, "trusted.glusterfs.dht.linkto", NULL, 0) > 0 ||
            pread(fd, &byte, 1, offset) != 1)
            continue;
        byte ^= 1;
        if (pwrite(fd, &byte, 1, offset) == 1)
            json_array_append_new(paths, json_string(found.gl_pathv[i]));
    }
    globfree(&found);
    return paths;
}

/* The shards of a removed file may be deleted before they are repaired. */
static long long count_existing(const json_t *paths)
{
    long long count = 0;

    for (size_t i = 0; i < json_array_size(paths); i++)
        count += access(json_string_value(json_array_get(paths, i)), F_OK) == 0;
    return count;
}

void bitrot_damage(unsigned brick)
{
    json_decref(bitrot_run("enable", ""));
    await_none("signing");
    json_auto_t *paths = brick_rot(brick);
    if (json_array_size(paths) == 0)
        wrong("brick %u has nothing to damage", brick);
}

uint64_t bitrot_tables_digest(unsigned brick)
{
    char pattern[PATTERN_BYTES], page[4096];
    uint64_t digest = 0;
    glob_t found;

    snprintf(pattern, sizeof(pattern), "%s/.glusterfs/mortar/bitrot.*/*/*.4k",
             pool_volume()->bricks[brick].path);
    must(-glob(pattern, 0, NULL, &found), "list the tables");
    for (size_t i = 0; i < found.gl_pathc; i++) {
        AUTO_FD fd = open(found.gl_pathv[i], O_RDONLY);
        for (ssize_t bytes; (bytes = read(fd, page, sizeof(page))) > 0;)
            digest = checksum_of(page, (size_t)bytes, digest);
    }
    globfree(&found);
    return digest;
}

long long bitrot_await_passes(void)
{
    await_none("signing");
    await_none("damaged");
    return sum_of("repaired");
}

void bitrot_await_repair(void)
{
    scrub();
    await_none("damaged");
}

void bitrot_check(struct app *app)
{
    const struct volume *volume = pool_volume();

    if (!volume_has(volume, BITROT_OPTION))
        bitrot_operate(app);
    await_none("signing");
    scrub();
    if (sum_of("damaged") > 0 || sum_of("detected") > 0 || sum_of("bad-blocks") > 0)
        wrong("bitrot is reported without a cause");
    const long long before = sum_of("repaired"); /* writes that a crash has torn */
    if (volume_set_size(pool_volume()) - pool_volume()->arbiter < 2)
        return;
    json_auto_t *paths = brick_rot(chance(2));
    const long long rotten = (long long)json_array_size(paths);
    bitrot_await_repair();
    const long long repaired = sum_of("repaired") - before;
    if (repaired > rotten || repaired < count_existing(paths))
        wrong("%lld blocks were rotten, but %lld are repaired", rotten, repaired);
    replicas_compare();
}
