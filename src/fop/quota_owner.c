/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/quota_owner.h"

#include <endian.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define FIGURE_MAX ((uint64_t)1 << 56)

enum {
    TYPE_AT = 11,
    ID_AT = 12,
};

const char *const quota_owner_names[QUOTA_OWNER_TYPES] = { "user", "group" };

/* Neither the version nor the variant is that of a random UUID. */
const gfid_t quota_whole_gfid = { { 'o', 'w', 'n', 'e', 'r' } };

gfid_t quota_owner_gfid(enum quota_owner_type type, uint32_t id)
{
    const uint32_t wire = htobe32(id);
    gfid_t gfid = quota_whole_gfid;

    gfid.bytes[TYPE_AT] = (uint8_t)(type + 1);
    memcpy(&gfid.bytes[ID_AT], &wire, sizeof(wire));
    return gfid;
}

bool quota_owner_of(const gfid_t *gfid, struct quota_owner *ret_owner)
{
    const unsigned type = gfid->bytes[TYPE_AT];
    uint32_t wire;

    if (type == 0 || type > QUOTA_OWNER_TYPES || memcmp(gfid, &quota_whole_gfid, TYPE_AT) != 0)
        return false;
    memcpy(&wire, &gfid->bytes[ID_AT], sizeof(wire));
    if (ret_owner)
        *ret_owner = (struct quota_owner){ type - 1, be32toh(wire) };
    return true;
}

struct quota_limit quota_owner_limit(const struct quota_limit *own,
                                     const struct quota_limit *fallback)
{
    struct quota_limit limit = { own->gfid, .soft = { QUOTA_SOFT_DEFAULT, QUOTA_SOFT_DEFAULT } };
    struct quota_owner owner;

    if (!quota_owner_of(&own->gfid, &owner) || owner.id == 0)
        return limit;
    for (int kind = 0; kind < QUOTA_KINDS; kind++) {
        const struct quota_limit *source = own->hard[kind] ? own : fallback;
        limit.hard[kind] = source->hard[kind];
        limit.soft[kind] = source->soft[kind];
    }
    return limit;
}

char *quota_owner_row_format(const struct quota_owner_row *row, char text[QUOTA_OWNER_ROW_SIZE])
{
    snprintf(text, QUOTA_OWNER_ROW_SIZE, "%" PRIu32 ":%" PRIu64 ":%" PRIu64 ":%" PRIu64 ",",
             row->id, MIN(row->bytes, FIGURE_MAX), MIN(row->files, FIGURE_MAX),
             MIN(row->dirs, FIGURE_MAX));
    return text;
}

static bool figure_take(const char **at, char separator, uint64_t max, uint64_t *ret_figure)
{
    char *end;

    if (**at < '0' || **at > '9')
        return false;
    *ret_figure = strtoull(*at, &end, 10);
    *at = end + (*end == separator);
    return *end == separator && *ret_figure <= max;
}

bool quota_owner_row_take(const char **at, struct quota_owner_row *ret_row)
{
    uint64_t id;

    if (!figure_take(at, ':', QUOTA_ANY_ID - 1, &id))
        return false;
    ret_row->id = (uint32_t)id;
    return figure_take(at, ':', FIGURE_MAX, &ret_row->bytes) &&
           figure_take(at, ':', FIGURE_MAX, &ret_row->files) &&
           figure_take(at, ',', FIGURE_MAX, &ret_row->dirs);
}
