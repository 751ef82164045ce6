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
static size_t fragment_limit(const struct disperse *disperse, const struct stripe_read *read)
{
    const size_t share = (size_t)(BUF_BYTES_MAX / BUF_BYTES_MIN / disperse->data_count) *
                         BUF_BYTES_MIN;

    return read->skips_logs ? READ_FRAGMENT_BYTES : MAX(share, (size_t)READ_FRAGMENT_BYTES);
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
                  const struct readv_args *in, brick_set stale, brick_set *ret_bricks)
{
    const unsigned count = burst->disperse->data_count;
    brick_set candidates = (burst->current | stale) & view_alive(view), good = 0;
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
            else if (leg->ret != -ENOTCONN)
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
static void decode(const struct disperse *disperse, const struct fanout *fan, brick_set bricks,
                   size_t skipped, const struct payload *to, size_t position, size_t end)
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
            from[i] = (const uint8_t *)fan->leg[i].reply.readv.payload.iov[0].iov_base +
                      at / stripe_bytes * CHUNK_BYTES;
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

/* The xdata keeps the client's caches and descriptor leases away: a brick that rolls a fragment
 * back recalls neither. */
int stripes_read(struct disperse_burst *burst, struct stripe_read *read)
{
    const struct disperse *disperse = burst->disperse;
    const struct undo_request request = { .step = UNDO_READ,
                                          .data_bricks = disperse->data_count,
                                          .number = read->skips_logs };
    struct cluster_view view = burst_view(burst, read->call);
    AUTO(fd) anonymous = read->fd ? NULL : fd_anonymous(burst->base.inode);
    AUTO(dict) xdata = NULL;

    if ((!read->fd && !anonymous) || words_put(&xdata, UNDO_KEY, &request, sizeof(request)) < 0)
        return -ENOMEM;
    view.members |= read->stale;
    for (size_t done = 0, bytes; done < read->to->bytes; done += bytes) {
        const uint64_t offset = read->offset + done, skipped = offset % disperse->stripe_bytes;
        bytes = MIN(read->to->bytes - done,
                    fragment_limit(disperse, read) * disperse->data_count - skipped);
        const struct readv_args in = {
            .fd = read->fd ? read->fd : anonymous,
            .offset = (offset - skipped) / disperse->data_count,
            .size = (uint32_t)fragment_length(skipped + bytes, disperse->data_count),
            .xdata = xdata,
        };
        AUTO(fanout) fan = fanout_new(&view.call, disperse->cluster.count);
        brick_set bricks = 0;
        const int ret = fan ? gather(burst, &view, fan, &in, read->stale, &bricks) : -ENOMEM;
        if (ret < 0)
            return ret;
        decode(disperse, fan, bricks, skipped, read->to, done, done + bytes);
        read->stat = fan->leg[bricks_first(bricks)].reply.readv.stat;
    }
    return 0;
}

static int fetch(struct disperse_burst *burst, struct call *caller, struct stripe_read read,
                 uint8_t *to, uint32_t bytes)
{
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

int stripes_fetch(struct disperse_burst *burst, struct call *caller, uint64_t offset, uint8_t *to,
                  uint32_t bytes)
{
    return fetch(burst, caller, (struct stripe_read){ .offset = offset }, to, bytes);
}

int stripes_rebuild(struct disperse_burst *burst, struct call *caller,
                    const struct stripe_read *read, unsigned brick, uint32_t bytes,
                    struct fragments *ret_fragments)
{
    const struct disperse *disperse = burst->disperse;
    AUTO_FREE uint8_t *data = malloc((size_t)bytes * disperse->data_count);
    const int ret = data ? fetch(burst, caller, *read, data, bytes * disperse->data_count)
                         : -ENOMEM;

    if (ret < 0)
        return ret;
    fragments_alloc(ret_fragments, BRICK_BIT(brick), bytes);
    fragments_encode(disperse, ret_fragments, BRICK_BIT(brick), 0, data, bytes / CHUNK_BYTES);
    return 0;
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
