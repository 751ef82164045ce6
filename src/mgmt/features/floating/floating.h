/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Floating addresses, which follow a working NFS server (docs/spec/mortar-floating.md).
 *
 *     records   the addresses in the configuration, each with the server that should hold it
 *     assign    chooses that server
 *     votes     the majority's promise that no other server holds it
 *     holder    adds, renews and removes it on this server
 *     floating  runs these on a fiber for each address
 */
#pragma once

#include "mgmt/command/change.h"
#include "mgmt/health/findings.h"

command_fn pool_add_address, pool_remove_address;
/* Steps */
command_fn address_check_here, address_vote_here;

/* At the start, and after every change of the configuration. */
void floating_follow(struct glusterd *glusterd, const struct config *config);
/* Hands this server's addresses to others, if any can take them, and accepts none until
 * floating_resume. */
void floating_hand_over(void);
void floating_resume(void) nowait;
void floating_stop(void);

/* This server's part of a health survey, and the report's "addresses" from all of them. */
json_t *floating_survey(void) nowait;
void floating_report_add(json_t *report, const struct config *config, json_t *surveys) nowait;
void floating_events_add(json_t *events, const struct config *before, const struct config *now)
    nowait;

/* monitoring.c */
extern const struct finding_kind floating_findings[];
