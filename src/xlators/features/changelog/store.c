/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/features/changelog/store.h"

#include <inttypes.h>
#include <limits.h>

#include "brick/continuity.h"
#include "brick/evidence.h"
#include "brick/own_files.h"
#include "core/env.h"
#include "core/guards.h"
#include "fop/keys.h"

enum {
    SEGMENT_MAGIC = 0x4d4a5331, /* "MJS1" */
    HEADER_BYTES = 32,
    SEGMENT_BYTES_MAX = 4 << 20,
    SEGMENTS_MIN = 8,
    READ_BYTES = 4 * JOURNAL_BATCH_BYTES_MAX,
    DISK_SHARE = 20,
    BLOCK_BYTES = 4096,
    NAME_SIZE = 32,
};

/* Of a segment's header: the brick at its start. */
enum segment_flags {
    SEGMENT_WAS_EMPTY = 1,
    SEGMENT_WAS_UNUSED = 2,   /* and it had never run */
    SEGMENT_WAS_ACCEPTED = 4, /* as the state of its set, whatever the others have */
};

void journal_store_init(struct journal_store *store, struct xlator *xl, const char *brick,
                        uint64_t generation)
{
    *store = (struct journal_store){ .xl = xl, .brick = brick, .generation = generation };
    store->root = store->dir = store->segment = -1;
    store->intents[0] = -1;
    store->intents[1] = -1;
}

static void fd_close(int fd)
{
    if (fd >= 0)
        env_close(fd);
}

/* --- segments --------------------------------------------------------------------------------- */

static const char *segment_name(uint64_t number, char name[NAME_SIZE])
{
    snprintf(name, NAME_SIZE, "%016" PRIx64, number);
    return name;
}

/* Returns a descriptor, or -ESTALE. */
static int segment_open(const struct journal_store *store, uint64_t number, int flags,
                        struct store_start *ret_start)
{
    char name[NAME_SIZE];
    uint8_t header[HEADER_BYTES];
    struct reader r = reader_of(header, sizeof(header));
    uint32_t magic = 0, brick_flags = 0;
    AUTO_FD fd = env_openat(store->dir, segment_name(number, name), flags | O_CLOEXEC, 0);

    if (fd < 0)
        return fd == -ENOENT ? -ESTALE : fd;
    if (file_read_at(fd, header, sizeof(header), 0) != sizeof(header) ||
        reader_u32(&r, &magic) < 0 || reader_u32(&r, &brick_flags) < 0 ||
        reader_gfid(&r, &ret_start->cursor.id) < 0 || reader_u64(&r, &ret_start->time_ns) < 0 ||
        magic != SEGMENT_MAGIC)
        return -ESTALE;
    ret_start->cursor.segment = number;
    ret_start->cursor.offset = HEADER_BYTES;
    ret_start->was_empty = brick_flags & SEGMENT_WAS_EMPTY;
    ret_start->was_unused = brick_flags & SEGMENT_WAS_UNUSED;
    ret_start->was_accepted = brick_flags & SEGMENT_WAS_ACCEPTED;
    return TAKE_FD(fd);
}

/* Its ID is new, so no cursor of a journal with another past fits it. */
static int segment_add(struct journal_store *store, uint32_t flags)
{
    struct journal_cursor end = { .segment = store->end.segment + 1, .offset = HEADER_BYTES };
    uint8_t header[HEADER_BYTES];
    struct writer w = writer_into(header, sizeof(header));
    char name[NAME_SIZE];

    gfid_generate(&end.id);
    writer_u32(&w, SEGMENT_MAGIC);
    writer_u32(&w, flags);
    writer_gfid(&w, &end.id);
    writer_u64(&w, wallclock_ns());
    AUTO_FD fd = env_openat(store->dir, segment_name(end.segment, name),
                            O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int ret = fd < 0 ? fd : file_write_at(fd, header, sizeof(header), 0);
    if (ret < 0)
        return ret;
    fd_close(store->segment);
    store->segment = TAKE_FD(fd);
    store->end = end;
    store->bytes += BLOCK_BYTES + HEADER_BYTES;
    return 0;
}

static uint64_t segment_cost(const struct journal_store *store, const char *name)
{
    struct stat st;

    return env_fstatat(store->dir, name, &st, 0) < 0 ? 0 : BLOCK_BYTES + (uint64_t)st.st_size;
}

static uint64_t limit_of(const struct journal_store *store)
{
    struct statvfs disk;

    return env_fstatvfs(store->root, &disk) < 0
               ? store->limit_bytes
               : MIN(store->limit_bytes, disk.f_blocks * disk.f_frsize / DISK_SHARE);
}

static int segments_rotate(struct journal_store *store)
{
    const uint64_t limit = limit_of(store);
    char name[NAME_SIZE];
    int ret = 0;

    if (store->end.offset >= MIN(limit / SEGMENTS_MIN, (uint64_t)SEGMENT_BYTES_MAX))
        ret = segment_add(store, 0);
    while (ret == 0 && store->bytes > limit && store->first < store->end.segment) {
        const uint64_t cost = segment_cost(store, segment_name(store->first++, name));
        store->bytes -= MIN(cost, store->bytes);
        ret = env_unlinkat(store->dir, name, 0);
    }
    return ret;
}

static int segment_write(struct journal_store *store, const void *data, size_t bytes)
{
    int ret = file_write_at(store->segment, data, bytes, store->end.offset);

    if (ret == 0) {
        store->end.offset += bytes;
        store->bytes += bytes;
    }
    return ret;
}

static int segment_note(const char *name, void *arg)
{
    struct journal_store *store = arg;
    char again[NAME_SIZE];
    const uint64_t number = strtoull(name, NULL, 16);

    if (strcmp(segment_name(number, again), name) != 0)
        return 0;
    store->first = store->first ? MIN(store->first, number) : number;
    store->end.segment = MAX(store->end.segment, number);
    store->bytes += segment_cost(store, name);
    return 0;
}

static size_t whole_batches(void *data, size_t bytes)
{
    struct reader r = reader_of(data, bytes), records;
    uint64_t time_ns;

    while (journal_batch_decode(&r, &time_ns, &records) == 0)
        ;
    return bytes - reader_left(&r);
}

/* --- opening ---------------------------------------------------------------------------------- */

static const char *dir_name(const struct journal_store *store, char name[NAME_SIZE])
{
    snprintf(name, NAME_SIZE, JOURNAL_DIR_PREFIX "%" PRIu64, store->generation);
    return name;
}

static bool is_intents(const char *name)
{
    return strncmp(name, "intents.", strlen("intents.")) == 0;
}

static int files_open(struct journal_store *store)
{
    char name[NAME_SIZE];

    if (store->root < 0)
        store->root = env_openat(AT_FDCWD, store->brick, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    if (store->root < 0)
        return store->root;
    if (store->dir < 0)
        store->dir = own_dir_open(store->root, dir_name(store, name));
    int ret = MIN(store->dir, 0);
    for (unsigned i = 0; ret == 0 && i < ARRAY_SIZE(store->intents); i++) {
        snprintf(name, sizeof(name), "intents.%u", i);
        if (store->intents[i] < 0)
            store->intents[i] = env_openat(store->dir, name, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
        ret = MIN(store->intents[i], 0);
    }
    return ret;
}

/* Operations wrote them side by side, so one that never started may have left a hole. */
static int intents_recover(struct journal_store *store, int fd)
{
    AUTO_FREE uint8_t *data = NULL;
    size_t bytes = 0;
    int ret = file_read_all(fd, &data, &bytes);

    for (size_t at = 0; ret == 0 && at < bytes;) {
        const size_t whole = whole_batches(data + at, bytes - at);
        if (whole > 0)
            ret = segment_write(store, data + at, whole);
        at += whole ? whole : sizeof(uint32_t);
    }
    return ret;
}

/* A torn batch at the end still has its intents. After a clean stop it can only be damage. */
static int tail_cut(struct journal_store *store, bool is_clean)
{
    struct store_start start;
    AUTO_FREE uint8_t *data = NULL;
    size_t bytes = 0;
    struct stat intents[2];
    AUTO_FD fd = segment_open(store, store->end.segment, O_RDWR, &start);
    int ret = fd < 0 ? fd
                     : file_read_all(fd, &data, &bytes)
                           ?: env_fstat(store->intents[0], &intents[0])
                           ?: env_fstat(store->intents[1], &intents[1]);

    if (ret < 0)
        return ret;
    const size_t whole = HEADER_BYTES + whole_batches(data + HEADER_BYTES, bytes - HEADER_BYTES);
    if (whole == bytes)
        return 0;
    return is_clean || (!intents[0].st_size && !intents[1].st_size) ? -EUCLEAN
                                                                    : env_ftruncate(fd, whole);
}

static int restored_find(const char *name, void *arg)
{
    const struct journal_store *store = arg;
    struct stat st;
    const int ret = env_fstatat(store->dir, name, &st, 0);

    if (ret < 0 || is_intents(name))
        return ret;
    return brick_file_was_restored(&st) ? -ESTALE : 0;
}

/* Only now, after storage/posix has removed the handles that a crash left without a name. */
static bool was_changed_by_hand(struct journal_store *store)
{
    return dir_names_each(store->dir, restored_find, store) != 0 ||
           brick_has_lost_files(store->root) > 0;
}

static int store_resume(struct journal_store *store)
{
    const enum continuity continuity = continuity_check(store->root, store->dir);

    if (continuity == CONTINUITY_BROKEN || was_changed_by_hand(store))
        return -ESTALE;
    return continuity_begin(store->root, store->dir)
               ?: dir_names_each(store->dir, segment_note, store)
               ?: tail_cut(store, continuity == CONTINUITY_STOPPED)
               ?: segment_add(store, 0)
               ?: intents_recover(store, store->intents[0])
               ?: intents_recover(store, store->intents[1]);
}

static int segment_remove(const char *name, void *arg)
{
    const struct journal_store *store = arg;

    return is_intents(name) ? 0 : env_unlinkat(store->dir, name, 0);
}

static int records_drop(struct journal_store *store)
{
    store->may_resume = true;
    int ret = env_unlinkat(store->dir, CONTINUITY_FILE, 0);

    fd_close(TAKE_FD(store->segment));
    store->is_sound = false;
    store->end = (struct journal_cursor){ 0 };
    store->first = 1;
    store->bytes = 0;
    if (ret == 0)
        ret = env_fsync(store->dir, false);
    store->may_resume = ret < 0 && ret != -ENOENT;
    return store->may_resume ? ret : dir_names_each(store->dir, segment_remove, store);
}

static int store_restart(struct journal_store *store, uint32_t flags)
{
    int ret = files_open(store) ?: records_drop(store) ?: segment_add(store, flags);

    if (ret == 0)
        ret = continuity_begin(store->root, store->dir);
    store->may_resume = ret < 0 && store->dir >= 0 &&
                        env_faccessat(store->dir, CONTINUITY_FILE, F_OK, 0) != -ENOENT;
    store->is_sound = ret == 0;
    return ret;
}

void journal_store_break(struct journal_store *store, int error)
{
    if (!store->is_sound && store->may_resume)
        (void)records_drop(store); /* the change fails too while the disk is read-only */
    if (!store->is_sound)
        return;
    log_error(store->xl, error,
              "cannot write the change journal: its readers will have to compare all files");
    store->restarts++;
    int ret = records_drop(store);
    if (ret < 0)
        log_error(store->xl, ret, "cannot remove the incomplete change journal");
}

void journal_store_accept(struct journal_store *store)
{
    const int ret = store_restart(store, SEGMENT_WAS_ACCEPTED);

    store->restarts++;
    log_warn(store->xl, ret, "the brick has been accepted: the change journal starts again");
}

/* True for one start at most, also after a crash. */
static bool unused_take(const struct journal_store *store)
{
    if (store->root < 0 || env_unlinkat(store->root, JOURNAL_UNUSED_FILE, 0) < 0)
        return false;
    AUTO_FD dir = env_openat(store->root, ".glusterfs", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    return dir >= 0 && env_fsync(dir, false) == 0;
}

void journal_store_open(struct journal_store *store, bool is_late, bool is_empty)
{
    char name[NAME_SIZE];
    int ret = files_open(store);
    const uint32_t flags = SEGMENT_WAS_EMPTY | (unused_take(store) ? SEGMENT_WAS_UNUSED : 0);

    if (ret == 0) {
        own_dirs_remove(store->root, JOURNAL_DIR_PREFIX, dir_name(store, name));
        const bool existed = env_faccessat(store->dir, CONTINUITY_FILE, F_OK, 0) == 0;
        store->is_sound = !is_late && store_resume(store) == 0;
        store->restarts += existed && !store->is_sound && !is_late;
    }
    if (store->restarts) {
        guards_count(GUARD_JOURNAL_DISTRUSTED);
        log_warn(store->xl, 0,
                 "the change journal may lack changes (the host crashed, the brick was copied, "
                 "emptied or restored, or GlusterFS served it) and starts again");
    }
    if (!store->is_sound)
        ret = store_restart(store, is_empty && !is_late ? flags : 0);
    if (ret == 0)
        ret = env_ftruncate(store->intents[0], 0) ?: env_ftruncate(store->intents[1], 0);
    if (ret < 0 && store->is_sound)
        journal_store_break(store, ret);
    else if (ret < 0)
        log_error(store->xl, ret, "cannot start the change journal: trying again later");
}

void journal_store_close(struct journal_store *store, bool is_final)
{
    int ret = 0;

    if (is_final && store->root >= 0)
        own_dirs_remove(store->root, JOURNAL_DIR_PREFIX, "");
    else if (store->is_sound)
        ret = continuity_end(store->root, store->dir);
    if (ret < 0)
        log_warn(store->xl, ret, "cannot close the change journal: a reboot will restart it");
    const int fds[] = { store->root, store->dir, store->segment, store->intents[0],
                        store->intents[1] };
    for (size_t i = 0; i < ARRAY_SIZE(fds); i++)
        fd_close(fds[i]);
    journal_store_init(store, store->xl, store->brick, store->generation);
}

/* --- writing and reading ---------------------------------------------------------------------- */

void journal_store_append(struct journal_store *store, const struct writer *batches, unsigned slot)
{
    int ret = writer_ok(batches) ? 0 : -ENOMEM;

    if (ret == 0 && store->is_sound && batches->used > 0)
        ret = segment_write(store, batches->data, batches->used) ?: segments_rotate(store);
    if (ret < 0)
        journal_store_break(store, ret);
    ret = store->intents[slot] < 0 ? 0 : env_ftruncate(store->intents[slot], 0);
    if (ret < 0)
        journal_store_break(store, ret);
    if (!store->is_sound && store_restart(store, 0) == 0)
        log_info(store->xl, 0, "the change journal has started again");
}

int journal_store_first(struct journal_store *store, struct store_start *ret_start)
{
    AUTO_FD fd = store->is_sound ? segment_open(store, store->first, O_RDONLY, ret_start) : -EIO;

    if (fd == -ESTALE)
        journal_store_break(store, -EUCLEAN);
    return MIN(fd, 0);
}

int journal_store_read(struct journal_store *store, struct journal_cursor *cursor,
                       const struct journal_cursor *end, struct writer *out)
{
    struct store_start start;
    struct stat st;
    AUTO_FD fd = store->is_sound ? segment_open(store, cursor->segment, O_RDONLY, &start) : -ESTALE;
    int ret = fd < 0 ? fd : env_fstat(fd, &st);

    if (ret < 0)
        return ret;
    const bool is_last = cursor->segment == end->segment;
    const uint64_t size = is_last ? end->offset : (uint64_t)st.st_size;
    if (!gfid_equal(&start.cursor.id, &cursor->id) || cursor->segment > end->segment ||
        (is_last && !gfid_equal(&cursor->id, &end->id)) || cursor->offset < HEADER_BYTES ||
        cursor->offset > size || size > (uint64_t)st.st_size)
        return -ESTALE;
    if (cursor->offset == size) {
        AUTO_FD next = is_last ? -1 : segment_open(store, cursor->segment + 1, O_RDONLY, &start);
        if (next >= 0)
            *cursor = start.cursor;
        return is_last ? 0 : MIN(next, 0);
    }
    const size_t wanted = MIN(size - cursor->offset, (uint64_t)READ_BYTES);
    uint8_t *data = writer_room(out, wanted);
    if (!data)
        return -ENOMEM;
    const ssize_t bytes = file_read_at(fd, data, wanted, cursor->offset);
    const size_t whole = bytes < 0 ? 0 : whole_batches(data, (size_t)bytes);
    out->used -= wanted - whole;
    cursor->offset += whole;
    return whole ? 0 : -ESTALE;
}
