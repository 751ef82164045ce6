/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/records/sideline.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "core/option.h"
#include "mgmt/config/volume.h"

#define SEPARATORS ", "

enum {
    KEY_SIZE = 48,
    DATA_BRICKS_MIN = 3,
};

/* By server and path, so that no replacement, snapshot or clone inherits the record. */
static const char *key_of(const struct brick *brick, char key[KEY_SIZE])
{
    snprintf(key, KEY_SIZE, "mortar-sideline-%016" PRIx64,
             (uint64_t)XXH64(brick->path, strlen(brick->path),
                             XXH64(&brick->node, sizeof(brick->node), 0)));
    return key;
}

struct sideline_record sideline_record_get(const struct volume *volume, unsigned brick)
{
    char key[KEY_SIZE], state[2], count[7], since[13];
    const char *line = option_set_get(&volume->others, key_of(&volume->bricks[brick], key));

    if (!line || sscanf(line, "%1[0-2] %6[0-9] %12[0-9]", state, count, since) != 3)
        return (struct sideline_record){ 0 };
    return (struct sideline_record){ (enum sideline_state)(state[0] - '0'),
                                     (unsigned)strtoul(count, NULL, 10), strtoll(since, NULL, 10) };
}

int sideline_record_put(struct volume *volume, unsigned brick, struct sideline_record record)
{
    char key[KEY_SIZE], line[64];

    option_set_drop(&volume->others, key_of(&volume->bricks[brick], key));
    snprintf(line, sizeof(line), "%d %u %" PRId64, record.state, record.count, record.since_s);
    return record.count ? option_set_put(&volume->others, key, line) : 0;
}

static bool has_spare_copy(const struct volume *volume)
{
    return volume->type == VOLUME_REPLICATE && !volume->arbiter &&
           volume->replica >= DATA_BRICKS_MIN &&
           strcasecmp(volume_option(volume, "cluster.quorum-type") ?: "auto", "auto") == 0;
}

bool sideline_is_allowed(const struct volume *volume)
{
    bool is_on = true;

    return has_spare_copy(volume) &&
           (option_parse_bool(volume_option(volume, SIDELINE_OPTION) ?: "on", &is_on) < 0 || is_on);
}

/* Takes the next name off a list. Returns its brick, -ENOENT, or -ENODATA at the end. */
static int name_take(const struct volume *volume, const char **list)
{
    char name[PATH_MAX + MEMBER_NAME_SIZE];

    *list += strspn(*list, SEPARATORS);
    const size_t length = strcspn(*list, ",");
    snprintf(name, sizeof(name), "%.*s", (int)length, *list);
    *list += length;
    return length ? volume_find_brick(volume, name) : -ENODATA;
}

bool sideline_is_forced(const struct volume *volume, unsigned brick)
{
    const char *list = volume_option(volume, SIDELINE_OPTION) ?: "";

    for (int named; (named = name_take(volume, &list)) != -ENODATA;)
        if (named == (int)brick)
            return true;
    return false;
}

int sideline_choice(const struct volume *volume, unsigned brick)
{
    int choice = -1;

    if (!sideline_is_allowed(volume))
        return -1;
    const unsigned first = brick - brick % volume->replica;
    for (unsigned i = first; i < MIN(first + volume->replica, volume->brick_count); i++) {
        if (sideline_is_forced(volume, i))
            return (int)i;
        if (sideline_record_get(volume, i).state == SIDELINE_OUT)
            choice = (int)i;
    }
    return choice;
}

bool sideline_names_bricks(const char *value)
{
    bool is_on;

    return value && strcasecmp(value, "auto") != 0 && option_parse_bool(value, &is_on) < 0;
}

int sideline_option_follow(struct volume *volume, const struct volume *before)
{
    const char *list = volume_option(volume, SIDELINE_OPTION), *same = list;
    json_auto_t *kept = NULL;
    bool has_changed = false;

    if (!sideline_names_bricks(list))
        return 0;
    for (int brick; (brick = name_take(volume, &list)) != -ENODATA; same = list) {
        const int old = brick < 0 && before ? name_take(before, &same) : -ENOENT;
        has_changed |= brick < 0;
        if (old >= 0)
            brick = brick_at(volume, &before->bricks[old].node, before->bricks[old].path);
        if (brick < 0)
            continue;
        json_auto_t *earlier = kept;
        kept = json_sprintf("%s%s%s:%s", json_string_value(earlier) ?: "", earlier ? "," : "",
                            volume->bricks[brick].host, volume->bricks[brick].path);
        if (!kept)
            return -ENOMEM;
    }
    if (!kept)
        volume_drop_option(volume, SIDELINE_OPTION);
    return kept && has_changed ? volume_set_option(volume, SIDELINE_OPTION, json_string_value(kept))
                               : 0;
}

const char *sideline_option_check(const struct volume *volume, const char *value)
{
    static const char usage[] =
        "takes auto, off, or bricks or servers of the volume, separated by commas";
    bool is_named[BRICKS_MAX / DATA_BRICKS_MIN + 1] = { false };

    if (!sideline_names_bricks(value))
        return NULL;
    if (!volume || !value[strspn(value, SEPARATORS)])
        return usage;
    for (int brick; (brick = name_take(volume, &value)) != -ENODATA;) {
        if (brick < 0)
            return usage;
        if (!has_spare_copy(volume))
            return "needs three or more replicas with data, and cluster.quorum-type auto";
        if (is_named[(unsigned)brick / volume->replica])
            return "takes only one brick of each replica set";
        is_named[(unsigned)brick / volume->replica] = true;
    }
    return NULL;
}
