/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The names and records in the trash. */
#include "fop/trash.h"

#include <stdio.h>

#include "fop/keys.h"

enum {
    BATCH_ID = 0x5f3a09c1
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct trash_name name = { 0 };
    struct trash_record record;
    struct trash_batch batch;
    char text[NAME_MAX + 1];
    AUTO(dict) xattrs = dict_new();

    if (size == 0)
        return 0;
    memcpy(name.stem, data, MIN(size, (size_t)NAME_MAX));
    for (; name.serial < 2; name.serial++)
        if (trash_name_format(&name, BATCH_ID, text) == 0) {
            const struct trash_name parsed = trash_name_parse(text, BATCH_ID);
            assert(!parsed.is_record && strcmp(parsed.stem, name.stem) == 0);
        }
    if (trash_batch_parse(name.stem, &batch) == 0)
        assert(!strchr(name.stem, '/'));
    if (dict_set_bytes(xattrs, TRASH_RECORD_XATTR, data, (uint32_t)size) == 0 &&
        trash_record_get(xattrs, &record) == 0)
        assert(*record.name && !strchr(record.name, '/') && strcmp(record.name, "..") != 0);
    return 0;
}
