/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/migration.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

bool migration_lock_at(const struct dict *reply, size_t index, struct migration_lock *ret_lock)
{
    const struct dict_value *value = dict_get(reply, MIGRATION_LOCKS_KEY);

    if (!value || !value->data || index >= value->bytes / sizeof(*ret_lock))
        return false;
    memcpy(ret_lock, (const char *)value->data + index * sizeof(*ret_lock), sizeof(*ret_lock));
    return ret_lock->owner_bytes <= sizeof(ret_lock->owner);
}

void migration_record_format(const struct migration_record *record,
                             char text[MIGRATION_RECORD_SIZE])
{
    char id[UUID_TEXT_SIZE];

    snprintf(text, MIGRATION_RECORD_SIZE, "%s %04o %s %s", gfid_format(&record->id, id),
             record->mode, record->source, record->target);
}

int migration_record_parse(const char *text, struct migration_record *ret_record)
{
    char id[UUID_TEXT_SIZE], mode[5], canonical[MIGRATION_RECORD_SIZE];

    static_assert(MIGRATION_NAME_SIZE == 256, "the format below has the widths");
    if (!text ||
        sscanf(text, "%36s %4[0-7] %255s %255s", id, mode, ret_record->source,
               ret_record->target) != 4 ||
        gfid_parse(id, &ret_record->id) < 0)
        return -EINVAL;
    ret_record->mode = (uint32_t)strtoul(mode, NULL, 8);
    migration_record_format(ret_record, canonical);
    return strcmp(text, canonical) == 0 ? 0 : -EINVAL;
}
