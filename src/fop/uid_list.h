/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The value of features.read-only-users: user IDs in decimal, separated by commas. */
#pragma once

#include <stdint.h>

#include "core/auto.h"

#define READ_ONLY_USERS_OPTION "features.read-only-users"
#define READ_ONLY_USERS_REQUEST "read-only-users" /* a brick replies with its "users" */

enum {
    UID_LIST_MAX = 64
};

struct uid_list {
    unsigned count;
    uint32_t uids[UID_LIST_MAX];
};

/* NULL is an empty list. -EINVAL: also for root. -E2BIG. */
must_check int uid_list_parse(const char *text, struct uid_list *ret_list) nowait;
bool uid_list_has(const struct uid_list *list, uint32_t uid) nowait;
