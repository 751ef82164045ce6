/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What each owner of fcntl locks on one file has been promised. It is kept byte by byte, so it
 * shares no arithmetic with the product, and it knows only what system calls have returned.
 *
 *     promises_request(owner, span, EXCLUSIVE);
 *     promises_reply(owner, linux_fcntl(...));        // fails the seed if that breaks a promise */
#pragma once

#include "../machine.h"

enum {
    LOCK_BYTES = 6, /* the last one stands for the rest of the file */
    OWNERS_MAX = 6,
};

enum level {
    UNLOCKED,
    SHARED,
    EXCLUSIVE,
    LEVELS
};

struct span {
    unsigned first, last;
};

struct promise {
    enum level held;     /* what the program relies on */
    enum level possible; /* at most this on a brick: a request is under way, or has failed */
    uint64_t asked_ns, granted_ns; /* since which it has been held without a break */
    uint64_t possible_until_ns[LEVELS];
    bool is_lost;     /* somebody else has been granted it since */
    bool is_doubtful; /* two grants overlapped during a fault, and either may be the later one */
};

struct owner {
    struct machine *machine;
    uint64_t id; /* in requests */
    struct promise bytes[LOCK_BYTES];
    struct { /* the latest request */
        struct span span;
        enum level level;
        uint64_t asked_ns;
        struct promise before[LOCK_BYTES];
    } request;
};

extern struct owner owners[OWNERS_MAX];
extern unsigned owner_count;

/* Each scenario says what its faults excuse, from that time until now. */
typedef bool excuse_fn(const struct machine *machine, uint64_t since_ns);
struct excuses {
    excuse_fn *may_lose;  /* somebody else gets its lock */
    excuse_fn *may_fence; /* its calls fail with EBADFD */
    excuse_fn *may_fail;  /* they fail in any way */
};
extern struct excuses excuses;

void promises_request(struct owner *owner, struct span span, enum level level);
void promises_reply(struct owner *owner, int ret);
/* After an F_GETLK that began at asked_ns. found: UNLOCKED, or the level of the lock `where`. */
void promises_check_test(const struct owner *owner, struct span span, enum level level,
                         uint64_t asked_ns, enum level found, struct span where);
bool promises_has_any(const struct owner *owner);
/* Whether it still relies on a lock that it has lost. */
bool promises_has_lost(const struct owner *owner);

/* bricks.c, while no request is under way but those that wait. Returns the first difference from
 * the promises, or NULL. With is_exact, no held lock may be missing on a brick. */
const char *bricks_compare_locks(bool is_exact);
/* The locks and waiters that applications have on all bricks. */
unsigned bricks_count_locks(void);
