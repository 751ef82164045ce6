/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/xattr.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

static const struct dict_value *find(const struct dict *dict, const char *name)
{
    const struct dict_value *value = dict_get(dict, name);

    if (!value && dict_count(dict) == 1) /* an alias: answered under its proper name */
        (void)dict_at(dict, 0, &value);
    return value;
}

static void number_fill(struct xattr_value *value, int bytes)
{
    value->data = value->number;
    value->bytes = (size_t)bytes;
}

bool xattr_value_get(const struct dict *dict, const char *name, struct xattr_value *ret_value)
{
    const struct dict_value *value = find(dict, name);

    if (!value)
        return false;
    ret_value->data = value->data;
    ret_value->bytes = value->bytes;
    if (value->type == DICT_INT)
        number_fill(ret_value, snprintf(ret_value->number, XATTR_NUMBER_SIZE, "%lld",
                                        (long long)value->i64));
    else if (value->type == DICT_UINT)
        number_fill(ret_value, snprintf(ret_value->number, XATTR_NUMBER_SIZE, "%llu",
                                        (unsigned long long)value->u64));
    else if (value->type == DICT_STR || value->type == DICT_STR_OLD)
        ret_value->bytes = strnlen(value->data, value->bytes);
    return true;
}

int xattr_name_check(const char *name)
{
    static const char *const namespaces[] = { "user.", "trusted.", "security.", "system.",
                                              "glusterfs.", "replica." };

    for (unsigned i = 0; i < ARRAY_SIZE(namespaces); i++)
        if (strncmp(name, namespaces[i], strlen(namespaces[i])) == 0)
            return name[strlen(namespaces[i])] ? 0 : -EINVAL;
    return -EOPNOTSUPP;
}

bool xattr_is_identity(const char *name)
{
    return strcmp(name, "trusted.gfid") == 0 || strcmp(name, "trusted.glusterfs.volume-id") == 0;
}

int xattr_control_check(const char *name)
{
    static const struct {
        const char *pattern;
        int error;
    } rows[] = {
        { "trusted.io-stats-dump", EOPNOTSUPP },
        { "trusted.distribute.*", EOPNOTSUPP },
        { "trusted.glusterfs.quota.*", EOPNOTSUPP },
        { "trusted.glusterfs.lockinfo", EOPNOTSUPP },
        { "trusted.glusterfs.enforce-mandatory-lock", EINVAL }, /* as GlusterFS without them */
        { "trusted.bit-rot.*", EINVAL },
        { "trusted.add-brick", EPERM },
        { "trusted.replace-brick", EPERM },
        { "trusted.glusterfs.pathinfo", EPERM },
        { "trusted.glusterfs.node-uuid", EPERM },
        { "trusted.glusterfs.list-node-uuids", EPERM },
    };

    for (unsigned i = 0; name[0] == 't' && i < ARRAY_SIZE(rows); i++)
        if (fnmatch(rows[i].pattern, name, 0) == 0)
            return -rows[i].error;
    return 0;
}
