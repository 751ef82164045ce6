/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/migration.h"

#include <endian.h>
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

unsigned migration_locks_covering(const struct dict *reply, const struct migration_lock *lock)
{
    struct migration_lock other;
    unsigned count = 0;

    for (size_t i = 0; migration_lock_at(reply, i, &other); i++)
        count += other.is_flock == lock->is_flock && other.is_write >= lock->is_write &&
                 be64toh(other.start) <= be64toh(lock->start) &&
                 be64toh(other.end) >= be64toh(lock->end) &&
                 other.owner_bytes == lock->owner_bytes &&
                 memcmp(other.owner, lock->owner, lock->owner_bytes) == 0;
    return count;
}

struct lock migration_lock_decode(const struct migration_lock *listed)
{
    uint64_t start = be64toh(listed->start), end = be64toh(listed->end);
    struct lock lock = { .type = listed->is_write ? RANGE_WRITE : RANGE_READ,
                         .start = start,
                         .len = end == UINT64_MAX ? 0 : end - start + 1,
                         .pid = be32toh(listed->pid),
                         .owner.bytes = listed->owner_bytes };

    memcpy(lock.owner.data, listed->owner, listed->owner_bytes);
    return lock;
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
