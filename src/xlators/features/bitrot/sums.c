/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A file's anchor and table on the brick's disk.
 *
 * Checksums and data reach the disk in any order. So the anchor is opened, durably, before the
 * first change, and closer.c closes it when both are synced. A file that another run has left open
 * is doubted. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>

#include "core/env_fs.h"
#include "core/env_fs_sums.h"
#include "core/guards.h"
#include "fop/holes.h"
#include "xlators/features/bitrot/bitrot.h"

#define FOREIGN_XATTR "trusted.bit-rot.version"

/* --- the anchor ------------------------------------------------------------------------------- */

static void table_close(struct sums_home *home, int *fd)
{
    if (*fd < 0)
        return;
    env_close(TAKE_FD(*fd));
    home->open--;
}

/* The holders of leases must find nothing in it any more. What stays goes with the file. */
static void table_drop(struct file *file, const char *suffix, int *fd)
{
    struct sums_home *home = &file->bitrot->home;
    char path[SUMS_PATH_SIZE];

    assert(file->state->late.count == 0);
    if (*fd >= 0)
        late_pages_forget(&file->bitrot->late, &file->state->late);
    if (*fd >= 0 &&
        env_unlinkat(home->dir, sums_table_path(&file->inode->gfid, suffix, path), 0) == 0)
        (void)env_ftruncate(*fd, 0);
    table_close(home, fd);
}

void tables_close(struct bitrot *bitrot, struct watched *state)
{
    assert(state->late.count == 0);
    if (state->table >= 0)
        late_pages_forget(&bitrot->late, &state->late);
    table_close(&bitrot->home, &state->table);
    table_close(&bitrot->home, &state->old.fd);
}

int anchor_store(struct file *file, struct sums_anchor anchor)
{
    const struct sums_home *home = &file->bitrot->home;
    struct watched *state = file->state;

    assert(file_is_all_mine(file));
    assert(anchor.run == SUMS_RUN_CLOSED || !anchor.has_size);
    anchor.generation = home->generation;
    anchor.inode = file->st.st_ino ^ home->salt;
    if (state->is_doubted)
        anchor.run = SUMS_RUN_DOUBTED;
    const int ret = sums_anchor_write(file->fd, &anchor);
    if (ret < 0)
        return ret;
    if (!state->has_anchor) /* a crash that loses it leaves the file without checksums */
        state->durable_opening = state->openings;
    state->anchor = anchor;
    state->has_anchor = true;
    return 0;
}

static void anchor_forget(struct file *file)
{
    tables_close(file->bitrot, file->state);
    file->state->anchor = (struct sums_anchor){ 0 };
    file->state->has_anchor = false;
    file->state->is_doubted = false;
}

int anchor_drop(struct file *file)
{
    const int ret = env_fremovexattr(file->fd, SUMS_XATTR);

    if (ret < 0 && ret != -ENODATA)
        return ret;
    const int synced = env_fsync(file->fd, false);
    table_drop(file, SUMS_TABLE_SUFFIX, &file->state->table);
    anchor_forget(file);
    return synced;
}

int journal_commit(struct sums_home *home)
{
    const uint64_t number = ++home->commits_begun;
    const int ret = env_commit_metadata(home->dir < 0 ? home->root : home->dir);

    if (ret == 0) /* if that lowers it, some file is committed twice */
        home->committed = number;
    return ret;
}

void opening_note(struct file *file)
{
    file->state->opened_after = file->bitrot->home.commits_begun;
    file->state->openings++;
}

/* An empty file's data shows only with its size, which the journal has after the anchor. */
int anchor_open(struct file *file, bool is_durable)
{
    struct sums_home *home = &file->bitrot->home;
    struct watched *state = file->state;
    struct sums_anchor opened = state->anchor;
    int ret = 0;

    if (!state->has_anchor)
        return 0;
    state->changes++;
    if (opened.run != home->run && opened.run != SUMS_RUN_DOUBTED) {
        assert(state->wrong_size == SIZE_IS_RIGHT);
        opened.run = home->run;
        opened.has_size = false;
        ret = anchor_store(file, opened);
        if (ret < 0)
            return ret;
        opening_note(file);
        closer_note(file->bitrot, &file->inode->gfid, false);
    }
    if (!is_durable || file_is_open(state))
        return 0;
    file->has_synced = !home->commits_in_order ||
                       (home->committed <= state->opened_after &&
                        (file->st.st_size > 0 || !state->anchor.is_inline));
    if (file->has_synced)
        ret = home->commits_in_order ? journal_commit(home) : env_fsync(file->fd, false);
    if (ret == 0)
        state->durable_opening = state->openings;
    return ret;
}

void state_doubt(struct bitrot *bitrot, struct watched *state, const gfid_t *gfid)
{
    state->doubts++;
    state->is_doubted = state->anchor.run != SUMS_RUN_CLOSED;
    bounds_drop(bitrot, gfid);
}

/* The anchor stays open if this cannot be stored, so only the inode's eviction would lose it. */
void file_doubt(struct file *file)
{
    struct watched *state = file->state;
    struct sums_anchor doubted = state->anchor;

    if (doubted.run == SUMS_RUN_CLOSED)
        return;
    state_doubt(file->bitrot, state, &file->inode->gfid);
    doubted.run = SUMS_RUN_DOUBTED;
    (void)sums_anchor_write(file->fd, &doubted);
    closer_note(file->bitrot, &file->inode->gfid, false);
}

static int doubt_raise(struct file *file, void *)
{
    file_doubt(file);
    return 0;
}

void inode_doubt(struct bitrot *bitrot, struct inode *inode)
{
    (void)inode_work(bitrot, inode, doubt_raise, NULL); /* it may be gone */
}

/* --- loading ---------------------------------------------------------------------------------- */

static int table_adopt(struct file *file, int fd)
{
    struct sums_home *home = &file->bitrot->home;

    home->open++;
    file->bitrot->has_tables = true;
    return home->is_xfs && !file->state->is_read_only ? env_xfs_stop_times(home->dir, fd) : fd;
}

static int table_open(struct file *file, const char *suffix, int *ret_fd)
{
    const struct sums_home *home = &file->bitrot->home;
    char path[SUMS_PATH_SIZE];

    if (home->dir < 0)
        return -ENOENT;
    sums_table_path(&file->inode->gfid, suffix, path);
    int fd = env_openat(home->dir, path, O_RDWR | O_NOATIME | O_CLOEXEC, 0);
    file->state->is_read_only |= fd == -EROFS;
    if (fd == -EROFS)
        fd = env_openat(home->dir, path, O_RDONLY | O_CLOEXEC, 0);
    if (fd < 0)
        return fd;
    *ret_fd = table_adopt(file, fd);
    return 0;
}

/* -ENOENT: the table is missing. */
static int tables_open(struct file *file, struct sums_anchor *anchor)
{
    struct watched *state = file->state;
    int ret = 0;

    if (anchor->old.kind == OLD_TABLE)
        ret = table_open(file, "", &state->old.fd)
                  ?: old_table_load(&anchor->old, file->bitrot->home.run, &state->old);
    if (ret == -ENOENT || ret == -ENODATA) {
        table_close(&file->bitrot->home, &state->old.fd);
        anchor->old = (struct old_sums){ 0 };
        ret = 0;
    }
    return ret ?: sums_has_table(anchor) ? table_open(file, SUMS_TABLE_SUFFIX, &state->table) : 0;
}

/* -ENODATA: the file has no checksums that count. */
static int anchor_load(struct file *file, struct sums_anchor *ret_anchor)
{
    const struct sums_home *home = &file->bitrot->home;
    int ret = sums_anchor_read(file->fd, ret_anchor);

    if (ret < 0)
        return ret;
    if (ret_anchor->generation != home->generation ||
        ret_anchor->inode != (file->st.st_ino ^ home->salt)) {
        HOLD(&file->bitrot->mutex);
        file->bitrot->progress.is_alone |= ret_anchor->generation == home->generation;
        return -ENODATA;
    }
    const bool was_served = file->state->has_foreign && believes_foreign(home);
    ret = was_served ? -ENOENT : tables_open(file, ret_anchor);
    if (ret != -ENOENT)
        return ret;
    ret = anchor_drop(file);
    return ret == -EROFS ? -ENODATA : ret ?: -ENODATA;
}

static void size_judge(struct file *file)
{
    struct watched *state = file->state;
    const uint64_t found = (uint64_t)file->st.st_size;
    const enum wrong_size was = state->wrong_size;
    char gfid[UUID_TEXT_SIZE];

    state->wrong_size = found < state->size   ? SIZE_IS_CUT
                        : found > state->size ? SIZE_IS_GROWN
                                              : SIZE_IS_RIGHT;
    if (state->wrong_size == SIZE_IS_RIGHT || (was != SIZE_IS_RIGHT && state->is_listed))
        return;
    damage_note(file->bitrot, &file->inode->gfid);
    state->is_listed = true;
    guards_count(GUARD_CHECKSUM_MISMATCH);
    count_add(&file->bitrot->detected, 1);
    log_error(file->bitrot->xl, 0, "gfid %s has %" PRIu64 " bytes instead of %" PRIu64,
              gfid_format(&file->inode->gfid, gfid), found, (uint64_t)state->size);
}

/* While a file is open, only this process knows its size. */
int state_load(struct file *file)
{
    struct sums_home *home = &file->bitrot->home;
    struct watched *state = file->state;
    struct sums_anchor anchor;

    assert(file_is_all_mine(file));
    tables_close(file->bitrot, state);
    state->is_loaded = state->is_read_only = false;
    state->has_foreign = env_fgetxattr(file->fd, FOREIGN_XATTR, NULL, 0) > 0;
    const int ret = anchor_load(file, &anchor);
    if (ret < 0 && ret != -ENODATA)
        return ret;
    if (ret < 0) {
        anchor_forget(file);
        anchor = state->anchor;
    }
    const bool is_open = anchor.run != SUMS_RUN_CLOSED;
    const bool was_open = is_open && state->anchor.run != SUMS_RUN_CLOSED &&
                          state->anchor.inode == anchor.inode;
    if (atomic_exchange(&state->lacks_size, false) || !was_open) {
        state->size = anchor.has_size && !is_open ? anchor.size : (uint64_t)file->st.st_size;
        opening_note(file);
    }
    if (is_open && !was_open)
        state->unsynced_ns = 1; /* nothing is known */
    state->is_doubted = is_open && (anchor.run != home->run || (was_open && state->is_doubted));
    if (state->is_doubted && !was_open && anchor.run != SUMS_RUN_DOUBTED &&
        anchor.covered == SUMS_COVER_ALL)
        bounds_find(file, anchor.run);
    anchor.has_size &= !is_open;
    state->has_old_sums |= ret == 0 && !was_open;
    state->anchor = anchor;
    state->has_anchor = ret == 0;
    state->is_listed = may_have_bad(file->bitrot) &&
                       damage_is_noted(file->bitrot, &file->inode->gfid);
    size_judge(file);
    const int adopted = state->has_foreign ? foreign_adopt(file) : 0;
    state->is_loaded = adopted == 0;
    return adopted;
}

/* --- checksums -------------------------------------------------------------------------------- */

int table_create(struct file *file)
{
    struct sums_home *home = &file->bitrot->home;
    const int flags = O_RDWR | O_CREAT | O_TRUNC | O_NOATIME | O_CLOEXEC;
    char path[SUMS_PATH_SIZE], dir[3];

    assert(!sums_has_table(&file->state->anchor));
    if (home->dir < 0)
        return home->dir;
    table_close(home, &file->state->table);
    sums_table_path(&file->inode->gfid, SUMS_TABLE_SUFFIX, path);
    int fd = env_openat(home->dir, path, flags, 0600);
    if (fd == -ENOENT) {
        snprintf(dir, sizeof(dir), "%02x", file->inode->gfid.bytes[0]);
        const int made = env_mkdirat(home->dir, dir, 0700);
        fd = made < 0 && made != -EEXIST ? made : env_openat(home->dir, path, flags, 0600);
    }
    if (fd < 0)
        return fd == -ENOENT ? -EIO : fd; /* it is not the file that is gone */
    file->state->table = table_adopt(file, fd);
    return 0;
}

void tables_drop_unused(struct file *file)
{
    struct watched *state = file->state;

    if (!sums_has_table(&state->anchor))
        table_drop(file, SUMS_TABLE_SUFFIX, &state->table);
    if (state->anchor.old.kind != OLD_TABLE)
        table_drop(file, "", &state->old.fd);
}

static int table_write(const struct file *file, uint64_t first, size_t count, const uint32_t *sums)
{
    uint32_t stored[TABLE_PAGE_SUMS];

    for (size_t done = 0, part; done < count; done += part) {
        part = MIN(count - done, TABLE_PAGE_SUMS - (first + done) % TABLE_PAGE_SUMS);
        const struct iovec iov = { stored, part * sizeof(*stored) };
        for (size_t i = 0; i < part; i++)
            stored[i] = htobe32(sums[done + i]);
        const ssize_t bytes = env_writev_file(file->state->table, &iov, 1,
                                              (first + done) * sizeof(*stored),
                                              file->bitrot->home.is_xfs ? 0 : ENV_NO_RING);
        if (bytes != (ssize_t)iov.iov_len)
            return bytes < 0 ? (int)bytes : -ENOSPC;
    }
    return 0;
}

/* Without the sync, a power cut could take the checksums of old data from every brick. */
static int table_promote(struct file *file)
{
    struct sums_anchor anchor = file->state->anchor;

    anchor.is_inline = false;
    const size_t count = is_zeros(anchor.sums, sizeof(anchor.sums)) ? 0 : SPAN_BLOCKS;
    const bool syncs = count > 0 && file->state->has_old_sums;
    const int ret = table_create(file)
                        ?: table_write(file, 0, count, anchor.sums)
                        ?: (syncs ? env_fsync(file->state->table, false) : 0)
                        ?: anchor_store(file, anchor);
    file->has_synced |= syncs;
    if (ret < 0)
        tables_drop_unused(file);
    return ret;
}

int sums_put(struct file *file, uint64_t first, size_t count, const uint32_t *sums)
{
    const struct watched *state = file->state;

    assert(count == 0 || state->anchor.run != SUMS_RUN_CLOSED);
    if (count == 0)
        return 0;
    file->state->changes++;
    unsynced_note(file->state);
    if (!state->anchor.is_inline)
        return table_write(file, first, count, sums);
    /* A file that fills its span is likely to grow. XFS would give so large an anchor a block. */
    if (first + count < SPAN_BLOCKS || (first + count == SPAN_BLOCKS && !file->is_growing)) {
        struct sums_anchor anchor = state->anchor;
        memcpy(anchor.sums + first, sums, count * sizeof(*sums));
        const int ret = anchor_store(file, anchor);
        if (ret != -ENOSPC && ret != -E2BIG) /* other xattrs may have taken the room */
            return ret;
    }
    return table_promote(file) ?: table_write(file, first, count, sums);
}

/* A file system that cannot reserve has not done so for the data either. */
int sums_reserve(struct file *file, uint64_t first, uint64_t end)
{
    const struct watched *state = file->state;

    if (first >= end || (state->anchor.is_inline ? end < SPAN_BLOCKS : state->table < 0))
        return 0;
    const int ret = (state->anchor.is_inline ? table_promote(file) : 0)
                        ?: env_fallocate(state->table, FALLOC_FL_KEEP_SIZE,
                                         first * sizeof(uint32_t),
                                         (end - first) * sizeof(uint32_t));
    return ret == -EOPNOTSUPP ? 0 : ret;
}

/* What cannot be read counts as data. */
static uint64_t covered_find(const struct watched *state, uint64_t first, uint64_t end)
{
    const uint64_t stored_end = state->anchor.is_inline ? MIN(end, SPAN_BLOCKS) : end;
    uint32_t sums[TABLE_PAGE_SUMS];

    for (size_t count; first < stored_end; first += count) {
        if (!state->anchor.is_inline)
            first = MIN(sums_find_data(state->table, sizeof(*sums), first), end);
        count = MIN(stored_end - first, TABLE_PAGE_SUMS);
        if (sums_read(&state->anchor, state->table, first, count, sums) < 0)
            return first;
        for (size_t i = 0; i < count; i++)
            if (sums[i] != 0)
                return first + i;
    }
    return end;
}

uint64_t sums_find(const struct watched *state, uint64_t first, uint64_t end)
{
    const uint64_t covered = MIN(MAX(state->anchor.covered, first), end);
    const uint64_t found = covered_find(state, first, covered);

    if (found < covered || covered == end)
        return found;
    const uint64_t span = old_span_find(&state->anchor.old, &state->old, covered / SPAN_BLOCKS,
                                        (end + SPAN_BLOCKS - 1) / SPAN_BLOCKS);
    return MIN(MAX(span * SPAN_BLOCKS, covered), end);
}

/* It takes no space that the table did not have. */
int sums_zero(struct file *file, uint64_t first, uint64_t end)
{
    static const uint32_t zeros[TABLE_PAGE_SUMS];
    const struct watched *state = file->state;
    const bool has_table = sums_has_table(&state->anchor);
    struct stat st;
    int ret = has_table ? env_fstat(state->table, &st) : 0;

    if (ret < 0)
        return ret;
    unsynced_note(file->state);
    if (has_table && end > first + TABLE_PAGE_SUMS)
        late_pages_forget(&file->bitrot->late, &file->state->late);
    const uint64_t stored = has_table                 ? ((uint64_t)st.st_size + 3) / sizeof(*zeros)
                            : state->anchor.is_inline ? SPAN_BLOCKS
                                                      : 0;
    if (has_table && end == UINT64_MAX)
        return first < stored ? env_ftruncate(state->table, first * sizeof(*zeros)) : 0;
    end = MIN(MIN(end, stored), state->anchor.covered);
    if (has_table && end > first + TABLE_PAGE_SUMS &&
        env_fallocate(state->table, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                      first * sizeof(*zeros), (end - first) * sizeof(*zeros)) == 0)
        return 0;
    for (size_t count; ret == 0 && first < end && (first = covered_find(state, first, end)) < end;
         first += count) {
        count = MIN(end - first, TABLE_PAGE_SUMS - first % TABLE_PAGE_SUMS);
        ret = sums_put(file, first, count, zeros);
    }
    return ret;
}
