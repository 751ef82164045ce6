/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A floating address that is accepted, from a command or a stored line, is read back the same. */
#include <stdlib.h>

#include "mgmt/config/records/floating.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void record_check(const struct floating_record *record)
{
    AUTO(config) config = config_new();
    struct floating_record again;

    assert(record->prefix <= 8 * record->ip.size);
    if (record->prefix == 0) /* only remove-address takes that */
        return;
    assert(floating_record_put(config, record) == 0);
    assert(floating_record_get(config, record->name, &again));
    assert(again.prefix == record->prefix && gfid_equal(&again.node, &record->node));
    assert(again.ip.size == record->ip.size);
    assert(memcmp(again.ip.bytes, record->ip.bytes, again.ip.size) == 0);
    floating_record_drop(config, record);
    assert(floating_list_load(config).count == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO_FREE char *line = strndup((const char *)data, size);
    AUTO(config) config = config_new();
    struct floating_record typed;

    if (floating_record_parse(line, &typed) == 0)
        record_check(&typed);
    assert(option_set_put(&config->options, "mortar-placement-address-x", line) == 0);
    const struct floating_list list = floating_list_load(config);
    for_each_floating(record, list)
        record_check(record);
    return 0;
}
