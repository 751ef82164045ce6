/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Large blocks spare a guest the creation of files. But a block must fit the set that it is on, so
 * with several sets it is less than what cluster.min-free-disk keeps free on the smallest brick. */
#include "mgmt/volume/options/virt_blocks.h"

#include <stdio.h>
#include <string.h>

#include "mgmt/command/brick_steps.h"
#include "mgmt/config/volume.h"
#include "rpc/json_fields.h"

#define KEY "features.shard-block-size"
#define LARGEST "64GB"

enum {
    BLOCK_MIB_MIN = 64,
    BLOCK_MIB_MAX = 64 * 1024,
    BLOCKS_PER_BRICK_MIN = 16,
    ASK_LIMIT_S = 5,
};

/* Large blocks need region maps to bound a heal, and with fewer than three copies an outage would
 * leave too much of an image with a single one. */
static bool allows_large_blocks(const struct volume *volume)
{
    return volume->type == VOLUME_REPLICATE && volume->replica >= 3 && !volume->arbiter &&
           !volume->thin_arbiter;
}

/* Of those that reply; 0: none does. */
static long long smallest_brick_mib(struct glusterd *glusterd, const struct volume *volume)
{
    const uint64_t until_ns = env_now_ns() + ASK_LIMIT_S * NS_PER_S;
    long long smallest = 0;

    for (unsigned i = 0; i < volume->brick_count; i++) {
        json_auto_t *detail = server_brick_detail(glusterd, &volume->bricks[i], until_ns);
        const long long bytes = field_number(detail, "size-total");
        if (bytes > 0 && (smallest == 0 || bytes < smallest))
            smallest = bytes;
    }
    return smallest >> 20;
}

static int block_size_set(struct change *change)
{
    struct volume *volume = change->volume;
    unsigned mib = BLOCK_MIB_MAX;
    char text[16];

    if (volume->brick_count > volume_set_size(volume)) {
        const long long most = smallest_brick_mib(change->glusterd, volume) / BLOCKS_PER_BRICK_MIN;
        while (mib > BLOCK_MIB_MIN && mib > most)
            mib /= 2;
    }
    snprintf(text, sizeof(text), "%u%s", mib < 1024 ? mib : mib / 1024, mib < 1024 ? "MB" : "GB");
    return volume_set_option(volume, KEY, text);
}

int virt_blocks_choose(struct change *change)
{
    return volume_option(change->volume, KEY) || !allows_large_blocks(change->volume)
               ? 0
               : block_size_set(change);
}

static bool has_largest_blocks(const struct volume *volume)
{
    return strcmp(volume_option(volume, KEY) ?: "", LARGEST) == 0;
}

int virt_blocks_follow_growth(struct change *change, unsigned first)
{
    const struct volume *volume = change->volume;

    if (first != volume_set_size(volume) || !allows_large_blocks(volume) ||
        !has_largest_blocks(volume))
        return 0;
    const int ret = block_size_set(change);
    if (ret == 0 && !has_largest_blocks(volume))
        change_note(change, "Note: " KEY " is now %s, so that new images can span the sets",
                    volume_option(volume, KEY));
    return ret;
}
