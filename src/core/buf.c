/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Payload buffers. Address space for the largest arena there may be is reserved once, and made
 * writable as it is needed. It is handed out in extents of 1 MiB, each one 1 MiB buffer or many of
 * one smaller class:
 *
 *     extent      0         1                  2                      3 ...
 *     arena   | 1 MiB | 8 x 128 KiB | 128 KiB, 128 KiB, ... | 256 x 4 KiB | not used yet
 *
 * The upper half of the arena is in huge pages, two extents to a page. All classes but the
 * smallest come from there in a process that asked for it.
 *
 * Free lists are last in, first out, which keeps them in the processor's cache. An extent that is
 * free as a whole serves another class when there are no fresh ones. One short mutex protects all.
 *
 * Who finds too little free waits in line; nobody overtakes, and a request for several buffers gets
 * all at once, so two half-served requests cannot wait for each other. */
#include "core/buf.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "core/buf_pages.h"
#include "core/env.h"
#include "core/lane.h"
#include "core/log.h"
#include "core/sync.h"

#if CORE_ASAN
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(address, size) ((void)(address), (void)(size))
#define ASAN_UNPOISON_MEMORY_REGION(address, size) ((void)(address), (void)(size))
#endif

enum {
    CLASSES = 4,
    EXTENT_BYTES = BUF_BYTES_MAX,
    EXTENTS_MAX = 16384, /* 16 GiB of address space */
    LIMIT_DEFAULT = 256, /* extents */
    HUGE_FIRST = EXTENTS_MAX / 2,
    HUGE_EXTENTS = 2, /* of one huge page */
    HUGE_CLASS_MIN = 1,
};
static const uint32_t class_bytes[CLASSES] = { 4096, 32768, 131072, BUF_BYTES_MAX };

struct extent {
    struct buf *bufs; /* an array; its length is by class */
    uint32_t class_;
    uint32_t used;  /* buffers that are not free */
    bool is_dirty;  /* has been touched since it was last given back to the kernel */
    bool is_present; /* every page has been; its buffer's holder sets this without the mutex */
    bool is_recent; /* in use, or was since the last tidying */
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static char *arena;
static struct extent extents[EXTENTS_MAX];
static uint32_t committed[2]; /* writable extents in the lower and the upper half */
static uint32_t extent_count, extent_limit = LIMIT_DEFAULT;
static uint32_t huge_count; /* those of extent_count that are in the upper half */
static bool wants_huge;
static struct buf *free_bufs[2][CLASSES]; /* in small pages, in huge pages */
static uint64_t used_bytes, waits;

struct want { /* on the stack of who wants */
    TAILQ_ENTRY(want) next;
    const uint32_t *classes;
    struct buf **ret_bufs;
    uint32_t count;
    bool is_served;
};
static TAILQ_HEAD(, want) wants = TAILQ_HEAD_INITIALIZER(wants);
static struct fcond served = { .waiters = TAILQ_HEAD_INITIALIZER(served.waiters) };

/* --- extents ---------------------------------------------------------------------------------- */

static uint32_t extent_bufs(uint32_t class_)
{
    return EXTENT_BYTES / class_bytes[class_];
}

static struct extent *extent_of(const struct buf *buf)
{
    return &extents[(size_t)((char *)buf->data - arena) / EXTENT_BYTES];
}

static struct buf **free_list_of(const struct extent *extent)
{
    return &free_bufs[extent >= &extents[HUGE_FIRST]][extent->class_];
}

static bool prefers_huge(uint32_t class_)
{
    return wants_huge && class_ >= HUGE_CLASS_MIN;
}

/* Of the nth extent in use, n < extent_count. */
static uint32_t extent_index(uint32_t n)
{
    return n < huge_count ? HUGE_FIRST + n : n - huge_count;
}

/* Makes a half's first `count` extents writable. Only from then on do they count against
 * RLIMIT_DATA, and against the host's commit limit under vm.overcommit_memory=2. */
static int half_commit(bool is_huge, uint32_t count)
{
    char *const half = arena + (is_huge ? (size_t)HUGE_FIRST * EXTENT_BYTES : 0);
    uint32_t *const done = &committed[is_huge];

    count += -count % HUGE_EXTENTS;
    if (count <= *done)
        return 0;
    assert(count <= HUGE_FIRST);
    if (mprotect(half + (size_t)*done * EXTENT_BYTES, (size_t)(count - *done) * EXTENT_BYTES,
                 PROT_READ | PROT_WRITE) < 0)
        return -errno;
    *done = count;
    return 0;
}

/* Between pages that nobody may touch: who writes beyond its ends is caught, and the kernel does
 * not make one mapping of it and a heap beside it, whose memory could not be told apart. */
static void arena_reserve(void)
{
    const size_t half = (size_t)HUGE_FIRST * EXTENT_BYTES, page = HUGE_EXTENTS * EXTENT_BYTES;
    char *const map = mmap(NULL, 2 * half + 2 * page, PROT_NONE,
                           MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    int ret = map == MAP_FAILED ? -errno : 0;

    if (ret == 0) {
        arena = map + (page - (uintptr_t)map % page);
        (void)madvise(arena, half, MADV_NOHUGEPAGE); /* both refused where the kernel has none */
        (void)madvise(arena + half, half, MADV_HUGEPAGE);
        ret = half_commit(false, PAYLOAD_SEGS_MAX); /* so that no request waits forever */
    }
    if (ret < 0) {
        log_critical("core", ret, "cannot reserve memory for buffers");
        abort();
    }
}

/* Cuts the extent into free buffers. false: no memory for their descriptors. */
static bool extent_cut(uint32_t index, uint32_t class_)
{
    uint32_t n = extent_bufs(class_);
    struct buf *bufs = calloc(n, sizeof(*bufs));
    if (!bufs)
        return false;
    struct extent *extent = &extents[index];
    extent->bufs = bufs;
    extent->class_ = class_;
    char *data = arena + (size_t)index * EXTENT_BYTES;
    for (uint32_t i = n; i-- > 0;) {
        bufs[i] = (struct buf){ .data = data + (size_t)i * class_bytes[class_],
                                .capacity = class_bytes[class_],
                                .class_ = class_,
                                .next = *free_list_of(extent) };
        *free_list_of(extent) = &bufs[i];
    }
    ASAN_POISON_MEMORY_REGION(data, EXTENT_BYTES);
    return true;
}

/* Takes a wholly free extent's buffers off their list. */
static void extent_uncut(struct extent *extent)
{
    struct buf **at = free_list_of(extent);
    while (*at)
        if (extent_of(*at) == extent)
            *at = (*at)->next;
        else
            at = &(*at)->next;
    free(extent->bufs);
    extent->bufs = NULL;
}

static bool extent_add(uint32_t class_)
{
    static bool has_warned;
    const bool is_huge = prefers_huge(class_) && half_commit(true, huge_count + 1) == 0;
    const int ret = is_huge ? 0 : half_commit(false, extent_count - huge_count + 1);

    if (ret < 0 && !has_warned) {
        has_warned = true;
        log_warn("core", ret, "buffers cannot grow beyond %u MiB: requests wait for free ones",
                 extent_count);
    }
    if (ret < 0 ||
        !extent_cut(is_huge ? HUGE_FIRST + huge_count : extent_count - huge_count, class_))
        return false;
    extent_count++;
    huge_count += is_huge;
    return true;
}

/* Makes free buffers of the class: of a fresh extent, or of one that another class left free. */
static bool class_grow_locked(uint32_t class_)
{
    if (!arena)
        arena_reserve();
    if (extent_count < extent_limit && extent_add(class_))
        return true;
    for (uint32_t n = 0; n < extent_count; n++) {
        uint32_t i = extent_index(n);
        if (extents[i].used == 0 && extents[i].class_ != class_) {
            extent_uncut(&extents[i]);
            return extent_cut(i, class_);
        }
    }
    return false;
}

/* --- taking and giving back ------------------------------------------------------------------- */

static struct buf *buf_take_locked(uint32_t class_)
{
    struct buf *buf = free_bufs[prefers_huge(class_)][class_];
    struct buf *const *other = &free_bufs[!prefers_huge(class_)][class_];

    /* Pages of the other size are used only when the arena cannot grow. */
    if (!buf && (!*other || extent_count < extent_limit) && class_grow_locked(class_))
        buf = free_bufs[prefers_huge(class_)][class_];
    buf = buf ?: *other;
    if (!buf)
        return NULL;
    struct extent *extent = extent_of(buf);
    *free_list_of(extent) = buf->next;
    buf->next = NULL;
    buf->refs = 1;
    extent->used++;
    extent->is_dirty = extent->is_recent = true;
    used_bytes += buf->capacity;
    ASAN_UNPOISON_MEMORY_REGION(buf->data, buf->capacity);
    return buf;
}

static void buf_give_locked(struct buf *buf)
{
    ASAN_POISON_MEMORY_REGION(buf->data, buf->capacity);
    used_bytes -= buf->capacity;
    struct extent *extent = extent_of(buf);
    extent->used--;
    buf->next = *free_list_of(extent);
    *free_list_of(extent) = buf;
}

/* All that is wanted, or nothing. A larger class does where the right one is used up. */
static bool want_serve_locked(struct want *want)
{
    for (uint32_t i = 0; i < want->count; i++) {
        struct buf *buf = NULL;
        for (uint32_t class_ = want->classes[i]; !buf && class_ < CLASSES; class_++)
            buf = buf_take_locked(class_);
        if (!buf) {
            while (i-- > 0)
                buf_give_locked(want->ret_bufs[i]);
            return false;
        }
        want->ret_bufs[i] = buf;
    }
    want->is_served = true;
    return true;
}

static void serve_line_locked(void)
{
    bool any = false;
    for (struct want *want; (want = TAILQ_FIRST(&wants)) && want_serve_locked(want); any = true)
        TAILQ_REMOVE(&wants, want, next);
    if (any)
        fcond_wake_all(&served);
}

static void bufs_get(const uint32_t *classes, uint32_t count, struct buf **ret_bufs)
{
    struct want want = { .classes = classes, .count = count, .ret_bufs = ret_bufs };
    HOLD(&mutex);
    if (TAILQ_EMPTY(&wants) && want_serve_locked(&want))
        return;
    waits++;
    TAILQ_INSERT_TAIL(&wants, &want, next);
    while (!want.is_served)
        fcond_wait(&served, &mutex, "buffers");
}

static uint32_t class_for(size_t bytes)
{
    uint32_t class_ = 0;
    while (class_bytes[class_] < bytes)
        class_++;
    return class_;
}

uint64_t buf_room(uint64_t bytes)
{
    uint64_t whole = bytes / BUF_BYTES_MAX * BUF_BYTES_MAX;
    return whole + (bytes > whole ? class_bytes[class_for(bytes - whole)] : 0);
}

struct buf *buf_get(size_t bytes)
{
    assert(bytes <= BUF_BYTES_MAX);
    uint32_t class_ = class_for(bytes);
    struct buf *buf;
    bufs_get(&class_, 1, &buf);
    return buf;
}

struct buf *buf_try_get(size_t bytes)
{
    assert(bytes <= BUF_BYTES_MAX);
    HOLD(&mutex);
    return TAILQ_EMPTY(&wants) ? buf_take_locked(class_for(bytes)) : NULL;
}

struct buf *buf_ref(struct buf *buf)
{
    uint32_t before = atomic_fetch_add_explicit(&buf->refs, 1, memory_order_relaxed);
    assert(before > 0);
    return buf;
}

void buf_unref(struct buf *buf)
{
    if (!buf)
        return;
    uint32_t before = atomic_fetch_sub_explicit(&buf->refs, 1, memory_order_acq_rel);
    assert(before > 0);
    if (before > 1)
        return;
    HOLD(&mutex);
    buf_give_locked(buf);
    if (!TAILQ_EMPTY(&wants))
        serve_line_locked();
}

/* --- limit, figures, tidying ------------------------------------------------------------------ */

void buf_get_stats(struct buf_stats *ret_stats)
{
    HOLD(&mutex);
    *ret_stats = (struct buf_stats){
        .arena_bytes = (uint64_t)extent_count * EXTENT_BYTES,
        .used_bytes = used_bytes,
        .limit_bytes = (uint64_t)extent_limit * EXTENT_BYTES,
        .waits = waits,
    };
}

/* At least what one largest message needs. A lower limit than what is in use only stops growth. */
void buf_set_limit(uint64_t bytes)
{
    HOLD(&mutex);
    uint64_t limit = MAX(bytes / EXTENT_BYTES, (uint64_t)PAYLOAD_SEGS_MAX);
    extent_limit = (uint32_t)MIN(limit, (uint64_t)HUGE_FIRST);
    serve_line_locked();
}

void buf_use_huge_pages(void)
{
    HOLD(&mutex);
    wants_huge = getpagesize() == 4096; /* with larger pages, a huge one has up to 512 MiB */
}

void buf_populate(struct buf *buf)
{
    struct extent *extent = extent_of(buf);

    assert(buf->capacity == EXTENT_BYTES);
    for (size_t at = 0; !extent->is_present && at < EXTENT_BYTES; at += BUF_BYTES_MIN)
        ((volatile char *)buf->data)[at] = 0;
    extent->is_present = true;
}

/* Extents that share a page go back together or not at all: the kernel would split it. */
static void extents_tidy_locked(uint32_t first, uint32_t count)
{
    bool is_dirty = false, is_recent = false;

    for (struct extent *extent = &extents[first]; extent < &extents[first + count]; extent++) {
        is_dirty |= extent->is_dirty;
        is_recent |= extent->is_recent;
        extent->is_recent = extent->used > 0;
    }
    if (!is_dirty || is_recent)
        return;
    madvise(arena + (size_t)first * EXTENT_BYTES, (size_t)count * EXTENT_BYTES, MADV_DONTNEED);
    for (uint32_t i = first; i < first + count; i++)
        extents[i].is_dirty = extents[i].is_present = false;
}

bool buf_tidy(uint64_t now_ns)
{
    static uint64_t next_ns;
    bool more = false;
    HOLD(&mutex);
    bool is_due = now_ns >= next_ns;
    if (is_due)
        next_ns = now_ns + LANE_TIDY_S * NS_PER_S;
    for (uint32_t n = 0; n < extent_count; n++) {
        uint32_t i = extent_index(n), together = i < HUGE_FIRST ? 1 : HUGE_EXTENTS;
        if (is_due && i % together == 0)
            extents_tidy_locked(i, together);
        more = more || (extents[i].is_dirty && extents[i].used == 0);
    }
    return more;
}

void bufs_fork_before(void)
{
    pthread_mutex_lock(&mutex);
}

void bufs_fork_after(void)
{
    pthread_mutex_unlock(&mutex);
}

/* --- payloads --------------------------------------------------------------------------------- */

static void payload_append(struct payload *payload, struct buf *buf, void *data, uint32_t bytes)
{
    assert(payload->segs < PAYLOAD_SEGS_MAX);
    payload->buf[payload->segs] = buf;
    payload->iov[payload->segs++] = (struct iovec){ .iov_base = data, .iov_len = bytes };
    payload->bytes += bytes;
}

void payload_add(struct payload *payload, struct buf *buf, uint32_t offset, uint32_t bytes)
{
    assert(offset <= buf->capacity && bytes <= buf->capacity - offset);
    payload_append(payload, buf, (char *)buf->data + offset, bytes);
}

void payload_add_borrowed(struct payload *payload, void *data, uint32_t bytes)
{
    payload_append(payload, NULL, data, bytes);
}

int payload_alloc(struct payload *payload, uint32_t bytes)
{
    uint32_t classes[PAYLOAD_SEGS_MAX], count = 0;
    struct buf *bufs[PAYLOAD_SEGS_MAX];
    if (bytes > PAYLOAD_BYTES_MAX ||
        payload->segs + (bytes + BUF_BYTES_MAX - 1) / BUF_BYTES_MAX > PAYLOAD_SEGS_MAX)
        return -E2BIG;
    for (uint32_t left = bytes; left > 0; left -= MIN(left, (uint32_t)BUF_BYTES_MAX))
        classes[count++] = class_for(MIN(left, (uint32_t)BUF_BYTES_MAX));
    if (count)
        bufs_get(classes, count, bufs);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t part = MIN(bytes, (uint32_t)BUF_BYTES_MAX);
        payload_add(payload, bufs[i], 0, part);
        bytes -= part;
    }
    return 0;
}

void payload_truncate(struct payload *payload, uint32_t bytes)
{
    while (payload->bytes > bytes) {
        struct iovec *last = &payload->iov[payload->segs - 1];
        uint32_t cut = MIN((uint32_t)last->iov_len, payload->bytes - bytes);
        last->iov_len -= cut;
        payload->bytes -= cut;
        if (last->iov_len == 0)
            buf_unref(payload->buf[--payload->segs]);
    }
}

void payload_ref(struct payload *to, const struct payload *from)
{
    for (uint32_t i = 0; i < from->segs; i++) {
        struct buf *buf = from->buf[i] ? buf_ref(from->buf[i]) : NULL;
        payload_append(to, buf, from->iov[i].iov_base, (uint32_t)from->iov[i].iov_len);
    }
}

void payload_slice(struct payload *slice, const struct payload *from, size_t skip, size_t bytes)
{
    for (uint32_t i = 0; i < from->segs && slice->bytes < bytes; i++) {
        size_t skipped = MIN(skip, from->iov[i].iov_len);
        size_t length = MIN(from->iov[i].iov_len - skipped, bytes - slice->bytes);
        skip -= skipped;
        if (length == 0)
            continue;
        slice->iov[slice->segs] = (struct iovec){ (char *)from->iov[i].iov_base + skipped, length };
        slice->buf[slice->segs++] = from->buf[i];
        slice->bytes += (uint32_t)length;
    }
}

void payload_fini(struct payload *payload)
{
    for (uint32_t i = 0; i < payload->segs; i++)
        buf_unref(payload->buf[i]);
    payload->segs = payload->bytes = 0;
}

uint64_t payload_room(const struct payload *payload)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < payload->segs; i++)
        bytes += payload->buf[i] ? payload->buf[i]->capacity : 0;
    return bytes;
}

void payload_copy_out(const struct payload *payload, void *to)
{
    char *at = to;
    for (uint32_t i = 0; i < payload->segs; i++) {
        memcpy(at, payload->iov[i].iov_base, payload->iov[i].iov_len);
        at += payload->iov[i].iov_len;
    }
}

void payload_copy_in(struct payload *payload, const void *from)
{
    const char *at = from;
    for (uint32_t i = 0; i < payload->segs; i++) {
        memcpy(payload->iov[i].iov_base, at, payload->iov[i].iov_len);
        at += payload->iov[i].iov_len;
    }
}
