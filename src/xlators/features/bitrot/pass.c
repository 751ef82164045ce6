/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Signs and verifies one file. It reads without the file's lock: a write in between takes a block
 * out of SETTLING, and only blocks that are still in it become SIGNED. */
#include <errno.h>

#include "xlators/features/bitrot/bitrot.h"

enum {
    STEP_CHUNKS = 8,
    CHUNKS_AT_ONCE = 2,  /* so that the disk reads on while the end of one is hashed */
    HOLE_SCANS_MAX = 32, /* while the file is locked */
};

static_assert(SCAN_BLOCKS % (STEP_CHUNKS * CHUNK_BLOCKS) == 0, "steps reach each scan's start");

struct pass {
    struct bitrot *bitrot;
    struct inode *inode;
    unsigned flags;
    int fd;
    uint64_t blocks; /* of the file, or of its table if that is longer */
    uint64_t size;
    uint64_t next; /* block */
    struct chunk chunk;
    bool has_foreign, has_signed, is_unfinished;
    bool is_unreadable; /* in a block without a checksum */
    int sign_error;     /* a scrub checks the rest all the same */
    int ret;
};

static int small_sign(struct backing *backing)
{
    struct chunk chunk = { .fd = backing->fd, .wanted = 1 };

    chunk_hash(&chunk);
    if (!chunk.found[0])
        return -EREMOTEIO;
    backing->sums->has_size = true; /* the sync covers it too */
    backing->sums->size = (uint64_t)backing->st.st_size;
    const int ret = env_fsync(backing->fd, true) ?: sums_put(backing, 0, 1, chunk.found);
    if (ret < 0)
        sums_forget(backing->home, backing->sums);
    return ret;
}

/* Past the page cache, which it would otherwise fill. */
static void small_verify(struct bitrot *bitrot, struct backing *backing)
{
    AUTO_FD fd = handle_open(&bitrot->home, &backing->gfid, O_RDONLY | O_DIRECT);
    struct chunk chunk = { .fd = fd, .wanted = 1 };

    if (fd >= 0)
        chunk_hash(&chunk);
    if (chunk.found[0] != backing->sums->value)
        (void)!block_judge(bitrot, backing, 0); /* it records what it finds */
}

/* A PUT fills its new file without the lock. */
static bool is_being_put(const struct bitrot *bitrot, const struct backing *backing)
{
    struct stat now;

    return backing->st.st_size == 0 &&
           (bitrot->puts > 0 || env_fstat(backing->fd, &now) < 0 || now.st_size > 0);
}

/* A file of one block is done here at once. */
static int pass_begin(struct bitrot *bitrot, struct backing *backing, void *arg)
{
    struct pass *pass = arg;
    const struct sums *sums = backing->sums;

    pass->size = (uint64_t)backing->st.st_size;
    pass->has_foreign = backing->has_foreign;
    if (pass->has_foreign)
        return 0;
    if (sums->kind != SUMS_TABLE && backing->st.st_size <= BITROT_BLOCK_BYTES) {
        if (slot_state(sums->value) >= SLOT_SIGNED) {
            if (pass->flags & PASS_VERIFIES)
                small_verify(bitrot, backing);
            return sums_record_size(backing);
        }
        pass->is_unfinished = !(pass->flags & PASS_SIGNS_ALL) || is_being_put(bitrot, backing);
        return pass->is_unfinished ? 0 : small_sign(backing);
    }
    sums_trim(backing->sums, blocks_up_to(pass->size));
    pass->blocks = MAX(pass->size / BITROT_BLOCK_BYTES + 1, sums->length);
    if (has_unmarked(sums)) /* the rest is known to be bad */
        pass->blocks = MIN((uint64_t)backing->st.st_size, sums->size) / BITROT_BLOCK_BYTES;
    pass->fd = pass->flags & PASS_VERIFIES
                   ? handle_open(&bitrot->home, &backing->gfid, O_RDONLY | O_DIRECT)
                   : -EINVAL;
    if (pass->fd == -EINVAL)
        pass->fd = env_dup(backing->fd);
    return MIN(pass->fd, 0);
}

/* For SCAN_BLOCKS of a hole. 1: some have another checksum, and are left to be read. */
static int hole_scan(struct backing *backing, uint64_t first, bool signs)
{
    const uint64_t of_zeros = slot_of_data("", 0);
    uint64_t slots[SCAN_BLOCKS];
    bool is_synced = false;
    int ret = MIN(sums_get(backing->sums, first, SCAN_BLOCKS, slots), 0);

    for (unsigned at = 0; ret == 0 && at < SCAN_BLOCKS; at += CHUNK_BLOCKS) {
        bool changes = false;
        for (unsigned i = at; i < at + CHUNK_BLOCKS; i++) {
            if (slots[i] > SLOT_SETTLING && slots[i] != of_zeros)
                return 1;
            changes |= slots[i] != of_zeros;
            slots[i] = of_zeros;
        }
        if (!changes || !signs)
            continue;
        ret = (is_synced ? 0 : env_fsync(backing->fd, false))
                  ?: sums_put(backing, first + at, CHUNK_BLOCKS, slots + at);
        is_synced = true;
    }
    return ret;
}

/* The start of the first scan from that one on that has stored slots, or the end. */
static uint64_t scan_find(const struct sums *sums, uint64_t first, uint64_t end)
{
    const uint64_t stored = sums_skip(sums, first);
    const uint64_t length = sums->kind == SUMS_INLINE ? 1 : sums->length;

    return stored < MIN(length, end) ? stored / SCAN_BLOCKS * SCAN_BLOCKS : end;
}

/* Only a checksum shows that a block was a hole, if the disk fills it or cuts it off. A long one
 * needs no reading, because no write runs under the lock. Advances pass->next. */
static int holes_pass(struct bitrot *bitrot, struct backing *backing, void *arg)
{
    struct pass *pass = arg;
    const struct sums *sums = backing->sums;
    const uint64_t first = pass->next, blocks = (uint64_t)backing->st.st_size / BITROT_BLOCK_BYTES;
    const uint64_t end = MIN(sums_find_data(backing->fd, first), blocks) / SCAN_BLOCKS *
                         SCAN_BLOCKS;
    bool signs = !sums->has_wrong_size && !sums->is_read_only;
    int ret = 0;

    (void)bitrot;
    assert(first % SCAN_BLOCKS == 0);
    if (backing->has_foreign || end <= first)
        return 0;
    if (signs && sums_sign_holes(backing, first, end) < 0) {
        signs = false;
        pass->is_unfinished = true;
    }
    for (unsigned i = 0; ret == 0 && i < HOLE_SCANS_MAX && pass->next < end; i++) {
        pass->next = scan_find(sums, pass->next, end);
        ret = pass->next < end ? hole_scan(backing, pass->next, signs) : 1;
        pass->next += ret == 0 ? SCAN_BLOCKS : 0;
    }
    return MIN(ret, 0);
}

static int chunk_mark(struct bitrot *bitrot, struct backing *backing, void *arg)
{
    struct pass *pass = arg;
    const uint64_t end = blocks_up_to((uint64_t)backing->st.st_size);
    uint64_t slots[CHUNK_BLOCKS];
    unsigned count = 0;
    int ret = sums_get(backing->sums, pass->chunk.first, CHUNK_BLOCKS, slots);

    (void)bitrot;
    for (unsigned i = 0; ret >= 0 && i < CHUNK_BLOCKS; i++) {
        if (pass->chunk.first + i >= end || slots[i] > SLOT_SETTLING)
            continue;
        if (slots[i] == SLOT_SETTLING || (pass->flags & PASS_SIGNS_ALL))
            pass->chunk.wanted |= (uint64_t)1 << i;
        else
            pass->is_unfinished = true;
        slots[i] = SLOT_SETTLING;
        count = i + 1;
    }
    return ret < 0 || count == 0 ? MIN(ret, 0) : sums_put(backing, pass->chunk.first, count, slots);
}

/* A read of several blocks fails as a whole, and without the lock also if the file grows. */
static uint64_t block_hash_again(struct pass *pass, const struct backing *backing, uint64_t block)
{
    struct chunk one = { .fd = backing->fd, .first = block, .wanted = 1 };

    chunk_hash(&one);
    pass->is_unreadable |= !one.found[0];
    return one.found[0];
}

static int chunk_commit(struct bitrot *bitrot, struct backing *backing, void *arg)
{
    struct pass *pass = arg;
    const struct chunk *chunk = &pass->chunk;
    uint64_t slots[CHUNK_BLOCKS];
    const int count = sums_get(backing->sums, chunk->first, CHUNK_BLOCKS, slots);

    (void)bitrot;
    if (count <= 0 || backing->sums->kind != SUMS_TABLE)
        return MIN(count, 0);
    for (int i = 0; i < count; i++)
        if (slots[i] == SLOT_SETTLING && (chunk->wanted >> i & 1))
            slots[i] = chunk->found[i]
                           ?: block_hash_again(pass, backing, chunk->first + (uint64_t)i)
                           ?: SLOT_SETTLING;
    return sums_put(backing, chunk->first, (unsigned)count, slots);
}

static int chunk_sign(struct pass *pass, uint64_t first)
{
    uint64_t slots[CHUNK_BLOCKS];
    bool is_open = false;
    int ret = watched_slots(pass->bitrot, pass->inode, first, CHUNK_BLOCKS, slots);

    for (unsigned i = 0; i < CHUNK_BLOCKS && first + i < blocks_up_to(pass->size); i++)
        is_open |= slots[i] <= SLOT_SETTLING;
    if (ret < 0 || !is_open)
        return MIN(ret, 0);
    pass->chunk = (struct chunk){ .fd = pass->fd, .first = first };
    FLOCK(&pass->bitrot->signing);
    ret = watched_run(pass->bitrot, pass->inode, chunk_mark, pass);
    if (ret < 0 || !pass->chunk.wanted)
        return ret;
    hop(pool_data(), chunk_hash, &pass->chunk);
    pass->has_signed = true;
    return env_fsync(pass->fd, true) ?: watched_run(pass->bitrot, pass->inode, chunk_commit, pass);
}

static int pass_end(struct bitrot *bitrot, struct backing *backing, void *arg)
{
    const struct pass *pass = arg;

    (void)bitrot;
    return (pass->has_signed ? sums_sync(backing) : 0) ?: sums_record_size(backing);
}

struct verifying {
    const struct pass *pass;
    uint64_t first;
    int ret;
};

static void verify_run(void *arg)
{
    struct verifying *one = arg;

    one->ret = chunk_verify(one->pass->bitrot, one->pass->inode, one->pass->fd, one->first,
                            CHUNK_BLOCKS);
}

/* A bad block is no failure here: it has been recorded. */
static int chunks_verify(const struct pass *pass, uint64_t first, uint64_t end)
{
    struct verifying all[STEP_CHUNKS];
    struct fgroup group;
    unsigned count = 0;

    fgroup_init(&group, CHUNKS_AT_ONCE);
    for (; first < end; first += CHUNK_BLOCKS, count++) {
        assert(count < STEP_CHUNKS);
        all[count] = (struct verifying){ pass, first, 0 };
        if (first + CHUNK_BLOCKS >= pass->blocks ||
            fgroup_start(&group, "verify", verify_run, &all[count]) < 0)
            verify_run(&all[count]);
    }
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    for (unsigned i = 0; i < count; i++)
        if (all[i].ret < 0 && all[i].ret != -EIO)
            return all[i].ret;
    return 0;
}

/* Does a long hole or a few chunks. */
static int pass_step(struct pass *pass)
{
    const uint64_t first = pass->next;
    int ret = 0;

    if (first % SCAN_BLOCKS == 0 && first + SCAN_BLOCKS <= pass->size / BITROT_BLOCK_BYTES) {
        FLOCK(&pass->bitrot->signing);
        (void)!watched_run(pass->bitrot, pass->inode, holes_pass, pass); /* the chunk reports it */
    }
    if (pass->next > first)
        return 0;
    pass->next = MIN(first + STEP_CHUNKS * CHUNK_BLOCKS, pass->blocks);
    if (pass->flags & PASS_VERIFIES)
        ret = chunks_verify(pass, first, pass->next);
    for (uint64_t at = first; ret >= 0 && !pass->sign_error && at < pass->next; at += CHUNK_BLOCKS)
        pass->sign_error = chunk_sign(pass, at);
    return ret ?: pass->flags & PASS_VERIFIES ? 0 : pass->sign_error;
}

static int chunks_pass(struct pass *pass)
{
    int ret = 0;

    while (ret >= 0 && pass->next < pass->blocks) {
        ret = pass_step(pass);
        if (pass->flags & PASS_IS_THROTTLED ? !sweep_pace(pass->bitrot, pass->flags & PASS_VERIFIES)
                                            : pass->bitrot->is_stopping)
            return -ECANCELED;
    }
    ret = ret ?: pass->sign_error;
    if (ret < 0 || (!pass->has_signed && size_recorded(pass->bitrot, pass->inode)))
        return ret;
    /* The first sync spares writers most of the one under the lock. */
    return env_fsync(pass->fd, true) ?: watched_run(pass->bitrot, pass->inode, pass_end, pass);
}

static void foreign_hop(void *arg)
{
    struct pass *pass = arg;

    pass->ret = foreign_verify(pass->bitrot, &pass->inode->gfid);
}

static int foreign_end(struct bitrot *bitrot, struct backing *backing, void *arg)
{
    return backing->has_foreign ? foreign_remove(bitrot, backing, ((struct pass *)arg)->ret == 0)
                                : 0;
}

int file_pass(struct bitrot *bitrot, const gfid_t *gfid, unsigned flags)
{
    AUTO(inode) inode = inode_get(bitrot->xl->graph->inodes, gfid);
    struct pass pass = { .bitrot = bitrot, .inode = inode, .flags = flags, .fd = -1 };
    int ret = inode ? watched_run(bitrot, inode, pass_begin, &pass) : -ENOMEM;

    if (ret == 0 && pass.has_foreign) {
        hop(pool_data(), foreign_hop, &pass);
        ret = MIN(pass.ret, 0)
                  ?: watched_run(bitrot, inode, foreign_end, &pass)
                  ?: watched_run(bitrot, inode, pass_begin, &pass);
    }
    AUTO_FD fd = pass.fd;
    if ((flags & PASS_IS_THROTTLED) && !sweep_pace(bitrot, flags & PASS_VERIFIES))
        return -ECANCELED;
    if (ret == 0 && fd >= 0)
        ret = chunks_pass(&pass);
    return ret ?: pass.is_unreadable ? -EREMOTEIO : pass.is_unfinished;
}
