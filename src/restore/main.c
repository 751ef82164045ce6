/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* gluster-restore: copies files from a brick's quarantine into a volume, as an ordinary client.
 * Promises: a file appears whole and synced, or not at all. No name is overwritten, and no symbolic
 *           link in the volume is followed.
 * Output:   one line for each pair of arguments, the errno of its failure or 0.
 * With PATH_RESTORE_WORD it restores from a snapshot instead: see snapshot/restore.h. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "restore/checksums.h"
#include "restore/client.h"
#include "restore/snapshot/restore.h"

enum {
    FIXED_ARGUMENTS = 5,
    BUFFER_BYTES = 1 << 20,
    XATTR_BYTES = 65536
};

struct restore {
    glfs_t *fs;
    const char *source;
    struct stat st;
    glfs_object_t *parent;
};

static char buffer[BUFFER_BYTES];

/* The mode of a lost directory is unknown, so the new one is private to the file's owner. */
static int directory_make(struct restore *restore, const char *name, glfs_object_t **ret_directory)
{
    struct stat st;

    *ret_directory = glfs_h_mkdir(restore->fs, restore->parent, name, 0700, &st);
    if (!*ret_directory)
        return -errno;
    int ret = result_of(glfs_h_setattrs(restore->fs, *ret_directory, &restore->st,
                                        GFAPI_SET_ATTR_UID | GFAPI_SET_ATTR_GID));
    return ret < 0 ? ret : directory_sync(restore->fs, restore->parent);
}

static int parent_descend(struct restore *restore, const char *name)
{
    struct stat st;
    glfs_object_t *child = glfs_h_lookupat(restore->fs, restore->parent, name, &st, 0);
    int ret = !child ? -errno : S_ISDIR(st.st_mode) ? 0 : -ENOTDIR;

    if (ret == -ENOENT)
        ret = directory_make(restore, name, &child);
    if (restore->parent)
        glfs_h_close(restore->parent);
    restore->parent = child;
    return ret;
}

/* Holes stay holes. */
static int data_copy(int from, glfs_fd_t *to, off_t size)
{
    off_t offset = 0;

    while ((offset = lseek(from, offset, SEEK_DATA)) >= 0) {
        off_t end = lseek(from, offset, SEEK_HOLE);
        size_t wanted = end > offset && end - offset < BUFFER_BYTES ? (size_t)(end - offset)
                                                                    : BUFFER_BYTES;
        ssize_t bytes = pread(from, buffer, wanted, offset);
        if (bytes > 0)
            bytes = glfs_pwrite(to, buffer, (size_t)bytes, offset, 0, NULL, NULL);
        if (bytes <= 0)
            return bytes < 0 ? -errno : -EIO;
        offset += bytes;
    }
    return errno == ENXIO ? result_of(glfs_ftruncate(to, size, NULL, NULL)) : -errno;
}

/* trusted.* belongs to the translators, and describes the old file. */
static int xattrs_copy(int from, glfs_fd_t *to)
{
    static char names[XATTR_BYTES];
    ssize_t names_bytes = flistxattr(from, names, sizeof(names));
    int ret = result_of(names_bytes);

    for (char *name = names; ret == 0 && name < names + names_bytes; name += strlen(name) + 1) {
        if (strncmp(name, "user.", strlen("user.")) != 0 &&
            strcmp(name, "system.posix_acl_access") != 0 &&
            strcmp(name, "security.capability") != 0)
            continue;
        ssize_t bytes = fgetxattr(from, name, buffer, XATTR_BYTES);
        ret = result_of(bytes < 0 ? bytes : glfs_fsetxattr(to, name, buffer, (size_t)bytes, 0));
    }
    return ret;
}

static int file_fill(const struct restore *restore, glfs_fd_t *to)
{
    const struct stat *st = &restore->st;
    int from = open(restore->source, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (from < 0)
        return -errno;

    int ret = checksums_verify(from, restore->source) ?: data_copy(from, to, st->st_size);
    if (ret == 0) /* an ACL that the new file has inherited; it may have none */
        (void)glfs_fremovexattr(to, "system.posix_acl_access");
    if (ret == 0)
        ret = result_of(glfs_fchown(to, st->st_uid, st->st_gid));
    if (ret == 0)
        ret = result_of(glfs_fchmod(to, st->st_mode & 07777));
    if (ret == 0)
        ret = xattrs_copy(from, to);
    if (ret == 0)
        ret = result_of(glfs_futimens(to, (struct timespec[]){ st->st_atim, st->st_mtim }));
    close(from);
    return ret < 0 ? ret : result_of(glfs_fsync(to, NULL, NULL));
}

/* Under a temporary name first; the link fails if somebody has taken the real one meanwhile. */
static int file_restore(const struct restore *restore, const char *name)
{
    char temporary[64];
    glfs_fd_t *fd = NULL;
    struct stat st;

    snprintf(temporary, sizeof(temporary), ".gluster-restore-%d-%llx", (int)getpid(),
             (unsigned long long)restore->st.st_ino);
    glfs_object_t *file = glfs_h_creat_open(restore->fs, restore->parent, temporary,
                                            O_WRONLY | O_EXCL, 0600, &st, &fd);
    if (!file)
        return -errno;
    int ret = file_fill(restore, fd);
    if (glfs_close(fd) < 0 && ret == 0)
        ret = -errno;
    if (ret == 0)
        ret = result_of(glfs_h_link(restore->fs, file, restore->parent, name));
    if (glfs_h_unlink(restore->fs, restore->parent, temporary) < 0 && ret == 0)
        ret = -errno;
    glfs_h_close(file);
    return ret;
}

static int symlink_restore(struct restore *restore, const char *name)
{
    struct stat st;
    ssize_t bytes = readlink(restore->source, buffer, PATH_MAX);
    if (bytes < 0)
        return -errno;

    buffer[bytes] = '\0';
    glfs_object_t *link = glfs_h_symlink(restore->fs, restore->parent, name, buffer, &st);
    if (!link)
        return -errno;
    int ret = result_of(
        glfs_h_setattrs(restore->fs, link, &restore->st, GFAPI_SET_ATTR_UID | GFAPI_SET_ATTR_GID));
    glfs_h_close(link);
    return ret;
}

static int name_restore(struct restore *restore, const char *name)
{
    struct stat st;
    glfs_object_t *existing = glfs_h_lookupat(restore->fs, restore->parent, name, &st, 0);

    if (existing)
        glfs_h_close(existing);
    if (existing || errno != ENOENT)
        return existing ? -EEXIST : -errno;
    int ret = S_ISLNK(restore->st.st_mode)   ? symlink_restore(restore, name)
              : S_ISREG(restore->st.st_mode) ? file_restore(restore, name)
                                             : -EINVAL;
    return ret < 0 ? ret : directory_sync(restore->fs, restore->parent);
}

static int path_restore(glfs_t *fs, const char *source, char *destination)
{
    struct restore restore = { .fs = fs, .source = source };
    char *rest = NULL, *name = strtok_r(destination, "/", &rest), *next;
    int ret = name ? result_of(lstat(source, &restore.st)) : -EEXIST;

    if (ret == 0)
        ret = parent_descend(&restore, "/");
    for (; ret == 0 && (next = strtok_r(NULL, "/", &rest)); name = next)
        ret = parent_descend(&restore, name);
    if (ret == 0)
        ret = name_restore(&restore, name);
    if (restore.parent)
        glfs_h_close(restore.parent);
    return ret;
}

int main(int argc, char **argv)
{
    if (argc > 1 && strcmp(argv[1], PATH_RESTORE_WORD) == 0)
        return snapshot_main(argc - 1, argv + 1, STDIN_FILENO, STDOUT_FILENO);
    if (argc <= FIXED_ARGUMENTS || (argc - FIXED_ARGUMENTS) % 2 != 0) {
        fputs("usage: gluster-restore SERVER PORT VOLUME LOG {SOURCE DESTINATION}...\n", stderr);
        return 2;
    }
    glfs_t *fs = glfs_new(argv[3]);
    int connected = volume_connect(fs, argv[1], argv[2], argv[4], true);
    bool has_failed = false;

    for (int i = FIXED_ARGUMENTS; i < argc; i += 2) {
        int ret = connected < 0 ? connected : path_restore(fs, argv[i], argv[i + 1]);
        has_failed |= ret < 0;
        printf("%d\n", -ret);
        fflush(stdout);
    }
    if (fs)
        glfs_fini(fs);
    return has_failed;
}
