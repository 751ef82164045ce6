/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Before a write, its blocks lose their checksums in a way that outlives a crash. They are checked
 * first, so that rot is not signed later in the bytes that it leaves, or if it fails. */
#include <errno.h>

#include "fop/fop_codec.h"
#include "xlators/features/bitrot/bitrot.h"

enum {
    NOTE_EVERY_MS = 100
};

struct change {
    struct extent extent;
    uint64_t cut_at; /* as for size_release */
    bool keeps_data, keeps_size;
    bool leaves_zeros;
    bool may_announce, is_announced; /* itself as a removal */
    bool may_split_bad; /* it is a part of a heal, a rollback or a replacement of whole blocks */
    bool ends_file;
    bool keeps_bad, rolls_back; /* for features/undo */
    bool acquits;               /* the bad blocks that it covers, once it has succeeded */
    bool has_bad;               /* among its blocks */
    bool is_exclusive;          /* is its lock */
};

/* The sender of such a write knows where the file ends. */
static bool covers_end(const struct backing *backing, const struct change *change)
{
    return change->ends_file && change->extent.end >= (uint64_t)backing->st.st_size &&
           !backing->sums->has_wrong_size;
}

/* The part that a change replaces, in the terms of `covers`. */
static struct extent replaced_by(const struct backing *backing, const struct change *change)
{
    return (struct extent){ change->extent.start,
                            covers_end(backing, change)
                                ? blocks_up_to(change->extent.end) * BITROT_BLOCK_BYTES
                                : change->extent.end };
}

/* What a slot must be while the change runs. A bad block keeps its checksum, so that any replica
 * can still repair it if the change fails. */
static uint64_t slot_during(uint64_t slot, bool is_covered, const void *arg)
{
    const struct change *change = arg;

    if (slot_state(slot) == SLOT_BAD)
        return is_covered && change->acquits ? slot : SLOT_BAD;
    if (slot_state(slot) != SLOT_SIGNED)
        return SLOT_UNSIGNED;
    const bool stays = (is_covered && change->is_announced) ||
                       (change->leaves_zeros && slot == slot_of_data("", 0));
    return stays ? slot : SLOT_UNSIGNED;
}

/* Needs only the shared lock. 1: a block needs slots_unsign. */
static int slots_prepare(const struct sums *sums, struct change *change)
{
    const uint64_t end = blocks_up_to(change->extent.end);
    uint64_t slots[CHUNK_BLOCKS];
    int count = 1;

    if (sums->is_read_only ||
        (change->extent.end == UINT64_MAX && blocks_up_to(change->extent.start) < sums->zeros_end))
        return 1;
    for (uint64_t first = change->extent.start / BITROT_BLOCK_BYTES; count > 0 && first < end;
         first = chunk_next(sums, &change->extent, first)) {
        bool touches = false;
        count = sums_get(sums, first, (unsigned)MIN(end - first, CHUNK_BLOCKS), slots);
        for (int i = 0; i < count; i++) {
            const bool is_covered = covers(&change->extent, first + (uint64_t)i);
            const uint64_t wanted = slot_during(slots[i], is_covered, change);
            if (wanted != slots[i] && slots[i] != SLOT_SETTLING)
                return 1;
            if (wanted == SLOT_BAD && !change->may_split_bad && !change->ends_file && !is_covered)
                return -EIO;
            change->has_bad |= slot_state(wanted) == SLOT_BAD;
            touches |= wanted != slots[i];
            slots[i] = wanted;
        }
        int ret = touches ? sums_touch(sums, first, (unsigned)count, slots) : 0;
        if (ret < 0)
            return ret;
    }
    return MIN(count, 0);
}

static uint64_t slot_cut_off(uint64_t slot, bool is_covered, const void *arg)
{
    (void)is_covered, (void)arg;
    return slot_state(slot) == SLOT_SIGNED && slot != slot_of_data("", 0) ? SLOT_BAD : slot;
}

/* A signed block beyond the end of the file is lost, and an append must not hide that. */
static int slots_condemn_cut(struct bitrot *bitrot, struct backing *backing,
                             const struct extent *extent)
{
    const uint64_t end = blocks_up_to((uint64_t)backing->st.st_size);
    const struct extent beyond = { MAX(extent->start, end * BITROT_BLOCK_BYTES), extent->end };
    const int ret = beyond.start < beyond.end ? slots_edit(backing, &beyond, slot_cut_off, NULL)
                                              : 0;

    if (ret > 0)
        damage_note(bitrot, &backing->gfid);
    return ret > 0 ? sums_sync(backing) : ret;
}

/* 1: it is bad. Fails if the block cannot be marked, because the write would then hide that. Also
 * fails for a client: the new bytes could not be read, and the checksum would be gone by which a
 * stale replica can still repair the block. */
static int edge_judge(struct bitrot *bitrot, struct backing *backing, const struct change *change,
                      uint64_t block)
{
    const struct extent replaced = replaced_by(backing, change);
    uint64_t slot;

    if (covers(&replaced, block) || block_judge(bitrot, backing, block) == 0)
        return 0;
    if (sums_get(backing->sums, block, 1, &slot) <= 0 || slot_state(slot) != SLOT_BAD)
        return -EIO;
    return change->may_split_bad ? 1 : -EIO;
}

static int edges_judge(struct bitrot *bitrot, struct backing *backing, const struct change *change)
{
    const uint64_t first = change->extent.start / BITROT_BLOCK_BYTES;
    const uint64_t last = blocks_up_to(change->extent.end) - 1;
    const int ret = edge_judge(bitrot, backing, change, first);

    return ret < 0 || last == first ? ret : edge_judge(bitrot, backing, change, last) ?: ret;
}

/* A block that the change covers stays bad until the change has succeeded. */
static int covered_judge(struct bitrot *bitrot, struct backing *backing, uint64_t block,
                         uint64_t found)
{
    uint64_t slot;

    (void)found;
    if (block_judge(bitrot, backing, block) == 0)
        return 0;
    return sums_get(backing->sums, block, 1, &slot) > 0 && slot_state(slot) == SLOT_BAD ? 0 : -EIO;
}

/* On a full disk, only a change that keeps no byte may drop the checksums of the whole file. */
static int lack_of_room_handle(struct bitrot *bitrot, struct backing *backing,
                               const struct change *change, int ret)
{
    return ret == -ENOSPC && change->cut_at == 0 && !may_have_bad(bitrot) ? sums_drop(backing)
                                                                          : MIN(ret, 0);
}

static int slots_unsign(struct bitrot *bitrot, struct backing *backing, void *arg)
{
    const struct change *change = arg;
    const struct extent *extent = &change->extent, replaced = replaced_by(backing, change);

    if (backing->sums->is_read_only)
        return -EROFS;
    if (backing->has_foreign)
        return foreign_remove(bitrot, backing, false);
    int ret = MIN(edges_judge(bitrot, backing, change), 0)
                  ?: slots_compare(bitrot, backing, &replaced, covered_judge)
                  ?: slots_condemn_cut(bitrot, backing, extent);
    if (ret == 0 && change->keeps_bad)
        stash_save(bitrot, backing, extent);
    backing->needs_sync = true;
    if (ret == 0 && extent->end == UINT64_MAX) {
        const uint64_t first = blocks_up_to(extent->start);
        ret = damage_is_noted(bitrot, &backing->gfid) ? sums_unsign_holes(backing, first)
                                                      : sums_cut(backing, first);
    }
    ret = ret ?: slots_edit(backing, extent, slot_during, change);
    return lack_of_room_handle(bitrot, backing, change, ret);
}

static bool may_resize(const struct sums *sums, const struct change *change)
{
    const uint64_t end = change->extent.end;

    return sums->has_size &&
           (end > sums->size || has_unmarked(sums) ||
            (sums->has_wrong_size && end > sums->wrong_first * BITROT_BLOCK_BYTES));
}

/* Does nothing if the sums have changed since change_begin has chosen this way. */
static int removal_begin(struct bitrot *bitrot, struct backing *backing, void *arg)
{
    struct change *change = arg;
    const struct extent *extent = &change->extent;
    const struct removal removal = removal_of_extent(backing->sums, extent);

    if (backing->sums->is_read_only)
        return -EROFS;
    if (!removal.end || backing->has_foreign || may_resize(backing->sums, change))
        return 0;
    change->is_announced = true;
    const int ret = MIN(edges_judge(bitrot, backing, change), 0)
                        ?: slots_condemn_cut(bitrot, backing, extent)
                        ?: MIN(slots_edit(backing, extent, slot_during, change), 0)
                        ?: sums_announce(backing, removal);
    backing->needs_sync = ret < 0;
    change->is_announced = ret == 0;
    change->has_bad = damage_is_noted(bitrot, &backing->gfid);
    return lack_of_room_handle(bitrot, backing, change, ret);
}

static bool replaces_wrong_size(const struct sums *sums, const struct change *change)
{
    return !change->keeps_data && !change->keeps_size &&
           covers(&change->extent, sums->wrong_first) &&
           covers(&change->extent, sums->unmarked_end - 1);
}

/* A change that will be refused must leave the recorded size, by which a wrong one is repaired. */
static int resize_prepare(struct bitrot *bitrot, struct backing *backing, void *arg)
{
    const struct change *change = arg;
    int ret = change->keeps_data ? 0 : edges_judge(bitrot, backing, change);

    if (backing->sums->has_wrong_size && !change->may_split_bad &&
        !replaces_wrong_size(backing->sums, change))
        return -EIO;
    if (ret >= 0)
        ret = size_release(backing, change->cut_at);
    return lack_of_room_handle(bitrot, backing, change, ret);
}

static uint64_t slot_replaced(uint64_t slot, bool is_covered, const void *arg)
{
    (void)arg;
    return slot_state(slot) == SLOT_BAD && is_covered ? SLOT_UNSIGNED : slot;
}

static int slots_acquit(struct bitrot *bitrot, struct backing *backing, void *change)
{
    const struct extent replaced = replaced_by(backing, change);
    int ret = env_fsync(backing->fd, false) ?: slots_edit(backing, &replaced, slot_replaced, NULL);

    (void)bitrot;
    return ret > 0 ? sums_sync(backing) : ret;
}

/* An append starts no earlier: a truncate beside it has unsigned what it cut. */
static int append_place(struct bitrot *bitrot, struct inode *inode, struct extent *extent)
{
    AUTO(fd) fd = fd_anonymous(inode);
    struct fstat_reply out = { 0 };
    int ret = fd ? fop_fstat(first_child(bitrot->xl), &(struct call){ 0 },
                             &(struct fstat_args){ .fd = fd }, &out)
                 : -ENOMEM;

    *extent = (struct extent){ out.stat.size, UINT64_MAX };
    fstat_reply_fini(&out);
    return MIN(ret, 0);
}

/* A truncation to the recorded size changes no data, so the checksums stay. Returns 1, with the
 * shared lock, if this is one. */
static int idle_truncation_begin(struct bitrot *bitrot, const struct written *written,
                                 struct watched **ret_watched)
{
    bool is_restored = false;

    for (bool has_looked = false;; has_looked = true) {
        int ret = watched_enter(bitrot, written->inode, ret_watched);
        if (ret != 0)
            return ret;
        const struct sums *sums = &(*ret_watched)->sums;
        const bool is_idle = sums->size > 0 && sums->size == written->extent.start;
        if (is_idle && has_looked && !sums->has_wrong_size)
            return 1;
        frwlock_unlock(&(*ret_watched)->lock);
        ret = is_idle ? watched_run(bitrot, written->inode, size_restore, &is_restored) : 0;
        if (ret < 0 || !is_idle)
            return ret;
    }
}

/* 1: nothing is announced. */
static int removal_enter(struct bitrot *bitrot, struct inode *inode, struct watched *watched,
                         struct change *change)
{
    const int ret = watched_run_locked(bitrot, inode, watched, removal_begin, change);

    if (change->is_announced)
        return 0;
    if (watched->sums.removal.end && !watched->sums.is_read_only) { /* only its sync has failed */
        watched->outcome = REMOVAL_FAILED;
        sums_forget(&bitrot->home, &watched->sums);
    }
    return ret ?: 1;
}

/* 1: the sums must change first. */
static int change_prepare(struct bitrot *bitrot, const struct written *written,
                          struct watched *watched, struct change *change)
{
    int ret = 0;

    change->extent = written->extent;
    change->has_bad = false;
    if (watched->sums.kind != SUMS_NONE && written->appends)
        ret = append_place(bitrot, written->inode, &change->extent);
    if (ret == 0 && watched->has_foreign) /* that signature covers the size too */
        ret = 1;
    if (ret == 0 && !change->keeps_data)
        ret = slots_prepare(&watched->sums, change);
    if (ret == 0 && may_resize(&watched->sums, change))
        return 1;
    return ret ?: watched_sync(bitrot, written->inode, watched);
}

/* Keeps the lock only if it returns 0. 1: it must be called again. A change of bad blocks excludes
 * their repair, which would undo it. */
static int change_try(struct bitrot *bitrot, const struct written *written, struct watched *watched,
                      struct change *change)
{
    int ret = change_prepare(bitrot, written, watched, change);
    const bool resizes = may_resize(&watched->sums, change);
    const bool announces = ret > 0 && change->may_announce && !resizes && !watched->has_foreign &&
                           removal_of_extent(&watched->sums, &change->extent).end;

    if (!change->is_exclusive && (announces || (ret == 0 && change->has_bad))) {
        change->is_exclusive = true;
        frwlock_unlock(&watched->lock);
        return 1;
    }
    if (announces)
        ret = removal_enter(bitrot, written->inode, watched, change);
    if (ret == 0)
        return 0;
    frwlock_unlock(&watched->lock);
    if (ret < 0 || announces)
        return ret;
    return watched_run(bitrot, written->inode, resizes ? resize_prepare : slots_unsign, change)
               ?: 1;
}

/* Returns with the lock, unless it fails. A ZEROFILL is not announced: it may run out of room
 * inside a block, whose rest must have been checked. */
static int change_begin(struct bitrot *bitrot, enum fop op, const struct written *written,
                        struct change *change, struct watched **ret_watched)
{
    const bool truncates = op == FOP_TRUNCATE || op == FOP_FTRUNCATE || op == FOP_OPEN ||
                           op == FOP_CREATE || op == FOP_PUT;

    change->keeps_data = op == FOP_FALLOCATE; /* storage/posix takes no mode that changes it */
    change->keeps_size = op == FOP_DISCARD;
    change->leaves_zeros = op == FOP_DISCARD || op == FOP_ZEROFILL;
    change->may_announce = truncates ? op != FOP_PUT
                                     : op == FOP_DISCARD && written->extent.end <= INT64_MAX;
    change->cut_at = truncates ? written->extent.start : UINT64_MAX;
    int ret = truncates ? idle_truncation_begin(bitrot, written, ret_watched) : 0;
    if (ret != 0)
        return MIN(ret, 0);
    do
        ret = (change->is_exclusive ? watched_enter_exclusive
                                    : watched_enter)(bitrot, written->inode, ret_watched)
                  ?: change_try(bitrot, written, *ret_watched, change);
    while (ret > 0);
    return ret;
}

/* Returns the change's result. Other replicas must not yield to one that still has bad blocks. */
static int bad_blocks_settle(struct bitrot *bitrot, enum fop op, const struct written *written,
                             struct watched *watched, struct change *change, int ret)
{
    const bool must_succeed = op == FOP_WRITEV && !change->may_split_bad;

    assert(change->is_exclusive);
    if (ret >= 0 && change->rolls_back) /* the blocks are bad either way */
        (void)!watched_run_locked(bitrot, written->inode, watched, stash_restore, &change->extent);
    if (ret < 0 || !change->acquits)
        return ret == -ENOSPC && must_succeed ? -EIO : ret;
    if (op == FOP_WRITEV || op == FOP_COPY_FILE_RANGE)
        change->extent.end = change->extent.start + (uint64_t)ret;
    const bool is_short = change->extent.end < written->extent.end;
    change->ends_file &= !is_short;
    if (watched_run_locked(bitrot, written->inode, watched, slots_acquit, change) < 0)
        return -EIO;
    return is_short && (must_succeed || change->extent.end % BITROT_BLOCK_BYTES) ? -EIO : ret;
}

static int change_run(struct bitrot *bitrot, struct call *call, enum fop op, const void *args,
                      void *reply, const struct written *written, struct change *change)
{
    struct xlator *child = first_child(bitrot->xl);
    struct watched *watched = NULL;
    int ret = change_begin(bitrot, op, written, change, &watched);

    if (ret != 0)
        return ret == -ENOENT ? fop_call(child, call, op, args, reply) : ret;
    ret = fop_call(child, call, op, args, reply);
    if (change->is_announced) { /* if this fails, the file's next user finishes it */
        watched->outcome = ret < 0 ? REMOVAL_FAILED : REMOVAL_DONE;
        (void)!watched_run_locked(bitrot, written->inode, watched, NULL, NULL);
    }
    if (change->has_bad)
        ret = bad_blocks_settle(bitrot, op, written, watched, change, ret);
    const uint64_t now_ns = env_now_ns();
    if (!watched->noted_ns || now_ns - watched->noted_ns > NOTE_EVERY_MS * NS_PER_MS) {
        watched->noted_ns = now_ns;
        signer_note(bitrot, &written->inode->gfid);
    }
    watched_leave(bitrot, watched);
    return ret;
}

/* A snapshot must copy the checksums together with the data that they describe. */
int written_serve(struct bitrot *bitrot, struct call *call, enum fop op, const void *args,
                  void *reply, struct written *written)
{
    const struct dict *xdata = *fop_args_xdata(op, args);
    const bool keeps_bad = dict_get(xdata, BITROT_AS_STORED_KEY);
    struct change change = { .may_split_bad = !call->client || call->pid == PID_SELF_HEAL ||
                                              call->pid == PID_GLFS_HEAL || keeps_bad,
                             .ends_file = op == FOP_WRITEV && !written->appends &&
                                          dict_get(xdata, BITROT_ENDS_FILE_KEY),
                             .keeps_bad = keeps_bad,
                             .rolls_back = dict_get(xdata, BITROT_ROLLS_BACK_KEY),
                             .acquits = !keeps_bad && !written->appends && op != FOP_PUT };

    if (written->extent.start >= written->extent.end)
        return fop_call(first_child(bitrot->xl), call, op, args, reply);
    struct call admitted = *call;
    const int ret = census_change_begin(bitrot->census, &admitted, op, args)
                        ?: change_run(bitrot, &admitted, op, args, reply, written, &change);
    census_change_end(bitrot->census);
    return ret;
}
