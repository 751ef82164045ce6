/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "brick/continuity.h"

#include <endian.h>

#include "brick/mount_id.h"
#include "brick/own_files.h"
#include "core/env_clone.h"
#include "fop/journal.h"

enum {
    STATE_MAGIC = 0x4d4a5431, /* "MJT1" */
    STATE_BYTES = 64,
    STATE_INODE_OFFSET = 8,
    STATE_THEIRS_OFFSET = 16,
    STATE_LASTING_BYTES = 32, /* the rest differs after a reboot */
};

static int state_encode(int root, int dir, int fd, bool is_clean, struct writer *w)
{
    struct stat own, theirs = { 0 };
    gfid_t boot;
    int ret = env_fstat(fd, &own) ?: boot_id_get(&boot);

    if (ret < 0)
        return ret;
    (void)env_fstatat(root, CONTINUITY_GLUSTERFS_DIR, &theirs, 0); /* it may not exist */
    writer_u32(w, STATE_MAGIC);
    writer_u32(w, is_clean);
    writer_u64(w, own.st_ino);
    writer_u64(w, (uint64_t)theirs.st_mtim.tv_sec);
    writer_u64(w, (uint64_t)theirs.st_mtim.tv_nsec);
    writer_gfid(w, &boot);
    writer_u64(w, brick_mount_id(dir));
    writer_u64(w, own.st_dev);
    return 0;
}

static int state_write(int root, int dir, bool is_clean)
{
    uint8_t state[STATE_BYTES];
    struct writer w = writer_into(state, sizeof(state));
    AUTO_FD fd = env_openat(dir, CONTINUITY_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    return fd < 0 ? fd
                  : state_encode(root, dir, fd, is_clean, &w)
                        ?: file_write_at(fd, state, sizeof(state), 0) ?: env_fsync(fd, true);
}

static bool state_matches(int root, int dir, bool is_clean)
{
    uint8_t stored[STATE_BYTES], state[STATE_BYTES];
    struct writer w = writer_into(state, sizeof(state));
    AUTO_FD fd = env_openat(dir, CONTINUITY_FILE, O_RDONLY | O_CLOEXEC, 0);

    return fd >= 0 && file_read_at(fd, stored, sizeof(stored), 0) == sizeof(stored) &&
           state_encode(root, dir, fd, is_clean, &w) == 0 &&
           memcmp(stored, state, is_clean ? STATE_LASTING_BYTES : STATE_BYTES) == 0;
}

enum continuity continuity_check(int root, int dir)
{
    if (state_matches(root, dir, true))
        return CONTINUITY_STOPPED;
    return state_matches(root, dir, false) ? CONTINUITY_KILLED : CONTINUITY_BROKEN;
}

uint64_t continuity_foreign_stay(int root, int dir)
{
    struct stat theirs;
    uint64_t seen[2] = { 0 };

    if (env_fstatat(root, CONTINUITY_GLUSTERFS_DIR, &theirs, 0) < 0)
        return 0;
    AUTO_FD fd = dir < 0 ? dir : env_openat(dir, CONTINUITY_FILE, O_RDONLY | O_CLOEXEC, 0);
    const uint64_t seconds = (uint64_t)theirs.st_mtim.tv_sec, ns = (uint64_t)theirs.st_mtim.tv_nsec;
    if (fd >= 0 && file_read_at(fd, seen, sizeof(seen), STATE_THEIRS_OFFSET) == sizeof(seen) &&
        be64toh(seen[0]) == seconds && be64toh(seen[1]) == ns)
        return 0;
    return (seconds * NS_PER_S + ns) ?: 1;
}

int continuity_begin(int root, int dir)
{
    return state_write(root, dir, false);
}

int continuity_rehome(int root, int dir)
{
    uint8_t stored[STATE_BYTES], state[STATE_BYTES];
    struct writer w = writer_into(state, sizeof(state));
    AUTO_FD fd = env_openat(dir, CONTINUITY_FILE, O_RDONLY | O_NOFOLLOW | O_CLOEXEC, 0);
    const ssize_t bytes = fd < 0 ? fd : file_read_at(fd, stored, sizeof(stored), 0);
    const int ret = bytes < 0 ? (int)bytes : state_encode(root, dir, fd, true, &w);

    if (ret < 0 || bytes != sizeof(stored))
        return ret < 0 && ret != -ENOENT ? ret : -ESTALE;
    memcpy(stored + STATE_INODE_OFFSET, state + STATE_INODE_OFFSET, sizeof(uint64_t));
    return memcmp(stored, state, STATE_LASTING_BYTES) == 0 ? state_write(root, dir, true) : -ESTALE;
}

int continuity_end(int root, int dir)
{
    return env_syncfs(dir) ?: state_write(root, dir, true);
}
