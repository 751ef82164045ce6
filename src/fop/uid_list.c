/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/uid_list.h"

#include <errno.h>
#include <stdlib.h>

int uid_list_parse(const char *text, struct uid_list *ret_list)
{
    ret_list->count = 0;
    for (char *end; text && *text; text = end + (*end == ',' && end[1])) {
        const unsigned long long uid = strtoull(text, &end, 10);
        if (*text < '1' || *text > '9' || uid >= UINT32_MAX)
            return -EINVAL;
        if (uid_list_has(ret_list, (uint32_t)uid))
            continue;
        if (ret_list->count == UID_LIST_MAX)
            return -E2BIG;
        ret_list->uids[ret_list->count++] = (uint32_t)uid;
    }
    return 0;
}

bool uid_list_has(const struct uid_list *list, uint32_t uid)
{
    for (unsigned i = 0; i < list->count; i++)
        if (list->uids[i] == uid)
            return true;
    return false;
}
