/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A file that GlusterFS has signed keeps that signature until it is checked or first changed. It
 * must not outlive a change, or GlusterFS would report corruption after a return. */
#include <errno.h>
#include <openssl/evp.h>
#include <stdlib.h>

#include "brick/continuity.h"
#include "brick/own_files.h"
#include "core/guards.h"
#include "xlators/features/bitrot/bitrot.h"

#define VERSION_XATTR "trusted.bit-rot.version"
#define SIGNATURE_XATTR "trusted.bit-rot.signature"
#define BAD_XATTR "trusted.bit-rot.bad-file"

enum {
    TYPE_SHA256 = 1,
    VERSION_BYTES = 16,
    CHUNK_BYTES = 4 << 20,
};

struct signature {
    uint8_t type, version[8], hash[32];
};

int salt_find(struct sums_home *home)
{
    home->salt = continuity_foreign_stay(home->root, home->dir);
    home->is_salt_unsaved = home->salt != 0;
    return home->is_salt_unsaved || home->dir < 0 ? 0 : sums_salt_read(home->dir, &home->salt);
}

int salt_save(struct sums_home *home)
{
    const uint64_t stored = htobe64(home->salt);

    if (!home->is_salt_unsaved)
        return 0;
    assert(home->salt != 0);
    AUTO_FD fd = env_openat(home->dir, SUMS_SALT_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    const int ret = fd < 0 ? fd
                           : file_write_at(fd, &stored, sizeof(stored), 0)
                                 ?: env_fsync(fd, false) ?: env_fsync(home->dir, false);
    home->is_salt_unsaved = ret < 0;
    return ret;
}

/* 1: it matches, or has no valid signature. */
static int signature_check(int fd)
{
    uint8_t version[VERSION_BYTES], hash[EVP_MAX_MD_SIZE];
    struct signature signature;

    if (env_fgetxattr(fd, VERSION_XATTR, version, sizeof(version)) != sizeof(version) ||
        env_fgetxattr(fd, SIGNATURE_XATTR, &signature, sizeof(signature)) != sizeof(signature) ||
        signature.type != TYPE_SHA256 ||
        memcmp(signature.version, version, sizeof(signature.version)) != 0)
        return 1;
    AUTO_FREE void *data = malloc(CHUNK_BYTES);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    ssize_t bytes = data && context && EVP_DigestInit_ex(context, EVP_sha256(), NULL) ? 1 : -ENOMEM;
    for (uint64_t offset = 0; bytes > 0; offset += (uint64_t)bytes) {
        bytes = file_read_at(fd, data, CHUNK_BYTES, offset);
        if (bytes > 0 && !EVP_DigestUpdate(context, data, (size_t)bytes))
            bytes = -ENOMEM;
    }
    if (bytes == 0 && !EVP_DigestFinal_ex(context, hash, NULL))
        bytes = -ENOMEM;
    EVP_MD_CTX_free(context);
    return bytes < 0 ? (int)bytes : memcmp(hash, signature.hash, sizeof(signature.hash)) == 0;
}

int foreign_verify(struct bitrot *bitrot, const gfid_t *gfid)
{
    if (!believes_foreign(&bitrot->home))
        return 1;
    AUTO_FD fd = handle_open(&bitrot->home, gfid, O_RDONLY);
    return fd < 0 ? fd : signature_check(fd);
}

/* The signature covers the whole file, so no block of it can be believed. */
static int file_condemn(struct file *file)
{
    const uint64_t blocks = blocks_up_to(file->state->size);
    const struct sums_anchor anchor = { .run = file->bitrot->home.run,
                                        .covered = SUMS_COVER_ALL,
                                        .is_inline = true };
    uint32_t sums[SPAN_BLOCKS];
    uint8_t marks[SPAN_BLOCKS];
    char gfid[UUID_TEXT_SIZE];
    int ret = anchor_store(file, anchor);

    guards_count(GUARD_CHECKSUM_MISMATCH);
    log_error(file->bitrot->xl, 0, "gfid %s does not match the signature that GlusterFS gave it",
              gfid_format(&file->inode->gfid, gfid));
    count_add(&file->bitrot->detected, blocks);
    memset(sums, 0xff, sizeof(sums));
    memset(marks, MARK_BAD, sizeof(marks));
    for (uint64_t first = 0; ret == 0 && first < blocks; first += SPAN_BLOCKS)
        ret = marks_put(file, first / SPAN_BLOCKS, marks, false)
                  ?: sums_put(file, first, MIN(blocks - first, SPAN_BLOCKS), sums);
    closer_note(file->bitrot, &file->inode->gfid, true);
    return ret ?: marks_sync(file)
               ?: env_fsync(file->state->table < 0 ? file->fd : file->state->table, false);
}

int foreign_remove(struct file *file, bool is_bad)
{
    static const char *const names[] = { VERSION_XATTR, SIGNATURE_XATTR, BAD_XATTR };
    int ret = is_bad ? file_condemn(file) : 0;

    for (size_t i = 0; ret == 0 && i < ARRAY_SIZE(names); i++) {
        ret = env_fremovexattr(file->fd, names[i]);
        ret = ret == -ENODATA ? 0 : ret;
    }
    file->state->has_foreign = ret < 0;
    return ret ?: env_fsync(file->fd, false);
}

int foreign_adopt(struct file *file)
{
    return believes_foreign(&file->bitrot->home) && env_fgetxattr(file->fd, BAD_XATTR, NULL, 0) > 0
               ? foreign_remove(file, true)
               : 0;
}
