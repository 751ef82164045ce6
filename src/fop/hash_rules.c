/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/hash_rules.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "core/escape.h"
#include "fop/name_hash.h"

/* Returns whether the pattern is valid. */
static bool rule_compile(struct hash_rule *rule, const char *pattern)
{
    if (!pattern || strcmp(pattern, "none") == 0)
        return true;
    rule->is_set = regcomp(&rule->regex, pattern, REG_EXTENDED) == 0;
    return rule->is_set;
}

const char *hash_rules_init(struct hash_rules *rules, const char *rsync, const char *extra)
{
    *rules = (struct hash_rules){ .has_default = !rsync };
    const bool is_extra_valid = rule_compile(&rules->extra, extra);

    return !rule_compile(&rules->rsync, rsync) ? rsync : is_extra_valid ? NULL : extra;
}

void hash_rules_fini(struct hash_rules *rules)
{
    if (rules->extra.is_set)
        regfree(&rules->extra.regex);
    if (rules->rsync.is_set)
        regfree(&rules->rsync.regex);
}

static bool rule_matches(const struct hash_rule *rule, const char *name, regmatch_t *ret_part)
{
    regmatch_t groups[2];

    if (!rule->is_set || regexec(&rule->regex, name, 2, groups, 0) != 0 || groups[1].rm_so < 0)
        return false;
    *ret_part = groups[1];
    return true;
}

/* RSYNC_RULE_DEFAULT without the cost of a regex. */
static bool is_rsync_name(const char *name, regmatch_t *ret_part)
{
    const char *dot = name[0] == '.' ? strrchr(name, '.') : name;

    *ret_part = (regmatch_t){ .rm_so = 1, .rm_eo = (regoff_t)(dot - name) };
    return dot - name > 1 && dot[1];
}

uint32_t hash_rules_apply(const struct hash_rules *rules, const char *name)
{
    char text[NAME_MAX + 1];
    regmatch_t part;

    if (!rule_matches(&rules->extra, name, &part) && !rule_matches(&rules->rsync, name, &part) &&
        !(rules->has_default && is_rsync_name(name, &part)))
        return name_hash(name);
    snprintf(text, sizeof(text), "%.*s", (int)(part.rm_eo - part.rm_so), name + part.rm_so);
    return name_hash(text);
}

bool hash_rules_may_differ(const struct hash_rules *rules, const char *name)
{
    return !name_is_utf8(name) && hash_rules_apply(rules, name) != name_hash(name);
}
