/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Open flags have the host's numbers inside a process, and Linux's generic ones on the wire
 * (docs/spec/wire.md 4.1). ARM and POWER give the same four bits to other flags than x86 does. */
#pragma once

#include <assert.h>
#include <fcntl.h>
#include <stdint.h>

enum {
    OPEN_EXEC = 040, /* the kernel sets it for execve */
    OPEN_VARYING_BITS = 0740000,
    /* O_LARGEFILE as the kernel reports it; a 64-bit libc defines it as 0. */
    OPEN_LARGEFILE = OPEN_VARYING_BITS & ~(O_DIRECT | O_DIRECTORY | O_NOFOLLOW),
    /* Flags of 0 in a READ or WRITE mean "as opened". This bit has no other effect there. */
    FLAGS_GIVEN = OPEN_LARGEFILE,
};

static_assert(((O_DIRECT | O_DIRECTORY | O_NOFOLLOW) & ~OPEN_VARYING_BITS) == 0 &&
                  O_CREAT == 0100 && O_APPEND == 02000 && O_DSYNC == 010000,
              "this architecture numbers its open flags in a way that Mortar does not translate");

struct open_numbering {
    uint32_t direct, largefile, directory, nofollow;
};

#define OPEN_NUMBERING_WIRE ((struct open_numbering){ 040000, 0100000, 0200000, 0400000 })
#define OPEN_NUMBERING_HOST                                                                        \
    ((struct open_numbering){ O_DIRECT, OPEN_LARGEFILE, O_DIRECTORY, O_NOFOLLOW })

static inline uint32_t open_flags_renumber(uint32_t flags, struct open_numbering from,
                                           struct open_numbering to)
{
    return (flags & ~(uint32_t)OPEN_VARYING_BITS) | (flags & from.direct ? to.direct : 0) |
           (flags & from.largefile ? to.largefile : 0) |
           (flags & from.directory ? to.directory : 0) | (flags & from.nofollow ? to.nofollow : 0);
}
