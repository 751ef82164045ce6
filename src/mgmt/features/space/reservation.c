/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/space/reservation.h"

#include <errno.h>

#include "fop/space_limits.h"
#include "mgmt/config/records/shares.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/space/file_systems.h"
#include "mgmt/features/space/parts.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

enum {
    MEASURE_LIMIT_S = 10,
    UNDO_LOG_BYTES = 16 << 20, /* a brick keeps its logs to a part of what is free */
};

long long reservation_of(const struct volume *volume)
{
    const char *text = volume ? volume_option(volume, RESERVATION_OPTION) : NULL;
    uint64_t bytes;

    return text && option_parse_size(text, &bytes) == 0 ? (long long)MIN(bytes, 1ULL << 55) : 0;
}

double brick_part(const struct volume *volume, unsigned index)
{
    const bool has_shares = shares_are_complete(volume);
    double weights = 0;

    if (index >= volume->brick_count || !brick_holds_data(volume, index))
        return 0;
    for (unsigned i = 0; i < volume->brick_count; i += volume_set_size(volume))
        weights += has_shares ? (double)share_get(volume, i).bytes : 1;
    return (has_shares ? (double)share_get(volume, index).bytes : 1) / MAX(weights, 1.0) /
           (volume->disperse - volume->redundancy ?: 1);
}

static long long part_of(const struct config *config, const json_t *brick)
{
    const struct volume *volume = config_volume(config, field_text(brick, "volume"));
    const long long bytes = reservation_of(volume);

    if (bytes == 0)
        return 0;
    return (long long)((double)bytes * brick_part(volume, (unsigned)field_number(brick, "index"))) +
           (volume->disperse ? UNDO_LOG_BYTES : 0);
}

bool file_system_has_reservation(const struct config *config, const json_t *fs)
{
    for_each_in(brick, fs, "bricks")
        if (part_of(config, brick) > 0)
            return true;
    return false;
}

/* To overwrite a block that a snapshot shares takes a new one, so such a block does not count. */
long long reservation_unused(const struct config *config, const json_t *brick)
{
    return MAX(part_of(config, brick) - field_number(brick, "unshared"), 0);
}

long long reservations_unused(const struct config *config, const json_t *fs, const char *except)
{
    long long bytes = 0;

    for_each_in(brick, fs, "bricks")
        if (!field_is(brick, "volume", except))
            bytes = MIN(bytes + reservation_unused(config, brick), INT64_MAX / 4);
    return bytes;
}

long long reservations_spare(const struct config *config, const json_t *fs)
{
    return MIN(field_number(fs, "size") / 100 * SPACE_RESERVE_PERCENT - field_number(fs, "used"),
               field_number(fs, "for-data")) -
           reservations_unused(config, fs, "");
}

/* --- a new one -------------------------------------------------------------------------------- */

static int servers_check(struct change *change, const json_t *survey)
{
    for_each_in(reply, survey, "failed")
        return refuse(change, "Server %s does not respond. All servers are needed to reserve space",
                      field_text(reply, "host"));
    return survey ? 0 : -ENOMEM;
}

static int brick_check(struct change *change, const json_t *survey, const struct brick *brick)
{
    const json_t *fs = file_systems_find(survey, brick);

    if (!fs)
        return refuse(change, "The disk of brick %s:%s is missing or does not respond", brick->host,
                      brick->path);
    const long long spare = reservations_spare(change->next, fs);
    if (spare < 0 && reservation_unused(change->next, file_system_brick(fs, brick->path)) > 0)
        return refuse(change, "The disk of brick %s:%s lacks %s for that reservation", brick->host,
                      brick->path, human_bytes(-spare).text);
    return 0;
}

/* A clone is promised nothing. */
static int clones_strip(struct change *change)
{
    for_each_changed_volume(pair, change) {
        if (pair.before || !volume_is_clone(pair.after) || reservation_of(pair.after) == 0)
            continue;
        struct volume *clone = config_edit_volume(change->next, pair.after->name);
        if (!clone)
            return -ENOMEM;
        option_set_drop(&clone->options, RESERVATION_OPTION);
    }
    return 0;
}

int reservation_check(struct change *change)
{
    const struct volume *before = change_original(change), *volume = change->volume;

    if (!before || change->is_adoption || reservation_of(volume) <= reservation_of(before))
        return clones_strip(change);
    json_auto_t *survey = file_systems_survey(change->glusterd,
                                              json_pack("{s:s}", "volume", volume->name));
    int ret = servers_check(change, survey);
    for (unsigned i = 0; i < volume->brick_count && ret == 0; i++)
        ret = brick_check(change, survey, &volume->bricks[i]);
    return ret;
}

/* --- a new snapshot --------------------------------------------------------------------------- */

long long reservation_snapshot_shortfall(struct glusterd *glusterd, const struct config *config,
                                         const char *path, bool is_full_copy)
{
    const uint64_t now_ns = env_now_ns(), until_ns = now_ns + MEASURE_LIMIT_S * NS_PER_S;
    bool is_any = false;

    for (unsigned i = 0; i < config->volume_count; i++)
        is_any |= reservation_of(config->volumes[i]) > 0;
    json_auto_t *list = is_any ? file_systems_list(config, until_ns) : NULL;
    for_each_in(fs, list, "all") {
        const json_t *own = file_system_brick(fs, path);
        long long needed = 0;
        if (!own || !file_system_has_reservation(config, fs))
            continue;
        file_system_measure(glusterd, fs, (struct measuring){ now_ns, until_ns, .waits = true });
        for_each_in(brick, fs, "bricks")
            if (field_is(brick, "volume", field_text(own, "volume")))
                needed += is_full_copy ? field_number(brick, "bytes")
                                       : part_of(config, brick) - reservation_unused(config, brick);
        const long long shortfall = needed - reservations_spare(config, fs);
        return needed > 0 || reservations_unused(config, fs, "") > 0 ? MAX(shortfall, 0) : 0;
    }
    return 0;
}
