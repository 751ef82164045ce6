/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Damage that no read would touch: a signed block that the disk has turned into a hole, or that
 * lies beyond the end of a file that the disk has cut short. Whoever copies the file must get an
 * error, and not skip the block. */
#include <endian.h>
#include <errno.h>

#include "fop/fop_codec.h"
#include "fop/holes.h"
#include "xlators/features/bitrot/bitrot.h"

enum {
    SEEK_TRIES_MAX = 3,
};

/* Looks at blocks from first to before end, in which the file system has no data. Returns 1 + the
 * number of the last one if that has lost data, 0, or -errno. */
static int64_t last_missing(struct bitrot *bitrot, struct inode *inode, uint64_t first,
                            uint64_t end)
{
    const uint64_t of_zeros = slot_of_data("", 0);
    uint64_t slots[SCAN_BLOCKS], last = 0;
    struct watched *watched = NULL;
    int count = watched_enter(bitrot, inode, &watched);

    if (count != 0)
        return count == -ENOENT ? 0 : count;
    end = MIN(end, MAX(watched->sums.length, 1));
    for (; count >= 0 && first < end; first = sums_skip(&watched->sums, first + SCAN_BLOCKS)) {
        count = sums_get(&watched->sums, first, (unsigned)MIN(end - first, SCAN_BLOCKS), slots);
        for (int i = 0; i < count; i++)
            if (slot_state(slots[i]) >= SLOT_SIGNED && slots[i] != of_zeros)
                last = first + (uint64_t)i + 1;
    }
    watched_leave(bitrot, watched);
    if (count < 0 || last == 0)
        return MIN(count, 0);
    const int ret = block_recheck(bitrot, inode, last - 1); /* it may have been written since */
    return ret == -EIO ? (int64_t)last : ret;
}

/* Data where a hole may have been signed: another replica would call the same offset a hole. */
static int stray_data_verify(struct bitrot *bitrot, struct inode *inode, uint64_t offset)
{
    uint64_t slot;
    const int ret = watched_slots(bitrot, inode, offset / BITROT_BLOCK_BYTES, 1, &slot);

    if (ret < 0 || (slot != SLOT_BAD && !slot_matches(slot, slot_of_data("", 0))))
        return MIN(ret, 0);
    return range_verify(bitrot, inode, offset, 1);
}

/* Checks the hole that a SEEK has found or skipped. end: UINT64_MAX if no data follows. */
static int hole_verify(struct bitrot *bitrot, const struct seek_args *in, uint64_t end)
{
    struct inode *inode = in->fd->inode;

    if (in->what != SEEK_FOR_DATA)
        return end == UINT64_MAX ? 0 : range_verify(bitrot, inode, end, 1);
    int ret = end == UINT64_MAX ? 0 : stray_data_verify(bitrot, inode, end);
    if (ret < 0 || end <= in->offset)
        return ret;
    if (size_is_wrong_before(bitrot, inode, end)) /* a read-only disk has no marks for it */
        return -EIO;
    ret = in->offset % BITROT_BLOCK_BYTES ? range_verify(bitrot, inode, in->offset, 1) : 0;
    if (ret == 0 && end != UINT64_MAX && end % BITROT_BLOCK_BYTES)
        ret = range_verify(bitrot, inode, end - 1, 1);
    const int64_t missing = ret
                                ?: last_missing(bitrot, inode, blocks_up_to(in->offset),
                                                end / BITROT_BLOCK_BYTES);
    return missing > 0 ? -EIO : (int)missing;
}

/* A repair may fill the hole before it is checked, so an answer counts only if it comes again. */
int bitrot_seek(struct xlator *xl, struct call *call, const struct seek_args *in,
                struct seek_reply *out)
{
    uint64_t verified = 0;

    if (dict_get(in->xdata, ALLOCATED_KEY)) { /* the client then seeks, so each hole is checked */
        const int ret = fop_seek(first_child(xl), call, in, out);
        if (out->xdata)
            dict_remove(out->xdata, DATA_RANGES_KEY);
        return ret;
    }
    for (unsigned tries = 0;; tries++) {
        const int ret = fop_seek(first_child(xl), call, in, out);
        const uint64_t found = ret < 0 ? UINT64_MAX : out->offset;
        if ((ret < 0 && ret != -ENXIO) || in->offset > INT64_MAX ||
            (tries > 0 && found == verified))
            return ret;
        if (tries == SEEK_TRIES_MAX) { /* writers keep moving it; to skip nothing is never wrong */
            out->offset = in->what == SEEK_FOR_DATA ? in->offset : out->offset;
            return in->what == SEEK_FOR_DATA ? 0 : ret;
        }
        seek_reply_fini(out);
        const int verdict = hole_verify(xl->state, in, found);
        if (verdict < 0)
            return verdict;
        verified = found;
    }
}

int is_cut_after(struct bitrot *bitrot, struct inode *inode, uint64_t end)
{
    const int64_t missing = last_missing(bitrot, inode, blocks_up_to(end), UINT64_MAX);

    return (int)MIN(missing, 1);
}

bool size_cover_missing(struct bitrot *bitrot, struct iatt *stat)
{
    AUTO(inode)
    inode = S_ISREG(stat->mode) && !gfid_is_null(&stat->gfid)
                ? inode_get(bitrot->xl->graph->inodes, &stat->gfid)
                : NULL;

    if (!inode)
        return false;
    if (stat->blocks == 0 && last_missing(bitrot, inode, 0, UINT64_MAX) != 0)
        stat->blocks = 1; /* or tar takes it for one hole, and reads nothing */
    if (size_check(bitrot, inode, stat->size, stat->size) < 0) { /* its blocks have no marks */
        const uint64_t recorded = size_recorded(bitrot, inode);
        const bool is_cut = recorded > stat->size;
        stat->size = MAX(stat->size, recorded);
        return is_cut;
    }
    const int64_t missing = last_missing(bitrot, inode, blocks_up_to(stat->size), UINT64_MAX);
    if (missing > 0)
        stat->size = (uint64_t)missing * BITROT_BLOCK_BYTES;
    return missing > 0;
}

/* Clients cache the size in any reply. A cut inside a block makes a read of that block fail. */
void reply_cover_missing(struct bitrot *bitrot, enum fop op, void *reply)
{
    struct iatt *before = fop_reply_prestat(op, reply);
    struct iatt *stat = fop_reply_poststat(op, reply) ?: fop_reply_stat(op, reply);

    if (!stat || (stat->size % BITROT_BLOCK_BYTES != 0 && stat->blocks > 0) || op == FOP_XATTROP ||
        op == FOP_FXATTROP)
        return;
    const uint64_t stored = stat->size;
    if (size_cover_missing(bitrot, stat) && before && before->size == stored)
        before->size = stat->size;
}

/* A cut or an addition changes the block in which the file ends, or in which it should end. */
static int end_verify(struct bitrot *bitrot, struct inode *inode, uint64_t size, uint64_t other)
{
    const uint64_t ends[] = { size, other < size ? other : 0, other < size ? other + 1 : 0 };
    int ret = 0;

    for (size_t i = 0; ret == 0 && i < ARRAY_SIZE(ends); i++)
        ret = ends[i] ? block_recheck(bitrot, inode, (ends[i] - 1) / BITROT_BLOCK_BYTES) : 0;
    return ret;
}

int bitrot_stat(struct bitrot *bitrot, struct call *call, enum fop op, const void *args,
                void *reply)
{
    const int ret = fop_call(first_child(bitrot->xl), call, op, args, reply);
    struct iatt *stat = fop_reply_stat(op, reply);
    int64_t other;

    if (ret < 0)
        return ret;
    size_cover_missing(bitrot, stat);
    if (dict_get_int(*fop_args_xdata(op, args), BITROT_CHECK_END_KEY, &other) < 0)
        return ret;
    return end_verify(bitrot, fop_subject(op, args), stat->size, (uint64_t)other) ?: ret;
}

/* --- listings --------------------------------------------------------------------------------- */

/* The anchor comes with the entry, which saves opening each file. */
static bool has_other_recorded_size(const struct dirent_entry *entry)
{
    const struct dict_value *value = dict_get(entry->dict, SUMS_XATTR);
    struct sums_anchor anchor = { 0 };

    if (!value || !value->data || value->bytes > sizeof(anchor))
        return false;
    memcpy(&anchor, value->data, value->bytes);
    return sums_anchor_has_size(&anchor, value->bytes) && be64toh(anchor.size) != entry->stat->size;
}

static bool has_bad_end(struct bitrot *bitrot, const struct iatt *stat)
{
    AUTO(inode) inode = inode_get(bitrot->xl->graph->inodes, &stat->gfid);
    uint64_t slot = 0;

    if (!inode || size_check(bitrot, inode, stat->size, stat->size) != 0)
        return true;
    return stat->size > 0 &&
           (watched_slots(bitrot, inode, blocks_up_to(stat->size) - 1, 1, &slot) < 0 ||
            slot_state(slot) == SLOT_BAD);
}

static int entry_judge(struct bitrot *bitrot, struct dirent_entry *entry)
{
    struct iatt *stat = entry->stat;
    const bool is_suspect = stat && S_ISREG(stat->mode) && !gfid_is_null(&stat->gfid) &&
                            (may_have_bad(bitrot) || stat->blocks == 0 ||
                             stat->size % BITROT_BLOCK_BYTES == 0 ||
                             has_other_recorded_size(entry));

    if (entry->dict)
        dict_remove(entry->dict, SUMS_XATTR);
    if (!is_suspect || (!size_cover_missing(bitrot, stat) && !has_bad_end(bitrot, stat)))
        return 0;
    entry->dict = entry->dict ?: dict_new();
    return entry->dict ? dict_set_int(entry->dict, BITROT_DOUBTS_SIZE_KEY, 1) : -ENOMEM;
}

int bitrot_readdirp(struct xlator *xl, struct call *call, const struct readdirp_args *in,
                    struct readdirp_reply *out)
{
    struct readdirp_args asking = *in;
    AUTO(dict) xdata = asking.xdata = in->xdata ? dict_copy(in->xdata) : dict_new();

    if (!xdata || dict_set_int(xdata, SUMS_XATTR, 0) < 0)
        return -ENOMEM;
    int ret = fop_readdirp(first_child(xl), call, &asking, out);
    for (struct dirent_entry *entry = ret < 0 ? NULL : out->entries.first; entry && ret >= 0;
         entry = entry->next)
        ret = entry_judge(xl->state, entry) ?: ret;
    return ret;
}
