/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Answers, as people read them and as XML; each returns a status. */
#pragma once

#include "cli/order.h"
#include "cli/xml.h"

typedef int show_fn(const struct order *order);

/* show.c: shapes that many commands share */
show_fn envelope_xml; /* the message, or xml_done, and nothing else */
show_fn generic_xml;  /* cliOp element; output xml_done, xml_failed or the message */
show_fn changed_xml;  /* element{volume{name,id}} */
show_fn derived_xml;  /* element, with the fields of the JSON view */
/* show_volume.c */
show_fn volume_info_show, volume_info_xml, volume_list_show, volume_list_xml;
const char *volume_type_name(const json_t *volume), *volume_status_name(const json_t *volume);
/* show_heal.c */
show_fn heal_info_show, heal_info_xml, heal_resolved_show, heal_count_show, heal_statistics_show,
    heal_progress_show;
/* One line about a brick that has no vote, from the heal daemon's report. */
void unfilled_print(const char *prefix, const json_t *report);
/* show_quarantine.c */
show_fn quarantine_list_show, quarantine_restore_show, quarantine_purge_show, quarantine_xml;
/* show_rebalance.c */
show_fn rebalance_show, rebalance_xml, remove_brick_show, remove_brick_xml;
/* show_option.c */
show_fn volume_get_show, volume_get_xml, volume_options_show, volume_options_xml;
/* show_status.c */
show_fn volume_status_show, volume_status_xml;
/* show_profile.c */
show_fn volume_profile_show, volume_profile_xml, volume_top_show, volume_top_xml;
/* show_other.c */
show_fn peer_status_show, peer_status_xml, pool_list_show, pool_list_xml, pool_adopt_show,
    peer_note_show, peer_note_xml, uuid_show, uuid_xml, field_show, clear_locks_show;
/* show_snapshot.c */
show_fn snapshot_config_show, snapshot_config_xml;
/* show_state.c */
show_fn get_state_show;

/* --- for them --------------------------------------------------------------------------------- */
enum {
    SIZE_TEXT_BYTES = 32,
    RULER = 78
};
/* "300.0MB" */
const char *size_text(int64_t bytes, char text[SIZE_TEXT_BYTES]) nowait;
void ruler_print(unsigned dashes);
/* For printf; 0 without the key. */
long long number_of(const json_t *object, const char *key) nowait;
bool has_failed(const struct order *order) nowait;
