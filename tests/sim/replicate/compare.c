/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Compares the bricks' directories directly, without any translator. */
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/xattr.h>
#include <xxhash.h>

#include "brick/layout.h"
#include "replicas.h"

struct summary {
    struct stat stat;
    gfid_t gfid;
    uint64_t hash;
};

static const char *const keys[] = { "trusted.afr.v-client-0", "trusted.afr.v-client-1",
                                    "trusted.afr.v-client-2", "trusted.afr.dirty" };

static void check_unmarked(unsigned brick, const char *name, int fd)
{
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        uint32_t mark[3] = { 0 };
        if (fgetxattr(fd, keys[i], mark, sizeof(mark)) > 0 && (mark[0] | mark[1] | mark[2]))
            wrong("%s on brick %u still has %s %u/%u/%u", name, brick, keys[i], be32toh(mark[0]),
                  be32toh(mark[1]), be32toh(mark[2]));
    }
}

static struct summary summarize(unsigned brick, const char *name)
{
    static char data[16384];
    struct summary summary = { 0 };
    char path[PATH_MAX];

    snprintf(path, sizeof(path), "%s/%s", world_brick_directory(brick), name);
    AUTO_FD fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &summary.stat) < 0)
        wrong("%s is missing on brick %u", name, brick);
    if (fgetxattr(fd, "trusted.gfid", &summary.gfid, sizeof(summary.gfid)) < 0)
        wrong("%s has no gfid on brick %u", name, brick);
    check_unmarked(brick, name, fd);
    for (ssize_t bytes; (bytes = read(fd, data, sizeof(data))) > 0;)
        summary.hash = XXH64(data, (size_t)bytes, summary.hash);
    return summary;
}

static void compare_copies(const char *name, unsigned a, unsigned b)
{
    struct summary one = summarize(a, name), other = summarize(b, name);
    bool has_data = layout != ARBITER || (a != 2 && b != 2);

    if (!gfid_equal(&one.gfid, &other.gfid))
        wrong("%s has different gfids on bricks %u and %u", name, a, b);
    if (one.stat.st_mode != other.stat.st_mode || one.stat.st_uid != other.stat.st_uid)
        wrong("%s has different attributes on bricks %u and %u", name, a, b);
    if (has_data && one.hash != other.hash)
        wrong("%s has different data on bricks %u and %u", name, a, b);
}

static bool is_clean_file(unsigned brick, const char *name)
{
    char path[PATH_MAX];
    struct stat st;

    snprintf(path, sizeof(path), "%s/%s", world_brick_directory(brick), name);
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        uint32_t mark[3] = { 0 };
        if (lgetxattr(path, keys[i], mark, sizeof(mark)) > 0 && (mark[0] | mark[1] | mark[2]))
            return false;
    }
    return sim_is_alive(FIRST_BRICK + brick) && lstat(path, &st) == 0 && S_ISREG(st.st_mode);
}

void replicas_compare_if_clean(const gfid_t *gfid)
{
    char text[UUID_TEXT_SIZE], name[BRICK_HANDLE_PATH_SIZE];

    brick_handle_path(gfid_format(gfid, text), name);
    for (unsigned brick = 0; brick < BRICKS; brick++)
        if (!is_clean_file(brick, name))
            return;
    for (unsigned brick = 1; brick < BRICKS; brick++)
        compare_copies(name, 0, brick);
}

void replicas_compare(void)
{
    unsigned count = layout == REPLICA_3 || layout == ARBITER ? 3 : 2;

    for (unsigned brick = 0; brick < count; brick++) {
        DIR *dir = opendir(world_brick_directory(brick));
        if (!dir)
            wrong("cannot list brick %u", brick);
        for (const struct dirent *entry; (entry = readdir(dir));)
            if (entry->d_name[0] != '.' || entry->d_name[1] == '\0')
                compare_copies(entry->d_name, brick, (brick + 1) % count);
        closedir(dir);
    }
}
