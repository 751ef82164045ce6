/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The core's steps that server_call runs. */
#include "mgmt/command/brick_pending.h"
#include "mgmt/command/brick_steps.h"
#include "mgmt/command/hooks.h"
#include "mgmt/command/recall.h"
#include "mgmt/command/servers.h"
#include "mgmt/command/topology_change.h"
#include "mgmt/volume/bricks/dispersed_member.h"
#include "mgmt/volume/bricks/rebalance.h"
#include "mgmt/volume/bricks/replica_standing.h"
#include "mgmt/volume/commands.h"
#include "mgmt/volume/heal/copied_brick.h"
#include "mgmt/volume/heal/quarantine.h"
#include "mgmt/volume/options/option_targets.h"

const struct command server_commands[] = {
    { "brick-ask", brick_ask_here, COMMAND_READS },
    { "brick-cancel", brick_cancel_here, COMMAND_READS },
    { "brick-detail", brick_detail_here, COMMAND_READS },
    { "brick-prepare", brick_prepare_here, 0 },
    { "bricks-state", bricks_state_here, COMMAND_READS },
    { "bricks-wait", bricks_wait_here, 0 },
    { "change-settle", change_settle_here, 0 },
    { "hooks-run", hooks_run_here, 0 },
    { "host-is-here", host_is_here, COMMAND_READS },
    { "is-changing", is_changing_here, COMMAND_READS },
    { "is-directory", is_directory_here, COMMAND_READS },
    { "leases-inspect", leases_inspect_here, COMMAND_READS },
    { "nfs-refresh", nfs_refresh_here, 0 },
    { "heal-refresh", heal_refresh_here, 0 },
    { "nfs-statedump", nfs_statedump_here, COMMAND_READS },
    { "peers-redirect", peers_redirect_here, COMMAND_READS },
    { "peers-refresh", peers_refresh_here, 0 },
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
