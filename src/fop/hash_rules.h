/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which part of a name decides its subvolume: the options rsync-hash-regex and extra-hash-regex. */
#pragma once

#include <regex.h>

#include "core/auto.h"

#define RSYNC_RULE_OPTION "rsync-hash-regex"
#define EXTRA_RULE_OPTION "extra-hash-regex"
#define RSYNC_RULE_DEFAULT "^\\.(.+)\\.[^.]+$"

struct hash_rule {
    bool is_set;
    regex_t regex;
};

struct hash_rules {
    bool has_default;
    struct hash_rule extra, rsync;
};

/* NULL: the option is not set. Returns a pattern that is invalid and is ignored, or NULL. */
const char *hash_rules_init(struct hash_rules *rules, const char *rsync, const char *extra) nowait;
void hash_rules_fini(struct hash_rules *rules) nowait;
uint32_t hash_rules_apply(const struct hash_rules *rules, const char *name) nowait;
/* Whether GlusterFS may hash the whole name instead: in a UTF-8 locale, its patterns match no name
 * in another encoding. */
bool hash_rules_may_differ(const struct hash_rules *rules, const char *name) nowait;
