/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A snapshot's record is either refused, or written back with all that it had. An edit changes
 * only what was edited. */
#include <stdlib.h>

#include "mgmt/config/records/snapshot.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO_FREE char *text = strndup((const char *)data, size);
    AUTO(snapshot) record = snapshot_parse(text);

    if (!record)
        return 0;
    json_auto_t *original = json_loads(text, 0, NULL);
    json_auto_t *written = snapshot_to_json(record);
    assert(json_equal(original, written));
    (void)snapshot_volume_id(record);

    const size_t width = record->width;
    const int ret = snapshot_entry_put(record, width, &record->entries[0], NULL);
    assert(ret == 0);
    snapshot_entry_remove(record, 0);
    record->state = SNAPSHOT_DELETING;
    AUTO_FREE char *edited = snapshot_format(record);
    AUTO(snapshot) again = snapshot_parse(edited);
    assert(again && again->state == SNAPSHOT_DELETING && snapshot_equal(again, record));
    assert(json_equal(again->entries[width - 1].stored,
                      json_array_get(json_object_get(original, "bricks"), 0)));
    return 0;
}
