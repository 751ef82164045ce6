/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volume/bricks/brick_room.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/command/brick_steps.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/volume.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

enum {
    START_BYTES = 1 << 20, /* for the directories of .glusterfs */
    START_INODES = 300,
    CERTAIN_PERCENT = 98, /* a copy can be a little smaller than its source */
    DETAIL_LIMIT_S = 3,
    MEASURE_LIMIT_S = 20,
};

/* Which bricks are new, and what each needs. */
struct filling {
    struct change *change;
    struct filled {
        bool is_new;
        long long bytes; /* at most, until is_measured; then at least */
        bool is_measured;
        unsigned source;
    } * bricks;
};

/* NULL: unknown. */
static json_t *disk_of(struct change *change, const struct brick *brick)
{
    if (!server_is_connected(change->glusterd, &brick->node))
        return NULL;
    json_auto_t *disk = server_brick_detail(change->glusterd, brick,
                                            env_now_ns() + DETAIL_LIMIT_S * NS_PER_S);
    return field_number(disk, "size-total") > 0 ? TAKE(disk) : NULL;
}

static int start_check(struct change *change, const struct brick *brick, const json_t *disk)
{
    const bool lacks_inodes = field_number(disk, "inodes-total") > 0 &&
                              field_number(disk, "inodes-free") < START_INODES;
    const long long needed = MIN((long long)START_BYTES, field_number(disk, "size-total") / 100);

    if (!disk || (field_number(disk, "size-free") >= needed && !lacks_inodes))
        return 0;
    return refuse(change, "The disk of %s:%s has %s. Make room there, or choose another disk",
                  brick->host, brick->path, lacks_inodes ? "too few free inodes" : "no free space");
}

int brick_room_check_start(struct change *change, const struct brick *brick)
{
    json_auto_t *disk = disk_of(change, brick);

    return start_check(change, brick, disk);
}

/* The brick of its set whose disk holds most, since another may be empty. */
static void source_choose(struct filling *filling, unsigned index)
{
    const struct volume *volume = filling->change->volume;
    const unsigned first = index - index % volume_set_size(volume);
    const unsigned data_end = first + volume_set_size(volume) - volume->arbiter;
    struct filled *filled = &filling->bricks[index];

    for (unsigned i = first; index < data_end && i < data_end; i++) {
        json_auto_t *disk = filling->bricks[i].is_new
                                ? NULL
                                : disk_of(filling->change, &volume->bricks[i]);
        const long long used = field_number(disk, "size-total") - field_number(disk, "size-free");
        if (used > filled->bytes)
            *filled = (struct filled){ .is_new = true, .bytes = used, .source = i };
    }
}

/* That disk may hold other things too. */
static void source_measure(struct filling *filling, struct filled *filled)
{
    const struct brick *source = &filling->change->volume->bricks[filled->source];

    if (filled->is_measured || filled->bytes == 0)
        return;
    json_auto_t *reply = server_call(filling->change->glusterd, &source->node,
                                     json_pack("{s:s, s:s, s:i}", "command", "brick-measure",
                                               "path", source->path, "limit-s", MEASURE_LIMIT_S),
                                     env_now_ns() + (MEASURE_LIMIT_S + DETAIL_LIMIT_S) * NS_PER_S);
    filled->bytes = MIN(filled->bytes, field_number(reply, "least")) / 100 * CERTAIN_PERCENT;
    filled->is_measured = true;
}

/* Of all new bricks on the disk of that one. */
static long long disk_need(struct filling *filling, unsigned index, bool measures)
{
    const struct volume *volume = filling->change->volume;
    const struct brick *own = &volume->bricks[index];
    long long bytes = 0;

    for (unsigned i = 0; i < volume->brick_count; i++) {
        const struct brick *other = &volume->bricks[i];
        const bool shares_disk = own->fsid && other->fsid == own->fsid &&
                                 gfid_equal(&other->node, &own->node);
        if (!filling->bricks[i].is_new || (i != index && !shares_disk))
            continue;
        if (measures)
            source_measure(filling, &filling->bricks[i]);
        bytes += filling->bricks[i].bytes;
    }
    return bytes;
}

/* It may compress what another file system has stored in full. */
static bool may_compress(struct filling *filling, unsigned index, const json_t *disk)
{
    if (!field_is(disk, "file-system", "zfs"))
        return strstr(field_text(disk, "mount-options"), "compress") != NULL;
    json_auto_t *source = disk_of(filling->change,
                                  &filling->change->volume->bricks[filling->bricks[index].source]);
    return !field_is(source, "file-system", "zfs");
}

static int fill_check(struct filling *filling, unsigned index)
{
    const struct brick *brick = &filling->change->volume->bricks[index];
    json_auto_t *disk = disk_of(filling->change, brick);
    const long long free_bytes = field_number(disk, "size-free");
    const int ret = start_check(filling->change, brick, disk);

    if (ret < 0 || !disk || disk_need(filling, index, false) <= free_bytes ||
        may_compress(filling, index, disk))
        return ret;
    const long long bytes = disk_need(filling, index, true);
    if (bytes <= free_bytes)
        return 0;
    return refuse(filling->change,
                  "Self-heal would copy at least %s to the disk of %s:%s, which has %s free. Make "
                  "room there, or choose a larger disk",
                  human_bytes(bytes).text, brick->host, brick->path, human_bytes(free_bytes).text);
}

/* New are the bricks from `first` to before `end` of every `period`. */
static int bricks_check(struct change *change, unsigned first, unsigned end, unsigned period)
{
    const unsigned count = change->volume->brick_count;
    AUTO_FREE struct filled *bricks = calloc(count, sizeof(*bricks));
    struct filling filling = { change, bricks };
    int ret = 0;

    if (!bricks)
        return -ENOMEM;
    for (unsigned i = 0; i < count; i++)
        bricks[i].is_new = i % period >= first && i % period < end;
    for (unsigned i = 0; i < count; i++)
        if (bricks[i].is_new)
            source_choose(&filling, i);
    for (unsigned i = 0; i < count && ret == 0; i++)
        if (bricks[i].is_new)
            ret = fill_check(&filling, i);
    return ret;
}

int brick_room_check_one(struct change *change, unsigned index)
{
    return bricks_check(change, index, index + 1, change->volume->brick_count);
}

int brick_room_check_added(struct change *change, unsigned first)
{
    const unsigned width = volume_set_size(change->volume);

    return bricks_check(change, first, width, width);
}
