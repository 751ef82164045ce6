/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whatever the option and the stored records say, a set's choice is one of its own bricks. */
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/features/slow/sideline.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO_FREE char *line = strndup((const char *)data, size);
    AUTO(volume) volume = volume_new("v");
    char path[16];

    volume->type = VOLUME_REPLICATE;
    volume->replica = 3;
    for (unsigned i = 0; i < 6; i++) {
        snprintf(path, sizeof(path), "/b%u", i);
        volume_add_brick(volume, "h", path);
    }
    assert(sideline_record_put(volume, 1, (struct sideline_record){ .count = 1 }) == 0);
    AUTO_FREE char *key = strdup(volume->others.pairs[0].key);
    assert(option_set_put(&volume->others, key, line) == 0);
    assert(sideline_record_get(volume, 1).state <= SIDELINE_TOLERATED);
    assert(volume_set_option(volume, SIDELINE_OPTION, line) == 0);
    for (unsigned i = 0; i < 6; i++) {
        const int choice = sideline_choice(volume, i);
        assert(choice < 0 || (unsigned)choice / 3 == i / 3);
        assert(sideline_option_check(volume, line) || !sideline_is_forced(volume, i) ||
               choice == (int)i);
    }
    return 0;
}
