/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the kernel's pages held before a program stored into them through a mapping.
 *
 * Each page that was filled has a fingerprint. Those of a file that may be mapped also have a copy,
 * unless they hold only zeros. At a bound the oldest go, first copies and much later fingerprints.
 *
 *     copies_note(&pages->copies, index, page, true);
 *     kind = copies_get(&pages->copies, index, before, &fingerprint); */
#pragma once

#include <stdint.h>
#include <sys/queue.h>

#include "graph/handover/codec.h"

enum {
    COPY_BYTES = 4096,      /* a page here, whatever the kernel's is */
    COPIES_MAX = 16384,     /* of one mount: 64 MiB */
    CHUNK_PAGES = 32,       /* neighbours whose fingerprints are kept together */
    COPY_CHUNKS_MAX = 65536 /* of one mount: 20 MiB, for 8 GiB of files */
};

enum page_knowledge {
    PAGE_UNKNOWN,
    PAGE_FINGERPRINTED,
    PAGE_COPIED
};

struct copy_store; /* a mount's. Its mutex protects all its files */

struct file_copies {
    struct copy_store *_Atomic store; /* referenced; NULL: nothing is noted */
    LIST_HEAD(, copy_chunk) chunks;
};

/* NULL: no memory. */
struct copy_store *copy_store_new(void) nowait;
void copy_store_unref(struct copy_store *store) nowait;
/* The memory that it uses for copies and fingerprints. */
uint64_t copy_store_bytes(struct copy_store *store) nowait;

/* May be repeated. store may be NULL. */
void copies_attach(struct file_copies *file, struct copy_store *store) nowait;
void copies_fini(struct file_copies *file) nowait;

uint64_t page_fingerprint(const void *page) nowait;
/* The kernel's page has these bytes now. */
void copies_note(struct file_copies *file, uint64_t index, const void *page, bool wants_copy)
    nowait;
/* A part of one page has these bytes now; NULL stands for zeros. */
void copies_patch(struct file_copies *file, uint64_t offset, const void *data, uint32_t bytes)
    nowait;
/* Of the pages from first to before end. */
void copies_drop(struct file_copies *file, uint64_t first, uint64_t end) nowait;
/* Fills ret_page for PAGE_COPIED, and *ret_fingerprint for PAGE_FINGERPRINTED. */
enum page_knowledge copies_get(struct file_copies *file, uint64_t index, void *ret_page,
                               uint64_t *ret_fingerprint) nowait;
/* The fingerprints only. */
void copies_transfer(struct handover *state, struct file_copies *file) nowait;
