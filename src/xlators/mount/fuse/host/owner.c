/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/host/owner.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "core/env.h"

static int descriptor = -1;
static _Atomic uint64_t *_Atomic word;
static _Atomic bool is_forbidden;

static uint64_t word_of(pid_t pid, bool may_recover)
{
    char text[16];
    uint64_t value;

    snprintf(text, sizeof(text), "%07d%c", pid, may_recover ? 'r' : 'e');
    memcpy(&value, text, sizeof(value));
    return value;
}

static bool word_replace(uint64_t before, uint64_t after)
{
    return atomic_compare_exchange_strong(word, &before, after);
}

int owner_open(int fd, pid_t pid)
{
    AUTO_FD file = fd < 0 ? memfd_create("mortar-owner", MFD_CLOEXEC) : fd;

    assert(!word);
    if (file < 0 || (fd < 0 && ftruncate(file, sizeof(*word)) < 0))
        return -errno;
    void *shared = mmap(NULL, sizeof(*word), PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (shared == MAP_FAILED)
        return -errno;
    word = shared;
    if (fd < 0)
        *word = word_of(pid, false);
    descriptor = TAKE_FD(file);
    return 0;
}

int owner_descriptor(void)
{
    return descriptor;
}

bool owner_claim(pid_t from, bool may_recover)
{
    const uint64_t ours = word_of(env_pid(), may_recover);
    const bool has_won = word_replace(word_of(from, true), ours) ||
                         word_replace(word_of(from, false), ours);

    if (is_forbidden)
        owner_forbid_recovery();
    return has_won;
}

void owner_forbid_recovery(void)
{
    is_forbidden = true;
    if (word)
        word_replace(word_of(env_pid(), true), word_of(env_pid(), false));
}
