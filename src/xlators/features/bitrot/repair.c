/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Puts the data that a healer has settled in the place of blocks that have failed. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>

#include "core/env_fs.h"
#include "fop/bitrot_compare.h"
#include "fop/cache_lease.h"
#include "fop/holes.h"
#include "fop/range_record.h"
#include "xlators/features/bitrot/bitrot.h"

#define CAPABILITY_XATTR "security.capability"

enum {
    CAPABILITY_BYTES_MAX = 64
};

int file_mend(struct file *file, mend_fn *fn, const void *arg)
{
    const struct timespec times[2] = { file->st.st_atim, file->st.st_mtim };
    char capability[CAPABILITY_BYTES_MAX];
    const ssize_t kept = env_fgetxattr(file->fd, CAPABILITY_XATTR, capability, sizeof(capability));
    AUTO_FD fd = handle_open(&file->bitrot->home, &file->inode->gfid, O_WRONLY);
    int ret = fd < 0 ? fd : fn(fd, arg);

    file->was_written = true;
    if (kept > 0)
        ret = env_fsetxattr(file->fd, CAPABILITY_XATTR, capability, (size_t)kept, 0) ?: ret;
    return ret ?: env_utimensat(fd, "", times, AT_EMPTY_PATH) ?: env_fsync(fd, false);
}

struct repair {
    uint64_t number; /* of the span; to spoil, of the block */
    const uint8_t *data;
    uint32_t bytes;
    uint32_t settled, outvoted, rewritten; /* a bit for each block */
    struct examined *examined;
    unsigned repaired; /* blocks that were bad, or doubtful and had other bytes */
};

static size_t block_bytes(const struct repair *repair, size_t index)
{
    return MIN(repair->examined->bytes - index * SUM_BLOCK_BYTES, SUM_BLOCK_BYTES);
}

/* A disk must read a page to change a part of it, so an unreadable one is freed first. */
static int blocks_write(int fd, const void *arg)
{
    const struct repair *repair = arg;
    int ret = 0;

    for (size_t i = 0; ret == 0 && i < SPAN_BLOCKS; i++) {
        const uint64_t offset = repair->number * SPAN_BYTES + i * SUM_BLOCK_BYTES;
        if (!(repair->rewritten >> i & 1))
            continue;
        assert(repair->examined->failed >> i & 1);
        if ((repair->examined->unreadable >> i & 1) && block_bytes(repair, i) < SUM_BLOCK_BYTES)
            (void)env_fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset,
                                SUM_BLOCK_BYTES); /* the write tells */
        ret = file_write_at(fd, repair->data + i * SUM_BLOCK_BYTES, block_bytes(repair, i), offset);
    }
    return ret;
}

/* Returns the blocks that it takes, and gives them their new checksums. */
static uint32_t blocks_choose(struct repair *repair, uint32_t sums[SPAN_BLOCKS])
{
    const struct examined *examined = repair->examined;
    uint32_t taken = 0;

    for (size_t i = 0, at = 0; i < SPAN_BLOCKS; i++, at += SUM_BLOCK_BYTES) {
        const uint32_t bit = UINT32_C(1) << i;
        if (!(examined->failed & repair->settled & bit) ||
            at + block_bytes(repair, i) > repair->bytes)
            continue;
        sums[i] = block_sum(repair->data + at, block_bytes(repair, i));
        taken |= bit;
        if ((examined->unreadable & bit) ||
            memcmp(repair->data + at, examined->data + at, block_bytes(repair, i)) != 0)
            repair->rewritten |= bit;
        repair->repaired += examined->report[i].verdict >= BLOCK_BAD || (repair->rewritten & bit);
    }
    return taken;
}

static int span_replace(struct file *file, struct repair *repair)
{
    const struct watched *state = file->state;
    const uint64_t first = repair->number * SPAN_BLOCKS;
    const bool is_covered = first < state->anchor.covered;
    uint32_t sums[SPAN_BLOCKS];
    int ret = is_covered ? sums_read(&state->anchor, state->table, first, SPAN_BLOCKS, sums) : 0;
    const uint32_t taken = ret < 0 ? 0 : blocks_choose(repair, sums);

    if (!taken)
        return ret;
    ret = anchor_open(file, true)
              ?: (repair->rewritten ? file_mend(file, blocks_write, repair) : 0);
    if (ret == 0 && is_covered) /* no region map tells of a repair */
        return sums_put(file, first, SPAN_BLOCKS, sums)
                   ?: state->size > RANGES_REGION_BYTES ? env_fsync(state->table, true)
                                                        : 0;
    if (ret == 0 && state->anchor.old.kind == OLD_TABLE && taken == repair->examined->failed)
        return old_spans_release(&state->old, repair->number, repair->number + 1);
    return ret;
}

static int span_repair(struct file *file, void *arg)
{
    AUTO_FREE struct examined *examined = examined_new();
    struct repair *repair = arg;
    char text[UUID_TEXT_SIZE];

    if (!examined || file->state->wrong_size == SIZE_IS_GROWN)
        return examined ? -EAGAIN : -ENOMEM;
    repair->examined = examined;
    int ret = size_restore(file, NULL)
                  ?: (file->state->anchor.old.kind == OLD_INLINE ? file_convert(file, NULL) : 0)
                  ?: span_examine(file, repair->number, examined);
    if (ret == 0) {
        span_outvote(file, repair->number, repair->outvoted, examined);
        ret = span_replace(file, repair);
    }
    if (ret == 0 && examined->failed)
        ret = span_examine(file, repair->number, examined);
    if (ret < 0)
        repair->repaired = 0;
    if (repair->repaired > 0)
        log_info(file->bitrot->xl, 0, "%u blocks of gfid %s were repaired from other bricks",
                 repair->repaired, gfid_format(&file->inode->gfid, text));
    return ret ?: examined->failed ? -EBADMSG : 0;
}

static int size_repair(struct file *file, void *arg)
{
    struct repair *repair = arg;
    const int ret = file->state->wrong_size ? size_restore(file, NULL) : -EALREADY;

    repair->repaired = ret == 0;
    return ret;
}

static int block_spoil(struct file *file, void *arg)
{
    const struct repair *repair = arg;
    const uint64_t span = repair->number / SPAN_BLOCKS;
    struct block_report report;
    uint8_t marks[SPAN_BLOCKS];

    if (repair->number >= MIN(file->state->anchor.covered, blocks_up_to(file->state->size)))
        return 0;
    memcpy(&report, repair->data, sizeof(report));
    const uint32_t sum = be32toh(report.sum);
    const int ret = size_restore(file, NULL)
                        ?: anchor_open(file, true) ?: marks_get(file, span, marks);
    marks[repair->number % SPAN_BLOCKS] = be32toh(report.verdict) >= BLOCK_BAD ? MARK_BAD
                                                                               : MARK_DOUBTFUL;
    if (ret == 0)
        (void)marks_put(file, span, marks, true); /* or they are in memory */
    return ret ?: sums_put(file, repair->number, 1, &sum)
               ?: env_fsync(file->state->table < 0 ? file->fd : file->state->table, false);
}

static int request_parse(const struct ipc_args *in, gfid_t *ret_gfid, struct repair *ret_repair)
{
    const bool spoils = in->op == BITROT_SPOIL;
    const struct dict_value *data = dict_get(in->xdata,
                                             spoils ? BITROT_VERDICTS_KEY : BITROT_DATA_KEY);
    struct bitrot_span span;
    int64_t settled = 0, outvoted = 0;

    if (bitrot_span_get(in->xdata, &span) < 0 ||
        (data && (!data->data || data->bytes > SPAN_BYTES)) ||
        (spoils && (!data || data->bytes != sizeof(struct block_report))))
        return -EINVAL;
    if (dict_get(in->xdata, BITROT_IS_CURRENT_KEY))
        settled = UINT32_MAX;
    else
        (void)dict_get_int(in->xdata, BITROT_SETTLED_KEY, &settled); /* none without it */
    (void)dict_get_int(in->xdata, BITROT_OUTVOTED_KEY, &outvoted);   /* none without it */
    *ret_gfid = span.gfid;
    *ret_repair = (struct repair){ .number = be64toh(span.number),
                                   .data = data ? data->data : NULL,
                                   .bytes = data ? data->bytes : 0,
                                   .settled = (uint32_t)settled,
                                   .outvoted = (uint32_t)(outvoted & settled) };
    return ret_repair->number > INT64_MAX / (spoils ? SUM_BLOCK_BYTES : SPAN_BYTES) ? -EINVAL : 0;
}

int repair_serve(struct bitrot *bitrot, const struct ipc_args *in, struct ipc_reply *out)
{
    struct repair repair;
    gfid_t gfid;

    if (request_parse(in, &gfid, &repair) < 0)
        return -EINVAL;
    AUTO(inode) inode = inode_get(bitrot->xl->graph->inodes, &gfid);
    FILE_USE file = { .bitrot = bitrot, .inode = inode };
    AUTO(dict) notice = dict_new();
    if (!inode || !notice || dict_set_gfid(notice, CACHE_CHANGED_KEY, &gfid) < 0)
        return -ENOMEM;
    const int ret = file_work(&file,
                              in->op == BITROT_REPAIR  ? span_repair
                              : in->op == BITROT_SPOIL ? block_spoil
                                                       : size_repair,
                              &repair);
    if (file.was_written)
        out->xdata = TAKE(notice);
    file_leave(&file);
    HOLD(&bitrot->mutex);
    bitrot->progress.repaired += repair.repaired;
    return ret;
}
