/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps: the latest result for each disk, in memory.
 * Locks: `results.mutex`, because workers store them. */
#include "mgmt/features/space/measure.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>

#include "brick/contents.h"
#include "brick/layout.h"
#include "core/env.h"
#include "core/env_clone.h"
#include "core/env_extents.h"
#include "core/env_fs.h"
#include "job/job.h"
#include "mgmt/base/fs_detail.h"
#include "mgmt/base/store_dir.h"
#include "rpc/json_fields.h"

enum {
    FAN_OUT = 256,           /* of both levels of .glusterfs */
    DISK_FILES_MAX = 100000, /* in a sample */
    TREE_FILES_MIN = 500,
    BRICK_FILES_MAX = 20000, /* in the sample for which a command waits */
    RANGES_MAX = 1 << 20,    /* further shared extents count for no tree */
    EXTENTS_BATCH = 64,
    SPECULATION_MIN = 64 << 10, /* XFS adds no less to a file */
    OWN_DEPTH_MAX = 5,
    INODE_BYTES = 512,
    SECTOR_BYTES = 512,
    CHANGE_PARTS = 200, /* a change by one such part of the disk outdates a result */
    PLAN_AGE_S = 10,
    DRIFT_AGE_S = 30,
    SLOW_DRIFT_AGE_S = 3600,
    AGE_FACTOR = 10, /* a slow result is kept so many times as long as it took */
};

static struct {
    pthread_mutex_t mutex;
    json_t *by_directory;
    _Atomic uint64_t files;
} results = { .mutex = PTHREAD_MUTEX_INITIALIZER };

/* --- shared blocks ---------------------------------------------------------------------------- */

struct ranges {
    size_t count;
    struct range {
        uint64_t start, end;
    } all[RANGES_MAX];
};

static int range_compare(const void *one, const void *other)
{
    const struct range *a = one, *b = other;

    return (a->start > b->start) - (a->start < b->start);
}

/* Returns the bytes that they cover. */
static uint64_t ranges_merge(struct ranges *ranges)
{
    uint64_t bytes = 0;
    size_t kept = 0;

    qsort(ranges->all, ranges->count, sizeof(struct range), range_compare);
    for (size_t i = 0; i < ranges->count; i++)
        if (kept > 0 && ranges->all[i].start <= ranges->all[kept - 1].end)
            ranges->all[kept - 1].end = MAX(ranges->all[kept - 1].end, ranges->all[i].end);
        else
            ranges->all[kept++] = ranges->all[i];
    ranges->count = kept;
    for (size_t i = 0; i < kept; i++)
        bytes += ranges->all[i].end - ranges->all[i].start;
    return bytes;
}

/* Returns the file's shared bytes, or -errno if it has no map. */
static int64_t ranges_add(struct ranges *ranges, int dir, const char *name)
{
    AUTO_FD fd = env_openat(dir, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0);
    struct env_extent extents[EXTENTS_BATCH];
    uint64_t bytes = 0, offset = 0;
    int count = fd < 0 ? fd : EXTENTS_BATCH;

    while (count == EXTENTS_BATCH) {
        count = env_extents(fd, offset, extents, EXTENTS_BATCH);
        for (const struct env_extent *at = extents; at < extents + MAX(count, 0); at++) {
            offset = at->offset + at->bytes;
            bytes += at->is_shared ? at->bytes : 0;
            if (at->is_shared && ranges->count < RANGES_MAX)
                ranges->all[ranges->count++] = (struct range){ at->address,
                                                               at->address + at->bytes };
        }
    }
    return count < 0 && offset == 0 ? count : (int64_t)bytes;
}

/* XFS allocates beyond the end of a growing file, and takes that back when the disk is full. */
static uint64_t speculative_bytes(int dir, const char *name, const struct stat *st)
{
    AUTO_FD fd = env_openat(dir, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0);
    const uint64_t block = (uint64_t)MAX(st->st_blksize, 1);
    const uint64_t end = ((uint64_t)st->st_size + block - 1) / block * block;
    struct env_extent extents[EXTENTS_BATCH];
    const int count = fd < 0 ? fd : env_extents(fd, end, extents, EXTENTS_BATCH);
    uint64_t bytes = 0;

    for (int i = 0; i < count; i++)
        bytes += extents[i].is_shared ? 0 : extents[i].bytes;
    return bytes > 0 && env_only_speculates(fd) ? bytes : 0;
}

/* --- one tree --------------------------------------------------------------------------------- */

struct sample {
    struct ranges *shared; /* NULL: no memory */
    uint64_t files_max, files, bytes, unshared, linked, speculative;
    double squares; /* of each file's bytes */
};

static int handle_measure(int dir, const char *name, bool is_directory, void *arg)
{
    struct sample *sample = arg;
    struct stat st;

    if (env_fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
        return 0;
    const uint64_t bytes = (uint64_t)st.st_blocks * SECTOR_BYTES + INODE_BYTES;
    const bool has_data = S_ISREG(st.st_mode) && st.st_blocks > 0;
    const int64_t mapped = has_data && sample->shared ? ranges_add(sample->shared, dir, name) : 0;
    const uint64_t shared = (uint64_t)MAX(mapped, 0);
    sample->files += !is_directory;
    results.files += !is_directory;
    sample->bytes += bytes;
    sample->squares += (double)bytes * (double)bytes;
    sample->unshared += bytes - MIN(bytes, shared);
    if (has_data && sample->shared && bytes - MIN(bytes, shared) >= SPECULATION_MIN)
        sample->speculative += MIN(speculative_bytes(dir, name, &st), bytes - shared);
    sample->linked += has_data && st.st_nlink > 2 ? bytes : 0;
    return 0;
}

static bool is_bucket(const char *name)
{
    return strspn(name, "0123456789abcdef") == 2 && !name[2];
}

struct own_files {
    struct ranges *shared;
    uint64_t files_left, bytes;
    unsigned depth;
};

/* What a brick keeps beside the handles, such as journals, checksums and the quarantine. */
static int own_file_measure(int dir, const char *name, bool is_directory, void *arg)
{
    struct own_files *own = arg;
    struct stat st;

    if ((own->depth == 0 && is_bucket(name)) ||
        env_fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
        return 0;
    const uint64_t names = is_directory || !st.st_nlink ? 1 : st.st_nlink;
    const uint64_t bytes = (uint64_t)st.st_blocks * SECTOR_BYTES + INODE_BYTES;
    const bool may_share = own->shared && S_ISREG(st.st_mode) && st.st_blocks > 0 && names == 1;
    const int64_t mapped = may_share ? ranges_add(own->shared, dir, name) : 0;
    const uint64_t shared = (uint64_t)MAX(mapped, 0);
    own->bytes += (bytes - MIN(bytes, shared)) / names;
    if (--own->files_left == 0)
        return -E2BIG;
    AUTO_FD below = is_directory && own->depth < OWN_DEPTH_MAX ? brick_folder_open(dir, name)
                                                               : -ENOTDIR;
    own->depth++;
    const int ret = below < 0 ? 0 : dir_each(below, own_file_measure, own);
    own->depth--;
    return ret;
}

/* A file in the quarantine can share its blocks with snapshots and clones. */
static uint64_t own_files_measure(int store, const struct sample *sample)
{
    struct own_files own = { sample->shared, .files_left = sample->files_max };
    const uint64_t earlier = own.shared ? ranges_merge(own.shared) : 0;

    if (store >= 0)
        (void)dir_each(store, own_file_measure, &own); /* the rest counts as other data */
    return own.bytes + (own.shared ? ranges_merge(own.shared) - earlier : 0);
}

static int bucket_note(int dir, const char *name, bool is_directory, void *arg)
{
    bool *exists = arg;

    (void)dir;
    if (is_directory && is_bucket(name))
        exists[strtoul(name, NULL, 16)] = true;
    return 0;
}

static int bucket_open(struct sample *sample, int parent, unsigned number)
{
    char name[3];

    snprintf(name, sizeof(name), "%02x", (uint8_t)number);
    handle_measure(parent, name, true, sample);
    return brick_folder_open(parent, name);
}

/* gfids fall into random buckets, so the first buckets are a fair sample, and the same one in a
 * brick and its snapshots. Returns the factor from the sample to the whole. */
static double sample_take(struct sample *sample, int store)
{
    for (unsigned high = 0; high < FAN_OUT; high++) {
        AUTO_FD level = bucket_open(sample, store, high);
        bool exists[FAN_OUT] = { false };
        if (level < 0 || dir_each(level, bucket_note, exists) < 0)
            continue;
        for (unsigned low = 0; low < FAN_OUT; low++) {
            AUTO_FD bucket = exists[low] ? bucket_open(sample, level, low) : -ENOENT;
            if (bucket >= 0 && dir_each(bucket, handle_measure, sample) >= 0 &&
                sample->files >= sample->files_max)
                return (double)(FAN_OUT * FAN_OUT) / (high * FAN_OUT + low + 1);
        }
    }
    return 1;
}

static json_t *tree_measure(const char *path, struct sample sample)
{
    AUTO_FD root = brick_folder_open(AT_FDCWD, path);
    AUTO_FD store = root < 0 ? root : brick_folder_open(root, BRICK_STORE);
    const uint64_t earlier = sample.shared ? ranges_merge(sample.shared) : 0;
    const double factor = store < 0 ? 1 : sample_take(&sample, store);
    const uint64_t own = sample.unshared +
                         (sample.shared ? ranges_merge(sample.shared) - earlier : 0);

    return json_pack("{s:I, s:I, s:I, s:I, s:b, s:I, s:I, s:b, s:I}", "bytes",
                     (json_int_t)(factor * (double)sample.bytes), "unshared",
                     (json_int_t)(factor * (double)sample.unshared), "linked",
                     (json_int_t)(factor * (double)sample.linked), "own",
                     (json_int_t)(factor * (double)own) +
                         (json_int_t)own_files_measure(store, &sample),
                     "sampled", factor > 1, "files", (json_int_t)sample.files, "frees",
                     (json_int_t)(factor * (double)sample.unshared), "found", store >= 0, "firm",
                     (json_int_t)(factor * (double)(sample.unshared - sample.speculative)));
}

/* Three standard errors below the estimate, so a few large files are not multiplied. */
static json_t *least_measure(const json_t *path)
{
    struct sample sample = { .files_max = BRICK_FILES_MAX };
    AUTO_FD root = brick_folder_open(AT_FDCWD, json_string_value(path));
    AUTO_FD store = root < 0 ? root : brick_folder_open(root, BRICK_STORE);
    const double factor = store < 0 ? 1 : sample_take(&sample, store);
    const double typical = MAX((double)sample.bytes - 3 * sqrt(sample.squares), 0.0);

    return json_pack("{s:I}", "least", (json_int_t)((double)sample.bytes + (factor - 1) * typical));
}

json_t *brick_measure_here(const json_t *request, void *arg)
{
    const char *path = field_text(request, "path");
    const uint64_t until_ns = env_now_ns() + (uint64_t)field_number(request, "limit-s") * NS_PER_S;
    json_auto_t *size = fs_look(path, least_measure, json_string_nocheck(path), until_ns);

    (void)arg;
    return json_pack("{s:i, s:I}", "ret", 0, "least", (json_int_t)field_number(size, "least"));
}

/* --- one disk --------------------------------------------------------------------------------- */

/* ZFS clones an empty file, but not data that it has yet to commit. */
bool directory_has_reflinks(int directory)
{
    AUTO_FD from = env_openat(directory, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    AUTO_FD to = from < 0 ? from : env_openat(directory, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);

    return to >= 0 && env_fs_kind(directory) != ENV_FS_ZFS && env_clone_file(from, to) == 0;
}

/* A sample misjudges a few large files among many small ones. The disk's total does not. It also
 * corrects btrfs, where a file's blocks are counted before compression. */
static void trees_scale(json_t *trees, long long used, enum env_fs_kind kind)
{
    static const char *const keys[] = { "bytes", "unshared", "linked", "own" };
    long long sampled = 0, exact = 0;

    for (void *at = json_object_iter(trees); at; at = json_object_iter_next(trees, at)) {
        const json_t *tree = json_object_iter_value(at);
        *(command_truth(tree, "sampled") ? &sampled : &exact) += field_number(tree, "own");
    }
    const bool is_compressed = kind == ENV_FS_BTRFS && exact + sampled > MAX(used, 0);
    const double factor = is_compressed ? (double)used / (double)(exact + sampled)
                                        : (double)MAX(used - exact, 0) / (double)MAX(sampled, 1);
    for (void *at = json_object_iter(trees); at; at = json_object_iter_next(trees, at)) {
        json_t *tree = json_object_iter_value(at);
        const bool is_scaled = is_compressed || command_truth(tree, "sampled");
        for (size_t i = 0; is_scaled && i < ARRAY_SIZE(keys); i++)
            field_put(tree, keys[i],
                      json_integer((json_int_t)(factor * (double)field_number(tree, keys[i]))));
    }
}

static const char *key_of(const json_t *disk)
{
    return command_text(disk, "key", field_text(disk, "directory"));
}

static void result_put(const json_t *disk, json_t *result)
{
    HOLD(&results.mutex);

    results.by_directory = results.by_directory ?: json_object();
    field_put(results.by_directory, key_of(disk), result);
}

static json_t *result_get(const json_t *disk)
{
    HOLD(&results.mutex);

    return json_incref(json_object_get(results.by_directory, key_of(disk)));
}

uint64_t measured_files(void)
{
    return results.files;
}

static json_t *trees_measure(const json_t *disk)
{
    static const struct job_type type = { .name = "measure-disk", .unit = "bricks" };
    AUTO_FREE struct ranges *shared = calloc(1, sizeof(*shared)); /* untouched pages cost nothing */
    const size_t count = field_count(disk, "trees");
    const uint64_t files_max = command_truth(disk, "whole")
                                   ? INT64_MAX
                                   : DISK_FILES_MAX / (count ?: 1) + TREE_FILES_MIN;
    json_t *trees = json_object();
    JOB job = { 0 };

    job_begin(&job, &type, &(struct job_target){ .subject = field_text(disk, "directory") });
    for_each_in(item, disk, "trees") {
        const char *path = json_string_value(item);
        job_progress(&job, item_index, count);
        field_put(trees, path,
                  tree_measure(path, (struct sample){ shared, .files_max = files_max }));
    }
    return trees;
}

static json_t *disk_measure(const json_t *disk)
{
    AUTO_FD directory = dir_open(AT_FDCWD, field_text(disk, "directory"), 0);
    const uint64_t start_ns = env_now_ns();
    json_t *trees = trees_measure(disk);

    trees_scale(trees, field_number(disk, "used"), env_fs_kind(directory));
    result_put(disk, json_pack("{s:I, s:I, s:b, s:I, s:I, s:I, s:o}", "used",
                               field_number(disk, "used"), "inodes", field_number(disk, "inodes"),
                               "shares", directory_has_reflinks(directory), "start-ns",
                               (json_int_t)start_ns, "end-ns", (json_int_t)env_now_ns(), "seconds",
                               (json_int_t)((env_now_ns() - start_ns) / NS_PER_S), "trees", trees));
    return json_object();
}

bool measurement_matches(const json_t *result, const json_t *disk)
{
    json_t *trees = json_object_get(result, "trees");
    void *at = json_object_iter(trees);

    for_each_in(path, disk, "trees") {
        if (!at || strcmp(json_object_iter_key(at), json_string_value(path)) != 0)
            return false;
        at = json_object_iter_next(trees, at);
    }
    return trees && !at;
}

static bool is_due(const json_t *result, const json_t *disk, bool is_for_plan)
{
    const uint64_t age_s = (env_now_ns() - (uint64_t)field_number(result, "end-ns")) / NS_PER_S;
    const long long bytes = llabs(field_number(disk, "used") - field_number(result, "used"));
    const long long inodes = llabs(field_number(disk, "inodes") - field_number(result, "inodes"));
    const bool has_changed = bytes > field_number(disk, "size") / CHANGE_PARTS ||
                             inodes > field_number(disk, "inodes") / CHANGE_PARTS;

    if (!measurement_matches(result, disk))
        return true;
    if (field_number(result, "start-ns") < field_number(disk, "since-ns") &&
        age_s >= AGE_FACTOR * (uint64_t)field_number(result, "seconds"))
        return true;
    /* Deleting a large file that a snapshot keeps frees only its inode, and a new file can hide
     * that. So a quick measurement is repeated in any case. */
    if (field_number(result, "seconds") ? inodes > 0 && age_s >= SLOW_DRIFT_AGE_S
                                        : age_s >= DRIFT_AGE_S)
        return true;
    if (field_number(result, "seconds") > 0)
        return has_changed && age_s >= AGE_FACTOR * (uint64_t)field_number(result, "seconds");
    return has_changed || (is_for_plan && age_s >= PLAN_AGE_S);
}

json_t *measurement_get(json_t *disk, bool is_for_plan, uint64_t until_ns)
{
    json_auto_t *result = result_get(disk);
    const bool waits = is_for_plan || field_number(result, "seconds") == 0;

    if (is_due(result, disk, is_for_plan))
        json_decref(fs_look(key_of(disk), disk_measure, json_incref(disk),
                            waits ? until_ns : env_now_ns()));
    return result_get(disk);
}
