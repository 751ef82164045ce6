/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The xattrs of a retained file. */
#include "fop/keys.h"
#include "xlators/features/worm/worm.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const names[] = { WORM_TERMS_XATTR, WORM_START_XATTR, WORM_STATE_XATTR };
    struct worm worm = { .retention_s = 120, .auto_commit_s = 180 };
    static struct xlator no_brick;
    const struct worm_request request = { .xl = &no_brick, .worm = &worm, .now_s = INT32_MAX };
    struct protection file = { 0 };
    AUTO(dict) xattrs = dict_new();

    if (size == 0 || dict_set_str(xattrs, WORM_START_XATTR, "1") < 0)
        return 0;
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (dict_set_bytes(xattrs, names[i], data, (uint32_t)size) < 0)
            return 0;
        retention_derive(&request, xattrs, &file);
        assert(file.until_s >= 0 && file.terms.period_s >= 0);
    }
    assert(file.is_committed);
    return 0;
}
