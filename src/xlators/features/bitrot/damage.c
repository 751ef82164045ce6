/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The list of damaged files. Each has a sparse file there, with a mark for each block. */
#include <errno.h>
#include <fcntl.h>

#include "fop/holes.h"
#include "xlators/features/bitrot/bitrot.h"

enum {
    JUDGED_SPANS_MAX = 1024, /* of a file, to tell doubt from damage */
    LISTED_FILES_MAX = 256,
    UNFILED_MAX = 4096,
};

/* A span beyond any file, for one that is listed without a block. */
#define NO_SPAN UINT64_MAX

/* --- marks ------------------------------------------------------------------------------------ */

static int marks_open(const struct bitrot *bitrot, const gfid_t *gfid, int flags)
{
    char name[UUID_TEXT_SIZE];

    if (bitrot->bad_dir < 0)
        return flags & O_CREAT ? -ENOSPC : -ENOENT;
    return env_openat(bitrot->bad_dir, gfid_format(gfid, name), flags | O_CLOEXEC, 0600);
}

/* NULL marks have been stored. Others do not outlive the process, so another scrub is needed. */
static void unfiled_put(struct bitrot *bitrot, const gfid_t *gfid, uint64_t span,
                        const uint8_t *marks)
{
    const struct bitrot_span key = { *gfid, span };
    HOLD(&bitrot->mutex);
    void *kept = marks && bitrot->unfiled.count < UNFILED_MAX
                     ? map_put(&bitrot->unfiled, &key, sizeof(key))
                     : map_get(&bitrot->unfiled, &key, sizeof(key));

    if (kept && marks)
        memcpy(kept, marks, SPAN_BLOCKS);
    else if (kept)
        map_remove(&bitrot->unfiled, kept);
    if (marks)
        progress_doubt_locked(&bitrot->progress);
    bitrot->bad_notes++;
}

/* Durably, because a scrub that has found it counts after a power cut. */
void damage_note(struct bitrot *bitrot, const gfid_t *gfid)
{
    static const uint8_t none[SPAN_BLOCKS];
    AUTO_FD fd = marks_open(bitrot, gfid, O_WRONLY | O_CREAT | O_EXCL);
    const int ret = fd == -EEXIST ? 0 : fd < 0 ? fd : env_fsync(bitrot->bad_dir, false);

    unfiled_put(bitrot, gfid, NO_SPAN, ret < 0 ? none : NULL);
}

bool damage_is_noted(struct bitrot *bitrot, const gfid_t *gfid)
{
    const struct bitrot_span key = { *gfid, NO_SPAN };
    AUTO_FD fd = marks_open(bitrot, gfid, O_RDONLY);
    HOLD(&bitrot->mutex);

    return fd != -ENOENT || map_get(&bitrot->unfiled, &key, sizeof(key));
}

int marks_get(struct file *file, uint64_t span, uint8_t ret_marks[SPAN_BLOCKS])
{
    const struct bitrot_span key = { file->inode->gfid, span };
    AUTO_FD fd = file->state->is_listed ? marks_open(file->bitrot, &key.gfid, O_RDONLY) : -ENOENT;

    memset(ret_marks, MARK_NONE, SPAN_BLOCKS);
    const ssize_t bytes = fd < 0 ? fd
                                 : file_read_at(fd, ret_marks, SPAN_BLOCKS, span * SPAN_BLOCKS);
    HOLD(&file->bitrot->mutex);
    const uint8_t *kept = map_get(&file->bitrot->unfiled, &key, sizeof(key));
    if (kept)
        memcpy(ret_marks, kept, SPAN_BLOCKS);
    return kept || bytes == -ENOENT ? 0 : (int)MIN(bytes, 0);
}

int marks_put(struct file *file, uint64_t span, const uint8_t marks[SPAN_BLOCKS], bool is_durable)
{
    const gfid_t *gfid = &file->inode->gfid;

    damage_note(file->bitrot, gfid);
    file->state->is_listed = true;
    AUTO_FD fd = marks_open(file->bitrot, gfid, O_WRONLY);
    int ret = fd < 0 ? fd : file_write_at(fd, marks, SPAN_BLOCKS, span * SPAN_BLOCKS);
    if (ret == 0 && is_durable)
        ret = env_fsync(fd, true);
    unfiled_put(file->bitrot, gfid, span, ret < 0 ? marks : NULL);
    if (ret < 0 && memchr(marks, MARK_DOUBTFUL, SPAN_BLOCKS))
        file_doubt(file);
    return ret;
}

static uint64_t unfiled_find(struct file *file, uint64_t first)
{
    struct bitrot *bitrot = file->bitrot;
    uint64_t found = NO_SPAN;
    const uint8_t *marks;
    HOLD(&bitrot->mutex);

    map_each(&bitrot->unfiled, marks) {
        struct bitrot_span key;
        memcpy(&key, map_key(&bitrot->unfiled, marks), sizeof(key));
        if (gfid_equal(&key.gfid, &file->inode->gfid) && key.number >= first &&
            !is_zeros(marks, SPAN_BLOCKS))
            found = MIN(found, key.number);
    }
    return found;
}

/* -ENOSPC: some are only in memory. */
int marks_sync(struct file *file)
{
    AUTO_FD fd = marks_open(file->bitrot, &file->inode->gfid, O_RDONLY);

    if (unfiled_find(file, 0) != NO_SPAN)
        return -ENOSPC;
    return fd == -ENOENT ? 0 : fd < 0 ? fd : env_fsync(fd, true);
}

uint64_t marks_find(struct file *file, uint64_t span)
{
    AUTO_FD fd = marks_open(file->bitrot, &file->inode->gfid, O_RDONLY);
    const uint64_t unfiled = unfiled_find(file, span);
    uint8_t marks[SUM_BLOCK_BYTES];

    while (fd >= 0 && (span = sums_find_data(fd, SPAN_BLOCKS, span)) < unfiled) {
        const ssize_t bytes = file_read_at(fd, marks, sizeof(marks), span * SPAN_BLOCKS);
        if (bytes < SPAN_BLOCKS)
            break;
        for (ssize_t at = 0; at + SPAN_BLOCKS <= bytes; at += SPAN_BLOCKS, span++)
            if (!is_zeros(marks + at, SPAN_BLOCKS))
                return MIN(span, unfiled);
    }
    return unfiled;
}

/* --- listing ---------------------------------------------------------------------------------- */

struct listing {
    struct bitrot *bitrot;
    gfid_t gfid, files[LISTED_FILES_MAX];
    unsigned count, spans_each;
    unsigned doubtful; /* of the examined files, those whose marks a crash explains */
    struct writer *out;
    int ret;
};

/* A random choice of them, so that files beyond repair do not hide the others. */
static void gfid_note(struct listing *listing, const gfid_t *gfid)
{
    uint32_t place = listing->count;

    if (place >= LISTED_FILES_MAX) {
        env_random(&place, sizeof(place));
        place %= listing->count + 1;
    }
    if (place < LISTED_FILES_MAX)
        listing->files[place] = *gfid;
    listing->count++;
}

static int file_note(const char *name, void *listing)
{
    gfid_t gfid;

    if (gfid_parse(name, &gfid) == 0)
        gfid_note(listing, &gfid);
    return 0;
}

static void files_hop(void *arg)
{
    struct listing *listing = arg;
    struct bitrot *bitrot = listing->bitrot;
    const uint8_t *marks;

    listing->ret = bitrot->bad_dir < 0 ? 0 : dir_names_each(bitrot->bad_dir, file_note, listing);
    HOLD(&bitrot->mutex);
    map_each(&bitrot->unfiled, marks) {
        struct bitrot_span key;
        memcpy(&key, map_key(&bitrot->unfiled, marks), sizeof(key));
        if (key.number == NO_SPAN)
            gfid_note(listing, &key.gfid);
    }
}

static void index_remove(void *arg)
{
    const struct listing *listing = arg;
    struct bitrot *bitrot = listing->bitrot;
    char name[UUID_TEXT_SIZE];

    /* The next listing tries again. */
    (void)env_unlinkat(bitrot->bad_dir, gfid_format(&listing->gfid, name), 0);
    HOLD(&bitrot->mutex);
    for (void *marks = map_next(&bitrot->unfiled, NULL), *next; marks; marks = next) {
        next = map_next(&bitrot->unfiled, marks);
        if (memcmp(map_key(&bitrot->unfiled, marks), &listing->gfid, sizeof(gfid_t)) == 0)
            map_remove(&bitrot->unfiled, marks);
    }
}

static void span_list(struct listing *listing, uint64_t span)
{
    writer_gfid(listing->out, &listing->gfid);
    writer_u64(listing->out, span);
}

static bool is_only_doubtful(struct file *file)
{
    uint8_t marks[SPAN_BLOCKS];
    unsigned spans = 0;

    for (uint64_t span = 0; spans < JUDGED_SPANS_MAX && (span = marks_find(file, span)) != NO_SPAN;
         span++, spans++) {
        if (marks_get(file, span, marks) < 0)
            return false;
        for (size_t i = 0; i < SPAN_BLOCKS; i++)
            if (marks[i] != MARK_NONE && marks[i] != MARK_DOUBTFUL)
                return false;
    }
    return spans > 0 && file->state->wrong_size == SIZE_IS_RIGHT;
}

/* Only the first damaged span is confirmed. The repair of the others confirms them. */
static int spans_list(struct file *file, void *arg)
{
    struct listing *listing = arg;
    struct watched *state = file->state;
    AUTO_FREE struct examined *examined = examined_new();
    unsigned found = 0;

    if (!examined || file->st.st_nlink < 2) /* only a handle: it is deleted, but still open */
        return examined ? 0 : -ENOMEM;
    for (uint64_t span = 0;
         found < listing->spans_each && (span = marks_find(file, span)) != NO_SPAN; span++) {
        const int ret = found > 0 ? 0 : span_examine(file, span, examined);
        if (ret < 0)
            return ret;
        if (found > 0 || examined->failed) {
            span_list(listing, span);
            found++;
        }
    }
    listing->doubtful += found > 0 && !examined->unreadable && is_only_doubtful(file);
    if (found > 0)
        return 1;
    /* An earlier release has listed it, and the conversion will find the blocks. */
    if (state->wrong_size != SIZE_IS_RIGHT || state->anchor.old.kind != OLD_NONE) {
        span_list(listing, 0);
        return 1;
    }
    const int ret = span_examine(file, 0, examined); /* its table may be unreadable */
    if (ret < 0 || examined->failed)
        return ret ?: (span_list(listing, 0), 1);
    index_remove(listing);
    state->is_listed = damage_is_noted(file->bitrot, &listing->gfid);
    return 0;
}

int damage_list(struct bitrot *bitrot, unsigned spans_each, struct writer *out,
                unsigned *ret_doubtful)
{
    AUTO_FREE struct listing *listing = calloc(1, sizeof(*listing));
    const uint64_t notes = bitrot->bad_notes;

    *ret_doubtful = 0;
    if (!listing || !may_have_bad(bitrot))
        return listing ? 0 : -ENOMEM;
    *listing = (struct listing){ .bitrot = bitrot, .spans_each = spans_each, .out = out };
    hop(pool_default(), files_hop, listing);
    unsigned damaged = listing->count;
    if (listing->ret == 0 && damaged == 0)
        bitrot->bad_notes_cleared = notes;
    for (unsigned i = 0; i < MIN(listing->count, (unsigned)LISTED_FILES_MAX); i++) {
        listing->gfid = listing->files[i];
        AUTO(inode) inode = inode_get(bitrot->xl->graph->inodes, &listing->gfid);
        const int ret = inode_work(bitrot, inode, spans_list, listing);
        if (ret == -EIO) /* its checksums are unreadable */
            span_list(listing, 0);
        if (ret == -ENOENT)
            hop(pool_default(), index_remove, listing);
        damaged -= ret == 0 || ret == -ENOENT;
    }
    /* The examined files are a random choice, so they speak for the others. */
    const unsigned unexamined = listing->count - MIN(listing->count, (unsigned)LISTED_FILES_MAX);
    *ret_doubtful = listing->doubtful > 0 && listing->doubtful + unexamined == damaged
                        ? damaged
                        : listing->doubtful;
    return listing->ret ?: (int)damaged;
}
