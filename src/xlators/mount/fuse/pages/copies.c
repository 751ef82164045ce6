/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/copies.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "core/sync.h"

enum {
    BUCKETS = COPY_CHUNKS_MAX / 4
};

/* A chunk's word for a page: 0 if it is unknown, an odd fingerprint, or the address of its copy. */
#define ZEROS ((uint64_t)1) /* the fingerprint that needs no copy */

struct page_copy {
    TAILQ_ENTRY(page_copy) by_age;
    uint64_t *word;
    uint8_t data[COPY_BYTES];
};

struct copy_chunk {
    LIST_ENTRY(copy_chunk) in_bucket, in_file;
    TAILQ_ENTRY(copy_chunk) by_age;
    const struct file_copies *file;
    uint64_t number;
    uint64_t words[CHUNK_PAGES];
};

struct copy_store {
    pthread_mutex_t mutex;
    _Atomic unsigned refs;
    unsigned copy_count, chunk_count;
    TAILQ_HEAD(, page_copy) copies; /* the oldest first, as the next */
    TAILQ_HEAD(, copy_chunk) chunks;
    LIST_HEAD(chunk_bucket, copy_chunk) buckets[BUCKETS];
};

uint64_t page_fingerprint(const void *page)
{
    const uint8_t *bytes = page;

    if (bytes[0] == 0 && memcmp(bytes, bytes + 1, COPY_BYTES - 1) == 0)
        return ZEROS;
    return XXH3_64bits(page, COPY_BYTES) | 3;
}

static struct page_copy *copy_of(uint64_t word)
{
    return word & 1 ? NULL : (struct page_copy *)(uintptr_t)word;
}

static uint64_t fingerprint_of(uint64_t word)
{
    return copy_of(word) ? page_fingerprint(copy_of(word)->data) : word;
}

/* --- copies ----------------------------------------------------------------------------------- */

static void word_set_locked(struct copy_store *store, uint64_t *word, uint64_t value)
{
    struct page_copy *copy = copy_of(*word);

    *word = value;
    if (!copy)
        return;
    TAILQ_REMOVE(&store->copies, copy, by_age);
    store->copy_count--;
    free(copy);
}

/* Makes it the youngest. A new one has no data yet. NULL: no memory. */
static struct page_copy *copy_get_locked(struct copy_store *store, uint64_t *word)
{
    struct page_copy *copy = copy_of(*word);

    if (!copy && store->copy_count == COPIES_MAX) {
        copy = TAILQ_FIRST(&store->copies);
        *copy->word = page_fingerprint(copy->data);
    }
    if (copy)
        TAILQ_REMOVE(&store->copies, copy, by_age);
    else if ((copy = malloc(sizeof(*copy))))
        store->copy_count++;
    else
        return NULL;
    TAILQ_INSERT_TAIL(&store->copies, copy, by_age);
    copy->word = word;
    *word = (uintptr_t)copy;
    return copy;
}

/* --- chunks ----------------------------------------------------------------------------------- */

static struct chunk_bucket *bucket_of(const struct file_copies *file, uint64_t number)
{
    const uint64_t key[] = { (uintptr_t)file, number };

    return &file->store->buckets[XXH3_64bits(key, sizeof(key)) % BUCKETS];
}

static struct copy_chunk *chunk_find_locked(const struct file_copies *file, uint64_t number)
{
    struct copy_chunk *chunk = LIST_FIRST(bucket_of(file, number));

    while (chunk && (chunk->file != file || chunk->number != number))
        chunk = LIST_NEXT(chunk, in_bucket);
    return chunk;
}

static void chunk_free_locked(struct copy_store *store, struct copy_chunk *chunk)
{
    for (unsigned i = 0; i < CHUNK_PAGES; i++)
        word_set_locked(store, &chunk->words[i], 0);
    LIST_REMOVE(chunk, in_bucket);
    LIST_REMOVE(chunk, in_file);
    TAILQ_REMOVE(&store->chunks, chunk, by_age);
    store->chunk_count--;
    free(chunk);
}

/* Makes it the youngest. NULL: no memory. */
static struct copy_chunk *chunk_get_locked(struct file_copies *file, uint64_t number)
{
    struct copy_store *store = file->store;
    struct copy_chunk *chunk = chunk_find_locked(file, number);

    if (chunk) {
        TAILQ_REMOVE(&store->chunks, chunk, by_age);
    } else {
        if (store->chunk_count == COPY_CHUNKS_MAX)
            chunk_free_locked(store, TAILQ_FIRST(&store->chunks));
        if (!(chunk = malloc(sizeof(*chunk))))
            return NULL;
        *chunk = (struct copy_chunk){ .file = file, .number = number };
        LIST_INSERT_HEAD(bucket_of(file, number), chunk, in_bucket);
        LIST_INSERT_HEAD(&file->chunks, chunk, in_file);
        store->chunk_count++;
    }
    TAILQ_INSERT_TAIL(&store->chunks, chunk, by_age);
    return chunk;
}

static void chunk_forget_locked(struct copy_store *store, struct copy_chunk *chunk, uint64_t first,
                                uint64_t end)
{
    const uint64_t start = chunk->number * CHUNK_PAGES;

    if (first <= start && start + CHUNK_PAGES <= end) {
        chunk_free_locked(store, chunk);
        return;
    }
    for (uint64_t i = MAX(first, start); i < MIN(end, start + CHUNK_PAGES); i++)
        word_set_locked(store, &chunk->words[i - start], 0);
}

/* --- a mount's store -------------------------------------------------------------------------- */

struct copy_store *copy_store_new(void)
{
    struct copy_store *store = calloc(1, sizeof(*store));

    if (!store)
        return NULL;
    pthread_mutex_init(&store->mutex, NULL);
    store->refs = 1;
    TAILQ_INIT(&store->copies);
    TAILQ_INIT(&store->chunks);
    return store;
}

void copy_store_unref(struct copy_store *store)
{
    if (!store || --store->refs > 0)
        return;
    assert(store->chunk_count == 0 && store->copy_count == 0);
    pthread_mutex_destroy(&store->mutex);
    free(store);
}

uint64_t copy_store_bytes(struct copy_store *store)
{
    HOLD(&store->mutex);
    return store->copy_count * sizeof(struct page_copy) +
           store->chunk_count * sizeof(struct copy_chunk);
}

/* --- files ------------------------------------------------------------------------------------ */

void copies_attach(struct file_copies *file, struct copy_store *store)
{
    struct copy_store *none = NULL;

    if (store && atomic_compare_exchange_strong(&file->store, &none, store))
        store->refs++;
}

void copies_fini(struct file_copies *file)
{
    copies_drop(file, 0, UINT64_MAX);
    copy_store_unref(file->store);
}

void copies_note(struct file_copies *file, uint64_t index, const void *page, bool wants_copy)
{
    struct copy_store *store = file->store;
    const uint8_t *bytes = page;

    if (!store)
        return;
    const bool is_copied = wants_copy &&
                           (bytes[0] || memcmp(bytes, bytes + 1, COPY_BYTES - 1) != 0);
    const uint64_t fingerprint = is_copied ? 0 : page_fingerprint(page);
    HOLD(&store->mutex);
    struct copy_chunk *chunk = chunk_get_locked(file, index / CHUNK_PAGES);
    if (!chunk)
        return;
    uint64_t *word = &chunk->words[index % CHUNK_PAGES];
    struct page_copy *copy = is_copied ? copy_get_locked(store, word) : NULL;
    if (copy)
        memcpy(copy->data, page, COPY_BYTES);
    else
        word_set_locked(store, word, fingerprint ?: page_fingerprint(page));
}

void copies_patch(struct file_copies *file, uint64_t offset, const void *data, uint32_t bytes)
{
    struct copy_store *store = file->store;
    const uint64_t index = offset / COPY_BYTES;

    assert(offset % COPY_BYTES + bytes <= COPY_BYTES);
    if (!store)
        return;
    HOLD(&store->mutex);
    struct copy_chunk *chunk = chunk_find_locked(file, index / CHUNK_PAGES);
    if (!chunk)
        return;
    uint64_t *word = &chunk->words[index % CHUNK_PAGES];
    const bool was_zeros = *word == ZEROS;
    struct page_copy *copy = was_zeros || copy_of(*word) ? copy_get_locked(store, word) : NULL;
    if (!copy) {
        *word = 0;
        return;
    }
    if (was_zeros)
        memset(copy->data, 0, COPY_BYTES);
    if (data)
        memcpy(copy->data + offset % COPY_BYTES, data, bytes);
    else
        memset(copy->data + offset % COPY_BYTES, 0, bytes);
}

/* A small range of a large file does not cost a look at all its chunks. */
void copies_drop(struct file_copies *file, uint64_t first, uint64_t end)
{
    struct copy_store *store = file->store;

    if (!store || first >= end)
        return;
    HOLD(&store->mutex);
    if ((end - first) / CHUNK_PAGES < store->chunk_count) {
        for (uint64_t number = first / CHUNK_PAGES; number <= (end - 1) / CHUNK_PAGES; number++) {
            struct copy_chunk *chunk = chunk_find_locked(file, number);
            if (chunk)
                chunk_forget_locked(store, chunk, first, end);
        }
        return;
    }
    for (struct copy_chunk *chunk = LIST_FIRST(&file->chunks), *next; chunk; chunk = next) {
        next = LIST_NEXT(chunk, in_file);
        chunk_forget_locked(store, chunk, first, end);
    }
}

enum page_knowledge copies_get(struct file_copies *file, uint64_t index, void *ret_page,
                               uint64_t *ret_fingerprint)
{
    if (!file->store)
        return PAGE_UNKNOWN;
    HOLD(&file->store->mutex);
    const struct copy_chunk *chunk = chunk_find_locked(file, index / CHUNK_PAGES);
    const uint64_t word = chunk ? chunk->words[index % CHUNK_PAGES] : 0;

    if (word == ZEROS) {
        memset(ret_page, 0, COPY_BYTES);
        return PAGE_COPIED;
    }
    if (copy_of(word)) {
        memcpy(ret_page, copy_of(word)->data, COPY_BYTES);
        return PAGE_COPIED;
    }
    *ret_fingerprint = word;
    return word ? PAGE_FINGERPRINTED : PAGE_UNKNOWN;
}

void copies_transfer(struct handover *state, struct file_copies *file)
{
    HOLD(&file->store->mutex);
    for (const struct copy_chunk *chunk = state->is_loading ? NULL : LIST_FIRST(&file->chunks);
         chunk; chunk = LIST_NEXT(chunk, in_file)) {
        handover_number(state, true);
        handover_number(state, chunk->number);
        for (unsigned i = 0; i < CHUNK_PAGES; i++)
            handover_number(state, fingerprint_of(chunk->words[i]));
    }
    while (handover_number(state, false)) {
        struct copy_chunk *chunk = chunk_get_locked(file, handover_number(state, 0));
        for (unsigned i = 0; i < CHUNK_PAGES; i++) {
            const uint64_t word = handover_number(state, 0);
            if (chunk && handover_require(state, !copy_of(word)))
                word_set_locked(file->store, &chunk->words[i], word);
        }
    }
}
