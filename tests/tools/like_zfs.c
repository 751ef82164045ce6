/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* LD_PRELOAD: makes any file system look like ZFS 2.1. It reports the ZFS type and refuses
 * renameat2 flags. Linking an O_TMPFILE, which would sync a whole pool, fails. Each search for data
 * in a file that is open for writing, which would do so too, adds a byte to $ZFS_COMMITS. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): libc's names are reserved */
int fstatfs(int fd, struct statfs *fs)
{
    int ret = (int)syscall(SYS_fstatfs, fd, fs);

    fs->f_type = 0x2fc12fc1;
    return ret;
}

int renameat2(int from_dir, const char *from, int to_dir, const char *to, unsigned flags)
{
    if (flags == 0)
        return renameat(from_dir, from, to_dir, to);
    errno = EINVAL;
    return -1;
}

int linkat(int from_dir, const char *from, int to_dir, const char *to, int flags)
{
    struct stat st;

    if (fstatat(from_dir, from, &st, AT_EMPTY_PATH) == 0 && st.st_nlink == 0) {
        errno = ETIME;
        return -1;
    }
    return (int)syscall(SYS_linkat, from_dir, from, to_dir, to, flags);
}

off_t lseek(int fd, off_t offset, int whence)
{
    const char *path = whence >= SEEK_DATA ? getenv("ZFS_COMMITS") : NULL;
    FILE *commits = path && (fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDONLY ? fopen(path, "ae") : NULL;

    if (commits) {
        fputc('.', commits);
        fclose(commits);
    }
    return syscall(SYS_lseek, fd, offset, whence);
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
