/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volume/commands.h"

#include "mgmt/command/progress.h"
#include "mgmt/feature.h"
#include "mgmt/volume/options/safe_check.h"

static const struct command commands[] = {
    { "volume-create", volume_create, COMMAND_NOTED },
    { "volume-start", volume_start, COMMAND_NOTED },
    { "volume-stop", volume_stop, COMMAND_NOTED },
    { "volume-delete", volume_delete, COMMAND_NOTED },
    { "volume-list", volume_list, COMMAND_READS },
    { "volume-info", volume_info, COMMAND_READS | COMMAND_HINTED },
    { "volume-status", volume_status, COMMAND_READS | COMMAND_NOTED },
    { "volume-set", volume_set, COMMAND_NOTED },
    { "volume-reset", volume_reset, COMMAND_NOTED },
    { "volume-get", volume_get, COMMAND_READS | COMMAND_HINTED },
    { "volume-options", volume_options, COMMAND_READS },
    { "volume-modernize", volume_modernize, COMMAND_NOTED },
    { "volume-add-brick", volume_add_bricks, COMMAND_NOTED },
    { "volume-remove-brick", volume_remove_bricks, COMMAND_NOTED | COMMAND_DROPS_DISK },
    { "volume-replace-brick", volume_replace_brick, COMMAND_NOTED | COMMAND_DROPS_DISK },
    { "volume-reset-brick", volume_reset_brick, COMMAND_NOTED | COMMAND_DROPS_DISK },
    { "volume-log-rotate", volume_log_rotate, COMMAND_NOTED },
    { "volume-statedump", volume_statedump, COMMAND_NOTED },
    { "volume-clear-locks", volume_clear_locks, COMMAND_NOTED },
    { "volume-profile", volume_profile, COMMAND_NOTED },
    { "volume-top", volume_top, COMMAND_NOTED },
    { "volume-barrier", volume_barrier, COMMAND_NOTED },
    { "volume-sync", volume_sync, COMMAND_NOTED },
    { "volume-heal", volume_heal, COMMAND_NOTED },
    { "volume-rebalance", volume_rebalance, COMMAND_NOTED },
    { "peer-status", peer_status, COMMAND_READS },
    { "pool-list", peer_status, COMMAND_READS },
    { "peer-accept", peer_accept, COMMAND_NOTED },
    { "peer-probe", peer_probe, COMMAND_NOTED },
    { "peer-detach", peer_detach, COMMAND_NOTED },
    { "pool-adopt", pool_adopt, COMMAND_NOTED },
    { "pool-survive", pool_survive, COMMAND_NOTED },
    { "pool-rename", pool_rename, COMMAND_NOTED },
    { "uuid-get", uuid_get, COMMAND_READS | COMMAND_NOTED },
    { "uuid-reset", uuid_reset, COMMAND_NOTED },
    { "getwd", getwd_get, COMMAND_READS },
    { "getspec", getspec, COMMAND_READS | COMMAND_HINTED },
    { "portmap", portmap, COMMAND_READS },
    { "get-state", get_state, COMMAND_READS | COMMAND_NOTED },
    { "command-progress", progress_command, 0 },
    { 0 },
};

const struct feature volume_commands = { .commands = commands,
                                         .steps = server_commands,
                                         .check = safe_options_check };
