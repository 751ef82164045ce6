/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "promises.h"

struct owner owners[OWNERS_MAX];
unsigned owner_count;
struct excuses excuses;

#define for_each_byte(at, span) for (unsigned at = (span).first; at <= (span).last; at++)
#define for_each_rival(rival, owner)                                                               \
    for (struct owner *rival = owners; rival < owners + owner_count; rival++)                      \
        if (rival != (owner))

static bool conflict(enum level a, enum level b)
{
    return a != UNLOCKED && b != UNLOCKED && (a == EXCLUSIVE || b == EXCLUSIVE);
}

static void possible_set(struct promise *promise, enum level level)
{
    for (enum level at = SHARED; at <= promise->possible; at++)
        promise->possible_until_ns[at] = env_now_ns();
    promise->possible = level;
}

/* Whether a rival has had, or has asked for, at least that level since then. */
static bool rival_may_have(const struct owner *owner, unsigned at, enum level level,
                           uint64_t since_ns)
{
    for_each_rival(rival, owner)
    {
        const struct promise *promise = &rival->bytes[at];
        if (promise->possible >= level || promise->possible_until_ns[level] >= since_ns)
            return true;
    }
    return false;
}

static bool rival_may_block(const struct owner *owner, struct span span, enum level level,
                            uint64_t since_ns)
{
    for_each_byte(at, span) if (rival_may_have(owner, at, level == EXCLUSIVE ? SHARED : EXCLUSIVE,
                                               since_ns)) return true;
    return false;
}

/* After a fault, a brick may keep a lock until it notices that its holder is gone. */
static bool is_disturbed(uint64_t since_ns)
{
    for (unsigned i = 0; i < machine_count; i++)
        if (excuses.may_fail(&machines[i], since_ns))
            return true;
    return false;
}

void promises_request(struct owner *owner, struct span span, enum level level)
{
    owner->request.span = span;
    owner->request.level = level;
    owner->request.asked_ns = env_now_ns();
    memcpy(owner->request.before, owner->bytes, sizeof(owner->bytes));
    for_each_byte(at, span)
    {
        struct promise *promise = &owner->bytes[at];
        promise->held = MIN(promise->held, level);
        promise->is_lost &= level != UNLOCKED;
        promise->is_doubtful &= level != UNLOCKED;
        possible_set(promise, MAX(promise->possible, level));
    }
}

/* The owner has just been told that it has this byte. */
static void rivals_depose(struct owner *owner, unsigned at, uint64_t asked_ns)
{
    struct promise *own = &owner->bytes[at];

    for_each_rival(rival, owner)
    {
        struct promise *other = &rival->bytes[at];
        if (!conflict(own->held, other->held) || other->is_lost)
            continue;
        const bool is_later = other->granted_ns < asked_ns;
        const bool may_be_own_loss = !is_later && excuses.may_lose(owner->machine, own->asked_ns);
        if (!excuses.may_lose(rival->machine, other->asked_ns) && !may_be_own_loss)
            wrong("a lock has two holders: byte %u, owners %td and %td", at, rival - owners,
                  owner - owners);
        tell("owner %td %s lost byte %u", rival - owners, may_be_own_loss ? "may have" : "has", at);
        own->is_doubtful |= may_be_own_loss;
        other->is_doubtful |= may_be_own_loss;
        other->is_lost = !may_be_own_loss;
    }
}

static void grant(struct owner *owner, unsigned at)
{
    const struct promise *before = &owner->request.before[at];
    struct promise *promise = &owner->bytes[at];

    promise->held = owner->request.level;
    possible_set(promise, promise->held);
    if (promise->held == UNLOCKED)
        return;
    if (before->is_lost)
        wrong("a lock has two holders: owner %td has converted byte %u, which it had lost",
              owner - owners, at);
    if (before->held == UNLOCKED)
        promise->asked_ns = owner->request.asked_ns;
    if (before->held < promise->held)
        promise->granted_ns = env_now_ns();
    if (before->held < promise->held && !promise->is_lost)
        rivals_depose(owner, at, owner->request.asked_ns);
}

/* A refused request changes nothing, not even the bytes that it would have made shared. */
static void refuse(struct owner *owner, unsigned at)
{
    const struct promise *before = &owner->request.before[at];
    struct promise *promise = &owner->bytes[at];

    possible_set(promise, before->possible);
    if (promise->held == before->held)
        return;
    promise->held = before->held;
    for_each_rival(rival, owner)
    {
        if (rival->bytes[at].held == UNLOCKED || rival->bytes[at].is_lost ||
            rival->bytes[at].is_doubtful || promise->is_lost || promise->is_doubtful)
            continue;
        if (!excuses.may_lose(owner->machine, promise->asked_ns))
            wrong("a lock has two holders: a refused request of owner %td gave byte %u to %td",
                  owner - owners, at, rival - owners);
        promise->is_lost = true;
    }
}

void promises_reply(struct owner *owner, int ret)
{
    const struct span span = owner->request.span;
    const uint64_t asked_ns = owner->request.asked_ns;

    if (ret == -EAGAIN && !rival_may_block(owner, span, owner->request.level, asked_ns) &&
        !is_disturbed(asked_ns))
        wrong("a free lock is refused: bytes %u to %u, owner %td", span.first, span.last,
              owner - owners);
    for_each_byte(at, span)
    {
        if (ret == 0)
            grant(owner, at);
        else if (ret == -EAGAIN)
            refuse(owner, at);
    }
}

static bool rival_must_block(const struct owner *owner, unsigned at, enum level level,
                             uint64_t asked_ns)
{
    for_each_rival(rival, owner)
    {
        const struct promise *other = &rival->bytes[at];
        if (conflict(level, other->held) && other->granted_ns < asked_ns &&
            !excuses.may_lose(rival->machine, other->asked_ns))
            return true;
    }
    return false;
}

void promises_check_test(const struct owner *owner, struct span span, enum level level,
                         uint64_t asked_ns, enum level found, struct span where)
{
    if (found == UNLOCKED) {
        for_each_byte(at, span) if (rival_must_block(owner, at, level, asked_ns))
            wrong("F_GETLK of owner %td misses a lock on byte %u", owner - owners, at);
        return;
    }
    if (!conflict(level, found) || where.last < span.first || where.first > span.last)
        wrong("F_GETLK of owner %td reports a lock that is not in its way", owner - owners);
    for_each_byte(at,
                  where) if (!rival_may_have(owner, at, found, asked_ns) && !is_disturbed(asked_ns))
        wrong("F_GETLK of owner %td reports byte %u, which nobody has", owner - owners, at);
}

bool promises_has_any(const struct owner *owner)
{
    for (unsigned at = 0; at < LOCK_BYTES; at++)
        if (owner->bytes[at].possible != UNLOCKED)
            return true;
    return false;
}

bool promises_has_lost(const struct owner *owner)
{
    for (unsigned at = 0; at < LOCK_BYTES; at++)
        if (owner->bytes[at].is_lost)
            return true;
    return false;
}
