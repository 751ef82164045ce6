/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/trash.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "fop/keys.h"

#define BATCH_TIME "%Y-%m-%dT%H.%M.%SZ-"

enum {
    MARK_AT =
        2 /* the first two bytes spread the handles, and the last eight are the inode number */
};

const gfid_t trash_top = { { [15] = 5 } };
/* It makes a UUID of version 8, which no random gfid is. */
static const uint8_t mark[] = { 't', 'r', 's', 'h', 0x80, 0 };

void trash_gfid_generate(gfid_t *ret_gfid)
{
    gfid_generate(ret_gfid);
    memcpy(ret_gfid->bytes + MARK_AT, mark, sizeof(mark));
}

bool trash_is_inner(const gfid_t *dir)
{
    return memcmp(dir->bytes + MARK_AT, mark, sizeof(mark)) == 0;
}

bool trash_owns(const gfid_t *dir)
{
    return trash_is_inner(dir) || gfid_equal(dir, &trash_top);
}

void trash_batch_format(const struct trash_batch *batch, char text[NAME_MAX + 1])
{
    struct tm utc = { 0 };

    gmtime_r(&(time_t){ batch->began_s }, &utc);
    const size_t bytes = strftime(text, NAME_MAX, BATCH_TIME, &utc);
    snprintf(text + bytes, NAME_MAX - bytes, "%08x", batch->id);
}

int trash_batch_parse(const char *text, struct trash_batch *ret_batch)
{
    char again[NAME_MAX + 1];
    struct tm utc = { 0 };
    const char *id = strptime(text, BATCH_TIME, &utc);

    if (!id)
        return -EINVAL;
    *ret_batch = (struct trash_batch){ timegm(&utc), (uint32_t)strtoul(id, NULL, 16) };
    trash_batch_format(ret_batch, again);
    return strcmp(text, again) == 0 ? 0 : -EINVAL;
}

int trash_name_format(const struct trash_name *name, uint32_t batch_id, char text[NAME_MAX + 1])
{
    int bytes;

    if (name->is_record)
        bytes = snprintf(text, NAME_MAX + 1, ".%.*s~%08x-%" PRIu64 "r", TRASH_RECORD_STEM_MAX,
                         name->stem, batch_id, name->serial);
    else if (name->serial)
        bytes = snprintf(text, NAME_MAX + 1, "%s~%08x-%" PRIu64, name->stem, batch_id,
                         name->serial);
    else
        bytes = snprintf(text, NAME_MAX + 1, "%s", name->stem);
    return bytes > NAME_MAX || trash_name_parse(text, batch_id).serial != name->serial ? -EEXIST
                                                                                       : 0;
}

static bool is_name(const char *text)
{
    return *text && !strchr(text, '/') && strcmp(text, ".") != 0 && strcmp(text, "..") != 0;
}

struct trash_name trash_name_parse(const char *text, uint32_t batch_id)
{
    struct trash_name plain = { 0 }, name = { 0 };
    const char *suffix = strrchr(text, '~');
    char start[16], *end;

    snprintf(plain.stem, sizeof(plain.stem), "%s", text);
    snprintf(start, sizeof(start), "~%08x-", batch_id);
    if (!suffix || strncmp(suffix, start, strlen(start)) != 0)
        return plain;
    name.serial = strtoull(suffix + strlen(start), &end, 10);
    name.is_record = *end == 'r' && *text == '.';
    text += name.is_record;
    snprintf(name.stem, sizeof(name.stem), "%.*s", (int)(suffix - text), text);
    return name.serial && !end[name.is_record] && is_name(name.stem) ? name : plain;
}

int trash_record_put(struct dict *xattrs, const struct iatt *stat, const char *name)
{
    uint8_t value[IATT_WIRE_BYTES + NAME_MAX];
    const size_t bytes = strnlen(name, NAME_MAX);

    iatt_to_wire(stat, value);
    memcpy(value + IATT_WIRE_BYTES, name, bytes);
    return dict_set_bytes(xattrs, TRASH_RECORD_XATTR, value, (uint32_t)(IATT_WIRE_BYTES + bytes));
}

int trash_record_get(const struct dict *xattrs, struct trash_record *ret_record)
{
    const struct dict_value *value = dict_get(xattrs, TRASH_RECORD_XATTR);

    if (!value || !value->data || value->bytes <= IATT_WIRE_BYTES ||
        value->bytes > IATT_WIRE_BYTES + NAME_MAX)
        return -EBADMSG;
    *ret_record = (struct trash_record){ 0 };
    iatt_from_wire(&ret_record->stat, value->data);
    memcpy(ret_record->name, (const char *)value->data + IATT_WIRE_BYTES,
           value->bytes - IATT_WIRE_BYTES);
    return is_name(ret_record->name) ? 0 : -EBADMSG;
}
