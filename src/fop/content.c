/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/content.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

struct header {
    uint8_t stat[IATT_WIRE_BYTES];
    uint32_t valid; /* big-endian */
};

int content_put(struct dict *xdata, const struct content *content)
{
    const size_t bytes = sizeof(struct header) + content->stat.size;

    assert(content->stat.size <= CONTENT_BYTES_MAX);
    AUTO_FREE struct header *header = malloc(bytes);
    if (!header)
        return -ENOMEM;
    iatt_to_wire(&content->stat, header->stat);
    header->valid = htobe32((uint32_t)content->valid);
    if (content->stat.size)
        memcpy(header + 1, content->data, content->stat.size);
    return dict_set_bytes(xdata, CONTENT_KEY, header, (uint32_t)bytes);
}

int content_get(const struct dict *xdata, struct content *ret_content)
{
    const struct dict_value *value = dict_get(xdata, CONTENT_KEY);
    struct header header;

    if (!value)
        return -ENOENT;
    if (value->type != DICT_PTR || value->bytes < sizeof(header) ||
        value->bytes > sizeof(header) + CONTENT_BYTES_MAX)
        return -EBADMSG;
    memcpy(&header, value->data, sizeof(header));
    iatt_from_wire(&ret_content->stat, header.stat);
    ret_content->valid = (int32_t)be32toh(header.valid);
    ret_content->data = (const char *)value->data + sizeof(header);
    return ret_content->stat.size == value->bytes - sizeof(header) ? 0 : -EBADMSG;
}
