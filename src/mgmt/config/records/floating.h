/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The floating addresses in the pool's configuration. */
#pragma once

#include "core/env_ip.h"
#include "mgmt/config/config.h"

enum {
    FLOATING_ADDRESSES_MAX = 16
};

struct floating_record {
    struct env_ip ip;
    char name[INET6_ADDRSTRLEN]; /* the canonical text of ip */
    unsigned prefix;             /* 0: not given */
    gfid_t node;                 /* that should hold it; null: none yet */
};

struct floating_list {
    unsigned count;
    struct floating_record all[FLOATING_ADDRESSES_MAX];
};

#define for_each_floating(record, list)                                                            \
    for (const struct floating_record *record = (list).all; record < (list).all + (list).count;    \
         record++)

/* IP or IP/PREFIX. -EINVAL. */
must_check int floating_record_parse(const char *text, struct floating_record *ret_record) nowait;
/* IP/PREFIX, as a new string. */
json_t *floating_record_format(const struct floating_record *record) nowait;
struct floating_list floating_list_load(const struct config *config) nowait;
/* false: there is none, and *ret_record is untouched. */
bool floating_record_get(const struct config *config, const char *name,
                         struct floating_record *ret_record) nowait;
must_check int floating_record_put(struct config *config, const struct floating_record *record)
    nowait;
void floating_record_drop(struct config *config, const struct floating_record *record) nowait;
