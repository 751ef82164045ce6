/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps the checksums in step with changes. A write's are computed from its payload, and stored
 * before it runs, so a disk that has no room for them refuses it. A block that it covers only in
 * part is read first. If that block fails, the write goes ahead and leaves it without a sum.
 * A small overwrite of whole blocks reads no table, and leaves its sums to late.c. */
#include <errno.h>
#include <fcntl.h>

#include "fop/call_write_step.h"
#include "fop/fop_codec.h"
#include "fop/holes.h"
#include "fop/open_flags.h"
#include "xlators/features/bitrot/bitrot.h"

enum {
    NOTE_EVERY_MS = 100,
    SECTOR_BYTES = 512,
    FOREIGN_CHECKED_BYTES_MAX = 64 << 20, /* a change waits for that */
};

enum change_kind {
    CHANGE_WRITE,
    CHANGE_ZERO,
    CHANGE_TRUNCATE,
    CHANGE_ALLOCATE, /* storage/posix takes no mode that changes data */
    CHANGE_COPY,
    CHANGE_REPLACE, /* PUT: the file gets its checksums afterwards */
};

enum scope {
    SCOPE_BLOCKS,
    SCOPE_SPANS, /* they can be examined */
    SCOPE_FILE,
};

struct edge {
    uint64_t block;
    uint32_t before, after;
    bool has_failed;
};

struct change {
    struct file file;
    enum change_kind kind;
    struct extent extent;
    const struct writev_args *write;
    bool appends, is_zero_fill;
    bool needs_good_edges; /* geo-replication sends the whole block after a refusal */
    enum scope scope;
    uint64_t first, end; /* the blocks with checksums that it touches */
    struct edge edges[2];
    unsigned edge_count;
    uint32_t *before, *after; /* of a write's blocks; no `before`: the table still has those */
    bool has_put_sums;        /* `result` tells how that went */
    int result;
    uint64_t done; /* bytes that it has certainly changed */
    struct call_write_step step;
};

/* --- before ----------------------------------------------------------------------------------- */

static bool is_emptying(const struct change *change)
{
    return change->kind == CHANGE_REPLACE ||
           (change->kind == CHANGE_TRUNCATE && change->extent.start == 0);
}

static bool is_ready(const struct change *change)
{
    const struct watched *state = change->file.state;

    if (state->wrong_size || state->lacks_size || state->has_foreign || state->is_read_only)
        return false;
    if (state->anchor.covered == 0)
        return !file_needs_sums(&change->file);
    return file_is_open(state) && change->kind != CHANGE_REPLACE;
}

static int foreign_end(struct file *file, bool checks)
{
    const int matches = checks && file->state->size <= FOREIGN_CHECKED_BYTES_MAX
                            ? foreign_verify(file->bitrot, &file->inode->gfid)
                            : 1;

    return MIN(matches, 0) ?: foreign_remove(file, !matches);
}

/* It changes no sum, and the journal has a new size after the anchor. */
static bool only_adds_zeros(const struct change *change)
{
    return change->file.bitrot->home.commits_in_order &&
           (change->kind == CHANGE_ALLOCATE ||
            (change->kind == CHANGE_TRUNCATE && change->extent.start >= change->file.state->size));
}

/* A file that cannot get checksums is changed without them. On a full disk, only a change that
 * keeps no byte may drop those that it has. */
static int change_prepare(struct file *file, void *arg)
{
    const struct change *change = arg;
    const struct watched *state = file->state;
    int ret = state->has_foreign ? foreign_end(file, !is_emptying(change)) : 0;

    if (ret == 0 && change->kind == CHANGE_REPLACE)
        return anchor_drop(file);
    ret = ret ?: size_restore(file, NULL);
    if (ret == 0 && state->anchor.covered == 0 && !is_emptying(change)) {
        ret = file_convert(file, NULL);
        ret = state->has_anchor ? ret : 0;
    }
    ret = ret ?: anchor_open(file, !only_adds_zeros(change));
    return ret == -ENOSPC && is_emptying(change) ? anchor_drop(file) : ret;
}

/* Puts what the change brings into a block. */
static void block_overlay(const struct change *change, uint64_t block, uint8_t *data)
{
    const uint64_t offset = block * SUM_BLOCK_BYTES, start = MAX(change->extent.start, offset);
    const size_t bytes = MIN(change->extent.end, offset + SUM_BLOCK_BYTES) - start;
    struct payload slice = { 0 };

    if (change->kind != CHANGE_WRITE) {
        memset(data + (start - offset), 0, bytes);
        return;
    }
    payload_slice(&slice, &change->write->payload, start - change->extent.start, bytes);
    payload_copy_out(&slice, data + (start - offset));
}

struct edge_read {
    struct edge *edge;
    uint8_t *data;
};

static int edge_examine(struct file *file, void *arg)
{
    const struct edge_read *read = arg;
    const size_t index = read->edge->block % SPAN_BLOCKS;
    AUTO_FREE struct examined *examined = examined_new();
    const int ret = examined ? span_examine(file, read->edge->block / SPAN_BLOCKS, examined)
                             : -ENOMEM;

    if (ret < 0 || (examined->unreadable >> index & 1)) /* the disk cannot change it either */
        return ret ?: -EIO;
    memcpy(read->data, examined->data + index * SUM_BLOCK_BYTES, SUM_BLOCK_BYTES);
    read->edge->has_failed = examined->failed >> index & 1;
    return 0;
}

/* -EAGAIN: it does not match. */
static int edge_read(struct change *change, const struct edge *edge, uint8_t *data)
{
    struct file *file = &change->file;
    AUTO(fd) fd = fd_anonymous(file->inode);
    const uint32_t flags = change->write ? change->write->flags ?: change->write->fd->flags : 0;
    const struct readv_args in = { .fd = fd,
                                   .offset = edge->block * SUM_BLOCK_BYTES,
                                   .size = SUM_BLOCK_BYTES,
                                   .flags = (flags & O_DIRECT) | FLAGS_GIVEN };
    struct readv_reply out = { 0 };
    const int ret = fd ? fop_readv(first_child(file->bitrot->xl), &(struct call){ 0 }, &in, &out)
                       : -ENOMEM;

    if (ret > 0)
        payload_copy_out(&out.payload, data);
    readv_reply_fini(&out);
    return ret >= 0 && block_sum(data, SUM_BLOCK_BYTES) == edge->before ? 0 : -EAGAIN;
}

/* -EAGAIN: the change needs the lock of the whole file. */
static int edge_add(struct change *change, uint64_t block)
{
    const struct watched *state = change->file.state;
    const uint64_t start = block * SUM_BLOCK_BYTES, end = start + SUM_BLOCK_BYTES;
    const uint64_t size = state->size;
    uint8_t data[SUM_BLOCK_BYTES];

    if (change->extent.start <= start && change->extent.end >= end)
        return 0;
    struct edge *edge = &change->edges[change->edge_count++];
    *edge = (struct edge){ .block = block };
    memset(data, 0, sizeof(data));
    int ret = sums_read(&state->anchor, state->table, block, 1, &edge->before);
    if (size > start && (change->extent.start > start || change->extent.end < size))
        ret = ret ?: edge_read(change, edge, data);
    if (ret < 0 && change->scope != SCOPE_FILE)
        return -EAGAIN;
    if (ret < 0)
        ret = file_run(&change->file, edge_examine, &(struct edge_read){ edge, data })
                  ?: sums_read(&state->anchor, state->table, block, 1, &edge->before);
    if (edge->has_failed && change->needs_good_edges)
        return -EIO;
    block_overlay(change, block, data);
    edge->after = edge->has_failed ? SUM_NONE : block_sum(data, sizeof(data));
    return ret;
}

static const struct edge *edge_of(const struct change *change, uint64_t block)
{
    for (unsigned i = 0; i < change->edge_count; i++)
        if (change->edges[i].block == block)
            return &change->edges[i];
    return NULL;
}

static void payload_hash(struct change *change)
{
    const struct iovec *iov = change->write->payload.iov;
    uint64_t iov_start = change->extent.start;
    uint8_t joined[SUM_BLOCK_BYTES];

    for (uint64_t block = change->first; block < change->end; block++) {
        const uint64_t offset = block * SUM_BLOCK_BYTES;
        const struct edge *edge = edge_of(change, block);
        const uint8_t *data = joined;
        for (; !edge && offset >= iov_start + iov->iov_len; iov++)
            iov_start += iov->iov_len;
        if (!edge && offset + SUM_BLOCK_BYTES <= iov_start + iov->iov_len)
            data = (const uint8_t *)iov->iov_base + (offset - iov_start);
        else if (!edge)
            block_overlay(change, block, joined); /* copy: it lies in two buffers */
        change->after[block - change->first] = edge ? edge->after
                                                    : block_sum(data, SUM_BLOCK_BYTES);
    }
}

static int write_sums_put(struct file *file, void *arg)
{
    const struct change *change = arg;

    file->is_growing = change->extent.end > file->state->size;
    return sums_put(file, change->first, change->end - change->first, change->after);
}

static int table_repair(struct file *file, void *arg)
{
    const struct change *change = arg;
    AUTO_FREE struct examined *examined = examined_new();
    uint32_t sum;
    int ret = examined ? 0 : -ENOMEM;

    for (uint64_t span = change->first / SPAN_BLOCKS; ret == 0 && span * SPAN_BLOCKS < change->end;
         span++)
        if (sums_read(&file->state->anchor, file->state->table, span * SPAN_BLOCKS, 1, &sum) < 0)
            ret = span_examine(file, span, examined);
    return ret;
}

static int write_begin(struct change *change)
{
    struct file *file = &change->file;
    const struct watched *state = file->state;
    const size_t count = change->end - change->first;

    free(change->before);
    change->before = malloc(2 * count * sizeof(*change->before));
    if (!change->before)
        return -ENOMEM;
    change->after = change->before + count;
    int ret = sums_read(&state->anchor, state->table, change->first, count, change->before);
    if (ret == -EIO && change->scope != SCOPE_FILE)
        return -EAGAIN;
    if (ret == -EIO)
        ret = file_run(file, table_repair, change)
                  ?: sums_read(&state->anchor, state->table, change->first, count, change->before);
    if (ret == 0)
        payload_hash(change);
    return ret;
}

static int old_release(struct file *file, void *change)
{
    return old_sums_release(file, &((const struct change *)change)->extent);
}

/* Changes no checksum of the new kind. */
static int change_plan(struct change *change)
{
    const struct watched *state = change->file.state;
    int ret = 0;

    if (change->appends)
        change->extent = (struct extent){ state->size, state->size + change->write->payload.bytes };
    const bool may_add_data = change->kind == CHANGE_WRITE || change->kind == CHANGE_COPY;
    const uint64_t end = may_add_data ? change->extent.end : MIN(change->extent.end, state->size);
    change->first = change->extent.start / SUM_BLOCK_BYTES;
    change->end = MAX(MIN(blocks_up_to(end), state->anchor.covered), change->first);
    change->edge_count = 0;
    if (change->kind == CHANGE_ALLOCATE || is_emptying(change) || end <= change->extent.start) {
        change->end = change->first;
        return 0;
    }
    if (change->first < change->end)
        ret = edge_add(change, change->first);
    if (ret == 0 && change->first + 1 < change->end)
        ret = edge_add(change, change->end - 1);
    if (ret == 0 && change->kind == CHANGE_WRITE && change->first < change->end)
        ret = write_begin(change);
    if (ret == 0 && state->anchor.old.kind == OLD_TABLE &&
        blocks_up_to(end) > state->anchor.covered)
        ret = file_run(&change->file, old_release, change);
    return ret;
}

static bool reserves(const struct change *change)
{
    return change->kind == CHANGE_ALLOCATE || change->is_zero_fill;
}

/* Or a full disk would refuse the writes for which the space was reserved. */
static int table_reserve(struct file *file, void *arg)
{
    const struct change *change = arg;

    return sums_reserve(file, change->extent.start / SUM_BLOCK_BYTES,
                        blocks_up_to(MIN(change->extent.end, INT64_MAX)));
}

/* A new file's anchor is first stored with the checksums of its first write. Returns whether that
 * has worked; otherwise nothing has changed. */
static bool first_sums_put(struct change *change)
{
    struct file *file = &change->file;
    struct watched *state = file->state;

    if (change->kind != CHANGE_WRITE || state->has_anchor || state->size > 0 ||
        state->has_foreign || !file_needs_sums(file))
        return false;
    state->anchor = (struct sums_anchor){ .run = file->bitrot->home.run,
                                          .covered = SUMS_COVER_ALL,
                                          .is_inline = true };
    change->has_put_sums = change_plan(change) == 0 && change->end < SPAN_BLOCKS &&
                           write_sums_put(file, change) == 0;
    if (!state->has_anchor)
        state->anchor = (struct sums_anchor){ 0 };
    assert(state->has_anchor || !change->has_put_sums);
    return change->has_put_sums;
}

/* The first write of a file reads nothing, so it stores its checksums in the same visit. */
static int change_ready(struct file *file, void *arg)
{
    struct change *change = arg;
    const struct watched *state = file->state;

    if (first_sums_put(change))
        return 0;
    int ret = change_prepare(file, change);
    if (ret < 0 || change->kind != CHANGE_WRITE || state->size > 0 || !state->anchor.is_inline ||
        state->anchor.covered != SUMS_COVER_ALL || state->anchor.old.kind != OLD_NONE)
        return ret;
    ret = change_plan(change);
    change->has_put_sums = ret == 0;
    if (ret == 0)
        change->result = write_sums_put(file, change);
    return ret;
}

static enum scope scope_needed(const struct change *change)
{
    const struct watched *state = change->file.state;

    if (!is_ready(change) || state->anchor.is_inline)
        return SCOPE_FILE;
    return state->is_listed || state->anchor.old.kind != OLD_NONE ? SCOPE_SPANS : SCOPE_BLOCKS;
}

static int scope_enter(struct change *change)
{
    const uint64_t unit = change->scope == SCOPE_SPANS ? SPAN_BLOCKS : 1;
    const uint64_t first = change->extent.start / SUM_BLOCK_BYTES;
    const uint64_t end = blocks_up_to(change->extent.end);

    if (change->scope == SCOPE_FILE)
        return file_enter(&change->file, WHOLE_FILE);
    return file_enter(&change->file, first / unit * unit, (end + unit - 1) / unit * unit, false);
}

static int change_enter(struct change *change)
{
    struct file *file = &change->file;
    const struct watched *known = slot_get(&file->inode->slots, file->bitrot->xl);

    if (!known || !known->is_loaded || (change->kind == CHANGE_TRUNCATE && !is_emptying(change))) {
        change->scope = SCOPE_FILE; /* a cut must not build on a wrong size */
        return file_work(file, change_ready, change);
    }
    for (;;) {
        const int ret = scope_enter(change);
        if (ret < 0)
            return ret;
        if (scope_needed(change) <= change->scope)
            return is_ready(change) ? 0 : file_work(file, change_ready, change);
        change->scope = scope_needed(change);
    }
}

/* --- after ------------------------------------------------------------------------------------ */

static uint32_t sum_intended(const struct change *change, uint64_t block, uint32_t found)
{
    const struct edge *edge = edge_of(change, block);

    if (change->kind == CHANGE_COPY)
        return edge && edge->has_failed ? SUM_NONE : found;
    if (change->kind == CHANGE_WRITE)
        return change->after[block - change->first];
    return edge ? edge->after : 0;
}

/* Whether the change can explain a block that is neither as it was nor as it was to be. */
static bool may_have_torn(const struct change *change, uint64_t block, const uint8_t *data)
{
    if (change->result == -EIO ||
        (change->done > 0 && block * SUM_BLOCK_BYTES < change->extent.start + change->done))
        return true;
    return change->kind == CHANGE_ZERO &&
           (edge_of(change, block) || is_zeros(data, SECTOR_BYTES) ||
            is_zeros(data + SUM_BLOCK_BYTES - SECTOR_BYTES, SECTOR_BYTES));
}

static int span_read_back(struct change *change, uint64_t span, struct examined *examined)
{
    struct file *file = &change->file;
    const uint64_t first = MAX(change->first, span * SPAN_BLOCKS);
    const size_t count = MIN(change->end, (span + 1) * SPAN_BLOCKS) - first;
    uint32_t stored[SPAN_BLOCKS], sums[SPAN_BLOCKS];
    bool is_torn = false;
    int ret = sums_read(&file->state->anchor, file->state->table, first, count, stored);

    span_fetch(file, span, examined);
    for (size_t i = 0; ret == 0 && i < count; i++) {
        const uint64_t block = first + i;
        const size_t index = block % SPAN_BLOCKS;
        const uint32_t found = examined->unreadable >> index & 1 ? SUM_NONE
                                                                 : examined->found[index];
        const bool is_reached = change->kind != CHANGE_COPY ||
                                may_have_torn(change, block, examined->data);
        sums[i] = change->before ? change->before[block - change->first] : stored[i];
        if (found == sums[i] || !is_reached)
            continue;
        if (found != SUM_NONE && found == sum_intended(change, block, found)) {
            sums[i] = found;
        } else if (may_have_torn(change, block, examined->data + index * SUM_BLOCK_BYTES)) {
            sums[i] = SUM_NONE;
            is_torn |= !edge_of(change, block) || !edge_of(change, block)->has_failed;
        }
    }
    if (is_torn)
        file_doubt(file);
    if (ret < 0 || memcmp(sums, stored, count * sizeof(*sums)) == 0)
        return ret; /* a full disk would refuse even these */
    return sums_put(file, first, count, sums);
}

/* For a copy, and for a change that has not done all that it was to. */
static int sums_read_back(struct change *change)
{
    const struct watched *state = change->file.state;
    const bool only_empties = change->kind == CHANGE_ZERO || change->kind == CHANGE_TRUNCATE;
    AUTO_FREE struct examined *examined = examined_new();
    int ret = examined ? 0 : -ENOMEM;

    if (change->kind == CHANGE_COPY) /* callers ask for more than there is */
        change->end = MIN(change->end, MAX(blocks_up_to(state->size), change->first));
    for (uint64_t block = change->first; ret == 0 && block < change->end;
         block = block - block % SPAN_BLOCKS + SPAN_BLOCKS) {
        block = only_empties ? sums_find(state, block, change->end) : block;
        if (block < change->end)
            ret = span_read_back(change, block / SPAN_BLOCKS, examined);
    }
    return ret;
}

static int file_empty(struct file *file)
{
    const struct sums_anchor empty = { .run = file->bitrot->home.run,
                                       .covered = SUMS_COVER_ALL,
                                       .is_inline = true };
    const bool had_anchor = file->state->has_anchor;
    const int ret = had_anchor || file_needs_sums(file) ? anchor_store(file, empty) : 0;

    if (ret < 0)
        return had_anchor ? anchor_drop(file) : 0;
    tables_drop_unused(file);
    file->state->has_old_sums = false;
    return 0;
}

static int sums_empty(struct change *change)
{
    struct file *file = &change->file;
    uint64_t first = change->first, end = change->end;
    int ret = 0;

    if (is_emptying(change))
        return file_empty(file);
    for (unsigned i = 0; ret == 0 && i < change->edge_count; i++) {
        const struct edge *edge = &change->edges[i];
        ret = edge->after == edge->before ? 0 : sums_put(file, edge->block, 1, &edge->after);
        if (edge->block == first)
            first++;
        else
            end--;
    }
    if (change->kind == CHANGE_TRUNCATE)
        return ret ?: sums_zero(file, blocks_up_to(change->extent.start), UINT64_MAX);
    return ret ?: first < end ? sums_zero(file, first, end) : 0;
}

static void size_raise(struct watched *state, uint64_t size)
{
    uint64_t known = state->size;

    while (known < size && !atomic_compare_exchange_weak(&state->size, &known, size))
        continue;
}

static bool is_complete(const struct change *change)
{
    return change->result >= 0 && (change->kind != CHANGE_WRITE ||
                                   change->done == change->extent.end - change->extent.start);
}

/* The change has happened, so a failure here only makes the file doubted. */
static int change_finish(struct file *file, void *arg)
{
    struct change *change = arg;
    struct watched *state = file->state;
    const uint64_t size = (uint64_t)file->st.st_size;
    const bool has_cut = change->kind == CHANGE_TRUNCATE && size == change->extent.start;
    int ret = 0;

    if (has_cut)
        state->size = size;
    else if (change->kind != CHANGE_TRUNCATE && size <= change->extent.end)
        size_raise(state, size);
    if (has_cut || (change->kind == CHANGE_ZERO && is_complete(change)))
        ret = sums_empty(change);
    else if (change->kind == CHANGE_COPY || !is_complete(change))
        ret = sums_read_back(change);
    if (ret == 0 && state->is_listed && change->scope >= SCOPE_SPANS)
        ret = marks_review(file, change->extent.start / SPAN_BYTES,
                           spans_up_to(change->extent.end));
    if (ret < 0)
        file_doubt(file);
    if (reserves(change) && change->result >= 0)
        change->result = table_reserve(file, change) ?: change->result;
    return 0;
}

/* A repeated append is answered as before, and writes nothing. */
static void change_end(struct change *change, enum fop op, void *reply)
{
    struct file *file = &change->file;
    struct watched *state = file->state;
    const bool counts_bytes = change->kind == CHANGE_WRITE || change->kind == CHANGE_COPY;
    const uint64_t now_ns = env_now_ns();

    if (change->result > 0 && counts_bytes &&
        (!change->appends || fop_reply_poststat(op, reply)->size > change->extent.start))
        change->done = (uint64_t)change->result;
    if (change->done > 0)
        size_raise(state, change->extent.start + change->done);
    if (change->kind == CHANGE_REPLACE) {
        state->is_loaded = false;
    } else if (change->kind == CHANGE_WRITE && is_complete(change) && !state->is_listed) {
        census_note_change(file->bitrot->census, &file->inode->gfid, false);
    } else if (file_run(file, change_finish, change) < 0) {
        state_doubt(file->bitrot, state, &file->inode->gfid);
        state->lacks_size = true;
    }
    state->changes++;
    if (!state->noted_ns || now_ns - state->noted_ns > NOTE_EVERY_MS * NS_PER_MS) {
        state->noted_ns = now_ns;
        closer_note(file->bitrot, &file->inode->gfid, false);
    }
    if (now_ns >= state->busy_ns && may_bound_doubt(state) &&
        census_regions_need_sync(file->bitrot->census, file->inode, file->bitrot->home.run))
        closer_note_busy(file->bitrot, &file->inode->gfid);
}

/* It reads no data. -FOP_DECLINED: the change must begin again, as any other. */
static int new_file_ready(struct file *file, void *arg)
{
    struct change *change = arg;
    const struct watched *state = file->state;

    if (state->has_anchor || state->has_foreign || state->size > 0)
        return -FOP_DECLINED;
    const int ret = change_ready(file, change);
    if (ret == 0 && change->has_put_sums)
        return change->result;
    return ret == 0 && !state->has_anchor && is_ready(change) ? 0 : -FOP_DECLINED;
}

static int new_file_step(struct call_write_step *step, int fd)
{
    struct change *change = container_of(step, struct change, step);
    const int ret = file_run_on(&change->file, fd, true, new_file_ready, change);

    return ret < 0 && !change->has_put_sums ? -FOP_DECLINED : ret;
}

/* The first write through the descriptor that has created the file needs no worker of its own.
 * Returns whether the change has ended. */
static bool new_file_write(struct change *change, struct call *call, void *reply)
{
    struct file *file = &change->file;
    struct bitrot *bitrot = file->bitrot;

    if (!change->write || change->appends || change->extent.start > 0 ||
        !(change->write->fd->flags & O_CREAT) || slot_get(&file->inode->slots, bitrot->xl) ||
        !file_try_enter(file))
        return false;
    const enum scope scope = change->scope;
    change->scope = SCOPE_FILE;
    change->step.run = new_file_step;
    call->write_step = &change->step;
    file->state->changing++;
    const int ret = fop_writev(first_child(bitrot->xl), call, change->write, reply);
    call->write_step = NULL;
    if (change->step.has_run)
        census_note_change(bitrot->census, &file->inode->gfid, false);
    if (ret != -FOP_DECLINED)
        change->result = ret;
    if (ret != -FOP_DECLINED && change->step.has_run) {
        file_retain(file);
        change_end(change, FOP_WRITEV, reply);
    }
    file->state->changing--;
    if (ret != -FOP_DECLINED)
        return true;
    assert(!change->has_put_sums);
    change->scope = scope;
    file_leave(file);
    return false;
}

static bool is_small_overwrite(const struct change *change)
{
    return change->write && !change->appends &&
           (change->extent.start | change->extent.end) % SUM_BLOCK_BYTES == 0 &&
           change->write->payload.bytes <= LATE_WRITE_BLOCKS_MAX * SUM_BLOCK_BYTES;
}

static int doubted_sums_put(struct file *file, void *change)
{
    if (write_sums_put(file, change) < 0)
        file_doubt(file);
    return 0;
}

/* Returns whether it has run. If not, the table is up to date for the locked blocks. */
static bool overwrite_run(struct change *change, struct call *call, void *reply)
{
    struct file *file = &change->file;
    struct watched *state = file->state;
    uint32_t sums[LATE_WRITE_BLOCKS_MAX];

    file->leaves_late = false;
    change->first = change->extent.start / SUM_BLOCK_BYTES;
    change->end = change->extent.end / SUM_BLOCK_BYTES;
    if (change->scope != SCOPE_BLOCKS || !sums_has_table(&state->anchor) ||
        state->anchor.covered != SUMS_COVER_ALL || change->extent.end > state->size ||
        !late_admits(file, change->first, change->end) ||
        census_regions_admit(file->bitrot->census, FOP_WRITEV, change->write) < 0) {
        if (state->late.count > 0)
            late_store(file->bitrot, state, file->lock.first, file->lock.end);
        return false;
    }
    change->after = sums;
    payload_hash(change);
    state->changing++;
    unsynced_note(state);
    change->result = fop_writev(first_child(file->bitrot->xl), call, change->write, reply);
    const bool is_written = change->result == (int)change->write->payload.bytes;
    if (!is_written || !late_add(file, change->first, change->end, sums)) {
        late_store(file->bitrot, state, change->first, change->end);
        if (is_written && file_run(file, doubted_sums_put, change) < 0)
            state_doubt(file->bitrot, state, &file->inode->gfid);
    }
    change_end(change, FOP_WRITEV, reply);
    state->changing--;
    change->after = NULL;
    return true;
}

static int change_run(struct change *change, struct call *call, enum fop op, const void *args,
                      void *reply)
{
    struct file *file = &change->file;
    struct xlator *child = first_child(file->bitrot->xl);

    if (new_file_write(change, call, reply))
        return change->result;
    file->leaves_late = is_small_overwrite(change);
    int ret = change_enter(change);
    if (ret == 0 && file->leaves_late && !change->has_put_sums &&
        overwrite_run(change, call, reply))
        return change->result;
    ret = ret ?: change->has_put_sums ? 0 : change_plan(change);
    if (ret == -EAGAIN) {
        change->scope = SCOPE_FILE;
        ret = file_work(file, change_prepare, change) ?: change_plan(change);
    }
    if (ret < 0)
        return ret == -ENOENT ? fop_call(child, call, op, args, reply) : ret;
    file->state->changing++;
    if (change->has_put_sums)
        ret = change->result;
    else if (change->kind == CHANGE_WRITE && change->first < change->end)
        ret = file->state->anchor.is_inline ? file_run(file, write_sums_put, change)
                                            : census_regions_admit(file->bitrot->census, op, args)
                                                  ?: write_sums_put(file, change);
    if (ret == 0 && change->write && change->scope == SCOPE_BLOCKS && change->first < change->end)
        late_pages_note(file, change->first, change->end);
    change->result = ret < 0 ? ret : fop_call(child, call, op, args, reply);
    change_end(change, op, reply);
    file->state->changing--;
    return change->result;
}

static enum change_kind kind_of(enum fop op)
{
    switch (op) {
    case FOP_WRITEV:
        return CHANGE_WRITE;
    case FOP_DISCARD:
    case FOP_ZEROFILL:
        return CHANGE_ZERO;
    case FOP_FALLOCATE:
        return CHANGE_ALLOCATE;
    case FOP_COPY_FILE_RANGE:
        return CHANGE_COPY;
    case FOP_PUT:
        return CHANGE_REPLACE;
    default:
        assert(op == FOP_TRUNCATE || op == FOP_FTRUNCATE || op == FOP_OPEN || op == FOP_CREATE);
        return CHANGE_TRUNCATE;
    }
}

/* A snapshot must copy the checksums together with the data that they describe. */
int written_serve(struct bitrot *bitrot, struct call *call, enum fop op, const void *args,
                  void *reply, const struct written *written)
{
    struct change change = { .file = { .bitrot = bitrot, .inode = written->inode },
                             .kind = kind_of(op),
                             .extent = written->extent,
                             .write = op == FOP_WRITEV ? args : NULL,
                             .appends = written->appends,
                             .is_zero_fill = op == FOP_ZEROFILL,
                             .needs_good_edges = call->pid == PID_GSYNCD && !bitrot->has_copies };
    struct call admitted = *call;

    if (change.extent.start >= change.extent.end || change.extent.start > INT64_MAX)
        return fop_call(first_child(bitrot->xl), call, op, args, reply);
    if (change.appends || (change.kind != CHANGE_WRITE && change.kind != CHANGE_ZERO))
        change.scope = SCOPE_FILE;
    if (change.kind != CHANGE_TRUNCATE) /* only a truncation has no end */
        change.extent.end = MIN(change.extent.end, UINT64_MAX - SPAN_BYTES);
    const int ret = census_change_begin(bitrot->census, &admitted, op, args)
                        ?: change_run(&change, &admitted, op, args, reply);
    file_leave(&change.file);
    if (change.file.has_synced)
        count_add(&bitrot->delayed, 1);
    census_change_end(bitrot->census);
    free(change.before);
    return ret;
}

/* --- syncs ------------------------------------------------------------------------------------ */

/* The kernel has dropped the pages that it could not write, but their checksums stay. */
int bitrot_fsync(struct xlator *xl, struct call *call, const struct fsync_args *in,
                 struct fsync_reply *out)
{
    if (dict_get(in->xdata, QUARANTINE_KEY)) /* storage/posix copies the table */
        late_store_all(xl->state);
    const int ret = fop_fsync(first_child(xl), call, in, out);

    if (ret == -EIO || ret == -ENOSPC || ret == -EDQUOT)
        inode_doubt(xl->state, in->fd->inode);
    if (ret >= 0)
        reply_correct(xl->state, FOP_FSYNC, out, false);
    return ret;
}
