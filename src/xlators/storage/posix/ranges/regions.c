/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/ranges/regions.h"

#include <errno.h>
#include <stdlib.h>

#include "brick/evidence.h"
#include "core/env_fs.h"
#include "xlators/storage/posix/census/census.h"
#include "xlators/storage/posix/handle.h"
#include "xlators/storage/posix/ranges/region_map.h"
#include "xlators/storage/posix/ranges/table.h"
#include "xlators/storage/posix/unlinked.h"
#include "xlators/storage/posix/writeback.h"

enum {
    IDLE_S = 600, /* until then a region stays in the map, so that its next write need not wait */
    TRIM_INTERVAL_S = 10,
    SUMS_SYNC_S = 120,
    STREAMED_KIB = 8192, /* a hard disk takes longer to write so much than to commit a map */
};

/* Under node.mutex. `map` and `is_live` change only under the inode's stripe too. */
struct regions {
    struct fmutex storing; /* so that the writes that wait share the next sync */
    bool was_closed;       /* since the map began, so a restore or a copy may have ended */
    bool is_live;          /* otherwise only the regions' last use counts */
    struct region_map map;
    struct region_set wanted; /* by writes that wait */
    struct region_set ready;  /* in the map before any change there can reach the disk */
    uint64_t began_ns;        /* of the map, or 0 if it was loaded */
    uint64_t sums_synced_ns;  /* when their last sync began, after that; or 0 */
    uint16_t used_s[REGIONS_MAX], trimmed_s;
    uint16_t changed_kib[REGIONS_MAX]; /* since the region was last idle; at most STREAMED_KIB */
};

/* It wraps, which at worst keeps a region for another IDLE_S. 0 begins as long ago. */
static uint16_t clock_s(void)
{
    return (uint16_t)(env_now_ns() / NS_PER_S + IDLE_S);
}

static bool is_idle_locked(const struct regions *regions, unsigned region, uint16_t now_s)
{
    return (uint16_t)(now_s - regions->used_s[region]) >= IDLE_S;
}

/* --- the epoch: a random number that ends when other software serves the brick ---------------- */

static uint64_t epoch_read(const struct posix *posix)
{
    char text[32] = "";

    return env_readlinkat(posix->unlink_fd, REGIONS_EPOCH_FILE, text, sizeof(text) - 1) > 0
               ? strtoull(text, NULL, 16)
               : 0;
}

/* 0: there is no room for one. */
static uint64_t epoch_make(struct posix *posix)
{
    char text[32];
    uint64_t random;

    STRIPES_HELD held = inodes_lock(posix, &gfid_root, NULL);
    if (posix->ranges->epoch)
        return posix->ranges->epoch;
    env_random(&random, sizeof(random));
    snprintf(text, sizeof(text), "%llx", (unsigned long long)random);
    if (env_symlinkat(text, posix->unlink_fd, REGIONS_EPOCH_FILE) == 0)
        posix->ranges->epoch = random;
    return posix->ranges->epoch;
}

static int epoch_end(struct posix *posix)
{
    STRIPES_HELD held = inodes_lock(posix, &gfid_root, NULL);
    const int ret = unlinked_remove_own(posix, REGIONS_EPOCH_FILE);

    if (ret == 0)
        posix->ranges->epoch = 0;
    return ret;
}

int regions_distrust(struct posix *posix)
{
    const int ret = unlinked_remove_own(posix, REGIONS_EPOCH_FILE);

    if (ret == 0 || ret == -EROFS)
        return 0;
    log_error(posix->xl, ret, "cannot invalidate the region maps of %s", posix->root_path);
    return ret;
}

int regions_load_epoch(struct posix *posix)
{
    struct stat st;
    const int ret = env_fstatat(posix->unlink_fd, REGIONS_EPOCH_FILE, &st, AT_SYMLINK_NOFOLLOW);

    if (ret == -ENOENT)
        return 0;
    if (ret == 0 && posix->is_sole && !brick_file_was_restored(&st))
        posix->ranges->epoch = epoch_read(posix);
    return posix->ranges->epoch ? 0 : regions_distrust(posix);
}

/* --- the map in memory ------------------------------------------------------------------------ */

static bool is_live_locked(const struct posix *posix, const struct node *node)
{
    return node->regions && node->regions->is_live &&
           node->regions->map.epoch == posix->ranges->epoch;
}

bool regions_are_kept(const struct posix *posix, struct node *node)
{
    if (!node->regions)
        return false;
    HOLD(&node->mutex);
    return is_live_locked(posix, node);
}

static bool live_map_get(const struct posix *posix, struct node *node, struct region_map *ret_map)
{
    HOLD(&node->mutex);
    const bool is_live = is_live_locked(posix, node);

    if (is_live)
        *ret_map = node->regions->map;
    return is_live;
}

static int regions_alloc(struct node *node)
{
    if (node->regions)
        return 0;
    struct regions *regions = calloc(1, sizeof(*regions));
    if (!regions)
        return -ENOMEM;
    fmutex_init(&regions->storing);
    node->regions = regions;
    return 0;
}

static void map_end(struct node *node)
{
    HOLD(&node->mutex);
    if (node->regions)
        node->regions->is_live = false;
}

void regions_note_none(struct node *node)
{
    map_end(node);
    node->knows_regions = true;
}

void regions_note_closed(struct node *node)
{
    if (!node->regions)
        return;
    HOLD(&node->mutex);
    node->regions->was_closed = true;
}

void regions_free(struct regions *regions)
{
    if (regions)
        fmutex_fini(&regions->storing);
    free(regions);
}

/* --- the map on disk: on a worker, under the inode's stripe unless it says otherwise ---------- */

struct mapped_file {
    struct posix *posix;
    struct node *node;
    const struct object *object;
};

/* An earlier process may not have synced it, so no region is ready. */
static int map_load(const struct mapped_file *file)
{
    struct node *node = file->node;
    uint8_t bytes[REGION_MAP_BYTES_MAX];
    struct region_map map;
    struct stat st;

    if (node->knows_regions)
        return 0;
    const ssize_t count = object_getxattr(file->object, REGIONS_XATTR, bytes, sizeof(bytes));
    if (count < 0 && count != -ENODATA && count != -ERANGE)
        return (int)count;
    struct reader r = reader_of(bytes, (size_t)MAX(count, 0));
    const bool is_ours = region_map_read(&r, &map) == 0 && map.epoch == file->posix->ranges->epoch;
    const int ret = is_ours ? object_stat(file->object, &st) ?: regions_alloc(node) : 0;
    if (ret < 0)
        return ret;
    if (!is_ours || map.inode != st.st_ino) {
        regions_note_none(node);
        return 0;
    }
    HOLD(&node->mutex);
    node->regions->map = map;
    node->regions->ready = (struct region_set){ 0 };
    node->regions->is_live = true;
    node->knows_regions = true;
    return 0;
}

static int map_store(const struct mapped_file *file, const struct region_map *map)
{
    uint8_t bytes[REGION_MAP_BYTES_MAX];
    struct writer w = writer_into(bytes, sizeof(bytes));

    assert(map->epoch && map->marks);
    region_map_write(&w, map);
    assert(!w.on_heap);
    const int ret = object_setxattr(file->object, REGIONS_XATTR, bytes, w.used, 0);
    node_changed(file->node); /* it may take a block, which no write must report */
    return ret;
}

/* Needs no stripe. Unlike a sync of the file, a commit does not wait for its data. */
static int map_sync(const struct mapped_file *file)
{
    count_add(&file->posix->region_syncs, 1);
    if (env_commits_in_order(file->posix->mortar_fd))
        return env_commit_metadata(file->posix->mortar_fd);
    if (file->object->form == OBJECT_FD)
        return writeback_sync_metadata(file->node, file->object->at);
    AUTO_FD fd = object_open(file->object, O_RDONLY);
    return fd < 0 ? fd : writeback_sync_metadata(file->node, fd);
}

/* is_settled: the marks are clean, so the map stays true until the next pre-op syncs the file. */
static int map_discard(const struct mapped_file *file, bool is_settled)
{
    int ret = object_removexattr(file->object, REGIONS_XATTR);

    node_changed(file->node);
    if (ret == 0 || ret == -ENODATA)
        ret = is_settled ? 0 : map_sync(file);
    if (ret == 0)
        map_end(file->node);
    return ret;
}

static int map_replace(const struct mapped_file *file, const struct region_map *map)
{
    if (map_store(file, map) < 0)
        return map_discard(file, false);
    HOLD(&file->node->mutex);
    file->node->regions->map = *map;
    return 0;
}

/* --- changes ---------------------------------------------------------------------------------- */

enum admission {
    ADMITTED,
    NEEDS_REGIONS,
    NEEDS_REMOVAL /* it cuts the file, or may change any part */
};

static enum admission change_admit(const struct posix *posix, struct node *node,
                                   const struct data_change *change, bool counts)
{
    enum admission admission = ADMITTED;
    const uint16_t now_s = clock_s();

    HOLD(&node->mutex);
    if (!is_live_locked(posix, node) || change->start == change->end)
        return ADMITTED;
    struct regions *regions = node->regions;
    if (change->end == RANGE_END)
        return change->start < regions->map.floor ? NEEDS_REMOVAL : ADMITTED;
    const unsigned last = MIN(region_at(&regions->map, change->end - 1), REGIONS_MAX - 1u);
    for (unsigned region = region_at(&regions->map, change->start); region <= last; region++) {
        const uint64_t kib = (counts ? (change->end - change->start) / 1024 : 0) +
                             (is_idle_locked(regions, region, now_s)
                                  ? 0
                                  : regions->changed_kib[region]);
        regions->changed_kib[region] = (uint16_t)MIN(kib, (uint64_t)STREAMED_KIB);
        regions->used_s[region] = now_s;
        if (!region_set_has(&regions->ready, region)) {
            region_set_put(&regions->wanted, region, true);
            admission = NEEDS_REGIONS;
        }
    }
    return admission;
}

static struct region_set wanted_take(struct node *node)
{
    HOLD(&node->mutex);
    const struct region_set wanted = node->regions->wanted;

    node->regions->wanted = (struct region_set){ 0 };
    return wanted;
}

/* Data in a hole becomes visible only with its allocation, which the journal has after the map. */
static bool are_holes(const struct mapped_file *file, const struct region_map *map,
                      const struct region_set *set)
{
    AUTO_FD fd = env_commits_in_order(file->posix->mortar_fd) ? object_open(file->object, O_RDONLY)
                                                              : -EOPNOTSUPP;

    for (unsigned region = 0; fd >= 0 && region < REGIONS_MAX; region++) {
        if (!region_set_has(set, region))
            continue;
        const int64_t data = env_lseek(fd, (int64_t)region_start(map, region), SEEK_DATA);
        if (data != -ENXIO && (data < 0 || (uint64_t)data < region_start(map, region + 1)))
            return false;
    }
    return fd >= 0;
}

/* Stores the wanted regions. Returns 1 and the new map, or 0 if the file has none. */
static int wanted_store(const struct mapped_file *file, struct region_map *ret_map,
                        struct region_set *ret_wanted)
{
    STRIPES_HELD held = inodes_lock(file->posix, &file->node->inode->gfid, NULL);

    if (!live_map_get(file->posix, file->node, ret_map))
        return 0;
    *ret_wanted = wanted_take(file->node);
    for (unsigned i = 0; i < REGION_WORDS; i++)
        ret_map->changed.words[i] |= ret_wanted->words[i];
    return map_replace(file, ret_map) ?: regions_are_kept(file->posix, file->node);
}

/* Takes the stripe itself. */
static int wanted_admit(const struct mapped_file *file)
{
    struct regions *regions = file->node->regions;
    struct region_set wanted;
    struct region_map map;

    int ret = wanted_store(file, &map, &wanted);
    if (ret <= 0)
        return ret;
    ret = are_holes(file, &map, &wanted) ? 0 : map_sync(file);
    if (ret < 0)
        return ret;
    /* They are not idle, so every map since then has had them. */
    HOLD(&file->node->mutex);
    for (unsigned i = 0; regions->map.shift == map.shift && i < REGION_WORDS; i++)
        regions->ready.words[i] |= wanted.words[i] & regions->map.changed.words[i];
    return 0;
}

struct preparation {
    struct posix *posix;
    struct node *node;
    enum admission admission; /* ADMITTED: only loads the map */
    int ret;
};

static int prepare_located(const struct mapped_file *file, enum admission admission)
{
    if (admission == NEEDS_REGIONS)
        return wanted_admit(file);
    STRIPES_HELD held = inodes_lock(file->posix, &file->node->inode->gfid, NULL);
    return admission == NEEDS_REMOVAL ? map_discard(file, false) : map_load(file);
}

static void prepare_hop(void *arg)
{
    struct preparation *step = arg;
    LOCATED located = {};

    step->ret = locate(step->posix, step->node->inode, &located)
                    ?: prepare_located(&(struct mapped_file){ step->posix, step->node,
                                                              &located.object },
                                       step->admission);
}

static int prepare(struct posix *posix, struct node *node, enum admission admission)
{
    struct preparation step = { posix, node, admission, 0 };

    hop(pool_default(), prepare_hop, &step);
    return step.ret;
}

static int change_prepare(struct posix *posix, struct node *node, const struct data_change *change,
                          bool counts)
{
    enum admission admission;

    int ret = node->knows_regions ? 0 : prepare(posix, node, ADMITTED);
    if (ret < 0 || !node->regions || change_admit(posix, node, change, counts) == ADMITTED)
        return ret;
    FLOCK(&node->regions->storing);
    while (ret == 0 && (admission = change_admit(posix, node, change, false)) != ADMITTED)
        ret = prepare(posix, node, admission);
    return ret;
}

static int operation_prepare(struct posix *posix, enum fop op, const void *args, bool counts)
{
    if (!posix->ranges->epoch)
        return 0;
    const struct data_change change = data_change_of(op, args);
    if (!change.inode || change.inode->type == S_IFDIR)
        return 0;
    struct node *node = node_get(posix, (struct inode *)(uintptr_t)change.inode);
    const int ret = node ? change_prepare(posix, node, &change, counts) : -ENOMEM;
    return ret == -ESTALE || ret == -ENOENT ? 0 : ret; /* no heal will find a deleted file */
}

int regions_note(struct posix *posix, enum fop op, const void *args)
{
    return operation_prepare(posix, op, args, true);
}

/* --- checksums -------------------------------------------------------------------------------- */

int census_regions_admit(struct census *census, enum fop op, const void *args)
{
    return operation_prepare(census_posix(census), op, args, false);
}

bool census_regions_need_sync(struct census *census, struct inode *inode, uint64_t run)
{
    struct posix *posix = census_posix(census);
    struct node *node = node_get(posix, inode);

    if (!node || !node->regions)
        return false;
    HOLD(&node->mutex);
    const struct regions *regions = node->regions;
    return is_live_locked(posix, node) &&
           (regions->map.sums_run != run ||
            env_now_ns() >= regions->sums_synced_ns + SUMS_SYNC_S * NS_PER_S);
}

struct sums_sync {
    struct posix *posix;
    struct node *node;
    uint64_t run, began_ns;
};

/* Returns whether the map began before the sync. */
static bool sums_sync_counts(const struct sums_sync *sync)
{
    HOLD(&sync->node->mutex);
    struct regions *regions = sync->node->regions;

    if (regions->began_ns >= sync->began_ns)
        return false;
    regions->sums_synced_ns = sync->began_ns;
    return true;
}

static void sums_sync_hop(void *arg)
{
    const struct sums_sync *sync = arg;
    struct region_map map;
    LOCATED located = {};

    if (locate(sync->posix, sync->node->inode, &located) < 0)
        return;
    STRIPES_HELD held = inodes_lock(sync->posix, &sync->node->inode->gfid, NULL);
    if (!live_map_get(sync->posix, sync->node, &map) || !sums_sync_counts(sync) ||
        map.sums_run == sync->run)
        return;
    map.sums_run = sync->run;
    if (map_store(&(struct mapped_file){ sync->posix, sync->node, &located.object }, &map) < 0)
        return; /* the old one promises less */
    HOLD(&sync->node->mutex);
    sync->node->regions->map.sums_run = sync->run;
}

void census_regions_note_sync(struct census *census, struct inode *inode, uint64_t run,
                              uint64_t began_ns)
{
    struct posix *posix = census_posix(census);
    struct node *node = node_get(posix, inode);

    if (node)
        hop(pool_default(), sums_sync_hop, &(struct sums_sync){ posix, node, run, began_ns });
}

/* A hole gets into the map without a wait, so a checksum there may have reached the disk first. */
static void holes_add(int fd, struct region_map *map)
{
    for (unsigned region = 0, tail = region_at(map, map->floor); region < tail; region++) {
        const int64_t data = env_lseek(fd, (int64_t)region_start(map, region), SEEK_DATA);
        const unsigned next = data < 0 ? tail : MIN(region_at(map, (uint64_t)data), tail);
        for (; region < next; region++)
            region_set_put(&map->changed, region, true);
    }
}

bool census_regions_read(struct census *census, int fd, uint64_t run, struct range_map *ret_ranges)
{
    const uint64_t epoch = census_posix(census)->ranges->epoch;
    uint8_t bytes[REGION_MAP_BYTES_MAX];
    const ssize_t count = env_fgetxattr(fd, REGIONS_XATTR, bytes, sizeof(bytes));
    struct reader r = reader_of(bytes, (size_t)MAX(count, 0));
    struct range_record record = { 0 };
    struct region_map map;
    struct stat st;

    assert(run != 0);
    if (!epoch || region_map_read(&r, &map) < 0 || map.epoch != epoch || map.sums_run != run ||
        env_fstat(fd, &st) < 0 || map.inode != st.st_ino)
        return false;
    holes_add(fd, &map);
    region_map_to_record(&map, &record);
    *ret_ranges = record.map;
    range_map_sort(ret_ranges);
    return true;
}

/* --- cuts ------------------------------------------------------------------------------------- */

static bool trim_is_due(const struct posix *posix, struct node *node)
{
    struct regions *regions = node->regions;
    const uint16_t now_s = clock_s();

    HOLD(&node->mutex);
    if (!is_live_locked(posix, node) || (uint16_t)(now_s - regions->trimmed_s) < TRIM_INTERVAL_S)
        return false;
    regions->trimmed_s = now_s;
    return true;
}

/* A change that is not in `record` yet has still to be admitted, or has made its region busy.
 * Returns whether the map has changed. */
static bool map_trim(const struct posix *posix, struct node *node,
                     const struct range_record *record, struct region_map *ret_map)
{
    struct regions *regions = node->regions;
    struct region_map *map = &regions->map;
    const uint16_t now_s = clock_s();
    bool has_changed = false;

    HOLD(&node->mutex);
    if (!is_live_locked(posix, node) || record->floor < map->floor)
        return false;
    for (unsigned region = 0; region < region_at(map, record->floor); region++) {
        if (!region_set_has(&map->changed, region) || !is_idle_locked(regions, region, now_s) ||
            range_map_next(&record->map, region_start(map, region)) < region_start(map, region + 1))
            continue;
        region_set_put(&map->changed, region, false);
        region_set_put(&regions->ready, region, false);
        has_changed = true;
    }
    if (has_changed)
        map->floor = record->floor;
    if (has_changed && (!regions->sums_synced_ns ||
                        env_now_ns() > regions->sums_synced_ns + IDLE_S / 2 * NS_PER_S))
        map->sums_run = 0; /* the last sync may not have had the checksums of those regions */
    *ret_map = *map;
    return has_changed;
}

static void trim_hop(void *arg)
{
    const struct mapped_file *file = arg;
    const gfid_t *gfid = &file->node->inode->gfid;
    RANGE_RECORD record = { 0 };
    struct region_map map;

    STRIPES_HELD held = inodes_lock(file->posix, gfid, NULL);
    if (!ranges_copy(file->posix, gfid, &record))
        return;
    range_map_sort(&record.map);
    if (map_trim(file->posix, file->node, &record, &map))
        best_effort(map_store(file, &map)); /* the old one covers more */
}

void regions_trim(struct posix *posix, struct node *node, int fd)
{
    const struct object object = object_fd(fd);

    if (node->regions && trim_is_due(posix, node))
        hop(pool_default(), trim_hop, &(struct mapped_file){ posix, node, &object });
}

/* --- marks ------------------------------------------------------------------------------------ */

/* The regions that are not idle are in every version of the new map, so they are ready. A close
 * ends those that took a stream: a restore would leave all of the file in the map. */
static void busy_regions_carry(struct node *node, struct region_map *map)
{
    struct regions *regions = node->regions;
    const uint16_t now_s = clock_s();

    HOLD(&node->mutex);
    for (unsigned region = 0; regions->map.shift == map->shift && region < REGIONS_MAX; region++) {
        if (regions->was_closed && regions->changed_kib[region] == STREAMED_KIB)
            regions->used_s[region] = (uint16_t)(now_s - IDLE_S);
        region_set_put(&map->changed, region,
                       region_set_has(&regions->map.changed, region) &&
                           !is_idle_locked(regions, region, now_s));
    }
    regions->was_closed = false;
}

/* The pre-op is synced before any overwrite, and with it the end of any earlier map. */
static int map_begin(const struct mapped_file *file, const struct marked_file *marked,
                     uint64_t epoch)
{
    struct node *node = file->node;
    struct region_map map = {
        .epoch = epoch,
        .inode = marked->before->st_ino,
        .marks = marked->seen->replica.after,
        .mtime_s = marked->stat->mtime.sec,
        .shift = region_shift_for(marked->stat->size),
    };

    assert(!marked->seen->replica.before);
    busy_regions_carry(node, &map);
    region_map_set_floor(&map, marked->stat->size);
    if (map_store(file, &map) < 0)
        return map_discard(file, false);
    HOLD(&node->mutex);
    node->regions->map = map;
    node->regions->began_ns = env_now_ns();
    node->regions->sums_synced_ns = 0;
    node->regions->ready = map.changed;
    node->regions->wanted = (struct region_set){ 0 };
    node->regions->trimmed_s = clock_s();
    node->regions->is_live = true;
    node->knows_regions = true;
    return 0;
}

static int map_follow(const struct mapped_file *file, const struct marked_file *marked,
                      enum record_event event)
{
    const struct mark_change *marks = &marked->seen->replica;
    struct region_map map;

    const int ret = map_load(file);
    if (ret < 0 || !live_map_get(file->posix, file->node, &map))
        return ret;
    if (event != RECORD_EXPLAINED || marks->before != map.marks)
        return map_discard(file, false);
    if (!marks->after)
        return map_discard(file, true);
    if (marked->before && marked->stat->size < map.floor) { /* writes would hide that */
        ranges_forget(file->posix, &file->node->inode->gfid);
        return map_discard(file, false);
    }
    map.marks = marks->after;
    return marks->before == marks->after ? 0 : map_replace(file, &map);
}

int regions_follow_marks(struct posix *posix, const struct marked_file *file,
                         const struct object *object, enum record_event event)
{
    const struct mapped_file mapped = { posix, file->node, object };
    const bool begins = event == RECORD_BEGUN && file->stat->size > RANGES_REGION_BYTES;
    const uint64_t epoch = begins ? posix->ranges->epoch ?: epoch_make(posix)
                                  : posix->ranges->epoch;

    if (!epoch || event == RECORD_UNTOUCHED)
        return 0;
    if (event == RECORD_ALL_ENDED)
        return epoch_end(posix);
    if (!begins && file->node->knows_regions && !regions_are_kept(posix, file->node))
        return 0;
    STRIPES_HELD held = inodes_lock(posix, &file->node->inode->gfid, NULL);
    return begins && regions_alloc(file->node) == 0 ? map_begin(&mapped, file, epoch)
                                                    : map_follow(&mapped, file, event);
}

int regions_answer(struct posix *posix, const struct marked_file *file, struct dict *reply)
{
    __attribute__((cleanup(writer_fini))) struct writer w = { 0 };
    RANGE_RECORD record = { 0 };
    struct region_map map;
    int64_t request;

    if (dict_get_int(file->xdata, RANGES_KEY, &request) < 0 || request != RANGES_GET ||
        !file->before || !file->seen->replica.is_named || dict_get(reply, RANGES_KEY) ||
        dict_get(reply, RANGES_DAMAGED_KEY) || !live_map_get(posix, file->node, &map) ||
        map.marks != file->seen->replica.after)
        return 0;
    region_map_to_record(&map, &record);
    range_record_write(&w, &record);
    if (!writer_ok(&w) || dict_set_int(reply, RANGES_COARSE_KEY, 1) < 0)
        return -ENOMEM;
    return dict_set_bytes(reply, RANGES_KEY, w.data, (uint32_t)w.used);
}
