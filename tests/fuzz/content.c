/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The content that rides on a WRITE is either refused or can be written again. */
#include "fop/content.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO(dict) in = dict_new();
    AUTO(dict) out = dict_new();
    struct content content;

    if (dict_set_bytes(in, CONTENT_KEY, data, (uint32_t)size) < 0)
        return 0;
    if (content_get(in, &content) == 0) {
        const int ret = content_put(out, &content);
        assert(ret == 0 && dict_get(out, CONTENT_KEY)->bytes == size);
    }
    return 0;
}
