/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the words of each command mean, checked as far as that needs no glusterd, made into the
 * request of docs/management.md. Complaints have the words and the order that scripts know. */
#pragma once

#include "cli/order.h"

typedef enum order_next parse_fn(struct order *order);

/* parse_create.c: volumes and their bricks */
parse_fn volume_create_parse, volume_add_brick_parse;
/* parse_bricks.c */
parse_fn volume_remove_brick_parse, volume_replace_brick_parse, volume_reset_brick_parse,
    volume_log_parse, volume_recover_parse;
/* parse_heal.c */
parse_fn volume_heal_parse;
/* parse_option.c */
parse_fn volume_set_parse, volume_reset_parse, volume_get_parse;
/* parse_volume.c */
parse_fn volume_start_parse, volume_stop_parse, volume_delete_parse, volume_info_parse,
    volume_status_parse, volume_profile_parse, volume_top_parse, volume_statedump_parse,
    volume_clear_locks_parse, volume_barrier_parse, volume_sync_parse;
/* parse_later.c: features that answer with what they need */
parse_fn volume_rebalance_parse, nfs_ganesha_parse;
/* parse_other.c */
parse_fn pool_survive_parse, pool_rename_parse;
parse_fn nothing_parse, peer_probe_parse, peer_detach_parse, pool_adopt_parse, getspec_parse,
    portmap_parse, uuid_reset_parse, get_state_parse, help_parse, help_list_parse, pool_help_parse,
    options_help_parse, absent_parse;

/* --- for parsers ------------------------------------------------------------------------------ */
/* Says what is wrong, above the usage that is printed then. */
#define WRONG(...) (complain(__VA_ARGS__), ORDER_USAGE)
/* Takes the first argument as the volume; false: there is none. */
must_check bool volume_take(struct order *order);
/* All arguments, as "words". */
void words_take(struct order *order);
/* Names are shown as brick_parse has them; ORDER_SEND: all are good, and in the field key. */
must_check enum order_next bricks_take(struct order *order, unsigned from, unsigned to, bool is_new,
                                       const char *duplicate);
/* One brick, into the field key. */
must_check enum order_next brick_take(struct order *order, const char *word, bool is_new,
                                      const char *key);
/* What glusterd's own shared volume is for, before it goes. */
must_check bool shared_storage_ask(const struct order *order, const char *doing);
/* Whether a volume whose two copies may disagree is wanted. */
must_check bool replica_two_ask(const struct order *order);
