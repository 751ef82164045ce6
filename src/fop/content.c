/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/content.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

struct header {
    uint8_t stat[IATT_WIRE_BYTES];
    uint32_t valid; /* big-endian */
};

int content_put(struct dict *xdata, const struct content *content)
{
    struct header header = { .valid = htobe32((uint32_t)content->valid) };

    assert(content->stat.size == 0);
    iatt_to_wire(&content->stat, header.stat);
    return dict_set_bytes(xdata, CONTENT_KEY, &header, sizeof(header));
}

int content_get(const struct dict *xdata, struct content *ret_content)
{
    const struct dict_value *value = dict_get(xdata, CONTENT_KEY);
    struct header header;

    if (!value)
        return -ENOENT;
    if (value->type != DICT_PTR || value->bytes != sizeof(header))
        return -EBADMSG;
    memcpy(&header, value->data, sizeof(header));
    iatt_from_wire(&ret_content->stat, header.stat);
    ret_content->valid = (int32_t)be32toh(header.valid);
    return ret_content->stat.size == 0 ? 0 : -EBADMSG;
}
