/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* GlusterFS lists the limited directories in vols/VOLUME/quota.conf, and keeps each limit in an
 * xattr of its directory (docs/spec/disk.md 6.1). */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>

#include "core/small_file.h"
#include "mgmt/base/store_dir.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/servers.h"
#include "mgmt/features/quota/quota.h"

#define CONF_FILE "quota.conf"
#define CONF_HEADER "GlusterFS Quota conf | version: v1.2\n"
#define CONF_HEADER_OLD "GlusterFS Quota conf | version: v1.1\n" /* its records have no kind */

enum {
    HEADER_BYTES = sizeof(CONF_HEADER) - 1,
    RECORD_BYTES = sizeof(gfid_t) + 1,
    CONF_BYTES_MAX = 16 << 20,
};

struct conf {
    char dir[PATH_MAX];
    char *bytes;
    size_t count;
    uint64_t version;
    int ret;
};

static void conf_fini(struct conf *conf)
{
    free(conf->bytes);
}
#define CONF __attribute__((cleanup(conf_fini))) struct conf

static void conf_locate(struct conf *conf, const struct glusterd *glusterd,
                        const struct volume *volume)
{
    snprintf(conf->dir, sizeof(conf->dir), "%s/vols/%s", glusterd->paths.work_dir, volume->name);
}

/* --- importing -------------------------------------------------------------------------------- */

static int conf_read(struct conf *conf)
{
    AUTO_FD dir = dir_open(AT_FDCWD, conf->dir, 0);
    AUTO_FD fd = dir < 0 ? -1 : env_openat(dir, CONF_FILE, O_RDONLY | O_CLOEXEC, 0);
    struct stat st;
    int ret = dir < 0 ? dir : fd < 0 ? fd : env_fstat(fd, &st);

    if (ret < 0 || st.st_size > CONF_BYTES_MAX)
        return ret < 0 ? ret : -EFBIG;
    conf->count = (size_t)st.st_size;
    conf->bytes = malloc(conf->count + 1);
    if (!conf->bytes)
        return -ENOMEM;
    ssize_t bytes = env_preadv(fd, &(struct iovec){ conf->bytes, conf->count }, 1, 0);
    return bytes == st.st_size ? 0 : bytes < 0 ? (int)bytes : -EIO;
}

static void conf_read_hop(void *arg)
{
    struct conf *conf = arg;

    conf->ret = conf_read(conf);
}

static int conf_parse(const struct conf *conf, json_t *gfids)
{
    const bool has_header = conf->count >= HEADER_BYTES;
    const bool is_old = has_header && memcmp(conf->bytes, CONF_HEADER_OLD, HEADER_BYTES) == 0;
    const size_t step = is_old ? sizeof(gfid_t) : RECORD_BYTES;
    char text[UUID_TEXT_SIZE];
    gfid_t gfid;

    if (conf->count > 0 &&
        (!has_header || (!is_old && memcmp(conf->bytes, CONF_HEADER, HEADER_BYTES) != 0) ||
         (conf->count - HEADER_BYTES) % step != 0))
        return -EBADMSG;
    for (size_t at = HEADER_BYTES; at < conf->count; at += step) {
        memcpy(&gfid, conf->bytes + at, sizeof(gfid));
        if (json_array_append_new(gfids, json_string(gfid_format(&gfid, text))) < 0)
            return -ENOMEM;
    }
    return 0;
}

/* From the first brick that has it. A directory that none has was removed, but only all of them
 * can say so. */
static int limit_import(struct change *change, const json_t *replies, const json_t *gfids,
                        size_t index)
{
    struct quota_limit limit = { 0 }, found;
    bool is_unanimous = true;
    int ret = gfid_parse(json_string_value(json_array_get(gfids, index)), &limit.gfid);

    assert(ret == 0);
    limit = quota_limit_get(change->volume, &limit.gfid);
    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *row = json_array_get(json_object_get(json_array_get(replies, i), "limits"),
                                           index);
        bool has_replied = quota_limit_parse(json_string_value(row) ?: "", &found) > 0;
        is_unanimous &= has_replied;
        for (int kind = 0; has_replied && kind < QUOTA_KINDS; kind++)
            if (!limit.hard[kind]) {
                limit.hard[kind] = found.hard[kind];
                limit.soft[kind] = found.soft[kind];
            }
    }
    if (!limit.hard[QUOTA_BYTES] && !limit.hard[QUOTA_OBJECTS] && !is_unanimous)
        return refuse(change, "GlusterFS's quota limits cannot be imported until all bricks of the "
                              "volume respond");
    ret = quota_limit_put(change->volume, &limit);
    return ret == -E2BIG ? refuse(change,
                                  "GlusterFS's quota limits cannot be imported: a volume can have "
                                  "limits on %d directories",
                                  QUOTA_LIMITS_MAX)
                         : ret;
}

int quota_import(struct change *change)
{
    struct volume *volume = change->volume;
    json_auto_t *gfids = json_array();
    CONF conf = { 0 };

    if (!volume || !quota_awaits_import(volume))
        return volume ? 0 : refuse_unknown_volume(change);
    conf_locate(&conf, change->glusterd, volume);
    hop(pool_default(), conf_read_hop, &conf);
    int ret = conf.ret;
    if (ret == 0 || (ret == -ENOENT && server_has_brick(&change->next->node, volume)))
        ret = conf_parse(&conf, gfids);
    if (ret < 0)
        return refuse(change, "GlusterFS's quota limits cannot be imported from %s/%s: %s",
                      conf.dir, CONF_FILE, strerror(-ret));
    json_auto_t *replies = quota_bricks_ask(change->glusterd, volume, "quota-import",
                                            json_pack("{s:O}", "gfids", gfids),
                                            env_now_ns() + ASK_LIMIT_S * NS_PER_S);
    ret = replies ? quota_limits_begin(volume) : -ENOMEM;
    for (size_t i = 0; ret == 0 && i < json_array_size(gfids); i++)
        ret = limit_import(change, replies, gfids, i);
    return ret;
}

/* --- giving back ------------------------------------------------------------------------------ */

static int conf_write(const struct conf *conf)
{
    AUTO_FD dir = dir_open(AT_FDCWD, conf->dir, 0);
    char sum[64];

    if (dir < 0)
        return dir;
    int ret = small_file_replace(
        &(struct small_file){ dir, CONF_FILE, conf->bytes, .bytes = conf->count });
    if (ret < 0)
        return ret;
    snprintf(sum, sizeof(sum), "cksum=0\nversion=%llu\n", (unsigned long long)conf->version);
    ret = dir_replace(dir, "quota.cksum", sum);
    return MIN(ret, 0);
}

static void conf_write_hop(void *arg)
{
    struct conf *conf = arg;

    conf->ret = conf_write(conf);
}

int quota_conf_write(const struct glusterd *glusterd, const struct volume *volume)
{
    QUOTA_LIMITS limits = { 0 };
    CONF conf = { .count = HEADER_BYTES, .version = volume->version };

    assert(!quota_awaits_import(volume));
    if (quota_limits_get(volume, &limits) < 0 ||
        !(conf.bytes = malloc(HEADER_BYTES + limits.count * QUOTA_KINDS * RECORD_BYTES)))
        return -ENOMEM;
    memcpy(conf.bytes, CONF_HEADER, HEADER_BYTES);
    for (size_t i = 0; i < limits.count; i++)
        for (int kind = 0; kind < QUOTA_KINDS; kind++) {
            if (!limits.list[i].hard[kind])
                continue;
            memcpy(conf.bytes + conf.count, &limits.list[i].gfid, sizeof(gfid_t));
            conf.bytes[conf.count + sizeof(gfid_t)] = (char)(kind + 1);
            conf.count += RECORD_BYTES;
        }
    conf_locate(&conf, glusterd, volume);
    hop(pool_default(), conf_write_hop, &conf);
    return conf.ret;
}
