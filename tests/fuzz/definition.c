/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick's definition is either refused, or is a volume that can be stored and read again. */
#include "mgmt/features/recovery/definition.h"

#include "mgmt/pool/change.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO(volume) parsed = NULL;
    AUTO(volume) again = NULL;
    const int index = definition_parse((const char *)data, size, &parsed);

    if (index < 0)
        return 0;
    assert((unsigned)index < parsed->brick_count);
    assert(parsed->brick_count % volume_set_size(parsed) == 0);
    AUTO(volume) definition = definition_of(parsed);
    json_auto_t *json = volume_to_json(definition);
    const int ret = definition_of_json(json, &again);
    assert(ret == 0 && volume_equal(definition, again) && !again->password);
    return 0;
}
