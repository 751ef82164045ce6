/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The work of a repair on each copy's server. */
#include "mgmt/features/snapshots/steps.h"

#include <errno.h>
#include <stdio.h>

#include "fop/space_limits.h"
#include "mgmt/config/records/served.h"
#include "mgmt/features/snapshots/repair/repair.h"
#include "mgmt/features/snapshots/step.h"
#include "mgmt/process/services/heal_service.h"
#include "rpc/human.h"

enum {
    MEASURE_LIMIT_S = 1,
    HEALER_LIMIT_S = 8,
    KEPT_FREE_PERCENT = 100 - SPACE_PLAN_PERCENT, /* for the volume itself */
    GIVE_UP_PERCENT = 100 - SPACE_NEW_BRICK_PERCENT,
};

int step_measure(struct step *step)
{
    int ret = step_mount(step, true);

    step->slot.until_ns = env_now_ns() + MEASURE_LIMIT_S * NS_PER_S;
    ret = ret ?: slot_run(slot_measure_contents, &step->slot);
    field_put(step->reply, "bytes", json_integer((json_int_t)step->slot.size.bytes));
    field_put(step->reply, "inode-bytes", json_integer((json_int_t)step->slot.size.inode_bytes));
    field_put(step->reply, "shared-bytes", json_integer((json_int_t)step->slot.size.shared_bytes));
    return ret;
}

static long long free_above(const struct statvfs *fs, unsigned percent)
{
    return ((long long)fs->f_bavail - (long long)(fs->f_blocks * percent / 100)) *
           (long long)fs->f_frsize;
}

/* The brick beside it may not be filled yet. */
static long long sharable_bytes(struct step *step)
{
    struct slot *slot = &step->slot;

    slot->until_ns = env_now_ns() + MEASURE_LIMIT_S * NS_PER_S;
    if (slot->entry->shared_bytes <= 0 || !slot->method || strcmp(slot->method, METHOD_FULL) == 0 ||
        slot_run(slot_measure_brick, slot) < 0)
        return 0;
    return MIN(slot->entry->shared_bytes, (int64_t)(slot->size.bytes - slot->size.inode_bytes));
}

int step_check_space(struct step *step)
{
    const int ret = slot_run(slot_check_disk, &step->slot)
                        ?: step->slot.is_configured ? slot_run(slot_probe, &step->slot)
                                                    : 0;
    const long long available = MAX(free_above(&step->slot.space, KEPT_FREE_PERCENT), 0);

    if (ret == -ENODEV)
        return step_fail(step, ret, "its disk is not mounted");
    if (ret == -EXDEV)
        return step_fail(step, ret,
                         "it is the top directory of its file system, so there is no place "
                         "for a copy beside it. Move it to a subdirectory with replace-brick");
    const long long bytes = MAX(step->slot.entry->bytes - sharable_bytes(step), 0);
    field_put(step->reply, "free", json_integer(available));
    if (ret < 0 || bytes <= available)
        return ret;
    snprintf(step->message, sizeof(step->message),
             "the copy needs %s, and its disk has %s besides the %d%% that stay free",
             human_bytes(bytes).text, human_bytes(available).text, KEPT_FREE_PERCENT);
    return -ENOSPC;
}

int step_make_blank(struct step *step)
{
    if (step->slot.entry->stage != STAGE_FILLING)
        return -ECANCELED;
    return step_check_space(step) ?: slot_run(slot_make_blank, &step->slot);
}

static void stuck_note(struct step *step, const json_t *figures)
{
    const json_t *stuck = json_array_get(json_object_get(figures, "stuck"), 0);

    if (stuck)
        field_put(step->reply, "message",
                  json_sprintf("%s: %s", field(stuck, "path"), field(stuck, "reason")));
}

/* The listing is exact, but slow while the index is long. */
static bool has_nothing_to_heal(struct step *step, const struct volume *volume,
                                const json_t *figures)
{
    enum {
        LISTED_MAX = 1000
    };

    if (field_number(figures, "pending") > LISTED_MAX)
        return false;
    json_t *request = json_pack("{s:s, s:i, s:b}", "brick", step->slot.entry->id, "bytes-max", 1,
                                "visits-busy", true);
    json_auto_t *listing = heal_service_ask(step->glusterd, volume, "heal-info", request,
                                            HEALER_LIMIT_S);
    return command_number(listing, "error", -1) == 0 && field_count(listing, "entries") == 0;
}

int step_heal_state(struct step *step)
{
    AUTO(volume) volume = snapshot_volume(step->config, step->slot.record);
    struct brick_state state;

    if (!volume)
        return -ENOMEM;
    bricks_state(step->glusterd->bricks, volume, (unsigned)step->index, &state);
    if (!state.is_online)
        return step_fail(step, -ENOTCONN, state.error[0] ? state.error : "it is not running");
    const int ret = slot_run(slot_measure, &step->slot) ?: slot_run(slot_check_filled, &step->slot);
    if (ret < 0 && ret != -EINPROGRESS)
        return ret;
    if (step->slot.entry->stage == STAGE_FILLING &&
        free_above(&step->slot.space, GIVE_UP_PERCENT) < 0)
        return step_fail(step, -ENOSPC, "its disk has run out of space");
    json_auto_t *progress = heal_service_ask_own(step->glusterd, volume, "heal-progress",
                                                 json_pack("{s:b}", "paths", true), HEALER_LIMIT_S);
    const json_t *figures = json_object_get(json_object_get(progress, "bricks"),
                                            step->slot.entry->id);
    if (!figures)
        return step_fail(step, -ENOTCONN, "its heal daemon has not reached it");
    field_put(step->reply, "healed", json_integer(field_number(figures, "healed")));
    field_put(step->reply, "root-version", json_integer((json_int_t)step->slot.root_version));
    if (ret < 0 || !has_nothing_to_heal(step, volume, figures)) {
        stuck_note(step, figures);
        return 0;
    }
    field_put(step->reply, "idle", json_true());
    return 0;
}

/* Snapshots are repaired from the newest on, so the next newer one has its copy by now. */
int step_share(struct step *step)
{
    const struct snapshot_entry *own = step->slot.entry;
    const struct volume *volume = config_volume(step->config, step->slot.record->volume);
    AUTO(snapshot) records = snapshots_reverse(snapshots_of(volume, SNAPSHOT_READY));

    for_each_snapshot(newer, records) {
        if (strcmp(newer->id, step->slot.record->id) == 0)
            break;
        for_each_entry(entry, newer)
            if (entry_has_copy(entry) && !entry->is_lost && gfid_equal(&entry->node, &own->node) &&
                strcmp(entry->path, own->path) == 0)
                step->slot.neighbour = entry->copy;
    }
    return slot_run(slot_share, &step->slot);
}
