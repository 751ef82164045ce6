/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* graph/census.h, from the handles and their gfid2path xattrs. */
#include "xlators/storage/posix/census/census.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "fop/cluster_keys.h"
#include "fop/fragments.h"
#include "fop/migration.h"
#include "fop/quota.h"
#include "fop/range_map.h"
#include "fop/shard_names.h"
#include "graph/fop_call.h"
#include "xlators/storage/posix/fdstate.h"
#include "xlators/storage/posix/snapshot/capture.h"
#include "xlators/storage/posix/xattr.h"

enum {
    BATCH_RECORDS = 512,
    SECTOR_BYTES = 512,
    OVERHEAD_BYTES = 16 << 10, /* a file's last block, xattrs and extent tree */
};

extern const struct xlator_type xlator_storage_posix;

struct census *census_of(struct xlator *xl)
{
    while (xl->child_count == 1)
        xl = first_child(xl);
    return xl->type == &xlator_storage_posix ? xl->state : NULL;
}

struct census_name census_name_of(const gfid_t *parent, const char *name)
{
    char xattr[GFID2PATH_NAME_SIZE], value[GFID2PATH_VALUE_SIZE], cut[NAME_BYTES_MAX + 1];

    snprintf(cut, sizeof(cut), "%s", name);
    gfid2path_format(parent, cut, xattr, value);
    return (struct census_name){ *parent, strtoull(xattr + strlen(XATTR_GFID2PATH), NULL, 16) };
}

uint64_t census_repairs(struct census *census)
{
    return census_posix(census)->heals + census_posix(census)->owner_changes;
}

bool census_is_filled(struct census *census)
{
    struct posix *posix = census_posix(census);

    HOLD(&posix->mutex);
    return posix->standing.state == STANDING_FILLED;
}

uint32_t census_charge_records(struct census *census)
{
    const struct posix *posix = census_posix(census);

    block_estimates_use_records(posix->estimates, posix->traits.record_bytes);
    return posix->traits.record_bytes;
}

void census_record_fini(struct census_record *record)
{
    free(TAKE(record->names));
    record->name_count = 0;
}

void census_batch_fini(struct census_batch *batch)
{
    for (size_t i = 0; i < batch->count; i++)
        census_record_fini(&batch->records[i]);
    free(batch->records);
    *batch = (struct census_batch){ 0 };
}

/* --- directories ------------------------------------------------------------------------------ */

static int dir_of(struct posix *posix, const gfid_t *gfid, struct desc **ret_dir)
{
    AUTO(inode) inode = inode_get(posix->xl->graph->inodes, gfid);
    int ret = inode ? dir_get(posix, inode, ret_dir) : -ENOMEM;

    return ret == -ESTALE || ret == -ENOTDIR ? -ENOENT : ret;
}

int census_dir_open(struct posix *posix, const gfid_t *gfid)
{
    AUTO(desc) dir = NULL;
    int ret = dir_of(posix, gfid, &dir);

    return ret < 0 ? ret : env_openat(dir->fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
}

int census_list_some(int fd, int (*fn)(const char *name, void *arg), void *arg)
{
    union {
        struct dirent64 alignment;
        char bytes[8192];
    } buffer;
    ssize_t bytes = env_getdents(fd, buffer.bytes, sizeof(buffer.bytes));

    for (ssize_t at = 0; at < bytes;) {
        const struct dirent64 *entry = (const void *)(buffer.bytes + at);
        bool is_dots = strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0;
        int ret = is_dots ? 0 : fn(entry->d_name, arg);
        if (ret < 0)
            return ret;
        at += entry->d_reclen;
    }
    return bytes < 0 ? (int)bytes : bytes > 0;
}

static int list_all(int fd, int (*fn)(const char *name, void *arg), void *arg)
{
    int ret = fd < 0 ? fd : 1;

    while (ret > 0)
        ret = census_list_some(fd, fn, arg);
    return ret;
}

/* --- one inode -------------------------------------------------------------------------------- */

static int name_add(struct census_record *record, const gfid_t *parent, const char *name)
{
    struct census_name *names = reallocarray(record->names, record->name_count + 1, sizeof(*names));

    if (!names)
        return -ENOMEM;
    names[record->name_count++] = census_name_of(parent, name);
    record->names = names;
    return 0;
}

static bool name_is_true(struct posix *posix, const gfid_t *parent, const char *name,
                         const struct stat *st)
{
    AUTO(desc) dir = NULL;
    struct stat found;

    return dir_of(posix, parent, &dir) == 0 &&
           env_fstatat(dir->fd, name, &found, AT_SYMLINK_NOFOLLOW) == 0 &&
           found.st_ino == st->st_ino;
}

/* With st, the name is checked against the directory. */
static int name_read(struct posix *posix, const struct object *object, const char *xattr,
                     const struct stat *st, struct census_record *record)
{
    char value[GFID2PATH_VALUE_SIZE];
    const char *name = value + UUID_TEXT_SIZE;
    ssize_t bytes = object_getxattr(object, xattr, value, sizeof(value) - 1);
    gfid_t parent;

    if (bytes < 0 && bytes != -ENODATA && bytes != -ERANGE)
        return (int)bytes;
    if (bytes <= UUID_TEXT_SIZE)
        return 0;
    value[bytes] = value[UUID_TEXT_SIZE - 1] = '\0';
    if (gfid_parse(value, &parent) < 0 || (st && !name_is_true(posix, &parent, name, st)))
        return 0;
    return name_add(record, &parent, name);
}

static bool is_name_xattr(const char *xattr)
{
    return strncmp(xattr, XATTR_GFID2PATH, strlen(XATTR_GFID2PATH)) == 0;
}

static void shard_size_read(const struct object *object, const char *xattr,
                            struct census_record *record)
{
    uint64_t words[4];

    if (object_getxattr(object, xattr, words, sizeof(words)) != sizeof(words))
        return;
    int64_t sectors = (int64_t)be64toh(words[2]);
    record->is_sharded = true;
    record->size = be64toh(words[0]);
    record->bytes = (uint64_t)MIN(MAX(sectors, 0), (int64_t)1 << 48) * SECTOR_BYTES;
}

/* The stored size lags while changes are uncommitted. The fragment's length then bounds it. */
static void fragment_scale(const struct object *object, struct census_record *record)
{
    uint64_t config = 0, size = 0;

    if (object_getxattr(object, FRAGMENT_CONFIG_XATTR, &config, sizeof(config)) != sizeof(config))
        return;
    const uint8_t bricks = (uint8_t)(be64toh(config) >> 32);
    const uint8_t redundancy = (uint8_t)(be64toh(config) >> 24);
    if (bricks <= redundancy)
        return;
    const uint64_t factor = (uint64_t)(bricks - redundancy);
    best_effort(object_getxattr(object, FRAGMENT_SIZE_XATTR, &size, sizeof(size)));
    size = be64toh(size);
    if (size > INT64_MAX || fragment_length(size, factor) != record->size)
        size = MIN(record->size, INT64_MAX / factor) * factor;
    record->size = size;
    record->bytes = MIN(record->bytes * factor,
                        (size + SECTOR_BYTES - 1) / SECTOR_BYTES * SECTOR_BYTES);
}

uint64_t census_file_bytes(struct posix *posix, const struct object *object, const struct stat *st)
{
    struct census_record record = { 0 };
    struct iatt stat;

    if (posix->estimates)
        best_effort(object_gfid(object, &record.gfid)); /* without one it has no estimate */
    iatt_from_stat(&stat, st, &record.gfid);
    block_estimates_apply(posix->estimates, &stat);
    record.size = stat.size;
    record.bytes = stat.blocks * SECTOR_BYTES;
    if (S_ISREG(st->st_mode))
        shard_size_read(object, SHARD_FILE_SIZE_KEY, &record);
    if (record.is_sharded) /* features/shard keeps its count within these bounds */
        return MIN(MAX(record.bytes, (uint64_t)SECTOR_BYTES),
                   (record.size + SECTOR_BYTES - 1) / SECTOR_BYTES * SECTOR_BYTES);
    if (S_ISREG(st->st_mode))
        fragment_scale(object, &record);
    return record.bytes;
}

static void blames_read(const struct object *object, const char *list, size_t bytes,
                        struct census_record *record)
{
    for (size_t at = 0; at < bytes; at += strlen(list + at) + 1) {
        const uint16_t bit = quota_mark_bit(list + at);
        uint32_t counters[3] = { 0 };
        if (bit && object_getxattr(object, list + at, counters, sizeof(counters)) > 0 &&
            (counters[0] || counters[1] || counters[2]))
            record->blames |= bit;
    }
}

static void owners_note(const struct stat *st, struct census_record *record)
{
    record->uid = st->st_uid;
    record->gid = st->st_gid;
    record->passes_group = S_ISDIR(st->st_mode) && (st->st_mode & S_ISGID);
}

static int directory_attributes_read(const struct object *object, struct census_record *record)
{
    AUTO_FREE char *list = NULL;
    size_t bytes = 0;
    struct stat st;
    int ret = object_stat(object, &st);

    if (ret == 0) {
        owners_note(&st, record);
        ret = object_listxattr_all(object, &list, &bytes);
    }
    if (ret == 0)
        blames_read(object, list, bytes, record);
    return ret == -E2BIG || ret == -ENOENT || ret == -ELOOP ? 0 : ret;
}

static int file_read(struct posix *posix, const struct object *object, const struct stat *st,
                     struct census_record *record)
{
    AUTO_FREE char *list = NULL;
    size_t bytes = 0, recorded = 0, links = st->st_nlink - 1;
    bool is_fragment = false;
    struct iatt stat;
    int ret = object_listxattr_all(object, &list, &bytes);

    iatt_from_stat(&stat, st, &record->gfid);
    record->is_estimate = block_estimates_apply(posix->estimates, &stat);
    record->type = st->st_mode & S_IFMT;
    owners_note(st, record);
    record->size = stat.size;
    record->bytes = stat.blocks * SECTOR_BYTES;
    if (ret == -E2BIG) /* too many xattrs to list */
        ret = 0;
    for (size_t at = 0; at < bytes; at += strlen(list + at) + 1) {
        recorded += is_name_xattr(list + at);
        record->is_linkto |= st->st_mode == LINKTO_MODE && strcmp(list + at, LINKTO_XATTR) == 0;
        is_fragment |= strcmp(list + at, FRAGMENT_CONFIG_XATTR) == 0;
        record->is_sealed |= strcmp(list + at, MIGRATION_XATTR) == 0;
        if (strcmp(list + at, "trusted.glusterfs.shard.file-size") == 0)
            shard_size_read(object, list + at, record);
    }
    if (is_fragment && !record->is_sharded)
        fragment_scale(object, record);
    blames_read(object, list, bytes, record);
    record->is_sealed &= record->is_linkto;
    bool is_doubtful = recorded != links && !record->is_unlinked;
    for (size_t at = 0; ret == 0 && at < bytes; at += strlen(list + at) + 1)
        if (is_name_xattr(list + at))
            ret = name_read(posix, object, list + at, is_doubtful ? st : NULL, record);
    record->lacks_names = record->name_count < links && !record->is_unlinked;
    return ret;
}

/* A crash can leave a handle that leads nowhere, or to a newer directory of the same name. */
static bool directory_exists(struct posix *posix, const gfid_t *gfid, const struct object *object)
{
    gfid_t found;

    return (object_gfid(object, &found) == 0 && gfid_equal(&found, gfid)) ||
           handle_dir_lives(posix, gfid);
}

static int directory_read(struct posix *posix, const char *handle, struct census_record *record)
{
    char name[NAME_BYTES_MAX + 1], text[HANDLE_TEXT_SIZE], path[HANDLE_PATH_SIZE + 2];
    const struct object object = object_at(posix->handle_fd, path);
    gfid_t parent;
    ssize_t bytes = env_readlinkat(posix->handle_fd, handle, text, sizeof(text) - 1);

    if (bytes < 0)
        return (int)bytes;
    text[bytes] = '\0';
    snprintf(path, sizeof(path), "%s/.", handle);
    if (handle_text_parse(text, &parent, name) < 0 ||
        !directory_exists(posix, &record->gfid, &object))
        return 0;
    record->type = S_IFDIR;
    if (gfid_is_root(&parent) && (strcmp(name, SHARD_DIR_NAME) == 0 || is_parking_name(name)))
        return 0;
    return directory_attributes_read(&object, record) ?: name_add(record, &parent, name);
}

static int record_read(struct posix *posix, const gfid_t *gfid, struct census_record *record)
{
    char path[HANDLE_PATH_SIZE];
    struct object object = object_at(posix->handle_fd, path);
    struct stat st;

    *record = (struct census_record){ .gfid = *gfid, .type = gfid_is_root(gfid) ? S_IFDIR : 0 };
    if (record->type) {
        object = object_fd(posix->root_fd);
        return directory_attributes_read(&object, record);
    }
    handle_path(gfid, path);
    STRIPES_HELD held = inode_lock_to_read(posix, gfid);
    int ret = object_stat(&object, &st);
    if (ret == -ENOENT) {
        object = object_at(posix->unlink_fd, gfid_format(gfid, path));
        ret = object_stat(&object, &st);
        record->is_unlinked = ret == 0;
    }
    if (ret == 0 && !S_ISDIR(st.st_mode) && (record->is_unlinked || st.st_nlink > 1))
        ret = file_read(posix, &object, &st, record);
    else if (ret == 0 && S_ISLNK(st.st_mode))
        ret = directory_read(posix, path, record);
    record->is_stray = ret == 0 && !record->type;
    if (ret < 0) {
        census_record_fini(record);
        *record = (struct census_record){ .gfid = *gfid };
    }
    return ret == -ENOENT ? 0 : ret;
}

/* --- requests, each of which is one hop ------------------------------------------------------- */

struct job {
    struct posix *posix;
    int (*work)(struct job *job);
    const gfid_t *gfid;
    const char *name;
    const void *in;
    void *out;
    size_t bytes;
    uint32_t bucket, end;
    int ret;
};

static void job_hop(void *arg)
{
    struct job *job = arg;

    job->ret = job->work(job);
}

static int job_run(struct census *census, struct job *job)
{
    job->posix = census_posix(census);
    hop(pool_default(), job_hop, job);
    return job->ret;
}

static int read_work(struct job *job)
{
    return record_read(job->posix, job->gfid, job->out);
}

int census_read(struct census *census, const gfid_t *gfid, struct census_record *ret_record)
{
    return job_run(census, &(struct job){ .work = read_work, .gfid = gfid, .out = ret_record });
}

/* A truncation to the present size frees them. */
static int trim_work(struct job *job)
{
    struct node *node;
    struct stat st;
    AUTO_FD fd = open_inode(job->posix, job->out, O_WRONLY | O_CLOEXEC | O_NONBLOCK, &node);
    int ret = fd < 0 ? fd : env_fstat(fd, &st);

    if (ret < 0 || (uint64_t)st.st_size >= *(const uint64_t *)job->in ||
        st.st_blocks * SECTOR_BYTES <= st.st_size + OVERHEAD_BYTES)
        return ret;
    ret = env_ftruncate(fd, (uint64_t)st.st_size);
    node_changed(node);
    return ret;
}

int census_trim(struct census *census, struct inode *inode, uint64_t offset)
{
    struct node *node = node_get(census_posix(census), inode);

    if (!node)
        return -ENOMEM;
    if (census_posix(census)->estimates)
        return 0; /* such a file system allocates nothing in advance */
    CHANGES_ALONE(node);
    return job_run(census, &(struct job){ .work = trim_work, .in = &offset, .out = inode });
}

int census_change_begin(struct census *census, struct call *call, enum fop op, const void *args)
{
    assert(!call->is_admitted);
    const int ret = capture_enter(census_posix(census), call, op, args);

    call->is_admitted = ret == 0;
    return ret;
}

void census_change_prolong(struct census *census)
{
    const bool was_running = census_posix(census)->capture.changing++ > 0;

    assert(was_running);
}

bool census_awaits_snapshot(struct census *census)
{
    return capture_needs_writes(census_posix(census));
}

void census_change_end(struct census *census)
{
    capture_leave(census_posix(census));
}

static int batch_add(const char *name, void *arg)
{
    struct job *job = arg;
    struct census_batch *batch = job->out;
    gfid_t gfid;

    if (gfid_parse(name, &gfid) < 0 || census_bucket_of(&gfid) != job->bucket)
        return 0;
    if (batch->count == batch->capacity) {
        size_t capacity = MAX(2 * batch->capacity, (size_t)16);
        struct census_record *records = reallocarray(batch->records, capacity, sizeof(*records));
        if (!records)
            return -ENOMEM;
        batch->records = records;
        batch->capacity = capacity;
    }
    int ret = record_read(job->posix, &gfid, &batch->records[batch->count]);
    batch->count += ret == 0;
    return ret;
}

static int bucket_note(const char *name, void *arg)
{
    bool *exists = arg;

    if (strlen(name) == 2 && strspn(name, "0123456789abcdef") == 2)
        exists[strtoul(name, NULL, 16)] = true;
    return 0;
}

/* The buckets that share their first byte with job->bucket. */
static int buckets_scan(struct job *job)
{
    const struct census_batch *batch = job->out;
    const int flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC;
    const uint32_t end = MIN((job->bucket | 0xff) + 1, job->end);
    bool exists[256] = { 0 };
    char name[3];

    snprintf(name, sizeof(name), "%02x", (uint8_t)(job->bucket >> 8));
    AUTO_FD first = env_openat(job->posix->handle_fd, name, flags, 0);
    int ret = list_all(first, bucket_note, exists);
    for (; ret == 0 && job->bucket < end && batch->count < BATCH_RECORDS; job->bucket++) {
        if (!exists[job->bucket & 0xff])
            continue;
        snprintf(name, sizeof(name), "%02x", job->bucket & 0xff);
        AUTO_FD second = env_openat(first, name, flags, 0);
        ret = second == -ENOENT ? 0 : list_all(second, batch_add, job);
    }
    return ret;
}

static int record_compare(const void *a, const void *b)
{
    const struct census_record *one = a, *other = b;

    return memcmp(&one->gfid, &other->gfid, sizeof(one->gfid));
}

static int scan_work(struct job *job)
{
    struct census_batch *batch = job->out;
    int ret = 0;

    while (ret == 0 && job->bucket < job->end && batch->count < BATCH_RECORDS)
        ret = buckets_scan(job);
    if (batch->count > 0)
        qsort(batch->records, batch->count, sizeof(*batch->records), record_compare);
    return ret;
}

int census_scan(struct census *census, uint32_t *bucket, uint32_t end,
                struct census_batch *ret_batch)
{
    struct job job = { .work = scan_work, .bucket = *bucket, .end = end, .out = ret_batch };

    assert(end <= CENSUS_BUCKETS);
    *ret_batch = (struct census_batch){ 0 };
    int ret = job_run(census, &job);
    if (ret < 0)
        census_batch_fini(ret_batch);
    else
        *bucket = job.bucket;
    return ret;
}

int census_lookup(struct census *census, struct inode *parent, const char *name,
                  struct iatt *ret_stat)
{
    struct lookup_reply found = { 0 };

    if (!parent || !name || !*name)
        return -ENOENT;
    int ret = brick_lookup(census_posix(census)->xl, &(struct call){ 0 },
                           &(struct lookup_args){ .parent = parent, .name = name }, &found);
    *ret_stat = found.stat;
    lookup_reply_fini(&found);
    return ret == -ENOMEM || ret == -EIO || ret == -EMFILE || ret >= 0 ? MIN(ret, 0) : -ENOENT;
}

static int path_work(struct job *job)
{
    if (!gfid_is_root(job->gfid) && !handle_dir_lives(job->posix, job->gfid)) {
        AUTO_FD fd = census_dir_open(job->posix, job->gfid);
        return fd < 0 ? fd : -EAGAIN;
    }
    return dir_path(job->posix, job->gfid, job->out);
}

int census_path(struct census *census, const gfid_t *dir, char **ret_path)
{
    return job_run(census, &(struct job){ .work = path_work, .gfid = dir, .out = ret_path });
}

static int name_refuse(const char *name, void *arg)
{
    const struct job *job = arg;

    return gfid_is_root(job->gfid) && strcmp(name, HANDLE_DIR) == 0 ? 0 : -ENOTEMPTY;
}

static int empty_work(struct job *job)
{
    AUTO_FD fd = census_dir_open(job->posix, job->gfid);
    int ret = list_all(fd, name_refuse, job);

    return ret == -ENOTEMPTY ? 0 : ret == 0 ? 1 : ret;
}

int census_is_empty(struct census *census, const gfid_t *dir)
{
    return job_run(census, &(struct job){ .work = empty_work, .gfid = dir });
}

static int xattr_work(struct job *job)
{
    AUTO_FD fd = census_dir_open(job->posix, job->gfid);

    if (fd < 0)
        return fd;
    if (!job->out)
        return job->in ? env_fsetxattr(fd, job->name, job->in, job->bytes, 0)
                       : env_fremovexattr(fd, job->name);
    ssize_t ret = env_fgetxattr(fd, job->name, job->out, job->bytes);
    if (ret < 0 && ret != -ERANGE)
        return (int)ret;
    return ret == (ssize_t)job->bytes ? 0 : -ENODATA;
}

int census_get_xattr(struct census *census, const gfid_t *dir, const char *name, void *value,
                     size_t bytes)
{
    struct job job = {
        .work = xattr_work, .gfid = dir, .name = name, .out = value, .bytes = bytes
    };

    return job_run(census, &job);
}

int census_set_xattr(struct census *census, const gfid_t *dir, const char *name, const void *value,
                     size_t bytes)
{
    struct job job = { .work = xattr_work, .gfid = dir, .name = name, .in = value, .bytes = bytes };
    const int ret = job_run(census, &job);

    census_note_change(census, dir, false);
    return ret;
}

void census_note_change(struct census *census, const gfid_t *gfid, bool has_new_data)
{
    changed_inode_note(census_posix(census), gfid, 0, has_new_data ? RANGE_END : 0);
}
