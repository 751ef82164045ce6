/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "vhost/memory.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/mman.h>

enum {
    LOG_PAGE_BYTES = 4096
};

int mapping_open(int fd, uint64_t offset, uint64_t bytes, struct mapping *ret_mapping)
{
    struct stat st;
    uint64_t end;
    const int ret = env_fstat(fd, &st);

    if (ret < 0)
        return ret;
    if (bytes == 0 || bytes > SSIZE_MAX || ckd_add(&end, offset, bytes) ||
        end > (uint64_t)st.st_size)
        return -EINVAL;
    /* On hugetlbfs, the block size is that of a huge page. */
    const uint64_t page = (uint64_t)MAX((long)st.st_blksize, sysconf(_SC_PAGESIZE));
    const uint64_t skip = offset % page, length = (skip + bytes + page - 1) / page * page;
    uint8_t *base = mmap(NULL, length, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_NORESERVE, fd,
                         (off_t)(offset - skip));
    if (base == MAP_FAILED)
        return -errno;
    (void)madvise(base, length, MADV_DONTDUMP); /* only keeps core files small */
    *ret_mapping = (struct mapping){ base + skip, bytes, { base, length } };
    return 0;
}

void mapping_close(struct mapping *mapping)
{
    if (mapping->data)
        munmap(mapping->pages.iov_base, mapping->pages.iov_len);
    *mapping = (struct mapping){ 0 };
}

int memory_add(struct memory *memory, const struct message_region *region, int fd)
{
    struct memory_region added = { .guest_address = region->guest_address,
                                   .user_address = region->user_address };
    uint64_t end;

    if (memory->count == MEMORY_REGIONS_MAX)
        return -E2BIG;
    if (ckd_add(&end, region->guest_address, region->bytes) ||
        ckd_add(&end, region->user_address, region->bytes))
        return -EINVAL;
    const int ret = mapping_open(fd, region->offset, region->bytes, &added.mapping);
    if (ret == 0)
        memory->regions[memory->count++] = added;
    return ret;
}

int memory_remove(struct memory *memory, const struct message_region *region)
{
    for (unsigned i = 0; i < memory->count; i++) {
        struct memory_region *known = &memory->regions[i];
        if (known->guest_address == region->guest_address &&
            known->mapping.bytes == region->bytes) {
            mapping_close(&known->mapping);
            *known = memory->regions[--memory->count];
            return 0;
        }
    }
    return -ENOENT;
}

void memory_remove_all(struct memory *memory)
{
    while (memory->count > 0)
        mapping_close(&memory->regions[--memory->count].mapping);
}

struct iovec memory_find(const struct memory *memory, uint64_t guest_address, uint64_t bytes)
{
    for (unsigned i = 0; i < memory->count; i++) {
        const struct mapping *mapping = &memory->regions[i].mapping;
        const uint64_t offset = guest_address - memory->regions[i].guest_address;
        if (offset < mapping->bytes)
            return (struct iovec){ mapping->data + offset, MIN(bytes, mapping->bytes - offset) };
    }
    return (struct iovec){ 0 };
}

void *memory_find_user(const struct memory *memory, uint64_t user_address, uint64_t bytes)
{
    for (unsigned i = 0; i < memory->count; i++) {
        const struct mapping *mapping = &memory->regions[i].mapping;
        const uint64_t offset = user_address - memory->regions[i].user_address;
        if (offset < mapping->bytes && bytes <= mapping->bytes - offset)
            return mapping->data + offset;
    }
    return NULL;
}

bool memory_read(const struct memory *memory, uint64_t guest_address, void *to, size_t bytes)
{
    for (size_t done = 0; done < bytes;) {
        const struct iovec piece = memory_find(memory, guest_address + done, bytes - done);
        if (piece.iov_len == 0)
            return false;
        memcpy((char *)to + done, piece.iov_base, piece.iov_len);
        done += piece.iov_len;
    }
    return true;
}

void memory_log(const struct memory *memory, uint64_t guest_address, uint64_t bytes)
{
    uint64_t last;

    if (!memory->is_logging || bytes == 0 || ckd_add(&last, guest_address, bytes - 1))
        return;
    for (uint64_t page = guest_address / LOG_PAGE_BYTES;
         page <= last / LOG_PAGE_BYTES && page / CHAR_BIT < memory->log.bytes; page++)
        __atomic_fetch_or(&memory->log.data[page / CHAR_BIT], 1 << page % CHAR_BIT,
                          __ATOMIC_RELEASE);
}

void memory_log_piece(const struct memory *memory, struct iovec piece)
{
    for (unsigned i = 0; memory->is_logging && i < memory->count; i++) {
        const struct memory_region *region = &memory->regions[i];
        const uint64_t offset = (uintptr_t)piece.iov_base - (uintptr_t)region->mapping.data;
        if (offset < region->mapping.bytes)
            memory_log(memory, region->guest_address + offset, piece.iov_len);
    }
}
