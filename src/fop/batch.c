/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/batch.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

enum {
    ERRNO_MAX = 1023,
    WORDS_MAX = BATCH_WRITES_MAX * sizeof(struct batch_result) / sizeof(uint64_t),
};

/* Both structs are arrays of 64-bit words. */
static void words_convert(void *to, const void *from, size_t bytes)
{
    for (size_t at = 0; at < bytes; at += sizeof(uint64_t)) {
        uint64_t word;
        memcpy(&word, (const char *)from + at, sizeof(word));
        word = htobe64(word);
        memcpy((char *)to + at, &word, sizeof(word));
    }
}

static int array_put(struct dict *xdata, const void *array, size_t bytes)
{
    uint64_t stored[WORDS_MAX];

    assert(bytes <= sizeof(stored));
    words_convert(stored, array, bytes);
    return dict_set_bytes(xdata, BATCH_KEY, stored, (uint32_t)bytes);
}

int batch_writes_put(struct dict *xdata, const struct batch_write *writes, unsigned count)
{
    return array_put(xdata, writes, count * sizeof(*writes));
}

int batch_results_put(struct dict *xdata, const struct batch_result *results, unsigned count)
{
    return array_put(xdata, results, count * sizeof(*results));
}

int batch_writes_get(const struct dict *xdata, struct batch_write ret_writes[BATCH_WRITES_MAX])
{
    const struct dict_value *value = dict_get(xdata, BATCH_KEY);
    const size_t count = value && value->data ? value->bytes / sizeof(*ret_writes) : 0;

    if (count == 0 || count > BATCH_WRITES_MAX || value->bytes % sizeof(*ret_writes))
        return -EINVAL;
    words_convert(ret_writes, value->data, value->bytes);
    for (size_t i = 0; i < count; i++)
        if (ret_writes[i].bytes == 0 || ret_writes[i].bytes > BATCH_WRITE_BYTES_MAX ||
            ret_writes[i].offset > INT64_MAX - ret_writes[i].bytes)
            return -EINVAL;
    return (int)count;
}

int batch_results_get(const struct dict *xdata, const struct batch_write *writes, unsigned count,
                      struct batch_result *ret_results)
{
    const struct dict_value *value = dict_get(xdata, BATCH_KEY);

    if (!value || !value->data || value->bytes != count * sizeof(*ret_results))
        return -EBADMSG;
    words_convert(ret_results, value->data, value->bytes);
    for (unsigned i = 0; i < count; i++)
        if (ret_results[i].ret < -ERRNO_MAX || ret_results[i].ret > (int64_t)writes[i].bytes)
            return -EBADMSG;
    return 0;
}
