/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A renewal, or the content of a new file, is either refused or can be written again. */
#include "fop/delegation.h"

#include "fop/content.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO(dict) in = dict_new();
    AUTO(dict) out = dict_new();
    struct renewal renewal = { 0 }, again = { 0 };
    struct content content;

    if (dict_set_bytes(in, DELEGATION_RENEWAL_KEY, data, (uint32_t)size) < 0 ||
        dict_set_bytes(in, CONTENT_KEY, data, (uint32_t)size) < 0)
        return 0;
    if (renewal_get(in, &renewal) == 0) {
        const int ret = renewal_put(out, &renewal) ?: renewal_get(out, &again);
        assert(ret == 0 && again.lease == renewal.lease && again.count == renewal.count);
        assert(memcmp(again.dirs, renewal.dirs, sizeof(again.dirs)) == 0);
    }
    if (content_get(in, &content) == 0) {
        const int ret = content_put(out, &content);
        assert(ret == 0 && dict_get(out, CONTENT_KEY)->bytes == size);
    }
    return 0;
}
