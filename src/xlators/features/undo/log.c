/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/features/undo/log.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "brick/own_files.h"
#include "core/env.h"
#include "fop/checksum.h"
#include "fop/fragments.h"

enum {
    FIELDS = sizeof(struct undo_record) / sizeof(uint64_t),
    RECORD_BYTES = (FIELDS + 1) * sizeof(uint64_t),
    CHANGES_MAX = 2 * UNDO_NUMBER_MAX, /* a change may be sent twice */
};

static_assert(RECORD_BYTES == 64, "the format on disk");

int undo_log_append(int fd, uint64_t *end, struct undo_record record, const struct payload *kept)
{
    uint64_t words[FIELDS + 1];
    struct iovec iov[2] = { { words, sizeof(words) } };
    AUTO_FREE void *joined = NULL;

    if (kept && kept->segs > 1) {
        joined = malloc(kept->bytes);
        if (!joined)
            return -ENOMEM;
        payload_copy_out(kept, joined);
    }
    if (kept && kept->bytes > 0) {
        iov[1] = joined ? (struct iovec){ joined, kept->bytes } : kept->iov[0];
        record.kept = kept->bytes;
        record.kept_sum = checksum_of(iov[1].iov_base, iov[1].iov_len, 0);
    }
    memcpy(words, &record, sizeof(record));
    for (unsigned i = 0; i < FIELDS; i++)
        words[i] = htobe64(words[i]);
    words[FIELDS] = htobe64(XXH3_64bits_withSeed(words, sizeof(record), *end));
    const ssize_t bytes = env_pwritev(fd, iov, iov[1].iov_len ? 2 : 1, *end, 0);
    if (bytes != (ssize_t)(sizeof(words) + iov[1].iov_len)) {
        (void)env_ftruncate(fd, *end); /* or the next record overwrites the remains */
        return bytes < 0 ? (int)bytes : -ENOSPC;
    }
    *end += (uint64_t)bytes;
    return 0;
}

/* Returns 1, or 0 if there is no valid record. */
static int record_read(int fd, uint64_t position, uint64_t file_bytes, struct undo_record *record)
{
    uint64_t words[FIELDS + 1];
    const ssize_t bytes = file_read_at(fd, words, sizeof(words), position);

    if (bytes != sizeof(words))
        return (int)MIN(bytes, 0);
    if (be64toh(words[FIELDS]) != XXH3_64bits_withSeed(words, sizeof(*record), position))
        return 0;
    for (unsigned i = 0; i < FIELDS; i++)
        words[i] = be64toh(words[i]);
    memcpy(record, words, sizeof(*record));
    if (record->kind < RECORD_BEGIN || record->kind > RECORD_SPOILED ||
        (record->kind == RECORD_BEGIN) != (position == 0) || record->number > UNDO_NUMBER_MAX ||
        record->size > INT64_MAX)
        return 0;
    return record->kind != RECORD_CHANGE ||
           (record->offset <= INT64_MAX && record->bytes <= UNDO_RANGE_BYTES_MAX &&
            record->kept <= record->bytes && position + RECORD_BYTES + record->kept <= file_bytes);
}

static int change_add(struct undo_log *log, const struct undo_record *record)
{
    if (log->count == CHANGES_MAX)
        return -EBADMSG;
    if ((log->count & (log->count - 1)) == 0) {
        void *grown = reallocarray(log->changes, MAX(2 * log->count, 1), sizeof(*log->changes));
        if (!grown)
            return -ENOMEM;
        log->changes = grown;
    }
    log->changes[log->count++] = (struct undo_change){ .record = *record, .position = log->end };
    log->end += record->kept;
    return 0;
}

static int spoiled_add(struct undo_log *log, const struct undo_record *record)
{
    const size_t count = log->spoiled_count;

    if ((count & (count - 1)) == 0) {
        void *grown = reallocarray(log->spoiled, MAX(2 * count, 1), sizeof(*log->spoiled));
        if (!grown)
            return -ENOMEM;
        log->spoiled = grown;
    }
    log->spoiled[log->spoiled_count++] = *record;
    return 0;
}

static bool change_finish(struct undo_log *log, const struct undo_record *done)
{
    for (size_t i = log->count; i-- > 0;)
        if (log->changes[i].record.number == done->number)
            return log->changes[i].is_done = true;
    return false;
}

static void find_redundant(struct undo_log *log)
{
    uint64_t saved_from = UINT64_MAX;

    for (size_t i = 0; i < log->count; i++) {
        const struct undo_record *record = &log->changes[i].record;
        log->changes[i].is_redundant = record->offset >= saved_from;
        if (record->offset + record->bytes >= log->begin.length)
            saved_from = MIN(saved_from, record->offset);
    }
}

int undo_log_read(int fd, struct undo_log *ret_log)
{
    AUTO_FREE bool *is_done = calloc(UNDO_NUMBER_MAX + 1, sizeof(*is_done));
    struct undo_log *log = ret_log;
    uint64_t limit = UNDO_NUMBER_MAX;
    struct undo_record record;
    struct stat stat;

    *log = (struct undo_log){ 0 };
    int ret = is_done ? env_fstat(fd, &stat) : -ENOMEM;
    while (ret >= 0 && (ret = record_read(fd, log->end, (uint64_t)stat.st_size, &record)) > 0) {
        log->end += RECORD_BYTES;
        if (record.kind == RECORD_BEGIN) {
            log->begin = record;
        } else if (record.kind == RECORD_CHANGE) {
            ret = change_add(log, &record);
        } else if (record.kind == RECORD_SPOILED) {
            ret = spoiled_add(log, &record);
        } else if (record.kind == RECORD_DONE) {
            is_done[record.number] = change_finish(log, &record);
        } else {
            limit = MIN(limit, record.number);
            log->prepared = record.kind == RECORD_PREPARED ? record : (struct undo_record){ 0 };
        }
    }
    while (ret >= 0 && log->complete < limit && is_done[log->complete + 1])
        log->complete++;
    find_redundant(log);
    return MIN(ret, 0);
}

int undo_log_read_kept(int fd, const struct undo_change *change, void *buffer)
{
    const size_t wanted = change->record.kept;
    const ssize_t bytes = env_preadv(fd, &(struct iovec){ buffer, wanted }, 1, change->position);

    if (bytes < 0)
        return (int)bytes;
    return (size_t)bytes == wanted && checksum_of(buffer, wanted, 0) == change->record.kept_sum
               ? 0
               : -EBADMSG;
}

void undo_log_fini(struct undo_log *log)
{
    free(TAKE(log->changes));
    free(TAKE(log->spoiled));
}
