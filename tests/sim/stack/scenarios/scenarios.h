/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Directed scenarios: short stories that once lost data or broke a lock. They use the same checker
 * as the random seeds. */
#pragma once

struct scenario {
    const char *name; /* NULL ends the table */
    void (*run)(void);
};

extern const struct scenario successor_scenarios[], allocation_scenarios[];
extern const struct scenario full_block_scenarios[], access_scenarios[], read_only_scenarios[];
extern const struct scenario path_restore_scenarios[];
extern const struct scenario damaged_disk_scenarios[], dispute_scenarios[];
extern const struct scenario rename_chain_scenarios[], write_run_scenarios[],
    missed_link_scenarios[];
extern const struct scenario brick_scenarios[], lock_scenarios[], name_scenarios[],
    shard_scenarios[], snapshot_scenarios[], dispersed_scenarios[], dispersed_move_scenarios[],
    backlog_scenarios[], changed_name_scenarios[], changed_range_scenarios[], fill_scenarios[],
    pace_scenarios[], long_task_scenarios[], large_image_scenarios[], warm_cost_scenarios[],
    warm_fault_scenarios[], link_share_scenarios[], link_fault_scenarios[], sideline_scenarios[],
    partial_heal_scenarios[], region_scenarios[], shared_part_scenarios[], wide_lock_scenarios[];
