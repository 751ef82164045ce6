/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick's map of a file is refused, or a walk through it ends, within what was asked for. */
#include "fop/allocation.h"

#include <errno.h>
#include <stdlib.h>

#include "fop/keys.h"

enum {
    START = 4096,
    END = 1 << 30,
};

struct input {
    const uint8_t *data;
    size_t size;
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The first byte says where the first list ends. */
static int seek_reply(void *arg, const struct seek_args *in, struct seek_reply *out)
{
    const struct input *input = arg;
    const uint32_t bytes = (uint32_t)input->size - 1, first = MIN(bytes, input->data[0] * 8u);

    out->offset = in->offset + input->data[0];
    if (!(out->xdata = dict_new()))
        return -ENOMEM;
    const int ret = first ? dict_set_bytes(out->xdata, ALLOCATED_KEY, input->data + 1, first) : 0;
    if (ret < 0 || first == bytes)
        return ret;
    return dict_set_bytes(out->xdata, DATA_RANGES_KEY, input->data + 1 + first, bytes - first);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO_FREE struct allocation *map = NULL;
    struct input input = { data, size };

    if (size == 0 || allocation_fetch(seek_reply, &input, NULL, START, END, &map) < 0)
        return 0;
    assert(map->start == START && START < map->end && map->end <= END);
    for (uint64_t at = START, end; at < map->end; at = end) {
        allocation_at(map, at, &end);
        assert(at < end && end <= map->end);
    }
    return 0;
}
