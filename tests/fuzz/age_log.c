/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Age logs: refused, or unchanged by a round trip, and still valid after further reboots. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "core/age.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO_FREE char *text = strndup(size ? (const char *)data : "", size);
    char formatted[AGE_TEXT_SIZE];
    struct age_log log, again;

    if (age_log_parse(text, &log) < 0)
        return 0;
    for (uint8_t boot = 0; boot < 3; boot++) {
        age_log_format(&log, formatted);
        assert(age_log_parse(formatted, &again) == 0);
        assert(again.count == log.count);
        assert(memcmp(again.spans, log.spans, log.count * sizeof(*log.spans)) == 0);
        assert(age_correct(&log, log.spans[0].low_s) <= log.spans[log.count - 1].high_s ||
               age_correct(&log, log.spans[0].low_s) == log.spans[0].low_s);
        age_log_advance(&log, &(struct age_reading){ .boot.bytes[0] = boot, .wall_s = 1800000000 });
    }
    return 0;
}
