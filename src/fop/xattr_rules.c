/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/xattr_rules.h"

#include <string.h>

#include "fop/keys.h"

static const struct rule {
    const char *prefix;
    size_t prefix_bytes;
    const char *suffix; /* NULL: the prefix is the whole name */
    unsigned excluded;  /* enum xattr_copier */
} rules[] = {
#include "fop/xattr_rules_table.h"
};

static bool rule_matches(const struct rule *rule, const char *name)
{
    if (strncmp(name, rule->prefix, rule->prefix_bytes) != 0)
        return false;
    const char *rest = name + rule->prefix_bytes;
    if (!rule->suffix)
        return !rest[0];
    const size_t bytes = strlen(rest), suffix_bytes = strlen(rule->suffix);
    return bytes >= suffix_bytes && strcmp(rest + bytes - suffix_bytes, rule->suffix) == 0;
}

bool xattr_is_excluded(const char *name, enum xattr_copier copier)
{
    for (size_t i = 0; i < ARRAY_SIZE(rules); i++)
        if ((rules[i].excluded & copier) && rule_matches(&rules[i], name))
            return true;
    return false;
}

bool xattr_is_of_program(const char *name)
{
    static const struct {
        const char *prefix;
        bool is_of_program;
    } prefixes[] = {
        { FILE_FLAGS_XATTR, false },
        { "trusted.worm_", false },
        { "trusted.reten_state", false },
        { "trusted.start_time", false },
        { "trusted.", true },
        { "user.", true },
        { "security.", true },
        { "system.posix_acl_", true },
    };

    for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++)
        if (strncmp(name, prefixes[i].prefix, strlen(prefixes[i].prefix)) == 0)
            return prefixes[i].is_of_program && !xattr_is_excluded(name, COPIER_GEOREP);
    return false;
}
