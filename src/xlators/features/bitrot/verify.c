/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Checks what is read against the checksums. A mismatch here is only a reason to examine. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#include "core/env_fs.h"
#include "fop/payload_cut.h"
#include "graph/client.h"
#include "xlators/features/bitrot/bitrot.h"

#define LOOKUP_CONTENT_KEY "glusterfs.content"

enum {
    COMPARED_BLOCKS = 256,
    STEP_SPANS = 16,
    SECTOR_BYTES = 512,
};

/* The bytes begin with a block, and with a span if they are not covered. They end with one too, or
 * with the file. */
static bool bytes_match(const struct watched *state, uint64_t offset, const uint8_t *data,
                        size_t bytes)
{
    uint32_t sums[COMPARED_BLOCKS];

    for (size_t at = 0; at < bytes;) {
        const uint64_t first = (offset + at) / SUM_BLOCK_BYTES;
        if (first >= state->anchor.covered) {
            if (state->anchor.old.kind == OLD_NONE)
                return true;
            if (old_span_judge(&state->anchor.old, &state->old, first / SPAN_BLOCKS, data + at,
                               MIN(bytes - at, SPAN_BYTES)) != BLOCK_GOOD)
                return false;
            at += SPAN_BYTES;
            continue;
        }
        const size_t count = MIN(MIN(blocks_up_to(bytes - at), state->anchor.covered - first),
                                 COMPARED_BLOCKS);
        if (sums_read(&state->anchor, state->table, first, count, sums) < 0)
            return false;
        for (size_t i = 0; i < count; i++, at += SUM_BLOCK_BYTES)
            if (sums[i] != block_sum(data + at, MIN(bytes - at, SUM_BLOCK_BYTES)))
                return false;
    }
    return true;
}

/* --- ranges ----------------------------------------------------------------------------------- */

struct step {
    struct verifier *verifier;
    uint64_t first, end;
    uint32_t suspects; /* a bit for each span */
};

static int data_find(struct file *file, void *arg)
{
    struct verifier *verifier = arg;
    const uint64_t end = MIN(verifier->end, spans_up_to(file->state->size));
    const uint64_t data = MIN(sums_find_data(file->fd, SPAN_BYTES, verifier->next), end);

    if (verifier->next < data)
        verifier->next = sums_find(file->state, verifier->next * SPAN_BLOCKS, data * SPAN_BLOCKS) /
                         SPAN_BLOCKS;
    if (verifier->next >= end)
        verifier->next = verifier->end;
    return 0;
}

/* XFS may fail a direct read that goes on into the space which it has reserved past the end. */
static int step_read(struct file *file, void *arg)
{
    struct step *step = arg;
    struct verifier *verifier = step->verifier;
    const uint64_t offset = step->first * SPAN_BYTES, size = file->state->size;
    const size_t wanted = MAX(MIN(size, step->end * SPAN_BYTES), offset) - offset;
    const struct iovec iov = { verifier->buffer, blocks_up_to(wanted) * SUM_BLOCK_BYTES };
    AUTO_FD direct = verifier->is_direct
                         ? handle_open(&file->bitrot->home, &file->inode->gfid, O_RDONLY | O_DIRECT)
                         : -1;
    const ssize_t got = env_preadv(direct < 0 ? file->fd : direct, &iov, 1, offset);

    verifier->bytes = wanted;
    for (size_t at = 0; at < wanted; at += SPAN_BYTES) {
        const size_t bytes = MIN(wanted - at, SPAN_BYTES);
        if (got < (ssize_t)(at + bytes) ||
            !bytes_match(file->state, offset + at, (uint8_t *)verifier->buffer + at, bytes))
            step->suspects |= UINT32_C(1) << (at / SPAN_BYTES);
    }
    return data_find(file, verifier);
}

static int suspects_examine(struct file *file, void *arg)
{
    const struct step *step = arg;
    AUTO_FREE struct examined *examined = examined_new();
    int ret = examined ? 0 : -ENOMEM;

    for (uint64_t span = step->first; ret == 0 && span < step->end; span++) {
        if (!(step->suspects >> (span - step->first) & 1))
            continue;
        env_drop_pages(file->fd, span * SPAN_BYTES, SPAN_BYTES);
        ret = span_examine(file, span, examined);
        step->verifier->has_failed |= ret == 0 && examined->failed;
        if (ret == 0 && step->verifier->failed)
            step->verifier->failed[step->verifier->end - 1 - span] = examined->failed;
    }
    return ret;
}

int verifier_step(struct verifier *verifier)
{
    FILE_USE file = { .bitrot = verifier->bitrot, .inode = verifier->inode };
    struct step step = { verifier, verifier->next,
                         .end = MIN(verifier->next + STEP_SPANS, verifier->end) };

    assert(step.first < step.end);
    if (!verifier->buffer && posix_memalign(&verifier->buffer, SUM_BLOCK_BYTES,
                                            (step.end - step.first) * SPAN_BYTES) != 0)
        return -ENOMEM;
    verifier->next = step.end;
    const int ret = file_enter(&file, step.first * SPAN_BLOCKS, step.end * SPAN_BLOCKS, true)
                        ?: file_run(&file, step_read, &step);
    return ret < 0 || !step.suspects ? ret : file_work(&file, suspects_examine, &step);
}

static struct verifier verifier_of(struct bitrot *bitrot, struct inode *inode, uint64_t offset,
                                   uint64_t bytes)
{
    const uint64_t end = offset > INT64_MAX ? 0 : spans_up_to(MIN(offset + bytes, INT64_MAX));

    return (struct verifier){ bitrot, inode, .next = MIN(offset / SPAN_BYTES, end), .end = end };
}

static int verifier_run(struct verifier *verifier)
{
    int ret = 0;

    while (ret == 0 && verifier->next < verifier->end)
        ret = verifier_step(verifier);
    free(TAKE(verifier->buffer));
    return ret == -ENOENT ? 0 : ret;
}

int range_verify(struct bitrot *bitrot, struct inode *inode, uint64_t offset, uint64_t bytes)
{
    struct verifier verifier = verifier_of(bitrot, inode, offset, bytes);

    return verifier_run(&verifier) ?: verifier.has_failed ? -EIO : 0;
}

/* --- RCHECKSUM -------------------------------------------------------------------------------- */

static bool found_sums_match(const struct watched *state, const struct rchecksum_args *in,
                             const struct dict_value *found)
{
    const uint64_t end = MAX(MIN(in->offset + in->size, state->size), in->offset);
    const size_t count = blocks_up_to(end - in->offset);
    AUTO_FREE uint32_t *sums = calloc(count + 1, sizeof(*sums));

    return sums && found && found->bytes == count * sizeof(*sums) &&
           sums_read(&state->anchor, state->table, in->offset / SUM_BLOCK_BYTES, count, sums) ==
               0 &&
           (count == 0 || memcmp(sums, found->data, found->bytes) == 0);
}

/* Lets one read serve both purposes. false: the range must be verified first. */
static bool matching_rchecksum(struct bitrot *bitrot, struct call *call,
                               const struct rchecksum_args *in, struct rchecksum_reply *out)
{
    FILE_USE file = { .bitrot = bitrot, .inode = in->fd->inode };
    struct rchecksum_args asked = *in;
    AUTO(dict) xdata = asked.xdata = dict_copy(in->xdata);

    if (!dict_get(xdata, BLOCK_SUMS_KEY) || !file.inode || in->size == 0 ||
        in->offset > INT64_MAX || (in->offset | in->size) % SUM_BLOCK_BYTES ||
        dict_set_int(xdata, BITROT_FOUND_KEY, 1) < 0 ||
        file_enter(&file, in->offset / SUM_BLOCK_BYTES, (in->offset + in->size) / SUM_BLOCK_BYTES,
                   true) < 0 ||
        file.state->anchor.covered != SUMS_COVER_ALL || file.state->wrong_size)
        return false;
    if (fop_rchecksum(first_child(bitrot->xl), call, &asked, out) == 0 &&
        found_sums_match(file.state, in, dict_get(out->xdata, BITROT_FOUND_KEY))) {
        dict_remove(out->xdata, BITROT_FOUND_KEY);
        return true;
    }
    rchecksum_reply_fini(out);
    return false;
}

/* Where a block has failed, the reply gets a random sum, which equals no other brick's. */
static int failed_sums_void(const struct verifier *verifier, const struct rchecksum_args *in,
                            struct dict *reply)
{
    const struct dict_value *value = dict_get(reply, BLOCK_SUMS_KEY);
    int64_t unit;

    if (!value || !value->data || dict_get_int(in->xdata, BLOCK_SUMS_KEY, &unit) < 0 ||
        unit < SUM_BLOCK_BYTES || (in->offset | (uint64_t)unit) % SUM_BLOCK_BYTES)
        return -EIO;
    const uint32_t bytes = value->bytes;
    AUTO_FREE uint64_t *sums = malloc(bytes + 1);
    if (!sums)
        return -ENOMEM;
    memcpy(sums, value->data, bytes);
    for (uint64_t at = 0; at < in->size && at <= INT64_MAX - in->offset; at += SUM_BLOCK_BYTES) {
        const uint64_t block = (in->offset + at) / SUM_BLOCK_BYTES, index = at / (uint64_t)unit;
        if (!(verifier->failed[verifier->end - 1 - block / SPAN_BLOCKS] >> block % SPAN_BLOCKS & 1))
            continue;
        if (index >= bytes / sizeof(*sums)) /* the disk has cut the file */
            return -EIO;
        env_random(&sums[index], sizeof(*sums));
    }
    return dict_set_bytes(reply, BLOCK_SUMS_KEY, sums, bytes);
}

/* A crash leaves a few stale checksums. With EIO, a heal would copy all that surrounds them. */
static int judged_rchecksum(struct bitrot *bitrot, struct call *call,
                            const struct rchecksum_args *in, struct rchecksum_reply *out)
{
    struct verifier verifier = verifier_of(bitrot, in->fd->inode, in->offset, in->size);
    AUTO_FREE uint32_t *failed = verifier.failed = calloc(verifier.end - verifier.next + 1,
                                                          sizeof(*failed));
    int ret = failed ? verifier_run(&verifier) : -ENOMEM;

    ret = ret ?: fop_rchecksum(first_child(bitrot->xl), call, in, out);
    if (ret >= 0 && verifier.has_failed && (ret = failed_sums_void(&verifier, in, out->xdata)) < 0)
        rchecksum_reply_fini(out);
    return ret;
}

/* Unverified, a lost block would look to a heal like a hole. */
int bitrot_rchecksum(struct xlator *xl, struct call *call, const struct rchecksum_args *in,
                     struct rchecksum_reply *out)
{
    if (dict_get(in->xdata, BITROT_AS_STORED_KEY))
        return fop_rchecksum(first_child(xl), call, in, out);
    if (matching_rchecksum(xl->state, call, in, out))
        return 0;
    if (dict_get(in->xdata, BITROT_VERDICTS_KEY))
        return judged_rchecksum(xl->state, call, in, out);
    return range_verify(xl->state, in->fd->inode, in->offset, in->size)
               ?: fop_rchecksum(first_child(xl), call, in, out);
}

/* --- READ ------------------------------------------------------------------------------------- */

static bool payload_matches(const struct watched *state, uint64_t offset,
                            const struct payload *payload)
{
    for (uint32_t i = 0; i < payload->segs; offset += payload->iov[i++].iov_len)
        if (offset % SUM_BLOCK_BYTES != 0 ||
            !bytes_match(state, offset, payload->iov[i].iov_base, payload->iov[i].iov_len))
            return false;
    return true;
}

/* Reads the whole blocks. -EAGAIN: they must be examined. */
static int matching_read(struct file *file, struct call *call, const struct readv_args *in,
                         struct readv_reply *out)
{
    struct readv_args whole = *in;
    struct call own = *call;
    uint64_t unit = SUM_BLOCK_BYTES, end;

    for (;; unit = SPAN_BYTES) {
        whole.offset = in->offset - in->offset % unit;
        end = (in->offset + in->size + unit - 1) / unit * unit;
        const int ret = file_enter(file, whole.offset / SUM_BLOCK_BYTES, end / SUM_BLOCK_BYTES,
                                   true);
        if (ret < 0)
            return ret;
        if (unit == SPAN_BYTES || file->state->anchor.old.kind == OLD_NONE ||
            end / SUM_BLOCK_BYTES <= file->state->anchor.covered)
            break;
    }
    const uint64_t size = file->state->size, skip = in->offset - whole.offset;
    if (file->state->wrong_size || end - whole.offset > PAYLOAD_BYTES_MAX)
        return -EAGAIN;
    own.landing = NULL;
    whole.size = (uint32_t)(end - whole.offset);
    const int ret = fop_readv(first_child(file->bitrot->xl), &own, &whole, out);
    if (ret < 0)
        return ret == -EIO || ret == -EBADMSG || ret == -EUCLEAN || ret == -ENODATA ? -EAGAIN : ret;
    if ((size > whole.offset && whole.offset + (uint64_t)ret < MIN(size, end)) ||
        !payload_matches(file->state, whole.offset, &out->payload))
        return -EAGAIN;
    out->eof &= skip + in->size >= (size_t)ret;
    if (skip > 0 || in->size < (uint32_t)ret)
        payload_cut(&out->payload, skip, in->size);
    return (int)out->payload.bytes;
}

struct examined_read {
    const struct readv_args *in;
    uint8_t *data;
    struct writer reports;
    uint64_t size;
    bool has_bad;
    bool is_doubtful[PAYLOAD_BYTES_MAX / SPAN_BYTES + 1]; /* its spans */
};

static int read_examine(struct file *file, void *arg)
{
    struct examined_read *read = arg;
    const uint64_t start = read->in->offset, end = MIN(start + read->in->size, file->state->size);
    AUTO_FREE struct examined *examined = examined_new();

    read->size = file->state->size;
    for (uint64_t at = start, next; examined && at < end; at = next) {
        const uint64_t span = at / SPAN_BYTES;
        next = MIN(end, (span + 1) * SPAN_BYTES);
        env_drop_pages(file->fd, span * SPAN_BYTES, SPAN_BYTES); /* they may be what is wrong */
        const int ret = span_examine(file, span, examined);
        if (ret < 0)
            return ret;
        memcpy(read->data + (at - start), examined->data + at % SPAN_BYTES, next - at);
        for (uint64_t block = at / SUM_BLOCK_BYTES; block < blocks_up_to(next); block++) {
            const struct block_report report = examined->report[block % SPAN_BLOCKS];
            read->has_bad |= report.verdict >= BLOCK_BAD;
            read->is_doubtful[span - start / SPAN_BYTES] |= report.verdict == BLOCK_DOUBTFUL;
            writer_u32(&read->reports, report.verdict);
            writer_u32(&read->reports, report.sum);
        }
    }
    return examined && writer_ok(&read->reports) ? 0 : -ENOMEM;
}

/* Mortar's clients settle doubtful blocks themselves, after -EIO from every copy. */
static int doubts_settle(struct file *file, struct call *call, const struct examined_read *read,
                         uint64_t end)
{
    const uint64_t start = read->in->offset;
    int ret = read->has_bad ? -EIO : 0;

    for (uint64_t at = start, next; ret == 0 && at < end; at = next) {
        next = MIN(end, at - at % SPAN_BYTES + SPAN_BYTES);
        if (read->is_doubtful[at / SPAN_BYTES - start / SPAN_BYTES])
            ret = client_is_glusterfs(call->client)
                      ? held_read_await(file->bitrot, call, &file->inode->gfid, at, next - at,
                                        read->data + (at - start))
                      : -EIO;
    }
    return ret;
}

/* A read of no bytes checks the descriptor, and gets the attributes. */
static int examined_read(struct file *file, struct call *call, const struct readv_args *in,
                         struct readv_reply *out)
{
    const bool is_as_stored = dict_get(in->xdata, BITROT_AS_STORED_KEY);
    AUTO_FREE uint8_t *data = malloc(in->size);
    struct examined_read read = { in, .data = data };
    struct readv_args nothing = { .fd = in->fd, .xdata = in->xdata };
    int ret = data ? MIN(fop_readv(first_child(file->bitrot->xl), call, &nothing, out), 0)
                   : -ENOMEM;

    payload_fini(&out->payload);
    ret = ret ?: file_work(file, read_examine, &read);
    file_leave(file);
    const uint64_t end = MAX(MIN(in->offset + in->size, read.size), in->offset);
    if (ret == 0 && is_as_stored && read.reports.used > 0) {
        out->xdata = out->xdata ?: dict_new();
        ret = out->xdata ? dict_set_bytes(out->xdata, BITROT_VERDICTS_KEY, read.reports.data,
                                          (uint32_t)read.reports.used)
                         : -ENOMEM;
    }
    writer_fini(&read.reports);
    if (ret == 0 && !is_as_stored)
        ret = doubts_settle(file, call, &read, end);
    ret = ret ?: payload_alloc(&out->payload, (uint32_t)(end - in->offset));
    if (ret < 0)
        return ret;
    payload_copy_in(&out->payload, data);
    out->stat.size = read.size;
    out->eof = end >= read.size;
    return (int)out->payload.bytes;
}

/* It tells the client that this brick has checksums. */
static int key_repeat(const struct readv_args *in, struct readv_reply *out, int ret)
{
    if (ret < 0 || !dict_get(in->xdata, BITROT_AS_STORED_KEY))
        return ret;
    out->xdata = out->xdata ?: dict_new();
    return out->xdata && dict_set_int(out->xdata, BITROT_AS_STORED_KEY, 1) == 0 ? ret : -ENOMEM;
}

/* A verified read has whole blocks, so the disk would not see that the caller's is misaligned. QEMU
 * finds the alignment by that error. */
static bool disk_refuses(struct xlator *xl, struct call *call, const struct readv_args *in)
{
    struct readv_reply out = { 0 };

    if (!((in->flags ?: in->fd->flags) & O_DIRECT) || (in->offset | in->size) % SECTOR_BYTES == 0)
        return false;
    const int ret = fop_readv(first_child(xl), call, in, &out);
    readv_reply_fini(&out);
    return ret == -EINVAL;
}

int bitrot_readv(struct xlator *xl, struct call *call, const struct readv_args *in,
                 struct readv_reply *out)
{
    FILE_USE file = { .bitrot = xl->state, .inode = in->fd->inode };
    struct readv_args bounded = *in;

    if (in->size == 0 || in->offset > INT64_MAX || !file.inode)
        return fop_readv(first_child(xl), call, in, out);
    if (disk_refuses(xl, call, in))
        return -EINVAL;
    bounded.size = MIN(in->size, (uint32_t)PAYLOAD_BYTES_MAX);
    int ret = matching_read(&file, call, &bounded, out);
    if (ret == -ENOENT && !file.is_locked)
        return fop_readv(first_child(xl), call, in, out);
    file_leave(&file);
    if (ret != -EAGAIN && (ret < 0 || size_correct(xl->state, file.inode, &out->stat) == 0))
        return key_repeat(in, out, ret);
    readv_reply_fini(out);
    ret = examined_read(&file, call, &bounded, out);
    if (ret < 0)
        readv_reply_fini(out);
    return key_repeat(in, out, ret);
}

/* Without the contents, the client reads the file. */
int bitrot_lookup(struct xlator *xl, struct call *call, const struct lookup_args *in,
                  struct lookup_reply *out)
{
    const int ret = fop_lookup(first_child(xl), call, in, out);
    const enum wrong_size wrong = ret < 0 ? SIZE_IS_RIGHT
                                          : reply_correct(xl->state, FOP_LOOKUP, out, true);

    if (wrong) {
        out->xdata = out->xdata ?: dict_new();
        if (!out->xdata || dict_set_int(out->xdata, BITROT_WRONG_SIZE_KEY, wrong) < 0)
            return -ENOMEM;
    }
    const struct dict_value *content = ret < 0 ? NULL : dict_get(out->xdata, LOOKUP_CONTENT_KEY);
    if (!content)
        return ret;
    AUTO(inode) inode = inode_get(xl->graph->inodes, &out->stat.gfid);
    FILE_USE file = { .bitrot = xl->state, .inode = inode };
    if (wrong || !inode || file_enter(&file, 0, blocks_up_to(content->bytes) + 1, true) < 0 ||
        content->bytes != file.state->size ||
        !bytes_match(file.state, 0, content->data, content->bytes))
        dict_remove(out->xdata, LOOKUP_CONTENT_KEY);
    return ret;
}
