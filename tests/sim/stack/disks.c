/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "disks.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/xattr.h>

#include "core/env_extents.h"
#include "dns.h"
#include "mgmt/config/records/placement.h"
#include "servers.h"

enum {
    PATH_BYTES = 512,
    XATTR_BYTES = 4096,
    LINKED_MAX = 512,
    HANDLE_DIRECTORIES = 256
};

static char work_paths[MANAGER + 1][PATH_BYTES / 2];
static bool is_open[MANAGER], is_restored[MANAGER];
static char pool_directories[MANAGER][DISK_DIRECTORY_SIZE]; /* empty: the brick has the disk */

const char *disk_path(unsigned host)
{
    return world_brick_directory(host - FIRST_SERVER);
}

const char *disk_new_brick_path(unsigned host, const char *volume)
{
    static char path[PATH_BYTES];
    static unsigned count;

    if (!*pool_directories[host])
        return disk_path(host);
    snprintf(path, sizeof(path), "%s/%s-%u", pool_directories[host], volume, ++count);
    return path;
}

static const char *brick_path(unsigned host)
{
    return *pool_directories[host] ? server_brick_path(host) : disk_path(host);
}

const char *disk_work_path(unsigned host)
{
    return work_paths[host];
}

static void check(long ret, const char *what, const char *path)
{
    if (ret < 0)
        wrong("cannot %s %s: %s", what, path, strerror(errno));
}

static const char *join(char joined[PATH_BYTES], const char *path, const char *name)
{
    if (snprintf(joined, PATH_BYTES, "%s/%s", path, name) >= PATH_BYTES)
        wrong("%s is too long", path);
    return joined;
}

static const struct dirent *next_entry(DIR *dir)
{
    const struct dirent *entry;

    while (dir && (entry = readdir(dir)))
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            return entry;
    if (dir)
        closedir(dir);
    return NULL;
}

/* --- emptying --------------------------------------------------------------------------------- */

static void remove_tree(const char *path)
{
    char child[PATH_BYTES];
    const struct dirent *entry;

    if (remove(path) == 0 || errno == ENOENT)
        return;
    for (DIR *dir = opendir(path); (entry = next_entry(dir));)
        remove_tree(join(child, path, entry->d_name));
    check(rmdir(path), "remove", path);
}

static void remove_xattrs(const char *path)
{
    char names[XATTR_BYTES];
    ssize_t bytes = listxattr(path, names, sizeof(names));

    for (const char *name = names; name < names + bytes; name += strlen(name) + 1)
        check(removexattr(path, name), "remove an xattr of", path);
}

/* The 256 directories for handles stay, because making them would take much of a seed's time.
 * Between seeds, the world has already emptied all but the first. That one goes: it shows glusterd
 * that a brick has been in service. */
static void wipe(unsigned host, bool has_handles)
{
    char store[PATH_BYTES], child[PATH_BYTES];
    const struct dirent *entry;

    for (DIR *dir = opendir(brick_path(host)); (entry = next_entry(dir));)
        if (strcmp(entry->d_name, ".glusterfs") != 0)
            remove_tree(join(child, brick_path(host), entry->d_name));
    join(store, brick_path(host), ".glusterfs");
    for (DIR *dir = opendir(store); (entry = next_entry(dir));) {
        bool is_for_handles = strlen(entry->d_name) == 2;
        if (is_for_handles && !has_handles && strcmp(entry->d_name, "00") != 0)
            continue;
        remove_tree(join(child, store, entry->d_name));
        if (is_for_handles && strcmp(entry->d_name, "00") != 0)
            check(mkdir(child, 0700), "make", child);
    }
    remove_xattrs(store);
    remove_xattrs(brick_path(host));
}

void disk_replace(unsigned host)
{
    assert(!server_runs_brick(host));
    if (*pool_directories[host] && !server_has_volume_brick(host))
        return;
    world_note("host %u gets an empty disk", host);
    if (is_open[host])
        sim_disk_sync(host);
    wipe(host, is_open[host]);
    if (!is_open[host])
        world_open_disk(host - FIRST_SERVER, host);
    is_open[host] = true;
    is_restored[host] = false;
}

void disk_remove(unsigned host, const char *path)
{
    char whole[PATH_BYTES];

    world_note("%s is deleted from the disk of host %u", path, host);
    sim_disk_sync(host);
    remove_tree(join(whole, brick_path(host), path));
}

/* --- backups ---------------------------------------------------------------------------------- */

static struct {
    ino_t ino;
    char *path;
} linked[LINKED_MAX];
static unsigned linked_count;

static void copy_attributes(const char *from, const char *to, const struct stat *stat)
{
    static char names[XATTR_BYTES], value[XATTR_BYTES];
    const struct timespec times[] = { stat->st_atim, stat->st_mtim };
    ssize_t bytes = llistxattr(from, names, sizeof(names));

    for (const char *name = names; name < names + bytes; name += strlen(name) + 1) {
        ssize_t value_bytes = lgetxattr(from, name, value, sizeof(value));
        check(value_bytes, "read an xattr of", from);
        check(lsetxattr(to, name, value, (size_t)value_bytes, 0), "set an xattr of", to);
    }
    check(lchown(to, stat->st_uid, stat->st_gid), "chown", to);
    if (!S_ISLNK(stat->st_mode))
        check(chmod(to, stat->st_mode & 07777), "chmod", to);
    check(utimensat(AT_FDCWD, to, times, AT_SYMLINK_NOFOLLOW), "set the times of", to);
}

static void copy_file(const char *from, const char *to, const struct stat *stat)
{
    static char page[4096];

    for (unsigned i = 0; i < linked_count; i++)
        if (linked[i].ino == stat->st_ino)
            return check(link(linked[i].path, to), "link", to);
    assert(linked_count < LINKED_MAX);
    linked[linked_count].ino = stat->st_ino;
    linked[linked_count++].path = strdup(to);
    AUTO_FD source = open(from, O_RDONLY | O_CLOEXEC);
    AUTO_FD target = open(to, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    check(ftruncate(target, stat->st_size), "create", to);
    for (struct env_extent held = { 0 };
         env_extents(source, held.offset + held.bytes, &held, 1) > 0;)
        check(fallocate(target, FALLOC_FL_KEEP_SIZE, (off_t)held.offset, (off_t)held.bytes),
              "reserve", to);
    for (off_t at = 0; (at = lseek(source, at, SEEK_DATA)) >= 0; at += sizeof(page))
        check(pwrite(target, page, (size_t)pread(source, page, sizeof(page), at), at), "copy", to);
}

static void copy_tree(const char *from, const char *to)
{
    char source[PATH_BYTES] = "", target[PATH_BYTES];
    const struct dirent *entry;
    struct stat stat;

    check(lstat(from, &stat), "stat", from);
    if (S_ISLNK(stat.st_mode)) {
        check(readlink(from, source, sizeof(source) - 1), "read", from);
        check(symlink(source, to), "make", to);
    } else if (!S_ISDIR(stat.st_mode)) {
        copy_file(from, to, &stat);
    } else if (stat.st_nlink == 2 && strlen(strrchr(from, '/')) == 3 &&
               strstr(from, ".glusterfs") && strrchr(from, '/')[-3] != '/') {
        return; /* one of the 256, and empty */
    } else {
        check(mkdir(to, 0700) < 0 && errno != EEXIST ? -1 : 0, "make", to);
        for (DIR *dir = opendir(from); (entry = next_entry(dir));)
            copy_tree(join(source, from, entry->d_name), join(target, to, entry->d_name));
    }
    copy_attributes(from, to, &stat);
}

void disk_back_up(unsigned host)
{
    char backup[PATH_BYTES];

    world_note("the disk of host %u is backed up", host);
    remove_tree(join(backup, disk_work_path(host), "backup"));
    linked_count = 0;
    copy_tree(brick_path(host), backup);
}

void disk_restore(unsigned host)
{
    char backup[PATH_BYTES];

    disk_replace(host);
    world_note("the disk of host %u is restored", host);
    is_restored[host] = true;
    linked_count = 0;
    copy_tree(join(backup, disk_work_path(host), "backup"), brick_path(host));
    remove(join(backup, brick_path(host), ".glusterfs/undo/home")); /* the copy was atomic */
}

bool disk_is_restored(unsigned host)
{
    return is_restored[host];
}

/* --- setting up ------------------------------------------------------------------------------- */

/* `pool add-disk` would want a file system for each. */
void disks_join_pool(struct config *config)
{
    for (unsigned host = FIRST_SERVER; host < MANAGER; host++) {
        struct pool_disk disk = { .node = *server_node(host), .zone = NO_LABEL, .class = NO_LABEL };
        wipe(host, false);
        world_open_disk(host - FIRST_SERVER, host);
        is_open[host] = true;
        placement_id_generate(disk.id);
        snprintf(disk.host, sizeof(disk.host), "%s", dns_name(host));
        snprintf(disk.path, sizeof(disk.path), "%s/disk", disk_path(host));
        check(mkdir(disk.path, 0755), "make", disk.path);
        check(mkdir(pool_disk_directory(&disk, pool_directories[host]), 0755), "make", disk.path);
        must(pool_disk_put(config, &disk), "add a disk");
    }
}

void disks_begin(void)
{
    char path[PATH_BYTES];

    for (unsigned host = FIRST_SERVER; host <= MANAGER; host++) {
        remove_tree(join(path, disk_work_path(host), "mortar"));
        check(mkdir(path, 0700), "make", path);
        check(mkdir(join(path, disk_work_path(host), "mortar/pending"), 0700), "make", path);
    }
    remove_tree(join(path, disk_work_path(MANAGER), "vols/" VOLUME));
    check(mkdir(path, 0700), "make", path);
}

static void make_handle_directories(void)
{
    char store[PATH_BYTES], path[PATH_BYTES], name[4];

    for (unsigned host = FIRST_SERVER; host < MANAGER; host++) {
        check(mkdir(join(store, disk_path(host), ".glusterfs"), 0700), "make", store);
        for (unsigned i = 0; i < HANDLE_DIRECTORIES; i++) {
            snprintf(name, sizeof(name), "%02x", i);
            check(mkdir(join(path, store, name), 0700), "make", path);
        }
    }
}

/* One process rebalances for all servers, so they share the directory with its progress. */
void disks_open(void)
{
    char shared[PATH_BYTES], path[PATH_BYTES];

    world_open();
    world_prepare_bricks(SERVERS, make_handle_directories);
    for (unsigned host = MANAGER; host >= FIRST_SERVER; host--) {
        snprintf(work_paths[host], sizeof(work_paths[0]), "%s-glusterd%u", brick_directory(), host);
        join(shared, work_paths[MANAGER], "vols");
        join(path, work_paths[host], "vols");
        if (mkdir(work_paths[host], 0700) < 0 ||
            (host == MANAGER ? mkdir(path, 0700) : symlink(shared, path)) < 0) {
            perror(path);
            exit(2);
        }
    }
}
