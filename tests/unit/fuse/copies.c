/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The copies of pages, and their bounds (docs/spec/mortar-pages.md). */
#include "xlators/mount/fuse/pages/copies.h"

#include <string.h>

#include "../core/backends.h"

static uint8_t page[COPY_BYTES], found[COPY_BYTES];
static uint64_t fingerprint;

static struct file_copies *file_begin(void)
{
    static struct file_copies file;
    struct copy_store *store = copy_store_new();

    file = (struct file_copies){ 0 };
    copies_attach(&file, store);
    copy_store_unref(store);
    memset(page, 'x', sizeof(page));
    return &file;
}

static enum page_knowledge knowledge_of(struct file_copies *file, uint64_t index)
{
    return copies_get(file, index, found, &fingerprint);
}

static void beyond_64_mib_the_oldest_copy_becomes_a_fingerprint(void)
{
    const uint64_t count = (64 << 20) / COPY_BYTES;
    struct file_copies *file = file_begin();

    for (uint64_t i = 0; i < count; i++)
        copies_note(file, i, page, true);
    check(knowledge_of(file, 0) == PAGE_COPIED && memcmp(found, page, sizeof(page)) == 0);
    copies_note(file, count, page, true);
    check(knowledge_of(file, 0) == PAGE_FINGERPRINTED && fingerprint == page_fingerprint(page));
    check(knowledge_of(file, 1) == PAGE_COPIED && knowledge_of(file, count) == PAGE_COPIED);
    check(copy_store_bytes(file->store) < 65 << 20);
    copies_fini(file);
}

static void beyond_8_gib_the_oldest_fingerprints_go(void)
{
    const uint64_t end = (8ULL << 30) / COPY_BYTES;
    struct file_copies *file = file_begin();

    for (uint64_t i = 0; i < end; i += CHUNK_PAGES)
        copies_note(file, i, page, false);
    check(knowledge_of(file, 0) == PAGE_FINGERPRINTED);
    copies_note(file, end, page, false);
    check(knowledge_of(file, 0) == PAGE_UNKNOWN);
    check(knowledge_of(file, CHUNK_PAGES) == PAGE_FINGERPRINTED);
    check(copy_store_bytes(file->store) <= 21 << 20);
    copies_fini(file);
}

static void zeros_need_no_copy_until_they_change(void)
{
    struct file_copies *file = file_begin();

    memset(page, 0, sizeof(page));
    copies_note(file, 3, page, false);
    check(knowledge_of(file, 3) == PAGE_COPIED && copy_store_bytes(file->store) < COPY_BYTES);
    copies_patch(file, 3 * COPY_BYTES + 10, "ab", 2);
    memcpy(page + 10, "ab", 2);
    check(knowledge_of(file, 3) == PAGE_COPIED && memcmp(found, page, sizeof(page)) == 0);
    copies_fini(file);
}

static void a_change_voids_a_fingerprint(void)
{
    struct file_copies *file = file_begin();

    for (uint64_t i = 0; i < 100; i++)
        copies_note(file, i, page, false);
    copies_patch(file, 10, NULL, 2);
    copies_drop(file, 40, UINT64_MAX);
    copies_drop(file, 5, 6);
    for (uint64_t i = 0; i < 100; i++)
        check((knowledge_of(file, i) == PAGE_UNKNOWN) == (i == 0 || i == 5 || i >= 40));
    copies_fini(file);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(beyond_64_mib_the_oldest_copy_becomes_a_fingerprint, REAL),
    FIBER_CASE(beyond_8_gib_the_oldest_fingerprints_go, REAL),
    FIBER_CASE(zeros_need_no_copy_until_they_change, REAL),
    FIBER_CASE(a_change_voids_a_fingerprint, REAL),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
