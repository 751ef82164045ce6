/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* performance/read-ahead: requests the next pages of a file that is being read sequentially.
 * Promises: a page is used only if this client has done nothing else with the file since it was
 *           requested, and for one second at most. Close-to-open and locks therefore hold. Errors
 *           and the end of the file always come from a direct read.
 * Keeps:    the pages of each open file.
 * Locks:    one mutex. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/sync.h"
#include "graph/bypass.h"
#include "graph/fop_call.h"

enum {
    VERSIONS = 1024,
    HELD_BYTES_MAX = 32 << 20,
};
#define PAGE_LIFE_NS NS_PER_S

struct read_ahead {
    _Atomic int64_t page_count;
    _Atomic uint64_t page_bytes;
    _Atomic bool pass_through;

    struct xlator *xl;
    pthread_mutex_t mutex;
    struct fcond fetched;
    unsigned fetching;
    _Atomic uint64_t held_bytes, hits, fetches;
    _Atomic uint64_t versions[VERSIONS]; /* by a hash of the gfid */
};

struct page {
    TAILQ_ENTRY(page) link;
    struct read_ahead *ra;
    struct fd *fd; /* referenced during the fetch */
    struct call call;
    uint64_t offset, version, expiry_ns;
    uint32_t size;
    bool is_fetched, is_dropped;
    struct readv_reply reply; /* empty after a failure */
};

struct stream {
    TAILQ_HEAD(pages, page) pages; /* adjacent, in file order */
    uint64_t next_offset;          /* where the latest read ended */
    uint64_t file_size;
};

static _Atomic uint64_t *version_of(struct read_ahead *ra, const gfid_t *gfid)
{
    return &ra->versions[gfid_key(gfid) % VERSIONS];
}

/* --- pages ------------------------------------------------------------------------------------ */

static void page_free(struct page *page)
{
    page->ra->held_bytes -= buf_room(page->size);
    readv_reply_fini(&page->reply);
    free(page);
}

static void drop_below_locked(struct stream *stream, uint64_t offset)
{
    struct page *page;

    while ((page = TAILQ_FIRST(&stream->pages)) && page->offset + page->size <= offset) {
        TAILQ_REMOVE(&stream->pages, page, link);
        page->is_dropped = true;
        if (page->is_fetched)
            page_free(page);
    }
}

static void fetch(void *arg)
{
    struct page *page = arg;
    struct read_ahead *ra = page->ra;
    const struct readv_args in = { .fd = page->fd, .offset = page->offset, .size = page->size };

    if (fop_readv(first_child(ra->xl), &page->call, &in, &page->reply) < 0)
        readv_reply_fini(&page->reply);
    fd_unref(page->fd);

    HOLD(&ra->mutex);
    page->is_fetched = true;
    if (page->is_dropped)
        page_free(page);
    ra->fetching--;
    fcond_wake_all(&ra->fetched);
}

static void request_pages_locked(struct read_ahead *ra, struct stream *stream,
                                 const struct call *call, const struct readv_args *in)
{
    const struct page *last = TAILQ_LAST(&stream->pages, pages);
    uint32_t size = (uint32_t)MIN(MAX(ra->page_bytes, (uint64_t)in->size), (uint64_t)BUF_BYTES_MAX);
    uint64_t end = MIN(in->offset + in->size + (uint64_t)ra->page_count * size, stream->file_size);
    uint64_t offset = last ? last->offset + last->size : in->offset + in->size;

    for (; offset < end && ra->held_bytes < HELD_BYTES_MAX; offset += size) {
        struct page *page = malloc(sizeof(*page));
        if (!page)
            return;
        *page = (struct page){
            .ra = ra,
            .fd = in->fd,
            .call = { .uid = call->uid, .gid = call->gid, .owner = call->owner },
            .offset = offset,
            .version = *version_of(ra, &in->fd->inode->gfid),
            .expiry_ns = env_now_ns() + PAGE_LIFE_NS,
            .size = size,
        };
        memcpy(page->call.lease_id, call->lease_id, sizeof(call->lease_id));
        fd_ref(in->fd);
        if (fiber_start("read-ahead", fetch, page) < 0) {
            in->fd->refs--; /* not the last: the caller has one */
            free(page);
            return;
        }
        TAILQ_INSERT_TAIL(&stream->pages, page, link);
        ra->held_bytes += buf_room(size);
        ra->fetching++;
        ra->fetches++;
    }
}

/* --- reads ------------------------------------------------------------------------------------ */

/* Adds the page's part of the range. Returns false if the page ends early. */
static bool take_from(const struct page *page, const struct readv_args *in, struct payload *to)
{
    const struct payload *from = &page->reply.payload;
    uint64_t start = page->offset, end = in->offset + in->size;

    for (uint32_t i = 0; i < from->segs; start += from->iov[i++].iov_len) {
        uint64_t at = in->offset + to->bytes, stop = MIN(end, start + from->iov[i].iov_len);
        if (at >= stop)
            continue;
        if (at < start || !from->buf[i] || to->segs == PAYLOAD_SEGS_MAX)
            return false;
        uint64_t skip = (uint64_t)((char *)from->iov[i].iov_base - (char *)from->buf[i]->data);
        payload_add(to, buf_ref(from->buf[i]), (uint32_t)(skip + at - start),
                    (uint32_t)(stop - at));
    }
    return in->offset + to->bytes >= MIN(end, page->offset + page->size);
}

/* Waits for the pages that the read needs. Returns whether they hold all of it. */
static bool serve_locked(struct read_ahead *ra, struct stream *stream, const struct readv_args *in,
                         struct readv_reply *out)
{
    while (out->payload.bytes < in->size) {
        uint64_t at = in->offset + out->payload.bytes;
        const struct page *page = TAILQ_FIRST(&stream->pages);
        while (page && page->offset + page->size <= at)
            page = TAILQ_NEXT(page, link);
        if (!page || page->offset > at)
            return false;
        if (!page->is_fetched) {
            fcond_wait(&ra->fetched, &ra->mutex, "read-ahead");
            continue;
        }
        if (page->version != *version_of(ra, &in->fd->inode->gfid) ||
            !take_from(page, in, &out->payload))
            return false;
        out->stat = page->reply.stat;
    }
    out->eof = in->offset + in->size >= out->stat.size;
    return true;
}

static bool read_from_pages(struct read_ahead *ra, struct stream *stream, const struct call *call,
                            const struct readv_args *in, struct readv_reply *out)
{
    HOLD(&ra->mutex);
    bool is_sequential = in->offset > 0 && in->offset == stream->next_offset;
    const struct page *first = TAILQ_FIRST(&stream->pages);

    if (first && (!is_sequential || first->version != *version_of(ra, &in->fd->inode->gfid) ||
                  env_now_ns() >= first->expiry_ns)) {
        drop_below_locked(stream, UINT64_MAX);
        is_sequential = false; /* so that reads between other operations request nothing */
    }
    stream->next_offset = in->offset + in->size;
    if (is_sequential)
        request_pages_locked(ra, stream, call, in);
    bool is_served = serve_locked(ra, stream, in, out);
    drop_below_locked(stream, in->offset + in->size);
    if (!is_served)
        readv_reply_fini(out);
    ra->hits += is_served;
    return is_served;
}

/* On the brick's host, writes may pass by on a leased descriptor, and its kernel reads ahead. */
static bool is_eligible(struct read_ahead *ra, const struct call *call, const struct readv_args *in)
{
    struct xlator *leaf;

    if (ra->pass_through || ((in->flags | in->fd->flags) & O_DIRECT) || in->xdata ||
        in->fd->anonymous || call->client || call->pid < 0 || in->size == 0 ||
        in->size > PAYLOAD_BYTES_MAX || in->offset > (uint64_t)INT64_MAX)
        return false;
    return !bypass_allowed(first_child(ra->xl), in->fd->inode, &leaf) ||
           !xlator_link(leaf).is_local;
}

static struct stream *stream_of(struct xlator *xl, struct fd *fd)
{
    struct stream *stream = slot_get(&fd->slots, xl);
    struct stream *fresh = stream ? NULL : calloc(1, sizeof(*fresh));

    if (!fresh)
        return stream;
    TAILQ_INIT(&fresh->pages);
    stream = slot_add(&fd->slots, xl, fresh);
    if (stream != fresh)
        free(fresh);
    return stream;
}

static int ahead_readv(struct xlator *xl, struct call *call, const struct readv_args *in,
                       struct readv_reply *out)
{
    struct read_ahead *ra = xl->state;
    struct stream *stream = is_eligible(ra, call, in) ? stream_of(xl, in->fd) : NULL;

    if (stream && read_from_pages(ra, stream, call, in, out))
        return (int)in->size;
    int ret = fop_readv(first_child(xl), call, in, out);
    if (stream && ret >= 0) {
        HOLD(&ra->mutex);
        stream->file_size = out->stat.size;
    }
    return ret;
}

/* --- everything else -------------------------------------------------------------------------- */

static void invalidate(struct iatt *stat, void *ra)
{
    ++*version_of(ra, &stat->gfid);
}

/* Fresh attributes count too: a cache above must not combine them with older data. */
static int ahead_any(struct xlator *xl, struct call *call, enum fop op, const void *args,
                     void *reply)
{
    struct read_ahead *ra = xl->state;
    const struct inode *inode = fop_subject(op, args);
    _Atomic uint64_t *version = inode ? version_of(ra, &inode->gfid) : NULL;
    int ret = fop_call(first_child(xl), call, op, args, reply);

    if (version && op != FOP_GETXATTR && op != FOP_FGETXATTR)
        ++*version;
    if (ret >= 0 && ra->held_bytes)
        fop_reply_each_iatt(op, reply, invalidate, ra);
    return ret;
}

static int ahead_init(struct xlator *xl)
{
    struct read_ahead *ra = xl->state;

    ra->xl = xl;
    pthread_mutex_init(&ra->mutex, NULL);
    fcond_init(&ra->fetched);
    return 0;
}

static void ahead_quiesce(struct xlator *xl)
{
    struct read_ahead *ra = xl->state;

    HOLD(&ra->mutex);
    while (ra->fetching > 0)
        fcond_wait(&ra->fetched, &ra->mutex, "read-ahead");
}

static void ahead_fini(struct xlator *xl)
{
    struct read_ahead *ra = xl->state;

    pthread_mutex_destroy(&ra->mutex);
}

static void ahead_release(struct xlator *xl, struct fd *fd, void *state)
{
    struct read_ahead *ra = xl->state;

    (void)fd;
    HOLD(&ra->mutex);
    drop_below_locked(state, UINT64_MAX);
    free(state);
}

static void ahead_dump(struct xlator *xl, struct dump *dump)
{
    const struct read_ahead *ra = xl->state;

    dump_value(dump, "page_size", "%llu", (unsigned long long)ra->page_bytes);
    dump_value(dump, "page_count", "%lld", (long long)ra->page_count);
    dump_value(dump, "held_bytes", "%llu", (unsigned long long)ra->held_bytes);
    dump_value(dump, "pages_requested", "%llu", (unsigned long long)ra->fetches);
    dump_value(dump, "reads_served", "%llu", (unsigned long long)ra->hits);
}

static const struct option ahead_options[] = {
    OPTION_INT(struct read_ahead, page_count, "page-count", .fallback = "4", .min = 1, .max = 16,
               .flags = OPTION_LIVE | OPTION_CLAMPED,
               .help = "Pages to request beyond the current read."),
    OPTION_SIZE(struct read_ahead, page_bytes, "page-size", .fallback = "131072", .min = 4096,
                .max = 67108864, .flags = OPTION_LIVE | OPTION_CLAMPED,
                .help = "Size of a page; at least that of the read, and at most 1 MiB."),
    OPTION_BOOL(struct read_ahead, pass_through, "pass-through", .fallback = "false",
                .flags = OPTION_LIVE, .help = "Read nothing ahead."),
    OPTION_NONE(OPT_BOOL, "force-atime-update", .help = "Every page is read from a brick."),
    OPTION_NONE(OPT_BOOL, "read-ahead", .help = "The translator is on while it is in the graph."),
    OPTION_END,
};

const struct xlator_type xlator_performance_read_ahead = {
    .name = "performance/read-ahead",
    .state_size = sizeof(struct read_ahead),
    .options = ahead_options,
    .children_min = 1,
    .children_max = 1,
    .init = ahead_init,
    .stop = ahead_quiesce,
    .fini = ahead_fini,
    .quiesce = ahead_quiesce,
    .release = ahead_release,
    .dump = ahead_dump,
    .bypass = bypass_always,
    .fops = { .readv = ahead_readv },
    .any = ahead_any,
};
