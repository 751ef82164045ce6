/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "compare.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/xattr.h>
#include <xxhash.h>

#include "core/env_extents.h"
#include "fop/migration.h"
#include "history.h"
#include "servers.h"
#include "xlators/cluster/disperse/disperse.h"

enum {
    PATH_BYTES = 512
};

bool (*may_pass_for_data)(uint64_t offset);

struct set {
    const struct brick *bricks;
    unsigned count, data_count;
    unsigned fragments; /* that make a file; 0: the bricks have copies */
};

struct copy {
    struct stat stat;
    gfid_t gfid;
    uint64_t hash, space_hash;
    uint64_t marks[3]; /* of a fragment: the versions and the size */
    bool is_link;      /* nobody reads what an interrupted migration has copied into it */
    bool is_sealed;    /* by an interrupted migration, which the next use of the file completes */
};

/* The mark at which a walk has stopped, or "". No simulated time passes within a walk. */
static char found_mark[2 * PATH_BYTES];

static void check_unmarked(unsigned host, const char *path, int fd, const char *mark)
{
    uint32_t counts[4] = { 0 };
    char key[128];

    snprintf(key, sizeof(key), "%s%s", marks_is_key(mark) ? "" : "trusted.afr.", mark);
    if (!*found_mark && fgetxattr(fd, key, counts, sizeof(counts)) > 0 &&
        (counts[0] | counts[1] | counts[2] | counts[3]))
        snprintf(found_mark, sizeof(found_mark), "%s/ on host %u has %s %u/%u/%u", path, host, key,
                 be32toh(counts[0]), be32toh(counts[1]), be32toh(counts[2]));
}

/* Holes and zeros count the same. */
static uint64_t hash_data(int fd)
{
    static const char zeros[4096];
    static char page[sizeof(zeros)];
    uint64_t hash = 0;

    for (off_t at = 0; (at = lseek(fd, at, SEEK_DATA)) >= 0; at += sizeof(page)) {
        ssize_t bytes = pread(fd, page, sizeof(page), at);
        if (bytes > 0 && memcmp(page, zeros, (size_t)bytes) != 0)
            hash = XXH64(page, (size_t)bytes, hash + (uint64_t)at);
    }
    return hash;
}

/* Of the pages within the file that are written or reserved. */
static uint64_t hash_space(int fd, uint64_t size)
{
    struct env_extent extent;
    uint64_t hash = 0;

    for (uint64_t at = 0; env_extents(fd, at, &extent, 1) > 0 && extent.offset < size;) {
        at = extent.offset + extent.bytes;
        const uint64_t range[] = { extent.offset, MIN(at, size) };
        if (extent.bytes > 4096 || !may_pass_for_data || !may_pass_for_data(extent.offset))
            hash = XXH64(range, sizeof(range), hash);
    }
    return hash;
}

/* A commit cuts a fragment's tail of zeros without a sync, and the simulated disk can lose that
 * although it keeps later changes of the xattrs. */
static void zero_tail_ignore(const struct set *set, int fd, struct copy *copy)
{
    const off_t length = (off_t)fragment_length(be64toh(copy->marks[2]), set->fragments);
    char byte = 0;

    for (off_t at = length; at < copy->stat.st_size && pread(fd, &byte, 1, at) == 1; at++)
        if (byte)
            return;
    copy->stat.st_size = MIN(copy->stat.st_size, length);
}

static struct copy copy_read(const struct set *set, unsigned index, const char *path)
{
    unsigned host = server_of_brick(&set->bricks[index]);
    struct copy copy = { 0 };
    char whole[2 * PATH_BYTES];

    snprintf(whole, sizeof(whole), "%s%s", set->bricks[index].path, path);
    AUTO_FD fd = open(whole, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &copy.stat) < 0)
        wrong("replicas differ: %s is missing on host %u", path, host);
    if (fgetxattr(fd, "trusted.gfid", &copy.gfid, sizeof(copy.gfid)) < 0)
        wrong("replicas differ: %s has no gfid on host %u", path, host);
    copy.is_sealed = fgetxattr(fd, MIGRATION_XATTR, NULL, 0) > 0;
    check_unmarked(host, path, fd, set->fragments ? FRAGMENT_DIRTY_XATTR : "dirty");
    fgetxattr(fd, FRAGMENT_VERSION_XATTR, copy.marks, 2 * sizeof(copy.marks[0]));
    fgetxattr(fd, FRAGMENT_SIZE_XATTR, &copy.marks[2], sizeof(copy.marks[2]));
    copy.is_link = copy.stat.st_mode == (S_IFREG | S_ISVTX) && !copy.marks[2] &&
                   fgetxattr(fd, LINKTO_XATTR, NULL, 0) > 0;
    for (unsigned i = 0; i < set->count; i++)
        check_unmarked(host, path, fd, set->bricks[i].id);
    if (S_ISREG(copy.stat.st_mode) && set->fragments && history_has_power_loss())
        zero_tail_ignore(set, fd, &copy);
    if (S_ISREG(copy.stat.st_mode)) {
        copy.hash = hash_data(fd);
        copy.space_hash = hash_space(fd, (uint64_t)copy.stat.st_size);
    }
    return copy;
}

/* Every fragment must be what the first k of them imply. */
static void compare_fragments(const struct set *set, const char *path, off_t length)
{
    enum {
        STRIPES = 64
    };
    static uint8_t stored[SERVERS][STRIPES * CHUNK_BYTES], implied[SERVERS][STRIPES * CHUNK_BYTES];
    static uint8_t data[STRIPES * STRIPE_BYTES_MAX];
    const uint8_t *from[SERVERS];
    struct code_inverse inverse;
    char whole[2 * PATH_BYTES];
    uint8_t *to[SERVERS];
    int fd[SERVERS];

    code_invert(set->fragments, BRICK_BIT(set->fragments) - 1, &inverse);
    for (unsigned i = 0; i < set->count; i++) {
        snprintf(whole, sizeof(whole), "%s%s", set->bricks[i].path, path);
        fd[i] = must(open(whole, O_RDONLY | O_CLOEXEC), "open a fragment");
        from[i] = stored[i];
        to[i] = implied[i];
    }
    for (off_t at = 0; at < length; at += sizeof(stored[0])) {
        const size_t bytes = MIN((size_t)(length - at), sizeof(stored[0]));
        bool has_data = false;
        for (unsigned i = 0; i < set->count; i++)
            has_data |= (size_t)lseek(fd[i], at, SEEK_DATA) < (size_t)at + bytes;
        for (unsigned i = 0; has_data && i < set->count; i++)
            assert(pread(fd[i], stored[i], bytes, at) == (ssize_t)bytes);
        if (!has_data)
            continue;
        code_decode(code_kernel_at(0), &inverse, from, bytes / CHUNK_BYTES, data);
        code_encode(code_kernel_at(0), set->fragments, BRICK_BIT(set->count) - 1, data,
                    bytes / CHUNK_BYTES, to);
        for (unsigned i = 0; i < set->count; i++)
            if (memcmp(stored[i], implied[i], bytes) != 0)
                wrong("fragments differ: %s on host %u", path, server_of_brick(&set->bricks[i]));
    }
    for (unsigned i = 0; i < set->count; i++)
        close(fd[i]);
}

/* Returns whether it is a directory. */
static bool compare_copies(const struct set *set, const char *path)
{
    struct copy first = copy_read(set, 0, path);

    for (unsigned i = 1; i < set->count; i++) {
        struct copy other = copy_read(set, i, path);
        const char *what = NULL;
        if (*found_mark)
            return false;
        if (!gfid_equal(&first.gfid, &other.gfid))
            what = "gfid";
        else if ((first.stat.st_mode != other.stat.st_mode && !first.is_sealed &&
                  !other.is_sealed) ||
                 (first.stat.st_uid != other.stat.st_uid && !first.is_link))
            what = "mode or owner";
        else if (memcmp(first.marks, other.marks, sizeof(first.marks)) != 0)
            what = "version";
        else if (i < set->data_count && S_ISREG(first.stat.st_mode) && !first.is_link &&
                 (first.stat.st_size != other.stat.st_size ||
                  (first.hash != other.hash && !set->fragments)))
            what = first.stat.st_size != other.stat.st_size ? "size" : "data";
        else if (i < set->data_count && !first.is_link && first.space_hash != other.space_hash &&
                 !(set->fragments && history_may_lack_reservation()))
            what = "allocation";
        if (what)
            wrong("replicas differ: the %s of %s/ on hosts %u and %u (%lld and %lld bytes)", what,
                  path, server_of_brick(&set->bricks[0]), server_of_brick(&set->bricks[i]),
                  (long long)first.stat.st_size, (long long)other.stat.st_size);
    }
    if (set->fragments && S_ISREG(first.stat.st_mode) && first.marks[2])
        compare_fragments(set, path, first.stat.st_size);
    return S_ISDIR(first.stat.st_mode);
}

static void compare_tree(const struct set *set, const char *path)
{
    char whole[2 * PATH_BYTES], child[PATH_BYTES];

    for (unsigned i = 0; i < set->count; i++) {
        snprintf(whole, sizeof(whole), "%s%s", set->bricks[i].path, path);
        DIR *dir = opendir(whole);
        assert(dir);
        for (const struct dirent *entry; !*found_mark && (entry = readdir(dir));) {
            const char *name = entry->d_name;
            if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || strstr(name, ".glusterfs"))
                continue;
            assert(snprintf(child, sizeof(child), "%s/%s", path, name) < PATH_BYTES);
            if (i > 0)
                copy_read(set, 0, child);
            else if (compare_copies(set, child))
                compare_tree(set, child);
        }
        closedir(dir);
    }
}

static void sets_compare(void)
{
    const struct volume *volume = pool_volume();

    const unsigned size = volume_set_size(volume);

    for (unsigned i = 0; size > 1 && !*found_mark && i < volume->brick_count; i += size) {
        const struct set set = { &volume->bricks[i], size, size - volume->arbiter,
                                 volume->disperse - volume->redundancy };
        compare_copies(&set, "");
        compare_tree(&set, "");
    }
}

const char *replicas_compare_now(void)
{
    *found_mark = '\0';
    sets_compare();
    return *found_mark ? found_mark : NULL;
}

/* A client may be deleting shards in the background. */
void replicas_compare(void)
{
    for (unsigned tries = 0;; tries++, sleep_ms(1300)) {
        if (!replicas_compare_now())
            return;
        if (tries > 2)
            wrong("marks remain: %s", found_mark);
    }
}
