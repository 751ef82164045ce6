/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volume/commands.h"

#include "mgmt/command/hints.h"
#include "mgmt/command/history.h"
#include "mgmt/command/progress.h"
#include "mgmt/features/console/console.h"
#include "mgmt/features/georep/georep.h"
#include "mgmt/features/events/command_events.h"
#include "mgmt/features/events/events.h"
#include "mgmt/features/floating/floating.h"
#include "mgmt/health/health.h"
#include "mgmt/features/jobs/jobs.h"
#include "mgmt/features/restart/maintenance.h"
#include "mgmt/features/placement/placement.h"
#include "mgmt/features/quota/quota.h"
#include "mgmt/features/secure/secure.h"
#include "mgmt/features/slow/slow.h"
#include "mgmt/features/snapshots/snapshots.h"
#include "mgmt/features/trash/trash.h"

/* NAME_hinted: the same command, whose refusals say what may have been meant. */
#define HINTED(name)                                                                               \
    static json_t *name##_hinted(const json_t *request, void *arg)                                 \
    {                                                                                              \
        return hint_add(arg, request, name(request, arg));                                         \
    }

HINTED(volume_info)
HINTED(volume_get)
HINTED(health_command)
HINTED(jobs_command)
HINTED(getspec)

static json_t *conclude(struct glusterd *glusterd, const json_t *request, json_t *reply)
{
    command_event_record(glusterd, request, reply);
    return history_note(glusterd, request, hint_add(glusterd, request, reply));
}

/* NAME_noted: the same, also with a line in cmd_history.log, and an event for a change. */
#define NOTED(name)                                                                                \
    static json_t *name##_noted(const json_t *request, void *arg)                                  \
    {                                                                                              \
        return conclude(arg, request, name(request, arg));                                         \
    }

NOTED(volume_create)
NOTED(volume_recover)
NOTED(volume_start)
NOTED(volume_stop)
NOTED(volume_delete)
NOTED(volume_status)
NOTED(volume_set)
NOTED(volume_reset)
NOTED(volume_add_bricks)
NOTED(volume_remove_bricks)
NOTED(volume_replace_brick)
NOTED(volume_reset_brick)
NOTED(volume_log_rotate)
NOTED(volume_statedump)
NOTED(volume_clear_locks)
NOTED(volume_profile)
NOTED(volume_top)
NOTED(volume_barrier)
NOTED(volume_sync)
NOTED(volume_heal)
NOTED(volume_rebalance)
NOTED(volume_quota)
NOTED(volume_bitrot)
NOTED(volume_trash)
NOTED(snapshot)
NOTED(geo_replication)
NOTED(peer_probe)
NOTED(peer_detach)
NOTED(pool_adopt)
NOTED(pool_survive)
NOTED(pool_rename)
NOTED(pool_restart)
NOTED(pool_secure)
NOTED(client_add)
NOTED(client_token)
NOTED(client_remove)
NOTED(pool_add_address)
NOTED(pool_remove_address)
NOTED(pool_add_disk)
NOTED(pool_remove_disk)
NOTED(pool_balance)
NOTED(pool_manage)
NOTED(pool_hold)
NOTED(pool_repair)
NOTED(pool_clean)
NOTED(uuid_get)
NOTED(uuid_reset)
NOTED(get_state)

/* NAME_guarded: the same, for a command that takes a disk with snapshots out of a volume. */
#define GUARDED(name)                                                                              \
    static json_t *name##_guarded(const json_t *request, void *arg)                                \
    {                                                                                              \
        return snapshots_guard_departure(name##_noted, request, arg);                              \
    }

GUARDED(volume_remove_bricks)
GUARDED(volume_replace_brick)
GUARDED(volume_reset_brick)

const struct command glusterd_commands[] = {
    { "volume-create", volume_create_noted, 0 },
    { "volume-recover", volume_recover_noted, 0 },
    { "volume-start", volume_start_noted, 0 },
    { "volume-stop", volume_stop_noted, 0 },
    { "volume-delete", volume_delete_noted, 0 },
    { "volume-list", volume_list, COMMAND_READS },
    { "volume-info", volume_info_hinted, COMMAND_READS },
    { "volume-status", volume_status_noted, COMMAND_READS },
    { "volume-set", volume_set_noted, 0 },
    { "volume-reset", volume_reset_noted, 0 },
    { "volume-get", volume_get_hinted, COMMAND_READS },
    { "volume-options", volume_options, COMMAND_READS },
    { "volume-add-brick", volume_add_bricks_noted, 0 },
    { "volume-remove-brick", volume_remove_bricks_guarded, 0 },
    { "volume-replace-brick", volume_replace_brick_guarded, 0 },
    { "volume-reset-brick", volume_reset_brick_guarded, 0 },
    { "volume-log-rotate", volume_log_rotate_noted, 0 },
    { "volume-statedump", volume_statedump_noted, 0 },
    { "volume-clear-locks", volume_clear_locks_noted, 0 },
    { "volume-profile", volume_profile_noted, 0 },
    { "volume-top", volume_top_noted, 0 },
    { "volume-barrier", volume_barrier_noted, 0 },
    { "volume-sync", volume_sync_noted, 0 },
    { "volume-heal", volume_heal_noted, 0 },
    { "volume-rebalance", volume_rebalance_noted, 0 },
    { "volume-quota", volume_quota_noted, 0 },
    { "volume-bitrot", volume_bitrot_noted, 0 },
    { "volume-trash", volume_trash_noted, 0 },
    { "snapshot", snapshot_noted, 0 },
    { "geo-replication", geo_replication_noted, 0 },
    { "geo-settings", geo_settings, 0 },
    { "geo-point", geo_point, 0 },
    { "geo-enroll", geo_enroll, 0 },
    { "peer-status", peer_status, COMMAND_READS },
    { "pool-list", peer_status, COMMAND_READS },
    { "peer-probe", peer_probe_noted, 0 },
    { "peer-detach", peer_detach_noted, 0 },
    { "pool-adopt", pool_adopt_noted, 0 },
    { "pool-survive", pool_survive_noted, 0 },
    { "pool-rename", pool_rename_noted, 0 },
    { "pool-can-stop", pool_can_stop, COMMAND_READS },
    { "pool-check-network", pool_check_network, 0 },
    { "pool-restart", pool_restart_noted, 0 },
    { "pool-secure", pool_secure_noted, 0 },
    { "client-add", client_add_noted, 0 },
    { "client-token", client_token_noted, 0 },
    { "client-remove", client_remove_noted, 0 },
    { "client-list", client_list, 0 },
    { "pool-add-address", pool_add_address_noted, 0 },
    { "pool-remove-address", pool_remove_address_noted, 0 },
    { "pool-disks", pool_disks, COMMAND_READS },
    { "pool-add-disk", pool_add_disk_noted, 0 },
    { "pool-remove-disk", pool_remove_disk_noted, 0 },
    { "pool-balance", pool_balance_noted, 0 },
    { "pool-manage", pool_manage_noted, 0 },
    { "pool-hold", pool_hold_noted, 0 },
    { "pool-clean", pool_clean_noted, 0 },
    { "pool-repair", pool_repair_noted, 0 },
    { "jobs", jobs_command_hinted, COMMAND_READS },
    { "health", health_command_hinted, COMMAND_READS },
    { "uuid-get", uuid_get_noted, COMMAND_READS },
    { "uuid-reset", uuid_reset_noted, 0 },
    { "getwd", getwd_get, COMMAND_READS },
    { "getspec", getspec_hinted, COMMAND_READS },
    { "portmap", portmap, COMMAND_READS },
    { "get-state", get_state_noted, COMMAND_READS },
    { "command-progress", progress_command, 0 },
    { "console", console_command, 0 },
    { "events", events_list, COMMAND_READS },
    { "webhook", events_webhook, 0 },
    { 0 },
};
