/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/volume_defaults.h"

#include <string.h>

#include "mgmt/config/records/quota.h"
#include "mgmt/config/safe_options.h"
#include "mgmt/config/volume.h"

enum default_flags {
    OF_REPLICAS = 1,
    RESTORED = 2, /* by `volume reset` */
    REPORTED = 4,
    OF_SHARES = 8, /* set when Samba begins to share the volume */
};

/* In the order of setting. They are stored, because bricks of another release must agree about
 * them. A row with a gain is also offered to older volumes. One that decides who may connect has
 * none: it would cut their clients off. */
static const struct volume_default {
    const char *key, *value;
    unsigned flags;
    const char *gain;
} defaults[] = {
    { "storage.max-hardlinks", "0", REPORTED, "a file can have more than 100 hard links" },
    { "performance.client-io-threads", "off", OF_REPLICAS, NULL },
    { "nfs.disable", "on", RESTORED, NULL },
    { "transport.address-family", "inet", RESTORED, NULL },
    { "storage.fips-mode-rchecksum", "on", RESTORED, "self-heal does not rely on MD5" },
    { "cluster.granular-entry-heal", "on", OF_REPLICAS | RESTORED,
      "self-heal visits only the changed names of a directory" },
    { "user.smb-one-server", "on", OF_SHARES | REPORTED,
      "without CTDB, Samba servers do not use its files at the same time" },
};

/* What GlusterFS's `group virt` sets, as did that of release 0.3. */
static const struct volume_default leftovers[] = {
    { "cluster.choose-local", "off", OF_REPLICAS, "servers read from their own replica" },
    { "client.event-threads", "4", OF_REPLICAS, "small writes do not change threads" },
};

static bool is_shared(const struct volume *volume)
{
    return volume_has(volume, "user.smb") || volume_has(volume, "user.cifs");
}

static bool applies(const struct volume_default *row, const struct volume *volume)
{
    if (row->flags & OF_SHARES)
        return is_shared(volume);
    return !(row->flags & OF_REPLICAS) || volume->type == VOLUME_REPLICATE;
}

static bool is_missing(const struct volume_default *row, const struct volume *volume)
{
    return applies(row, volume) && !volume_option(volume, row->key);
}

static bool is_left_over(const struct volume_default *row, const struct volume *volume)
{
    const char *value = volume_option(volume, row->key);

    if (!value || !applies(row, volume) || !volume_has(volume, "features.shard"))
        return false;
    return strcmp(row->value, "off") == 0 ? !volume_has(volume, row->key)
                                          : strcmp(row->value, value) == 0;
}

static int rows_set(struct volume *volume, unsigned flags)
{
    int ret = 0;

    for (unsigned i = 0; i < ARRAY_SIZE(defaults) && ret == 0; i++)
        if ((defaults[i].flags & flags) == flags && is_missing(&defaults[i], volume))
            ret = volume_set_option(volume, defaults[i].key, defaults[i].value);
    return ret;
}

int volume_defaults_set(struct volume *volume)
{
    return rows_set(volume, 0);
}

int volume_defaults_share(const struct volume *old, struct volume *volume)
{
    return is_shared(old) ? 0 : rows_set(volume, OF_SHARES);
}

int volume_defaults_restore(struct volume *volume)
{
    int ret = rows_set(volume, RESTORED);

    if (ret == 0 && quota_is_on(volume) && !volume_option(volume, "features.quota-deem-statfs"))
        ret = volume_set_option(volume, "features.quota-deem-statfs", "on");
    return ret;
}

unsigned volume_gaps(const struct volume *volume, struct volume_gap gaps[VOLUME_GAPS_MAX])
{
    unsigned count = 0;

    for (const struct safe_option *row = safe_options; row->key; row++)
        if (safe_option_is_missing(row, volume))
            gaps[count++] = (struct volume_gap){ row->key, row->value, row->gain, false };
    assert(count + ARRAY_SIZE(defaults) + ARRAY_SIZE(leftovers) <= VOLUME_GAPS_MAX);
    for (unsigned i = 0; i < ARRAY_SIZE(defaults); i++) {
        const struct volume_default *row = &defaults[i];
        if (row->gain && is_missing(row, volume))
            gaps[count++] = (struct volume_gap){ row->key, row->value, row->gain,
                                                 row->flags & REPORTED };
    }
    for (unsigned i = 0; i < ARRAY_SIZE(leftovers); i++)
        if (is_left_over(&leftovers[i], volume))
            gaps[count++] = (struct volume_gap){ .key = leftovers[i].key,
                                                 .gain = leftovers[i].gain };
    return count;
}

bool volume_has_gap(const struct volume *volume, const char *key)
{
    struct volume_gap gaps[VOLUME_GAPS_MAX];

    for (unsigned i = volume_gaps(volume, gaps); i-- > 0;)
        if (strcmp(gaps[i].key, key) == 0)
            return true;
    return false;
}
