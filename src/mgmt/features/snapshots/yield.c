/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/snapshots/yield.h"

#include <errno.h>
#include <stdlib.h>

#include "core/log.h"
#include "mgmt/config/records/schedules.h"
#include "mgmt/features/snapshots/commands.h"
#include "rpc/human.h"

struct yielding {
    struct operation operation;
    const struct config *measured;
    const char *id, *disk;
};

static const char *own_host(const struct config *config, const struct snapshot *record)
{
    for_each_entry(entry, record)
        if (gfid_equal(&entry->node, &config->node))
            return entry->host;
    return "localhost";
}

/* Servers decide by themselves. Of two that have measured the same state, one measures again. */
static int yield_prepare(struct change *change)
{
    struct yielding *yielding = container_of(operation_in(change), struct yielding, operation);
    json_auto_t *ids = json_object();

    snapshot_free(yielding->operation.record);
    struct snapshot *record = yielding->operation.record = snapshot_get(change->next, yielding->id);
    const struct volume *then = record ? config_volume(yielding->measured, record->volume) : NULL;
    if (!then || !snapshot_is(record, SNAPSHOT_READY))
        return refuse(change, "It is gone");
    const struct volume *now = config_volume(change->next, record->volume);
    AUTO(snapshot) changed = snapshots_differing(now, then) ?: snapshots_differing(then, now);
    snapshots_note_yielding(now, ids);
    if (changed || !json_object_get(ids, record->id))
        return refuse(change, "The volume's snapshots have changed");
    assert(record->schedule && !record->is_held && !snapshot_is_geo(record));
    assert(snapshot_count(now) > 1);
    record->gave_way = snapshot_keep(record, json_sprintf("%s:%s", own_host(change->next, record),
                                                          yielding->disk));
    return deleting_set(change, record);
}

int snapshot_give_way(struct glusterd *glusterd, const struct config *measured, const char *id,
                      const char *disk, long long bytes)
{
    struct yielding yielding = { operation_of(glusterd, NULL), measured, id, disk };
    const int ret = change_run(&yielding.operation.change, yield_prepare);
    const struct snapshot *record = yielding.operation.record;

    if (ret == 0)
        log_warn("snapshot", 0,
                 "deleting %s of volume %s, because %s is nearly full: it has %s there that no "
                 "snapshot which stays has",
                 record->name, record->volume, disk, human_bytes(bytes).text);
    else
        log_debug("snapshot", ret, "snapshot %s does not give way yet", id);
    operation_fini(&yielding.operation);
    return ret;
}

void snapshot_remove_promptly(struct glusterd *glusterd, const char *id)
{
    AUTO_FREE char *problem = NULL;

    if (snapshot_settle(glusterd, id, env_now_ns() + NS_PER_S, &problem) < 0 && problem)
        log_debug("snapshot", 0, "%s is not removed yet. %s", id, problem);
}
