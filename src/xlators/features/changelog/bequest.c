/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* When a set leaves the volume, glusterd moves its unread records to a set that stays
 * (docs/spec/mortar-journal.md). These are its three requests. Batches travel in base64. */
#include <jansson.h>
#include <openssl/evp.h>

#include "core/env.h"
#include "xlators/features/changelog/changelog.h"

struct job {
    struct changelog *log;
    const json_t *request;
    json_t *answer;
    int ret;
};

static int cursor_parse(const json_t *text, struct journal_cursor *ret_cursor)
{
    return journal_cursor_parse(json_string_value(text), ret_cursor);
}

static json_t *cursor_show(const struct journal_cursor *cursor)
{
    char text[JOURNAL_CURSOR_TEXT_SIZE];

    return json_string(journal_cursor_format(cursor, text));
}

static bool is_valid(struct journal_store *store, struct journal_cursor cursor)
{
    struct writer batches = { 0 };
    const int ret = journal_store_read(store, &cursor, &store->end, &batches);

    writer_fini(&batches);
    return ret == 0;
}

/* Finds the earliest of the readers' "cursors". Later they can only compare numbers, so it fails if
 * an invalid one would pass for covered. */
static void locate_hop(void *arg)
{
    struct job *job = arg;
    struct journal_store *store = &job->log->store;
    const json_t *cursors = json_object_get(job->request, "cursors");
    struct journal_cursor from = store->end, invalid = { 0 }, cursor;
    struct store_start start;

    job->ret = journal_store_first(store, &start);
    if (job->ret < 0)
        return;
    for (size_t i = 0; i < json_array_size(cursors); i++) {
        if (cursor_parse(json_array_get(cursors, i), &cursor) < 0)
            continue;
        if (!is_valid(store, cursor))
            invalid = journal_cursor_precedes(&invalid, &cursor) ? cursor : invalid;
        else if (journal_cursor_precedes(&cursor, &from))
            from = cursor;
    }
    const bool is_whole = json_is_true(json_object_get(job->request, "whole")) &&
                          start.was_unused && gfid_is_null(&invalid.id);
    job->ret = journal_cursor_precedes(&invalid, &from) ? 0 : -ESTALE;
    job->answer = json_pack("{s:o, s:o, s:b, s:I}", "cursor",
                            cursor_show(is_whole ? &start.cursor : &from), "end",
                            cursor_show(&store->end), "whole", is_whole, "started",
                            (json_int_t)job->log->started_ns);
}

static void export_hop(void *arg)
{
    struct job *job = arg;
    struct journal_cursor cursor, end;
    struct writer batches = { 0 };

    job->ret = cursor_parse(json_object_get(job->request, "cursor"), &cursor)
        ?: cursor_parse(json_object_get(job->request, "end"), &end)
        ?: journal_store_read(&job->log->store, &cursor, &end, &batches);
    AUTO_FREE uint8_t *text = job->ret < 0 ? NULL : malloc((batches.used + 2) / 3 * 4 + 1);
    if (text) {
        EVP_EncodeBlock(text, (const uint8_t *)batches.data, (int)batches.used);
        job->answer = json_pack("{s:o, s:s}", "cursor", cursor_show(&cursor), "batches", text);
    }
    writer_fini(&batches);
}

static int batch_import(struct changelog *log, struct reader records)
{
    struct interval *interval = interval_enter(log, NULL, 0);
    struct journal_record record;
    int ret = 0;

    while (reader_left(&records) > 0 && (ret = journal_record_decode(&records, &record)) == 0) {
        record.flags |= JOURNAL_IS_INHERITED | JOURNAL_IS_REPLAY;
        if (!(record.flags & JOURNAL_WAS_UNFILLED))
            interval_add(log, interval, &record);
        extents_clear(&record.extents);
    }
    interval_leave(log, interval, NULL, 0);
    return ret;
}

static int batches_import(struct changelog *log, const json_t *text)
{
    const size_t length = json_string_length(text);
    AUTO_FREE uint8_t *data = malloc(length + 1);
    uint64_t time_ns;

    if (!data || length == 0)
        return data ? -EINVAL : -ENOMEM;
    const int bytes = EVP_DecodeBlock(data, (const uint8_t *)json_string_value(text), (int)length);
    if (bytes < 0)
        return -EBADMSG;
    /* Batches are whole words; the rest is padding. */
    struct reader r = reader_of(data, (size_t)bytes - (size_t)bytes % sizeof(uint32_t)), records;
    int ret = 0;
    while (ret == 0 && reader_left(&r) > 0)
        ret = journal_batch_decode(&r, &time_ns, &records) ?: batch_import(log, records);
    interval_close(log);
    return ret;
}

int bequest_serve(struct changelog *log, const char *what, const json_t *request, json_t *answer)
{
    const bool locates = strcmp(what, JOURNAL_LOCATE_REQUEST) == 0;
    struct job job = { .log = log, .request = request };

    if (strcmp(what, JOURNAL_IMPORT_REQUEST) == 0)
        return batches_import(log, json_object_get(request, "batches"));
    if (!locates && strcmp(what, JOURNAL_EXPORT_REQUEST) != 0)
        return -EOPNOTSUPP;
    if (locates)
        interval_close(log);
    FLOCK(&log->storing);
    hop(pool_default(), locates ? locate_hop : export_hop, &job);
    json_auto_t *fields = job.answer;
    return job.ret ?: json_object_update(answer, fields) < 0 ? -ENOMEM : 0;
}
