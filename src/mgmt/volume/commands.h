/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The core's commands, one function each; commands.c has their table. */
#pragma once

#include "rpc/command.h"

extern const struct command server_commands[];

/* create.c */
command_fn volume_create;
/* lifecycle.c */
command_fn volume_start, volume_stop, volume_delete, volume_forget_here;
/* info.c */
command_fn volume_list, volume_info;
/* options.c */
command_fn volume_set, volume_reset, volume_get, volume_options;
/* modernize.c */
command_fn volume_modernize;
/* status.c */
command_fn volume_status, get_state, service_status_here;
/* add_brick.c, remove_brick.c, rebalance.c */
command_fn volume_add_bricks, volume_remove_bricks, volume_rebalance;
/* heal.c */
command_fn volume_heal, heal_ask_here;
/* replica_count.c: add-brick and remove-brick when they change the replica count */
bool replica_count_changes(const json_t *request, void *arg);
command_fn replica_count_raise, replica_count_lower;
/* replica_member.c */
command_fn brick_is_empty_here, brick_accuse_here;
/* exchange.c */
command_fn volume_replace_brick, volume_reset_brick;
/* upkeep.c */
command_fn volume_log_rotate, volume_statedump, volume_clear_locks, volume_barrier;
command_fn nfs_statedump_here, nfs_refresh_here, heal_refresh_here;
/* profile.c */
command_fn volume_profile, volume_top;
/* peers.c */
command_fn peer_status, uuid_get, uuid_reset, volume_sync;
/* probe.c */
command_fn peer_accept, peer_probe, peer_detach, peers_refresh_here;
/* survive.c */
command_fn pool_survive;
/* rename.c */
command_fn pool_rename, peers_redirect_here;
/* adopt.c */
command_fn pool_adopt;
/* lookups.c */
command_fn getwd_get, getspec, portmap;
