/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Limits, bounds, reports, rows and saved records are refused, or the same when written again. */
#include "fop/quota_owner.h"

#include <stdlib.h>

#include "xlators/features/quota/saved_format.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void limit_try(const char *text)
{
    struct quota_limit limit = { 0 }, again = { 0 };
    char written[QUOTA_LIMIT_TEXT_SIZE];
    int used = quota_limit_parse(text, &limit);

    if (used < 0)
        return;
    assert((size_t)used <= strlen(text));
    assert(quota_limit_parse(quota_limit_format(&limit, written), &again) == (int)strlen(written));
    assert(memcmp(&limit, &again, sizeof(limit)) == 0);
}

static void rows_try(const char *text)
{
    char written[QUOTA_OWNER_ROW_SIZE];

    for (struct quota_owner_row row, again; quota_owner_row_take(&text, &row);) {
        const char *at = quota_owner_row_format(&row, written);
        assert(quota_owner_row_take(&at, &again) && !*at);
        assert(again.id == row.id && again.bytes == row.bytes && again.files == row.files &&
               again.dirs == row.dirs);
    }
}

static void saved_try(const uint8_t *data, size_t size)
{
    struct reader r = reader_of((uint8_t *)data, size);
    struct writer w = { 0 };

    for (struct saved_record record; saved_record_read(&r, &record) == 0;)
        saved_record_write(&w, &record);
    assert(w.used == 0 || memcmp(w.data, data, w.used) == 0);
    writer_fini(&w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO_FREE char *text = strndup((const char *)data, size);
    AUTO(dict) dict = dict_new();
    AUTO(dict) again = dict_new();
    struct quota_report report;
    struct quota_bound bound;

    if (!text || size > UINT16_MAX ||
        dict_set_bytes(dict, QUOTA_RESERVE_XATTR, data, (uint32_t)size) < 0)
        return 0;
    limit_try(text);
    rows_try(text);
    saved_try(data, size);
    for (size_t i = 0; quota_bound_get(dict, QUOTA_RESERVE_XATTR, i, &bound); i++) {
        assert(quota_bounds_put(again, QUOTA_BOUNDS_XATTR, &bound, 1) == 0);
        assert(memcmp(dict_get(again, QUOTA_BOUNDS_XATTR)->data, data + i * sizeof(bound),
                      sizeof(bound)) == 0);
    }
    if (quota_report_get(dict, &report)) {
        assert(quota_report_put(again, &report) == 0);
        assert(memcmp(dict_get(again, QUOTA_RESERVE_XATTR)->data, data, sizeof(report)) == 0);
    }
    return 0;
}
