/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A point must show what the primary's snapshot that was sent for it may show, and must stay for
 * the retention unless newer ones thin it out. */
#include "mgmt/features/georep/points/points.h"
#include "../snapshots.h"
#include "sites.h"

enum {
    RECORDS_MAX = 512,
    ROUNDING_S = 2,
    NEWEST_KEPT = 3,
    MINUTE_S = 60,
};

/* Of each snapshot at either site. */
static struct note {
    char id[SNAPSHOT_ID_SIZE];
    uint64_t begun_ns;
    struct taken *taken;
} notes[RECORDS_MAX];
static struct taken *latest_source;

static struct note *note_of(const struct snapshot *record)
{
    struct note *at = notes;

    while (*at->id && strcmp(at->id, record->id) != 0)
        assert(++at < notes + RECORDS_MAX);
    if (!*at->id) {
        snprintf(at->id, sizeof(at->id), "%s", record->id);
        at->begun_ns = env_now_ns();
        at->taken = strcmp(record->volume, VOLUME) == 0 ? taken_begin(record->name) : latest_source;
    }
    return at;
}

struct taken *point_taken(const char *name)
{
    AUTO(snapshot) record = snapshot_named(pool_config, name);

    return note_of(record)->taken;
}

static bool is_point(const struct snapshot *record)
{
    return snapshot_is(record, SNAPSHOT_READY) && json_object_get(record->stored, "point");
}

static void expiry_audit(const struct snapshot *record)
{
    const struct snapshot *successor = NULL;
    bool shares_minute = false;
    unsigned newer = 0;

    for_each_snapshot(other, record->next) {
        if (!is_point(other) || strcmp(other->volume, record->volume) != 0)
            continue;
        successor = successor ?: other;
        shares_minute |= other->time / MINUTE_S == record->time / MINUTE_S;
        newer++;
    }
    if (!successor)
        wrong("the newest point, %s, is deleted", record->name);
    const unsigned age_s = (unsigned)((env_now_ns() - note_of(successor)->begun_ns) / NS_PER_S);
    tell("point %s goes, %u s after the next and with %u newer ones", record->name, age_s, newer);
    if (age_s + ROUNDING_S < RETENTION_S && !(newer >= NEWEST_KEPT && shares_minute))
        wrong("point %s has expired within %u of %d s", record->name, age_s, RETENTION_S);
}

static void record_audit(const struct snapshot *before, const struct snapshot *after)
{
    struct note *note = note_of(before);

    if (snapshot_is(before, SNAPSHOT_CREATING) && snapshot_is(after, SNAPSHOT_READY) &&
        strcmp(before->volume, VOLUME) == 0)
        taken_end(latest_source = note->taken);
    if (!is_point(before) && is_point(after))
        world_note("point %s is %s", after->name,
                   geo_point_state(json_object_get(after->stored, "point")).text);
    if (is_point(before) && !is_point(after))
        expiry_audit(before);
}

void points_audit(const struct config *next)
{
    AUTO(snapshot) creating = snapshots_all(next, SNAPSHOT_CREATING);

    for_each_snapshot(record, creating)
        note_of(record);
    for (unsigned i = 0; i < pool_config->volume_count; i++) {
        AUTO(snapshot) records = snapshots_of(pool_config->volumes[i], SNAPSHOT_ANY);
        for_each_snapshot(record, records) {
            AUTO(snapshot) after = snapshot_get(next, record->id);
            record_audit(record, after);
        }
    }
}
