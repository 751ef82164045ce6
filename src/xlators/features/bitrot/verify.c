/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Checks what is read against the checksums. A mismatch here may be a write that came in between,
 * so only block_recheck, under the lock, calls a block bad. */
#include <errno.h>
#include <stdlib.h>

#include "brick/own_files.h"
#include "xlators/features/bitrot/bitrot.h"

#define LOOKUP_CONTENT_KEY "glusterfs.content"

enum {
    PAGE_BYTES = 4096,
    READ_TRIES_MAX = 3,
    PIECES = 4,
    PIECE_BLOCKS = CHUNK_BLOCKS / PIECES,
};
static_assert(PIECE_BLOCKS * BITROT_BLOCK_BYTES <= BUF_BYTES_MAX, "a piece fits a buffer");

static bool has_checksum(uint64_t slot)
{
    return slot_state(slot) >= SLOT_SIGNED;
}

/* XFS may fail a direct read that goes on into the space which it has reserved past the end. */
static ssize_t run_read(int fd, struct iovec iov, uint64_t offset)
{
    const ssize_t bytes = env_preadv(fd, &iov, 1, offset);
    struct stat st;

    if (bytes != -EIO || env_fstat(fd, &st) < 0 || (uint64_t)st.st_size <= offset)
        return bytes;
    const uint64_t left = ((uint64_t)st.st_size - offset + PAGE_BYTES - 1) / PAGE_BYTES *
                          PAGE_BYTES;
    if (left >= iov.iov_len)
        return bytes;
    iov.iov_len = left;
    return env_preadv(fd, &iov, 1, offset);
}

/* One request, because O_DIRECT cannot go on behind a short read at the end of the file. */
static bool run_hash(struct chunk *chunk, char *data, unsigned first, unsigned count)
{
    const struct iovec iov = { data, (size_t)count * BITROT_BLOCK_BYTES };
    const bool is_empty = count > 1 && sums_find_data(chunk->fd, chunk->first + first) >=
                                           chunk->first + first + count;
    const ssize_t bytes = is_empty ? 0
                                   : run_read(chunk->fd, iov,
                                              (chunk->first + first) * BITROT_BLOCK_BYTES);

    for (size_t i = 0, at = 0; bytes >= 0 && i < count; i++, at += BITROT_BLOCK_BYTES)
        chunk->found[first + i] = slot_of_data(data + at,
                                               MIN((size_t)bytes - MIN((size_t)bytes, at),
                                                   BITROT_BLOCK_BYTES));
    if (is_empty || bytes < 0 || (size_t)bytes == iov.iov_len)
        return bytes >= 0;
    struct stat st; /* an error behind the first blocks also makes a short read */
    return env_fstat(chunk->fd, &st) == 0 &&
           (uint64_t)st.st_size <= (chunk->first + first) * BITROT_BLOCK_BYTES + (uint64_t)bytes;
}

void chunk_hash(void *arg)
{
    struct chunk *chunk = arg;
    const unsigned blocks = (unsigned)__builtin_popcountll(chunk->wanted);
    AUTO_FREE void *own = NULL;

    memset(chunk->found, 0, sizeof(chunk->found));
    if (!chunk->room && posix_memalign(&own, PAGE_BYTES, (size_t)blocks * BITROT_BLOCK_BYTES) != 0)
        return;
    char *data = chunk->room ?: own;
    for (unsigned first = 0, count; first < CHUNK_BLOCKS; first += MAX(count, 1u)) {
        for (count = 0; chunk->wanted >> (first + count) & 1;)
            count++;
        if (count > 0 && !run_hash(chunk, data, first, count))
            memset(&chunk->found[first], 0, count * sizeof(*chunk->found));
    }
}

/* A payload buffer needs no page faults, and a disk fills it with one request. Waiting for it is
 * safe, because no caller of chunk_verify holds another. */
static void piece_hash(void *arg)
{
    struct chunk *piece = arg;
    AUTO(buf) buf = buf_get((size_t)__builtin_popcountll(piece->wanted) * BITROT_BLOCK_BYTES);

    piece->room = buf->data;
    hop(pool_data(), chunk_hash, piece);
}

/* The disk reads the later pieces while the first ones are hashed. */
static void pieces_hash(struct chunk *chunk)
{
    struct chunk pieces[PIECES];
    struct fgroup group;

    fgroup_init(&group, 0);
    for (unsigned i = 0; i < PIECES; i++) {
        pieces[i] = *chunk;
        pieces[i].wanted &= ((1ull << PIECE_BLOCKS) - 1) << (i * PIECE_BLOCKS);
        if (pieces[i].wanted && fgroup_start(&group, "hash", piece_hash, &pieces[i]) < 0)
            piece_hash(&pieces[i]);
    }
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    for (unsigned i = 0; i < CHUNK_BLOCKS; i++)
        chunk->found[i] = pieces[i / PIECE_BLOCKS].found[i];
}

int chunk_verify(struct bitrot *bitrot, struct inode *inode, int fd, uint64_t first, unsigned count)
{
    struct chunk chunk = { .fd = fd, .first = first };
    uint64_t slots[CHUNK_BLOCKS];
    int ret = MIN(watched_slots(bitrot, inode, first, count, slots), 0);

    for (unsigned i = 0; ret == 0 && i < count; i++)
        chunk.wanted |= (uint64_t)has_checksum(slots[i]) << i;
    pieces_hash(&chunk);
    for (unsigned i = 0; i < count; i++)
        if ((chunk.wanted >> i & 1) && slots[i] != chunk.found[i])
            ret = block_recheck(bitrot, inode, first + i) ?: ret;
    return ret ?: __builtin_popcountll(chunk.wanted);
}

struct opening {
    struct bitrot *bitrot;
    const gfid_t *gfid;
    int fd;
};

static void open_hop(void *arg)
{
    struct opening *opening = arg;

    opening->fd = handle_open(&opening->bitrot->home, opening->gfid, O_RDONLY);
}

int range_verify(struct bitrot *bitrot, struct inode *inode, uint64_t offset, uint64_t bytes)
{
    const uint64_t end = (offset + bytes + BITROT_BLOCK_BYTES - 1) / BITROT_BLOCK_BYTES;
    struct opening opening = { bitrot, &inode->gfid, -1 };

    hop(pool_default(), open_hop, &opening);
    AUTO_FD fd = opening.fd;
    int ret = fd;
    for (uint64_t first = offset / BITROT_BLOCK_BYTES; ret >= 0 && first < end;
         first += CHUNK_BLOCKS)
        ret = chunk_verify(bitrot, inode, fd, first, (unsigned)MIN(end - first, CHUNK_BLOCKS));
    return ret == -ENOENT ? 0 : MIN(ret, 0);
}

/* --- READ ------------------------------------------------------------------------------------- */

/* The payload begins with a block, and its pieces end with one. */
static uint64_t slot_of_payload(const struct payload *payload, size_t at)
{
    for (uint32_t i = 0; i < payload->segs; at -= payload->iov[i++].iov_len)
        if (at < payload->iov[i].iov_len)
            return slot_of_data((const char *)payload->iov[i].iov_base + at,
                                MIN(payload->iov[i].iov_len - at, BITROT_BLOCK_BYTES));
    return slot_of_data("", 0);
}

static void payload_cut(struct payload *payload, size_t skip, uint32_t bytes)
{
    struct payload whole = *payload;

    *payload = (struct payload){ 0 };
    for (uint32_t i = 0; i < whole.segs; i++) {
        const size_t skipped = MIN(skip, whole.iov[i].iov_len);
        const uint32_t taken = (uint32_t)MIN(whole.iov[i].iov_len - skipped,
                                             bytes - payload->bytes);
        const size_t start = (size_t)((char *)whole.iov[i].iov_base - (char *)whole.buf[i]->data);
        skip -= skipped;
        if (taken > 0)
            payload_add(payload, buf_ref(whole.buf[i]), (uint32_t)(start + skipped), taken);
    }
    payload_fini(&whole);
}

/* Reads the whole blocks. -EAGAIN: one has changed meanwhile, or was wrong only this once. */
static int blocks_read(struct xlator *xl, struct call *call, const struct readv_args *in,
                       struct readv_reply *out, const uint64_t *slots, unsigned count)
{
    const uint64_t first = in->offset / BITROT_BLOCK_BYTES;
    const size_t skip = in->offset % BITROT_BLOCK_BYTES;
    struct readv_args whole = *in;
    struct call own = *call;
    int verdict = 0;

    own.landing = NULL;
    whole.offset -= skip;
    whole.size = count * BITROT_BLOCK_BYTES;
    int ret = fop_readv(first_child(xl), &own, &whole, out);
    for (unsigned i = 0; (ret >= 0 || ret == -EIO) && i < count; i++)
        if (has_checksum(slots[i]) &&
            (ret < 0 || slots[i] != slot_of_payload(&out->payload, (size_t)i * BITROT_BLOCK_BYTES)))
            verdict = block_recheck(xl->state, in->fd->inode, first + i) ?: verdict ?: -EAGAIN;
    if (ret < 0 || verdict < 0)
        return MIN(ret, 0) ?: verdict;
    out->eof &= skip + in->size >= (size_t)ret;
    if (skip > 0 || in->size < (uint32_t)ret)
        payload_cut(&out->payload, skip, in->size);
    return (int)out->payload.bytes;
}

static int verified_read(struct xlator *xl, struct call *call, const struct readv_args *in,
                         struct readv_reply *out)
{
    const uint64_t count = (in->offset % BITROT_BLOCK_BYTES + in->size + BITROT_BLOCK_BYTES - 1) /
                           BITROT_BLOCK_BYTES;
    struct inode *inode = in->fd->inode;
    uint64_t slots[CHUNK_BLOCKS];

    for (unsigned tries = 0; count <= CHUNK_BLOCKS && tries < READ_TRIES_MAX; tries++) {
        bool is_signed = false;
        int ret = watched_slots(xl->state, inode, in->offset / BITROT_BLOCK_BYTES, (unsigned)count,
                                slots);
        for (unsigned i = 0; i < count; i++)
            is_signed |= has_checksum(slots[i]);
        if (ret < 0 || !is_signed)
            return MIN(ret, 0) ?: fop_readv(first_child(xl), call, in, out);
        ret = blocks_read(xl, call, in, out, slots, (unsigned)count);
        if (ret < 0)
            readv_reply_fini(out);
        if (ret != -EAGAIN)
            return ret;
    }
    return range_verify(xl->state, inode, in->offset, in->size)
               ?: fop_readv(first_child(xl), call, in, out);
}

/* A file that is cut and partly repaired ends in a good block, but must not be seen to end. */
static int end_confirm(struct bitrot *bitrot, const struct readv_args *in, struct readv_reply *out,
                       int bytes)
{
    if (bytes < 0)
        return bytes;
    if ((uint32_t)bytes == in->size && !out->eof) {
        reply_cover_missing(bitrot, FOP_READV, out);
        return bytes;
    }
    const int cut = is_cut_after(bitrot, in->fd->inode, in->offset + (uint64_t)bytes);
    if (cut == 0)
        return bytes;
    if (cut > 0 && (uint32_t)bytes == in->size) {
        out->eof = false;
        size_cover_missing(bitrot, &out->stat);
        return bytes;
    }
    readv_reply_fini(out);
    return cut < 0 ? cut : -EIO;
}

int bitrot_readv(struct xlator *xl, struct call *call, const struct readv_args *in,
                 struct readv_reply *out)
{
    if (in->size == 0 || in->offset > INT64_MAX ||
        (!call->client && dict_get(in->xdata, BITROT_AS_STORED_KEY)))
        return fop_readv(first_child(xl), call, in, out);
    const int bytes = verified_read(xl, call, in, out);
    if (bytes < 0)
        return bytes;
    const uint64_t end = in->offset + (uint64_t)bytes;
    const int ret = size_check(xl->state, in->fd->inode, bytes > 0 ? end : 0,
                               (uint32_t)bytes < in->size ? end : UINT64_MAX);
    if (ret == 0)
        return end_confirm(xl->state, in, out, bytes);
    readv_reply_fini(out);
    return ret < 0 ? ret : end_confirm(xl->state, in, out, verified_read(xl, call, in, out));
}

/* Without the contents, the client reads the file. */
int bitrot_lookup(struct xlator *xl, struct call *call, const struct lookup_args *in,
                  struct lookup_reply *out)
{
    int ret = fop_lookup(first_child(xl), call, in, out);
    uint64_t slots[CHUNK_BLOCKS];

    if (ret >= 0 && size_cover_missing(xl->state, &out->stat)) {
        out->xdata = out->xdata ?: dict_new();
        if (!out->xdata || dict_set_int(out->xdata, BITROT_IS_CUT_KEY, 1) < 0)
            return -ENOMEM;
        dict_remove(out->xdata, LOOKUP_CONTENT_KEY);
    }
    if (ret < 0 || !dict_get(out->xdata, LOOKUP_CONTENT_KEY))
        return ret;
    AUTO(inode) inode = inode_get(xl->graph->inodes, &out->stat.gfid);
    const struct dict_value *content = dict_get(out->xdata, LOOKUP_CONTENT_KEY);
    const int count = inode ? watched_slots(xl->state, inode, 0, CHUNK_BLOCKS, slots) : -ENOMEM;
    bool is_right = count >= 0;
    for (size_t i = 0; is_right && i < (size_t)count; i++) {
        const size_t at = MIN(i * BITROT_BLOCK_BYTES, content->bytes);
        is_right = !has_checksum(slots[i]) ||
                   slots[i] == slot_of_data((const char *)content->data + at,
                                            MIN(content->bytes - at, BITROT_BLOCK_BYTES));
    }
    if (!is_right)
        dict_remove(out->xdata, LOOKUP_CONTENT_KEY);
    return ret;
}
