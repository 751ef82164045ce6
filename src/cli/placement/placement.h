/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The commands for the pool's disks and for managed volumes. */
#pragma once

#include "cli/parse.h"

parse_fn pool_add_disk_parse, pool_disk_parse, pool_manage_parse, pool_hold_parse, pool_clean_parse;
parse_fn pool_address_parse;
/* What follows `auto` in `volume create`, from the argument `first` to before `end`. */
must_check bool placement_words_take(struct order *order, unsigned first, unsigned end);

int pool_disks_run(struct order *order);
int pool_balance_run(struct order *order);
int pool_drain_run(struct order *order);
/* The tables of disks and of managed volumes. NULL prints nothing. */
void placement_tables_print(const json_t *placement);
