/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `gluster snapshot` (spec/cli.md 14). */
#pragma once

#include "cli/parse.h"
#include "cli/show.h"

/* diff.c */
parse_fn snapshot_diff_parse;
show_fn snapshot_diff_show;
void snapshot_change_show(const json_t *row);
extern const struct view_field snapshot_diff_json[];
/* parse.c */
parse_fn snapshot_parse;
/* repair.c */
int snapshot_repair_run(struct order *order);
/* restore_path.c */
parse_fn snapshot_restore_path_parse;
show_fn snapshot_restore_path_show;
/* text.c */
show_fn snapshot_done_show, snapshot_delete_show, snapshot_list_show, snapshot_info_show,
    snapshot_status_show, snapshot_schedule_show, snapshot_configure_show;
/* xml.c */
show_fn snapshot_done_xml, snapshot_delete_xml, snapshot_list_xml, snapshot_info_xml,
    snapshot_status_xml, snapshot_configure_xml;
/* json.c */
extern const struct view_field snapshot_changed_json[], snapshots_json[], snapshot_schedules_json[];

/* Values as both text and XML show them. */
enum {
    SNAPSHOT_TEXT_SIZE = 48
};
const char *snapshot_created(const json_t *snapshot, char text[SNAPSHOT_TEXT_SIZE]);
const char *snapshot_state(const json_t *snapshot);
const char *snapshot_brick_group(const json_t *snapshot, const json_t *brick);
const char *snapshot_brick_pid(const json_t *brick, char text[SNAPSHOT_TEXT_SIZE]);
