/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of steps that server_call runs. */
#include "mgmt/command/brick_pending.h"
#include "mgmt/command/brick_steps.h"
#include "mgmt/command/hooks.h"
#include "mgmt/command/recall.h"
#include "mgmt/command/servers.h"
#include "mgmt/command/topology_change.h"
#include "mgmt/features/console/traffic.h"
#include "mgmt/features/events/command_events.h"
#include "mgmt/features/events/events.h"
#include "mgmt/features/floating/floating.h"
#include "mgmt/features/georep/georep.h"
#include "mgmt/features/jobs/jobs.h"
#include "mgmt/features/journal/journal.h"
#include "mgmt/features/placement/placement.h"
#include "mgmt/features/quota/quota.h"
#include "mgmt/features/recovery/brick_record.h"
#include "mgmt/features/restart/maintenance.h"
#include "mgmt/features/secure/secure.h"
#include "mgmt/features/slow/slow.h"
#include "mgmt/features/snapshots/snapshots.h"
#include "mgmt/health/health.h"
#include "mgmt/volume/bricks/dispersed_member.h"
#include "mgmt/volume/bricks/rebalance.h"
#include "mgmt/volume/bricks/replica_standing.h"
#include "mgmt/volume/commands.h"
#include "mgmt/volume/heal/copied_brick.h"
#include "mgmt/volume/heal/quarantine.h"
#include "mgmt/volume/options/option_targets.h"

const struct command server_commands[] = {
    { "address-check", address_check_here, COMMAND_READS },
    { "address-vote", address_vote_here, COMMAND_READS },
    { "brick-ask", brick_ask_here, COMMAND_READS },
    { "brick-cancel", brick_cancel_here, COMMAND_READS },
    { "brick-detail", brick_detail_here, COMMAND_READS },
    { "brick-prepare", brick_prepare_here, 0 },
    { "brick-record", brick_record_here, COMMAND_READS },
    { "bricks-state", bricks_state_here, COMMAND_READS },
    { "bricks-wait", bricks_wait_here, 0 },
    { "change-settle", change_settle_here, 0 },
    { "data-supported", data_supported_here, COMMAND_READS },
    { "disk-claim", disk_claim_here, 0 },
    { "disk-discard", disk_discard_here, 0 },
    { "disk-survey", disk_survey_here, COMMAND_READS },
    { "geo-forget", geo_forget_here, 0 },
    { "geo-key", geo_key_here, 0 },
    { "geo-probe", geo_probe_here, 0 },
    { "points-supported", data_supported_here, COMMAND_READS },
    { "geo-revoke", geo_revoke_here, 0 },
    { "geo-vouch", geo_vouch_here, 0 },
    { "journal-positions", journal_positions_here, 0 },
    { "geo-status", geo_status_here, COMMAND_READS },
    { "jobs-survey", jobs_survey_here, COMMAND_READS },
    { "health-survey", health_survey_here, COMMAND_READS },
    { "path-measure", path_measure_here, COMMAND_READS },
    { "events-note", command_event_here, COMMAND_READS },
    { "events-wake", events_wake_here, COMMAND_READS },
    { "hooks-run", hooks_run_here, 0 },
    { "host-is-here", host_is_here, COMMAND_READS },
    { "is-changing", is_changing_here, COMMAND_READS },
    { "is-directory", is_directory_here, COMMAND_READS },
    { "leases-inspect", leases_inspect_here, COMMAND_READS },
    { "move-read", move_read_here, 0 },
    { "move-state", move_state_here, 0 },
    { "nfs-refresh", nfs_refresh_here, 0 },
    { "heal-refresh", heal_refresh_here, 0 },
    { "nfs-statedump", nfs_statedump_here, COMMAND_READS },
    { "peers-redirect", peers_redirect_here, COMMAND_READS },
    { "inherited-options-supported", data_supported_here, COMMAND_READS },
    { "peers-refresh", peers_refresh_here, 0 },
    { "placement-supported", placement_supported_here, COMMAND_READS },
    { "quota-supported", quota_supported_here, COMMAND_READS },
    { "restart-coordinate", restart_coordinate_here, 0 },
    { "restart-processes", restart_processes_here, 0 },
    { "retention-supported", data_supported_here, COMMAND_READS },
    { "client-suspend", client_suspend_here, COMMAND_READS },
    { "secure-check", secure_check_here, 0 },
    { "snapshot-copies", snapshot_copies_here, COMMAND_READS },
    { "snapshot-running", snapshot_running_here, COMMAND_READS },
    { "snapshot-step", snapshot_step_here, 0 },
    { "topology-supported", topology_supported_here, COMMAND_READS },
    { "traffic", traffic_here, COMMAND_READS },
    { "trash-supported", data_supported_here, COMMAND_READS },
    { "trash-yield", trash_yield_here, 0 },
    { "volume-forget", volume_forget_here, 0 },
    { "service-status", service_status_here, COMMAND_READS },
    { "heal-ask", heal_ask_here, COMMAND_READS },
    { "quarantine-restore", quarantine_restore_here, 0 },
    { "brick-is-empty", brick_is_empty_here, COMMAND_READS },
    { "brick-accept-copy", copied_brick_accept_here, 0 },
    { "brick-fits-place", brick_fits_place_here, COMMAND_READS },
    { "brick-deleted-files", brick_deleted_files_here, COMMAND_READS },
    { "brick-accuse", brick_accuse_here, 0 },
    { "brick-standing", brick_standing_here, 0 },
    { "brick-leftover", brick_leftover_here, COMMAND_READS },
    { "task-progress", task_progress_here, COMMAND_READS },
    { 0 },
};
