/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/records/spread.h"

#include <ctype.h>
#include <limits.h>
#include <xxhash.h>

#include "rpc/json_fields.h"

static uint64_t zone_number(const char *zone)
{
    char lower[DISK_LABEL_SIZE] = "";

    for (size_t i = 0; zone[i] && i < sizeof(lower); i++)
        lower[i] = (char)tolower((unsigned char)zone[i]);
    return XXH64(lower, sizeof(lower), 0);
}

struct location location_of(const struct disk_list *disks, const gfid_t *node, const char *path,
                            uint64_t fsid)
{
    const uint64_t server = XXH64(node, sizeof(*node), 0);
    const int disk = disk_list_locate(disks, node, path);
    const char *top = disk < 0 ? path : disks->all[disk].path, *zone = disk_list_zone(disks, node);

    return (struct location){ {
        [DOMAIN_DISK] = disk < 0 && fsid ? server ^ fsid : XXH64(top, strlen(top), server),
        [DOMAIN_SERVER] = server,
        [DOMAIN_ZONE] = strcmp(zone, NO_LABEL) == 0 ? server : zone_number(zone),
    } };
}

struct location location_of_brick(const struct disk_list *disks, const struct brick *brick)
{
    return location_of(disks, &brick->node, brick->path, brick->fsid);
}

struct location location_of_disk(const struct disk_list *disks, unsigned disk)
{
    return location_of(disks, &disks->all[disk].node, disks->all[disk].path, 0);
}

struct spread spread_empty(unsigned redundancy)
{
    return (struct spread){ .zone_max = redundancy ?: 1 };
}

struct spread spread_of_set(const struct disk_list *disks, const struct volume *volume,
                            unsigned brick)
{
    const unsigned width = volume_set_size(volume), first = brick - brick % width;
    struct spread spread = spread_empty(volume->redundancy);

    for (unsigned i = first; i < first + width; i++)
        if (i != brick)
            spread_add(&spread, location_of_brick(disks, &volume->bricks[i]));
    return spread;
}

void spread_add(struct spread *spread, struct location location)
{
    if (spread->count < ARRAY_SIZE(spread->copies))
        spread->copies[spread->count++] = location;
}

static unsigned copies_in(const struct spread *spread, enum failure_domain domain,
                          struct location location)
{
    unsigned count = 0;

    for (unsigned i = 0; i < spread->count; i++)
        count += spread->copies[i].domain[domain] == location.domain[domain];
    return count;
}

bool spread_allows(const struct spread *spread, struct location location)
{
    return copies_in(spread, DOMAIN_DISK, location) == 0 &&
           copies_in(spread, DOMAIN_ZONE, location) < spread->zone_max;
}

/* In the worst case, those with the most copies fail first. */
static int failures_survived(const struct spread *spread, enum failure_domain domain, int spare)
{
    int copies_by_size[ARRAY_SIZE(spread->copies) + 1] = { 0 }, failures = 0;

    for (unsigned i = 0; i < spread->count; i++)
        copies_by_size[copies_in(spread, domain, spread->copies[i])]++;
    for (int size = (int)spread->count; size > 0 && spare > 0; size--) {
        failures += MIN(copies_by_size[size], spare) / size;
        spare -= copies_by_size[size];
    }
    return failures;
}

void spread_report(const struct spread *spread, int spare, json_t *row)
{
    static const char *const keys[] = { "disk-redundancy", "server-redundancy" };

    for (enum failure_domain domain = DOMAIN_DISK; domain <= DOMAIN_SERVER; domain++) {
        const int64_t own = spare < 0 ? -1 : failures_survived(spread, domain, spare);
        const int64_t others = command_number(row, keys[domain], INT_MAX);
        field_put(row, keys[domain], json_integer(MIN(own, others)));
    }
}
