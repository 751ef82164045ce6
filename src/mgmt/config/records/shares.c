/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/records/shares.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SHARE_KEY "mortar-share-"

enum {
    KEY_SIZE = 384,
    LEAST_PPM = 1000, /* clients would take a size of 0 for unknown */
};

/* By the id of the first brick, which replace-brick keeps. */
static const char *share_key(const struct volume *volume, unsigned brick, char key[KEY_SIZE])
{
    const unsigned first = brick - brick % (volume_set_size(volume) ?: 1);

    snprintf(key, KEY_SIZE, SHARE_KEY "%s", volume->bricks[first].id ?: "");
    return key;
}

struct set_share share_get(const struct volume *volume, unsigned brick)
{
    char key[KEY_SIZE], bytes[20], leaving[2];
    const char *line = option_set_get(&volume->others, share_key(volume, brick, key));

    if (!line || sscanf(line, "%19[0-9] %1[01]", bytes, leaving) != 2)
        return (struct set_share){ 0 };
    return (struct set_share){ strtoull(bytes, NULL, 10), leaving[0] == '1' };
}

int share_put(struct volume *volume, unsigned brick, struct set_share share)
{
    char key[KEY_SIZE], line[32];

    snprintf(line, sizeof(line), "%" PRIu64 " %d", share.bytes, share.is_leaving);
    return option_set_put(&volume->others, share_key(volume, brick, key), line);
}

void shares_clear(struct volume *volume)
{
    for (unsigned i = volume->others.count; i-- > 0;)
        if (strncmp(volume->others.pairs[i].key, SHARE_KEY, strlen(SHARE_KEY)) == 0)
            option_set_drop(&volume->others, volume->others.pairs[i].key);
}

int shares_settle(struct volume *volume)
{
    AUTO(volume) before = volume_copy(volume);
    int ret = before ? 0 : -ENOMEM;

    shares_clear(volume);
    for (unsigned i = 0; ret == 0 && i < volume->brick_count; i += volume_set_size(volume))
        ret = share_put(volume, i, (struct set_share){ .bytes = share_get(before, i).bytes });
    return ret;
}

bool shares_are_complete(const struct volume *volume)
{
    for (unsigned i = 0; i < volume->brick_count; i += volume_set_size(volume) ?: 1)
        if (!share_get(volume, i).bytes)
            return false;
    return true;
}

bool brick_holds_data(const struct volume *volume, unsigned brick)
{
    return !volume->arbiter || (brick + 1) % (volume->replica ?: 1) != 0;
}

static size_t mount_point_length(const struct brick *brick)
{
    const size_t whole = strlen(brick->path), below = strlen(brick->mount_dir ?: "");

    return below > 1 && below <= whole ? whole - below : whole;
}

/* By mount point, because a file system's id may change between the creation of two bricks. */
static bool share_disk(const struct brick *a, const struct brick *b)
{
    return gfid_equal(&a->node, &b->node) && mount_point_length(a) == mount_point_length(b) &&
           strncmp(a->path, b->path, mount_point_length(a)) == 0;
}

unsigned brick_share_ppm(const struct volume *volume, unsigned brick)
{
    double sum = 0;

    if (!shares_are_complete(volume) || !brick_holds_data(volume, brick))
        return 0;
    const struct set_share own = share_get(volume, brick);
    if (own.is_leaving)
        return LEAST_PPM;
    for (unsigned i = 0; i < volume->brick_count; i++) {
        if (!brick_holds_data(volume, i) || !share_disk(&volume->bricks[i], &volume->bricks[brick]))
            continue;
        const struct set_share other = share_get(volume, i);
        sum += other.is_leaving ? 0 : (double)other.bytes;
    }
    return MAX((unsigned)((double)own.bytes / sum * SHARE_WHOLE_PPM), (unsigned)LEAST_PPM);
}
