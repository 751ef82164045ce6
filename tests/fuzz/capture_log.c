/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* An event of a snapshot's log is either refused, or survives being written again. Cut short, it
 * counts as the end of the log. */
#include "xlators/storage/posix/snapshot/capture_log.h"

#include <errno.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO_FREE uint8_t *bytes = malloc(size + 1);
    struct reader r = reader_of(memcpy(bytes, data, size), size);

    for (struct copy_event event, again; copy_event_decode(&r, &event) == 0;) {
        __attribute__((cleanup(writer_fini))) struct writer w = { 0 };
        copy_event_encode(&event, &w);
        struct reader cut = reader_of(w.data, size % w.used), whole = reader_of(w.data, w.used);
        assert(copy_event_decode(&cut, &again) == -ENODATA);
        assert(copy_event_decode(&whole, &again) == 0 && reader_left(&whole) == 0);
        assert(again.kind == event.kind && strcmp(again.name, event.name) == 0);
    }
    return 0;
}
