/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What one entry of the pool's log says: the way from one configuration to the next, as JSON.
 *
 *     json_t *change = change_between(now, next);   // only what differs
 *     ret = change_apply(now, change, &next);       // on every server alike
 *
 * {"base": 7, "dropped": ["old"], "nodes": {"1": UUID}, "config": {"index": 8, ...}}: config is as
 * config_to_json writes it, with those volumes alone that are new or differ. The short form has
 * "patch" and "edited" in place of "config": the patch (patch.h) makes that of the configuration
 * before, with only the volumes that "edited" names. */
#pragma once

#include "mgmt/config/config.h"

enum {
    CHANGE_TEXT_SIZE = 1024
};

/* NULL: no memory, or a text that is not UTF-8. */
json_t *change_between(const struct config *from, const struct config *to) nowait;
/* The same as text, with one volume at a time as JSON: a snapshot has them all, and what memory it
 * takes stays taken. */
char *change_text(const struct config *from, const struct config *to) nowait;
/* The short form, which new entries have. */
char *change_patch_text(const struct config *from, const struct config *to) nowait;
/* Hostile input. -ESTALE: not made from `from`. -EBADMSG, -ENOMEM. */
must_check int change_apply(const struct config *from, const json_t *change, struct config **ret_to)
    nowait;

/* Whether they say the same; the version counts. */
bool volume_equal(const struct volume *a, const struct volume *b) nowait;
bool options_equal(const struct option_set *a, const struct option_set *b) nowait;
bool config_equal(const struct config *a, const struct config *b) nowait; /* index apart */
/* For people: "volume a: status, options; volume b is new; volume c is gone". */
void change_describe(const struct config *from, const struct config *to,
                     char text[CHANGE_TEXT_SIZE]) nowait;
