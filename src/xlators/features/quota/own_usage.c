/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The xattrs through which users see their usage on a mount. The bricks decide who may see what. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "xlators/features/quota/enforcer.h"

enum {
    TEXT_SIZE = 256,
};

static const char *const xattrs[QUOTA_OWNER_TYPES] = { QUOTA_USER_XATTR, QUOTA_GROUP_XATTR };

/* What follows the name of this type's xattr, or NULL. */
static const char *suffix_of(const char *name, enum quota_owner_type type)
{
    const size_t bytes = strlen(xattrs[type]);

    return name && strncmp(name, xattrs[type], bytes) == 0 && (!name[bytes] || name[bytes] == '.')
               ? name + bytes
               : NULL;
}

bool own_usage_is_named(const char *name)
{
    return suffix_of(name, QUOTA_USER) || suffix_of(name, QUOTA_GROUP);
}

static int owner_parse(const char *name, gfid_t *ret_gfid)
{
    const enum quota_owner_type type = suffix_of(name, QUOTA_USER) ? QUOTA_USER : QUOTA_GROUP;
    const char *suffix = suffix_of(name, type);
    uint64_t id = QUOTA_ANY_ID;

    if (*suffix) {
        const char *digits = suffix + 1;
        id = strtoull(digits, NULL, 10);
        if (!*digits || digits[strspn(digits, "0123456789")] || id >= QUOTA_ANY_ID)
            return -EINVAL;
    }
    *ret_gfid = quota_owner_gfid(type, (uint32_t)id);
    return 0;
}

int own_usage_get(struct enforcer *enforcer, const struct call *call, const char *name,
                  struct dict **ret_dict)
{
    struct quota_report report;
    char text[TEXT_SIZE];
    gfid_t owner;

    const int ret = owner_parse(name, &owner) ?: owner_usage(enforcer, call, &owner, &report);
    if (ret < 0)
        return ret;
    snprintf(text, sizeof(text),
             "bytes=%" PRIu64 " bytes-limit=%" PRIu64 " objects=%" PRIu64 " objects-limit=%" PRIu64
             "%s",
             report.bytes, report.hard[QUOTA_BYTES], quota_add(report.files, report.dirs),
             report.hard[QUOTA_OBJECTS], report.flags & QUOTA_ESTIMATED ? " provisional=1" : "");
    AUTO(dict) dict = dict_new();
    if (!dict || dict_set_str(dict, name, text) < 0)
        return -ENOMEM;
    *ret_dict = TAKE(dict);
    return 0;
}
