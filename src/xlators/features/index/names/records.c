/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps the logs within their limits, and adds the changes of names to them. */
#include "xlators/features/index/names/records.h"

#include "core/env.h"
#include "fop/fop_codec.h"
#include "fop/rename_flags.h"
#include "graph/client.h"

enum {
    RECORD_BYTES = sizeof(struct name_record) + 80, /* with its place in the map */
};

static void record_fini(void *value)
{
    struct name_record *record = value;

    writer_fini(&record->log);
}

void records_init(struct name_records *records)
{
    *records = (struct name_records){ .by_gfid = map_of(sizeof(struct name_record)) };
    pthread_mutex_init(&records->mutex, NULL);
    env_random(&records->last_id, sizeof(records->last_id));
    records->last_id /= 2;
}

void records_fini(struct name_records *records)
{
    map_clear(&records->by_gfid, record_fini);
    pthread_mutex_destroy(&records->mutex);
}

struct name_record *record_find(struct name_records *records, const gfid_t *directory)
{
    return map_get(&records->by_gfid, directory, sizeof(*directory));
}

void record_drop(struct name_records *records, struct name_record *record)
{
    if (!record)
        return;
    assert(records->bytes >= RECORD_BYTES + record->log.capacity);
    records->bytes -= RECORD_BYTES + record->log.capacity;
    record_fini(record);
    map_remove(&records->by_gfid, record);
}

static void drop_oldest_until(struct name_records *records, size_t bytes_max)
{
    while (records->bytes > bytes_max)
        record_drop(records, map_next(&records->by_gfid, NULL));
}

struct name_record *record_begin(struct name_records *records, const gfid_t *directory)
{
    record_drop(records, record_find(records, directory));
    drop_oldest_until(records, RECORDS_BYTES_MAX - RECORD_BYTES);
    struct name_record *record = map_put(&records->by_gfid, directory, sizeof(*directory));
    if (!record)
        return NULL;
    records->bytes += RECORD_BYTES;
    record->id = ++records->last_id;
    return record;
}

void record_append(struct name_records *records, struct name_record *record, const void *changes,
                   size_t bytes)
{
    const bool fits = record->log.used + bytes <= NAMES_LOG_BYTES_MAX;

    records->bytes -= record->log.capacity;
    writer_raw(&record->log, changes, fits ? bytes : 0);
    records->bytes += record->log.capacity;
    if (!fits || !writer_ok(&record->log))
        record_drop(records, record);
    drop_oldest_until(records, RECORDS_BYTES_MAX);
}

/* --- changes ---------------------------------------------------------------------------------- */

static unsigned foreign_bit(const gfid_t *directory)
{
    return (directory->bytes[14] << 8 | directory->bytes[15]) % FOREIGN_BITS;
}

bool record_is_foreign(const struct name_records *records, const gfid_t *directory)
{
    const unsigned bit = foreign_bit(directory);

    return records->foreign[bit / 8] >> bit % 8 & 1;
}

/* GlusterFS's clients change a directory without a mark and without a sync, so its copies may
 * differ although all are clean. */
static void note_name(struct name_records *records, const struct call *call,
                      const struct inode *parent, const char *name, const gfid_t *gfid)
{
    uint8_t room[sizeof(struct name_change)];
    struct writer change = writer_into(room, sizeof(room));

    if (!parent || !name_is_entry(name))
        return;
    name_change_write(&change, name, gfid);
    HOLD(&records->mutex);
    const unsigned bit = foreign_bit(&parent->gfid);
    records->foreign[bit / 8] |= client_is_glusterfs(call->client) << bit % 8;
    struct name_record *record = record_find(records, &parent->gfid);
    if (record)
        record_append(records, record, change.data, change.used);
}

/* The old name remains after an exchange, and if both names are links of one file. */
static void note_rename(struct name_records *records, const struct call *call,
                        const struct rename_args *in, const struct iatt *moved)
{
    const bool is_plain = moved && !gfid_is_null(&moved->gfid) && rename_flags(in) == 0;
    const bool is_gone = is_plain && (S_ISDIR(moved->mode) || moved->nlink == 1);

    note_name(records, call, in->oldparent, in->oldname, is_gone ? &gfid_removed : &gfid_null);
    note_name(records, call, in->newparent, in->newname, is_plain ? &moved->gfid : &gfid_null);
}

/* A failed operation is recorded too: it may have succeeded on another brick, or in part. */
void records_note_change(struct name_records *records, const struct call *call, enum fop op,
                         const void *args, const void *reply, int result)
{
    const bool removes = op == FOP_UNLINK || op == FOP_RMDIR;
    const struct iatt *stat = result < 0 || removes ? NULL : fop_reply_stat(op, reply);
    const gfid_t *gfid = result < 0 ? &gfid_null : removes ? &gfid_removed : &stat->gfid;
    const struct link_args *link = args;

    if (op == FOP_RENAME)
        note_rename(records, call, args, stat);
    else if (op == FOP_LINK)
        note_name(records, call, link->newparent, link->newname, gfid);
    else
        note_name(records, call, fop_subject(op, args), fop_subject_name(op, args), gfid);
}
