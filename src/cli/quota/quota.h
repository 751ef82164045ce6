/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* gluster volume quota and volume inode-quota (docs/spec/cli.md 12). */
#pragma once

#include "cli/parse.h"
#include "cli/show.h"

parse_fn volume_quota_parse, volume_inode_quota_parse;
show_fn quota_show, quota_xml;

/* owners.c */
/* Whether the word is "user" or "group". */
bool quota_is_owner_type(const char *word);
/* Takes the type from the third argument, and names or IDs from the fourth up to `end`. */
enum order_next quota_owners_take(struct order *order, unsigned end);
/* Puts the ID of this user, given by name or number, into the request as "uid". */
enum order_next owner_take(struct order *order, const char *word);
/* Both are the caller's, and printable. The first is NULL if the ID has no name. */
json_t *owner_name_find(bool is_user, uint32_t id);
json_t *owner_label(bool is_user, uint32_t id); /* "ann (4001)", or "4001" */
/* Adds to a health report who is over a limit, if glusterd tells this caller. */
void quota_findings_name(const struct cli *cli, const json_t *report);
/* Gives each row of the reply a "name" if it has one, and a "label" for the first column. */
void quota_owners_name(const struct order *order, json_t *rows);
