/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Formats of a virtio block device (virtio 1.2, section 5.2): features, configuration, requests.
 *
 *     uint8_t status = blk_parse(blk, &chain, &request);
 *     ...
 *     blk_complete(queue, &chain, &request, status); */
#pragma once

#include <linux/virtio_blk.h>

#include "vhost/virtqueue.h"

#define FEATURE(bit) (UINT64_C(1) << (bit))

enum {
    SECTOR_BYTES = 512
};

struct blk {
    uint64_t bytes;
    bool is_read_only;
    char serial[VIRTIO_BLK_ID_BYTES]; /* padded with zeros */
};

struct blk_request {
    uint32_t type;          /* VIRTIO_BLK_T_* */
    uint64_t offset, bytes; /* within the image; without bytes, only a flush has work to do */
    bool may_unmap;
    const struct iovec *data; /* in the chain */
    unsigned data_count;
    uint32_t filled_bytes; /* of the guest's buffers, if it succeeds */
    uint8_t *status;       /* NULL: the guest has left no room for it */
};

uint64_t blk_features(const struct blk *blk);
struct virtio_blk_config blk_config(const struct blk *blk);
/* Trims the chain to its data, and answers GET_ID. Returns VIRTIO_BLK_S_OK for a valid request. */
must_check uint8_t blk_parse(const struct blk *blk, struct chain *chain,
                             struct blk_request *ret_request);
void blk_complete(struct virtqueue *queue, const struct chain *chain,
                  const struct blk_request *request, uint8_t status);
