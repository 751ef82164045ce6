/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whatever a brick says of an inode without being asked: refused, or read within the bytes that
 * came, and what was accepted means the same the second time. The first byte is the procedure. */
#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "small_stack.h"
#include "xlators/protocol/client/connection/upcall.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* From a heap block of just that size: a sanitizer sees who reads on. */
static int read_once(const uint8_t *data, size_t size, struct upcall *ret_upcall)
{
    uint8_t *copy = malloc(size);

    assert(copy);
    memcpy(copy, data, size);
    struct reader body = reader_of(copy + 1, size - 1);
    int ret = upcall_read(&body, copy[0], ret_upcall);
    free(copy);
    return ret;
}

static int one_input(const uint8_t *data, size_t size)
{
    struct upcall first, again;

    if (size == 0)
        return 0;
    int ret = read_once(data, size, &first);
    assert(read_once(data, size, &again) == ret);
    if (ret < 0)
        return 0;
    assert(gfid_equal(&first.gfid, &again.gfid) && first.is_recall == again.is_recall);
    assert(first.flags == again.flags && first.lease_type == again.lease_type);
    assert(first.stat.size == again.stat.size && first.old_parent.mode == again.old_parent.mode);
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    return on_small_stack(one_input, data, size);
}
