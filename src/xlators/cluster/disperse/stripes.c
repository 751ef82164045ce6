/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/disperse/stripes.h"

#include <stdlib.h>
#include <string.h>

#include "core/offload.h"

void fragments_alloc(struct fragments *fragments, brick_set bricks, uint32_t bytes)
{
    const uint32_t step = (bytes + BUF_BYTES_MIN - 1) / BUF_BYTES_MIN * BUF_BYTES_MIN;
    unsigned left = bricks_count(bricks);
    struct buf *buf = NULL;
    uint32_t used = 0;

    assert(bytes > 0 && bytes <= BUF_BYTES_MAX);
    fragments->bytes = bytes;
    for_each_brick(i, bricks) {
        if (!buf || used + step > buf->capacity) {
            buf = fragments->buf[i] = buf_get(MIN((size_t)left * step, (size_t)BUF_BYTES_MAX));
            used = 0;
        } else {
            fragments->buf[i] = buf_ref(buf);
        }
        fragments->of[i] = (uint8_t *)buf->data + used;
        used += step;
        left--;
    }
}

void fragments_fini(struct fragments *fragments)
{
    for (unsigned i = 0; i < CLUSTER_BRICKS_MAX; i++)
        buf_unref(TAKE(fragments->buf[i]));
}

struct encode_job {
    const struct disperse *disperse;
    brick_set bricks;
    const uint8_t *data;
    size_t stripes;
    uint8_t *const *to;
};

static void encode_job(void *arg)
{
    const struct encode_job *job = arg;

    code_encode(job->disperse->kernel, job->disperse->data_count, job->bricks, job->data,
                job->stripes, job->to);
}

void fragments_encode(const struct disperse *disperse, struct fragments *fragments,
                      brick_set bricks, size_t first, const uint8_t *data, size_t stripes)
{
    uint8_t *to[CLUSTER_BRICKS_MAX];

    assert((first + stripes) * CHUNK_BYTES <= fragments->bytes);
    for_each_brick(i, bricks)
        to[i] = fragments->of[i] + first * CHUNK_BYTES;
    offload(OFFLOAD_CODE, stripes * disperse->stripe_bytes, encode_job,
            &(struct encode_job){ disperse, bricks, data, stripes, to });
}

void fragments_lend(const struct fragments *fragments, unsigned brick, struct payload *ret_payload)
{
    *ret_payload = (struct payload){ .segs = 1, .bytes = fragments->bytes };
    ret_payload->iov[0] = (struct iovec){ fragments->of[brick], fragments->bytes };
    ret_payload->buf[0] = fragments->buf[brick];
}

uint8_t *payload_at(const struct payload *payload, size_t position, size_t *ret_bytes)
{
    const struct iovec *iov = payload->iov;

    assert(position < payload->bytes);
    for (; position >= iov->iov_len; iov++)
        position -= iov->iov_len;
    *ret_bytes = iov->iov_len - position;
    return (uint8_t *)iov->iov_base + position;
}

void payload_read(const struct payload *payload, size_t position, uint8_t *to, size_t bytes)
{
    for (size_t done = 0, part; done < bytes; done += part) {
        const uint8_t *from = payload_at(payload, position + done, &part);
        memcpy(to + done, from, part = MIN(part, bytes - done));
    }
}

/* --- reading ---------------------------------------------------------------------------------- */

/* The same bricks for one file, so that their caches serve it, and other bricks for others. */
static brick_set pick(const struct disperse_burst *burst, brick_set candidates, unsigned count)
{
    const unsigned bricks = burst->base.cluster->count;
    unsigned i = (unsigned)(gfid_ino(&burst->base.inode->gfid) % bricks);
    brick_set picked = 0;

    for (; bricks_count(picked) < count; i = (i + 1) % bricks)
        picked |= candidates & BRICK_BIT(i);
    return picked;
}

brick_set stripes_spares(const struct disperse_burst *burst)
{
    const unsigned count = burst->disperse->data_count;
    const brick_set alive = burst->current & view_alive(&burst->view);

    return bricks_count(alive) > count ? alive & ~pick(burst, alive, count) : 0;
}

/* As much as k bricks can put into one buffer. */
static size_t fragment_limit(const struct disperse *disperse)
{
    const size_t share = (size_t)(BUF_BYTES_MAX / BUF_BYTES_MIN / disperse->data_count) *
                         BUF_BYTES_MIN;

    return MAX(share, (size_t)READ_FRAGMENT_BYTES);
}

/* Each large reply would otherwise take a buffer of the largest size. */
static void request_fragments(const struct cluster_view *view, struct fanout *fan, brick_set bricks,
                              const struct readv_args *in)
{
    struct payload landings[BUF_BYTES_MAX / READ_FRAGMENT_BYTES];
    AUTO(buf) buf = in->size > READ_FRAGMENT_BYTES ? buf_get(BUF_BYTES_MAX) : NULL;
    unsigned count = 0;

    for_each_brick(i, buf ? bricks : 0) {
        assert(count < ARRAY_SIZE(landings));
        landings[count] = (struct payload){ 0 };
        payload_add(&landings[count], buf_ref(buf), count * in->size, in->size);
        fan->leg[i].call.landing = &landings[count++];
    }
    view_fanout_more(view, fan, bricks, FOP_READV, in);
    for_each_brick(i, bricks)
        fan->leg[i].call.landing = NULL;
    while (count > 0)
        payload_fini(&landings[--count]);
}

/* Returns k bricks that have sent all of the range. */
static int gather(struct disperse_burst *burst, const struct cluster_view *view, struct fanout *fan,
                  const struct readv_args *in, brick_set *ret_bricks)
{
    const unsigned count = burst->disperse->data_count;
    brick_set candidates = burst->current & view_alive(view), good = 0;
    int error = -ENOTCONN;

    while (bricks_count(good) < count) {
        if (bricks_count(candidates | good) < count) {
            burst_retire(&burst->base);
            return error;
        }
        const brick_set asked = pick(burst, candidates, count - bricks_count(good));
        candidates &= ~asked;
        request_fragments(view, fan, asked, in);
        for_each_brick(i, asked) {
            const struct fanout_leg *leg = &fan->leg[i];
            if (leg->ret == (int)in->size && leg->reply.readv.payload.segs == 1)
                good |= BRICK_BIT(i);
            else if (leg->ret != -ENOTCONN && error != -EIO)
                error = leg->ret < 0 ? leg->ret : -EIO;
        }
    }
    *ret_bricks = good;
    return 0;
}

struct decode_job {
    const struct code_kernel *kernel;
    const struct code_inverse *inverse;
    const uint8_t *const *from;
    size_t stripes;
    uint8_t *to;
};

static void decode_job(void *arg)
{
    const struct decode_job *job = arg;

    code_decode(job->kernel, job->inverse, job->from, job->stripes, job->to);
}

/* Decodes in place wherever the payload has room for whole stripes. */
static void decode(const struct disperse *disperse, const uint8_t *const fragments[],
                   brick_set bricks, size_t skipped, const struct payload *to, size_t position,
                   size_t end)
{
    const size_t stripe_bytes = disperse->stripe_bytes;
    const uint8_t *from[CLUSTER_BRICKS_MAX];
    uint8_t stripe[STRIPE_BYTES_MAX];
    struct code_inverse inverse;

    code_invert(disperse->data_count, bricks, &inverse);
    for (size_t at = skipped, bytes; position < end; at += bytes, position += bytes) {
        uint8_t *out = payload_at(to, position, &bytes);
        bytes = MIN(bytes, end - position);
        for_each_brick(i, bricks)
            from[i] = fragments[i] + at / stripe_bytes * CHUNK_BYTES;
        if (at % stripe_bytes == 0 && bytes >= stripe_bytes) {
            bytes -= bytes % stripe_bytes;
            struct decode_job job = { disperse->kernel, &inverse, from, bytes / stripe_bytes, out };
            offload(OFFLOAD_CODE, bytes, decode_job, &job);
        } else {
            bytes = MIN(bytes, stripe_bytes - at % stripe_bytes);
            code_decode(disperse->kernel, &inverse, from, 1, stripe);
            memcpy(out, stripe + at % stripe_bytes, bytes);
        }
    }
}

static void fragments_derive(const struct cluster *cluster, brick_set from,
                             const uint8_t *const stored[], size_t bytes, uint8_t *const right[])
{
    const struct disperse *disperse = disperse_of(cluster);
    const uint8_t *chunks[CLUSTER_BRICKS_MAX];
    uint8_t stripe[STRIPE_BYTES_MAX], *to[CLUSTER_BRICKS_MAX];
    struct code_inverse inverse;

    assert(bytes % CHUNK_BYTES == 0);
    code_invert(disperse->data_count, from, &inverse);
    for (size_t at = 0; at < bytes; at += CHUNK_BYTES) {
        for_each_brick(i, from)
            chunks[i] = stored[i] + at;
        for_each_brick(i, cluster->all)
            to[i] = right[i] + at;
        code_decode(disperse->kernel, &inverse, chunks, 1, stripe);
        code_encode(disperse->kernel, disperse->data_count, cluster->all, stripe, 1, to);
    }
}

void stripes_rank(const struct disperse_burst *burst, struct cluster_view *view,
                  struct settlement *span)
{
    view->members |= burst->view.members;
    span->view = view;
    span->needed = burst->disperse->data_count;
    span->derive = fragments_derive;
    span->current = span->preferred = burst->current & view_alive(view);
    span->stale = view_alive(view) & ~span->current;
    span->may_guess = view_alive(view) == view->cluster->all;
}

/* It keeps the client's caches and descriptor leases away: a brick that rolls a fragment back
 * recalls neither. */
struct dict *stripes_request(const struct disperse *disperse)
{
    const struct undo_request request = { .step = UNDO_READ, .data_bricks = disperse->data_count };
    AUTO(dict) xdata = NULL;

    return words_put(&xdata, UNDO_KEY, &request, sizeof(request)) < 0 ? NULL : TAKE(xdata);
}

/* For stripes of which too few fragments match their checksums. Fills the payload from `position`
 * up to `end`, and repairs nothing. */
static int settled_decode(const struct disperse_burst *burst, struct stripe_read *read,
                          struct readv_args in, size_t position, size_t end)
{
    const struct disperse *disperse = burst->disperse;
    const uint64_t last = in.offset + in.size;
    struct cluster_view view = burst_view(burst, read->call);

    for (; in.offset < last; in.offset += in.size) {
        const size_t skipped = (read->offset + position) % disperse->stripe_bytes;
        const uint8_t *fragments[CLUSTER_BRICKS_MAX];
        in.size = (uint32_t)MIN(last - in.offset, SPAN_BYTES - in.offset % SPAN_BYTES);
        SETTLEMENT span = { .read = in };
        stripes_rank(burst, &view, &span);
        span.may_guess = true;
        span.stale = read->shuns_stale ? 0 : span.stale;
        const int ret = span_settle(&span);
        if (ret < 0)
            return ret;
        const brick_set bricks = pick(burst, span.current, span.needed);
        const size_t next = MIN(end, position + (size_t)in.size * span.needed - skipped);
        for_each_brick(i, bricks)
            fragments[i] = span.right[i] + in.offset % SPAN_BYTES;
        decode(disperse, fragments, bricks, skipped, read->to, position, next);
        read->stat = span.stat;
        position = next;
    }
    return 0;
}

int stripes_read(struct disperse_burst *burst, struct stripe_read *read)
{
    const struct disperse *disperse = burst->disperse;
    struct cluster_view view = burst_view(burst, read->call);
    AUTO(fd) anonymous = read->fd ? NULL : fd_anonymous(burst->base.inode);
    AUTO(dict) xdata = stripes_request(disperse);

    if ((!read->fd && !anonymous) || !xdata)
        return -ENOMEM;
    for (size_t done = 0, bytes; done < read->to->bytes; done += bytes) {
        const uint64_t offset = read->offset + done, skipped = offset % disperse->stripe_bytes;
        bytes = MIN(read->to->bytes - done,
                    fragment_limit(disperse) * disperse->data_count - skipped);
        const struct readv_args in = {
            .fd = read->fd ? read->fd : anonymous,
            .offset = (offset - skipped) / disperse->data_count,
            .size = (uint32_t)fragment_length(skipped + bytes, disperse->data_count),
            .xdata = xdata,
        };
        AUTO(fanout) fan = fanout_new(&view.call, disperse->cluster.count);
        brick_set bricks = 0;
        const uint8_t *fragments[CLUSTER_BRICKS_MAX];
        int ret = fan ? gather(burst, &view, fan, &in, &bricks) : -ENOMEM;
        if (ret == -EIO) {
            fanout_free(TAKE(fan));
            ret = settled_decode(burst, read, in, done, done + bytes);
        }
        if (ret < 0)
            return ret;
        if (!bricks)
            continue;
        for_each_brick(i, bricks)
            fragments[i] = fan->leg[i].reply.readv.payload.iov[0].iov_base;
        decode(disperse, fragments, bricks, skipped, read->to, done, done + bytes);
        read->stat = fan->leg[bricks_first(bricks)].reply.readv.stat;
    }
    return 0;
}

int stripes_fetch(struct disperse_burst *burst, struct call *caller, uint64_t offset, uint8_t *to,
                  uint32_t bytes)
{
    struct stripe_read read = { .offset = offset };
    struct payload payload = { 0 };

    payload_add_borrowed(&payload, to, bytes);
    read.to = &payload;
    const int ret = stripes_read(burst, &read);
    if (ret != -EACCES || !caller)
        return ret;
    struct call reader = call_clone(caller);
    reader.times = 0;
    read.call = &reader;
    return stripes_read(burst, &read);
}

int stripes_fetch_current(struct disperse_burst *burst, uint64_t offset, uint8_t *to,
                          uint32_t bytes)
{
    struct payload payload = { 0 };
    struct stripe_read read = { .offset = offset, .to = &payload, .shuns_stale = true };

    payload_add_borrowed(&payload, to, bytes);
    return stripes_read(burst, &read);
}

/* A stripe is a hole if k fragments are. Asking all of them errs on the side of data. */
int stripes_seek(struct disperse_burst *burst, bool wants_hole, uint64_t offset,
                 uint64_t *ret_offset)
{
    const struct disperse *disperse = burst->disperse;
    AUTO(fd) fd = fd_anonymous(burst->base.inode);
    const struct seek_args in = { .fd = fd,
                                  .offset = offset / disperse->data_count,
                                  .what = wants_hole };
    AUTO(fanout) fan = fd ? view_fanout(&burst->view, burst->current, FOP_SEEK, &in) : NULL;
    const uint64_t end = fragment_length(INT64_MAX, disperse->data_count);
    uint64_t found = wants_hole ? in.offset : end;

    assert(offset % disperse->stripe_bytes == 0);
    if (!is_decodable(disperse, legs_succeeded(fan) | legs_failed_with(fan, -ENXIO)))
        return legs_error(fan, burst->current & ~legs_failed_with(fan, -ENXIO));
    for_each_brick(i, legs_succeeded(fan)) {
        const uint64_t own = MIN(MAX(fan->leg[i].reply.seek.offset, in.offset), end);
        found = wants_hole ? MAX(found, own + CHUNK_BYTES - 1) : MIN(found, own);
    }
    *ret_offset = found / CHUNK_BYTES * disperse->stripe_bytes;
    return 0;
}
