/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "vhost/inflight.h"

#include <errno.h>
#include <sys/mman.h>

#define INFLIGHT_MAGIC UINT64_C(0x4d6f727461720001) /* "Mortar", version 1 */

struct area {
    uint64_t magic; /* 0: new */
    struct disk_record disk;
    struct queue_record queues[];
};

static_assert(sizeof(struct area) == 16424, "shared with other releases");
static_assert(sizeof(struct queue_record) == 8200, "shared with other releases");

static uint64_t area_bytes(unsigned queue_count)
{
    return sizeof(struct area) + queue_count * sizeof(struct queue_record);
}

int inflight_create(unsigned queue_count, uint64_t *ret_bytes)
{
    if (queue_count > QUEUES_MAX)
        return -E2BIG;
    AUTO_FD fd = memfd_create("inflight", MFD_CLOEXEC | MFD_ALLOW_SEALING);
    *ret_bytes = area_bytes(queue_count);
    if (fd < 0 || fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK) < 0)
        return -errno;
    return env_ftruncate(fd, *ret_bytes) ?: TAKE_FD(fd);
}

int inflight_attach(struct inflight *inflight, int fd, uint64_t offset, uint64_t bytes)
{
    struct mapping mapping;

    if (bytes < area_bytes(0) || offset % sizeof(uint64_t) != 0)
        return -EINVAL;
    const int ret = mapping_open(fd, offset, bytes, &mapping);
    if (ret < 0)
        return ret;
    struct area *area = (void *)mapping.data;
    if (area->magic != 0 && area->magic != INFLIGHT_MAGIC) {
        mapping_close(&mapping);
        return -EPROTO;
    }
    if (area->magic == 0)
        area->disk = *inflight_disk(inflight);
    __atomic_store_n(&area->magic, INFLIGHT_MAGIC, __ATOMIC_RELEASE);
    mapping_close(&inflight->mapping);
    inflight->mapping = mapping;
    return 0;
}

struct disk_record *inflight_disk(struct inflight *inflight)
{
    struct area *area = (void *)inflight->mapping.data;

    return area ? &area->disk : &inflight->unshared;
}

struct queue_record *inflight_queue(const struct inflight *inflight, unsigned index)
{
    struct area *area = (void *)inflight->mapping.data;

    return area_bytes(index + 1) <= inflight->mapping.bytes ? &area->queues[index] : NULL;
}
