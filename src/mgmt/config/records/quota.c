/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/records/quota.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/config/volume.h"

#define OWNED_LINE "mortar-quota" /* the limits are in the configuration */
#define LIMIT_PREFIX "mortar-quota-"
#define OWNER_PREFIX "mortar-owner-quota-" /* which no earlier release takes for a directory */
#define VERSION_LINE "quota-version"

enum {
    KEY_SIZE = sizeof(OWNER_PREFIX) + UUID_TEXT_SIZE,
    LINES_MAX = 4000, /* of all kinds; the configuration takes 4,096 */
    SOFT_PERCENT_DEFAULT = 80,
};

bool quota_is_on(const struct volume *volume)
{
    return volume_has(volume, "features.quota");
}

bool quota_counts_objects(const struct volume *volume)
{
    return volume_has(volume, "features.inode-quota");
}

bool quota_awaits_import(const struct volume *volume)
{
    return quota_is_on(volume) && !option_set_get(&volume->others, OWNED_LINE);
}

void quota_limits_fini(struct quota_limits *limits)
{
    free(limits->list);
    *limits = (struct quota_limits){ 0 };
}

static bool has_prefix(const char *key, const char *prefix)
{
    return strncmp(key, prefix, strlen(prefix)) == 0;
}

static bool is_limit_line(const char *key)
{
    return has_prefix(key, LIMIT_PREFIX) || has_prefix(key, OWNER_PREFIX);
}

static char *key_of(const gfid_t *gfid, char key[KEY_SIZE])
{
    char text[UUID_TEXT_SIZE];

    snprintf(key, KEY_SIZE, "%s%s", quota_owner_of(gfid, NULL) ? OWNER_PREFIX : LIMIT_PREFIX,
             gfid_format(gfid, text));
    return key;
}

static int limits_get(const struct volume *volume, bool of_owners, struct quota_limits *ret_limits)
{
    const char *prefix = of_owners ? OWNER_PREFIX : LIMIT_PREFIX;
    const unsigned lines = quota_is_on(volume) ? volume->others.count : 0;
    struct quota_limits limits = { .list = calloc(lines + 1, sizeof(*limits.list)) };

    if (!limits.list)
        return -ENOMEM;
    for (unsigned i = 0; i < lines && limits.count < QUOTA_LIMITS_MAX; i++) {
        const struct option_pair *line = &volume->others.pairs[i];
        struct quota_limit *limit = &limits.list[limits.count];
        limits.count += has_prefix(line->key, prefix) &&
                        gfid_parse(line->key + strlen(prefix), &limit->gfid) == 0 &&
                        quota_owner_of(&limit->gfid, NULL) == of_owners &&
                        quota_limit_parse(line->value, limit) > 0;
    }
    *ret_limits = limits;
    return 0;
}

int quota_limits_get(const struct volume *volume, struct quota_limits *ret_limits)
{
    return limits_get(volume, false, ret_limits);
}

int quota_owner_limits_get(const struct volume *volume, struct quota_limits *ret_limits)
{
    return limits_get(volume, true, ret_limits);
}

size_t quota_owner_limit_count(const struct volume *volume)
{
    const unsigned lines = quota_is_on(volume) ? volume->others.count : 0;
    size_t count = 0;

    for (unsigned i = 0; i < lines; i++)
        count += has_prefix(volume->others.pairs[i].key, OWNER_PREFIX);
    return count;
}

struct quota_limit quota_limit_get(const struct volume *volume, const gfid_t *gfid)
{
    const struct quota_limit none = { *gfid, { 0, 0 }, { QUOTA_SOFT_DEFAULT, QUOTA_SOFT_DEFAULT } };
    struct quota_limit limit = none;
    char key[KEY_SIZE];
    const char *text = option_set_get(&volume->others, key_of(gfid, key));

    return text && quota_limit_parse(text, &limit) > 0 ? limit : none;
}

int quota_limit_put(struct volume *volume, const struct quota_limit *limit)
{
    char key[KEY_SIZE], text[QUOTA_LIMIT_TEXT_SIZE];
    unsigned count = 0;

    key_of(&limit->gfid, key);
    if (!limit->hard[QUOTA_BYTES] && !limit->hard[QUOTA_OBJECTS]) {
        option_set_drop(&volume->others, key);
        return 0;
    }
    for (unsigned i = 0; i < volume->others.count; i++)
        count += is_limit_line(volume->others.pairs[i].key);
    if ((count >= QUOTA_LIMITS_MAX || volume->others.count >= LINES_MAX) &&
        !option_set_get(&volume->others, key))
        return -E2BIG;
    return option_set_put(&volume->others, key, quota_limit_format(limit, text));
}

void quota_limits_clear(struct volume *volume)
{
    for (unsigned i = volume->others.count; i-- > 0;)
        if (is_limit_line(volume->others.pairs[i].key))
            option_set_drop(&volume->others, volume->others.pairs[i].key);
    option_set_drop(&volume->others, OWNED_LINE);
}

unsigned long quota_version(const struct volume *volume)
{
    return strtoul(option_set_get(&volume->others, VERSION_LINE) ?: "0", NULL, 10);
}

int quota_limits_begin(struct volume *volume)
{
    char version[24];

    snprintf(version, sizeof(version), "%lu", quota_version(volume) + 1);
    int ret = option_set_put(&volume->others, VERSION_LINE, version);
    return ret < 0 ? ret : option_set_put(&volume->others, OWNED_LINE, "1");
}

double quota_soft_percent(const struct volume *volume, const struct quota_limit *limit,
                          enum quota_kind kind)
{
    const char *text = volume_option(volume, "features.default-soft-limit");

    if (limit->soft[kind] != QUOTA_SOFT_DEFAULT)
        return limit->soft[kind];
    double percent = text ? strtod(text, NULL) : SOFT_PERCENT_DEFAULT;
    return percent >= 0 && percent <= 100 ? percent : SOFT_PERCENT_DEFAULT;
}
