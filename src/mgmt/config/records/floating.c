/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/records/floating.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/base/address.h"
#include "mgmt/config/records/placement.h"

/* With this prefix, no release shows or resets the records with the pool's options. */
#define ADDRESS_KEY PLACEMENT_KEY "-address-"

enum {
    LINE_SIZE = 128
};

int floating_record_parse(const char *text, struct floating_record *ret_record)
{
    const size_t length = strcspn(text, "/");
    struct floating_record record = { 0 };

    if (length >= sizeof(record.name))
        return -EINVAL;
    memcpy(record.name, text, length);
    if (env_ip_parse(record.name, &record.ip) < 0)
        return -EINVAL;
    if (text[length]) {
        const char *digits = text + length + 1;
        const unsigned long prefix = strtoul(digits, NULL, 10);
        if (digits[strspn(digits, "0123456789")] || prefix == 0 || prefix > 8UL * record.ip.size)
            return -EINVAL;
        record.prefix = (unsigned)prefix;
    }
    inet_ntop(record.ip.family, record.ip.bytes, record.name, sizeof(record.name));
    *ret_record = record;
    return 0;
}

json_t *floating_record_format(const struct floating_record *record)
{
    return json_sprintf("%s/%u", record->name, record->prefix);
}

struct floating_list floating_list_load(const struct config *config)
{
    struct floating_list list = { 0 };
    char address[64], node[UUID_TEXT_SIZE];

    for (unsigned i = 0; i < config->options.count && list.count < FLOATING_ADDRESSES_MAX; i++) {
        const struct option_pair *line = &config->options.pairs[i];
        struct floating_record *record = &list.all[list.count];
        if (strncmp(line->key, ADDRESS_KEY, strlen(ADDRESS_KEY)) == 0 &&
            sscanf(line->value, "%63s %36s", address, node) == 2 &&
            floating_record_parse(address, record) == 0 && gfid_parse(node, &record->node) == 0)
            list.count++;
    }
    return list;
}

bool floating_record_get(const struct config *config, const char *name,
                         struct floating_record *ret_record)
{
    const struct floating_list list = floating_list_load(config);

    for_each_floating(record, list) {
        if (strcmp(record->name, name) == 0) {
            *ret_record = *record;
            return true;
        }
    }
    return false;
}

static const char *key_of(const struct floating_record *record, char key[LINE_SIZE])
{
    snprintf(key, LINE_SIZE, ADDRESS_KEY "%s", record->name);
    return key;
}

int floating_record_put(struct config *config, const struct floating_record *record)
{
    char key[LINE_SIZE], line[LINE_SIZE], node[UUID_TEXT_SIZE];

    snprintf(line, sizeof(line), "%s/%u %s", record->name, record->prefix,
             gfid_format(&record->node, node));
    return option_set_put(&config->options, key_of(record, key), line);
}

void floating_record_drop(struct config *config, const struct floating_record *record)
{
    char key[LINE_SIZE];

    option_set_drop(&config->options, key_of(record, key));
}
