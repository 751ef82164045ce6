/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/locks by its promises: fcntl(2)'s rules for lk, spec/wire.md 4.1 for the rest. */
#include "fixture.h"

#include <errno.h>
#include <jansson.h>
#include <malloc.h>

#include "fop/lock_keys.h"
#include "fop/mapping_mark.h"
#include "xlators/mount/fuse/kernel/request.h"
#include "graph/ipc.h"
#include "graph/leases/lease_table.h"
#include "xlators/features/locks/locks.h"

extern const struct xlator_type xlator_features_locks;
extern const struct xlator_type xlator_storage_posix;

enum { GETLK, SETLK, SETLKW };
enum { ENTRY_LOCK, ENTRY_UNLOCK, ENTRY_TRY };
enum { CLIENTS = 4 };

/* --- a file, some clients, their open files --------------------------------------------------- */

struct world {
    struct fixture *fx;
    struct inode *inode;
    struct client *client[CLIENTS];
    struct fd *fd[CLIENTS];
};

static struct fd *open_by(struct world *world, int client)
{
    struct fd *fd = fd_new(world->inode, 2, 1);
    fd->client = world->client[client];
    return fd;
}

static struct world *world_of(struct fixture *fx)
{
    struct world *world = calloc(1, sizeof(*world));
    world->fx = fx;
    world->inode = fixture_inode(world->fx, 1);
    for (int i = 0; i < CLIENTS; i++) {
        char uid[32];
        snprintf(uid, sizeof(uid), "client-%d", i);
        world->client[i] = client_new(uid, "here");
        world->fd[i] = open_by(world, i);
    }
    return world;
}

static struct world *world_new(void)
{
    return world_of(fixture_new(&xlator_features_locks, NULL));
}

static const char *const sessions[CLIENTS - 1] = { /* the last client is a genuine one: none */
    "00000000-0000-4000-8000-00000000000a",
    "00000000-0000-4000-8000-00000000000b",
    "00000000-0000-4000-8000-00000000000c",
};

static void give_sessions(struct world *world)
{
    for (int i = 0; i < CLIENTS - 1; i++)
        world->client[i]->session = sessions[i];
}

static void client_goes(struct world *world, int i)
{
    world->client[i]->gone = true;
    xlator_client_gone(world->fx->top, world->client[i]);
}

static void world_free(struct world *world)
{
    for (int i = 0; i < CLIENTS; i++) {
        client_goes(world, i);
        fd_unref(world->fd[i]);
        client_unref(world->client[i]);
    }
    inode_unref(world->inode);
    fixture_free(world->fx);
    free(world);
}

static int lk_through(struct world *world, struct fd *fd, int client, const char *owner,
                      uint32_t cmd, uint32_t type, uint64_t start, uint64_t len,
                      struct lock *ret_lock)
{
    struct call call = call_of(client < 0 ? NULL : world->client[client], owner);
    struct lk_reply out = { 0 };
    const struct lk_args in = { .fd = fd, .cmd = cmd, .type = type,
                                .lock = { .type = type, .start = start, .len = len, .pid = 9 } };
    int ret = fop_lk(world->fx->top, &call, &in, &out);
    if (ret_lock)
        *ret_lock = out.lock;
    lk_reply_fini(&out);
    return ret;
}

static int lk(struct world *world, int client, const char *owner, uint32_t cmd, uint32_t type,
              uint64_t start, uint64_t len)
{
    return lk_through(world, world->fd[client], client, owner, cmd, type, start, len, NULL);
}

static int flush(struct world *world, int client, const char *owner)
{
    struct call call = call_of(world->client[client], owner);
    struct flush_reply out = { 0 };
    return fop_flush(world->fx->top, &call, &(struct flush_args){ .fd = world->fd[client] }, &out);
}

/* How many locks of fcntl there are on the file. */
static unsigned held_count(struct world *world)
{
    struct call call = call_of(NULL, "");
    struct getactivelk_reply out = { 0 };
    int ret = fop_getactivelk(world->fx->top, &call,
                              &(struct getactivelk_args){ .inode = world->inode }, &out);
    check_equal(ret, out.locks.count);
    getactivelk_reply_fini(&out);
    return (unsigned)ret;
}

/* What stands in the way of a write lock on that byte for a stranger: "r", "w" or "-". */
static char who_holds(struct world *world, uint64_t byte)
{
    struct lock lock;
    check_equal(lk_through(world, world->fd[0], -1, "stranger", GETLK, RANGE_WRITE, byte, 1, &lock),
                0);
    return "rw-"[lock.type];
}

/* "w w r - -": the first bytes of the file. */
static void check_bytes(struct world *world, const char *expected)
{
    char found[65] = "";
    for (size_t i = 0; i < strlen(expected); i++)
        found[i] = who_holds(world, i);
    if (strcmp(found, expected) != 0) {
        fprintf(stderr, "locked %s, not %s\n", found, expected);
        abort();
    }
}

/* --- ranges of one owner ---------------------------------------------------------------------- */

static void one_owners_ranges_split_merge_and_change_type(void)
{
    struct world *world = world_new();

    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 2, 6), 0);
    check_bytes(world, "--wwwwww--");
    check_equal(lk(world, 0, "a", SETLK, RANGE_READ, 4, 2), 0); /* downgrade in the middle */
    check_bytes(world, "--wwrrww--");
    check_equal(held_count(world), 3);
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 4, 2), 0); /* and back: one lock again */
    check_bytes(world, "--wwwwww--");
    check_equal(held_count(world), 1);
    check_equal(lk(world, 0, "a", SETLK, RANGE_UNLOCK, 5, 1), 0); /* split */
    check_bytes(world, "--www-ww--");
    check_equal(held_count(world), 2);
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 5, 1), 0); /* merged on both sides */
    check_equal(held_count(world), 1);
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 8, 2), 0); /* a neighbour joins */
    check_equal(held_count(world), 1);
    check_bytes(world, "--wwwwwwww");
    check_equal(lk(world, 0, "a", SETLK, RANGE_READ, 0, 0), 0); /* to the end of any file */
    check_bytes(world, "rrrrrrrrrr");
    check_equal(held_count(world), 1);
    check_equal(lk(world, 0, "a", SETLK, RANGE_UNLOCK, 3, 0), 0);
    check_bytes(world, "rrr-------");
    check_equal(lk(world, 0, "a", SETLK, RANGE_UNLOCK, 0, 0), 0);
    check_equal(held_count(world), 0);
    world_free(world);
}

/* The same part of a lock taken again stays one lock, wherever it stands in the list. */
static void a_part_taken_again_stays_one_lock(void)
{
    struct world *world = world_new();
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 10), 0);
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 4, 2), 0);
    check_equal(held_count(world), 1);
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, 20, 1), 0);
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 3, 3), 0);
    check_equal(held_count(world), 2);
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 10), 0);
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 3), 0);
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 8, 2), 0);
    check_equal(held_count(world), 2);
    world_free(world);
}

static void the_ends_of_ranges_are_exact(void)
{
    struct world *world = world_new();
    struct lock lock;
    const uint64_t last = INT64_MAX;

    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, last, 1), 0);
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, 0, last), 0); /* all but that byte */
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, last, 0), -EAGAIN);
    check_equal(lk(world, 1, "b", SETLK, RANGE_READ, 5, 0), -EAGAIN);
    check_equal(lk_through(world, world->fd[1], 1, "b", GETLK, RANGE_READ, 5, 0, &lock), 0);
    check_equal(lock.start, last);
    check_equal(lock.len, 1);
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, last + 1, 0), -EINVAL);
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, (uint64_t)-3), -EINVAL);
    check_equal(lk(world, 0, "a", SETLK, 3, 0, 0), -EINVAL);
    check_equal(lk(world, 0, "a", 3, RANGE_WRITE, 0, 0), -EINVAL);
    check_equal(lk(world, 0, "a", 77, RANGE_WRITE, 0, 0), -EINVAL);
    check_equal(held_count(world), 2);
    world_free(world);
}

static void getlk_tells_who_is_in_the_way(void)
{
    struct world *world = world_new();
    struct lock lock;

    check_equal(lk(world, 0, "aa", SETLK, RANGE_READ, 10, 0), 0);
    check_equal(lk_through(world, world->fd[1], 1, "b", GETLK, RANGE_WRITE, 100, 1, &lock), 0);
    check_equal(lock.type, RANGE_READ);
    check_equal(lock.start, 10);
    check_equal(lock.len, 0); /* to the end */
    check_equal(lock.pid, 9);
    check_equal(lock.owner.bytes, 2);
    check(memcmp(lock.owner.data, "aa", 2) == 0);
    check_equal(lk_through(world, world->fd[1], 1, "b", GETLK, RANGE_READ, 100, 1, &lock), 0);
    check_equal(lock.type, RANGE_UNLOCK); /* readers share */
    check_equal(lock.start, 100); /* what was asked comes back, as from a genuine brick */
    check_equal(lock.len, 1);
    check_equal(lk_through(world, world->fd[0], 0, "aa", GETLK, RANGE_WRITE, 100, 1, &lock), 0);
    check_equal(lock.type, RANGE_UNLOCK); /* one's own is not in the way */
    check_equal(lk_through(world, world->fd[1], 1, "b", GETLK, RANGE_WRITE, 0, 10, &lock), 0);
    check_equal(lock.type, RANGE_UNLOCK);
    check_equal(lk_through(world, world->fd[1], 1, "b", GETLK, RANGE_UNLOCK, 0, 10, &lock),
                -EINVAL); /* fcntl(2) too knows no test for unlocking */
    check_equal(held_count(world), 1);
    world_free(world);
}

/* Clients that name the same owner are two owners; two owners of a client are two. */
static void an_owner_is_a_client_and_its_word(void)
{
    struct world *world = world_new();
    struct lock lock;

    check_equal(lk(world, 0, "same", SETLK, RANGE_WRITE, 0, 4), 0);
    check_equal(lk(world, 1, "same", SETLK, RANGE_WRITE, 0, 4), -EAGAIN);
    check_equal(lk(world, 0, "other", SETLK, RANGE_READ, 3, 1), -EAGAIN);
    check_equal(lk(world, 0, "sam", SETLK, RANGE_READ, 3, 1), -EAGAIN); /* no prefix rule */
    check_equal(lk(world, 1, "same", SETLK, RANGE_UNLOCK, 0, 0), 0); /* not its own: nothing */
    check_equal(held_count(world), 1);
    check_equal(lk_through(world, world->fd[1], 1, "same", SETLK, RANGE_WRITE, 0, 1, &lock),
                -EAGAIN);
    check_equal(lock.type + lock.start + lock.len + lock.owner.bytes, 0); /* zeroed: wire.md */
    check_equal(lk_through(world, world->fd[1], 1, "same", SETLK, RANGE_WRITE, 9, 1, &lock), 0);
    check_equal(lock.owner.bytes, 4); /* replies carry the credential's owner */
    world_free(world);
}

/* --- against a model -------------------------------------------------------------------------- */

enum { BYTES = 24, OWNERS = 5, MODEL_ROUNDS = 20000 };

struct model {
    uint8_t held[OWNERS][BYTES]; /* 0: not, 1: read, 2: write */
};

static bool model_conflict(const struct model *model, int owner, int type, int from, int to)
{
    for (int i = 0; i < OWNERS; i++)
        for (int b = from; i != owner && b <= to; b++)
            if (model->held[i][b] == 2 || (model->held[i][b] == 1 && type == RANGE_WRITE))
                return true;
    return false;
}

static unsigned model_locks(const struct model *model)
{
    unsigned count = 0;
    for (int i = 0; i < OWNERS; i++)
        for (int b = 0; b < BYTES; b++)
            count += model->held[i][b] && (b == 0 || model->held[i][b] != model->held[i][b - 1]);
    return count;
}

static void random_locks_agree_with_a_table_of_bytes(void)
{
    static const char *const names[OWNERS] = { "a", "b", "c", "d", "e" };
    struct world *world = world_new();
    struct model model = { 0 };
    uint64_t random = (uint64_t)getpid() << 20 | 1;

    for (int round = 0; round < MODEL_ROUNDS; round++) {
        random = random * 6364136223846793005ull + 1442695040888963407ull;
        int owner = (int)(random >> 33) % OWNERS, from = (int)(random >> 37) % BYTES;
        int to = from + (int)(random >> 43) % (BYTES - from), type = (int)(random >> 50) % 3;
        int expected = 0;
        if (type != RANGE_UNLOCK && model_conflict(&model, owner, type, from, to))
            expected = -EAGAIN;
        check_equal(lk(world, owner % 2, names[owner], SETLK, (uint32_t)type, (uint64_t)from,
                       (uint64_t)(to - from + 1)), expected);
        for (int b = from; expected == 0 && b <= to; b++)
            model.held[owner][b] = (uint8_t)(type == RANGE_UNLOCK ? 0 : type + 1);
        check_equal(held_count(world), model_locks(&model));
    }
    world_free(world);
}

/* --- waiting ---------------------------------------------------------------------------------- */

struct waiter {
    struct world *world;
    int client;
    const char *owner;
    uint32_t type;
    uint64_t start, len;
    struct call_cancel *cancel;
    int result;
    bool done;
    unsigned order; /* of its answer, counted from 1 */
};
static unsigned answers;

static void waiter_fiber(void *arg)
{
    struct waiter *waiter = arg;
    struct world *world = waiter->world;
    struct call call = call_of(world->client[waiter->client], waiter->owner);
    struct lk_reply out = { 0 };
    const struct lk_args in = { .fd = world->fd[waiter->client], .cmd = SETLKW,
                                .type = waiter->type,
                                .lock = { .type = waiter->type, .start = waiter->start,
                                          .len = waiter->len } };
    call.cancel = waiter->cancel;
    waiter->result = fop_lk(world->fx->top, &call, &in, &out);
    waiter->done = true;
    waiter->order = ++answers;
    lk_reply_fini(&out);
}

static void settle(void)
{
    for (int i = 0; i < 20; i++)
        fiber_yield();
}

static void starts_to_wait(struct waiter *waiter)
{
    check_equal(fiber_start("waiter", waiter_fiber, waiter), 0);
    settle();
}

static void waiters_are_granted_in_order(void)
{
    struct world *world = world_new();
    struct waiter w[3] = {
        { world, 1, "b", RANGE_WRITE, 0, 1, NULL, 0, false, 0 },
        { world, 2, "c", RANGE_WRITE, 0, 1, NULL, 0, false, 0 },
        { world, 3, "d", RANGE_WRITE, 0, 1, NULL, 0, false, 0 },
    };

    answers = 0;
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    for (int i = 0; i < 3; i++)
        starts_to_wait(&w[i]);
    check_equal(answers, 0);
    check_equal(lk(world, 0, "a", SETLK, RANGE_UNLOCK, 0, 1), 0);
    settle();
    check_equal(answers, 1);
    for (int i = 0; i < 3; i++) {
        check(w[i].done);
        check_equal(w[i].result, 0);
        check_equal(w[i].order, i + 1);
        check_equal(lk(world, i + 1, w[i].owner, SETLK, RANGE_UNLOCK, 0, 1), 0);
        settle();
    }
    check_equal(held_count(world), 0);
    world_free(world);
}

/* Readers in the queue come in together, past a writer that cannot yet. */
static void who_can_be_granted_is_granted(void)
{
    struct world *world = world_new();
    struct waiter w[4] = {
        { world, 1, "b", RANGE_READ, 0, 10, NULL, 0, false, 0 },
        { world, 2, "c", RANGE_WRITE, 5, 10, NULL, 0, false, 0 },
        { world, 3, "d", RANGE_READ, 0, 3, NULL, 0, false, 0 },
        { world, 3, "e", RANGE_WRITE, 30, 1, NULL, 0, false, 0 },
    };

    answers = 0;
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 0), 0);
    for (int i = 0; i < 4; i++)
        starts_to_wait(&w[i]);
    check_equal(lk(world, 0, "a", SETLK, RANGE_UNLOCK, 0, 20), 0);
    settle();
    check(w[0].done && !w[1].done && w[2].done && !w[3].done);
    check_equal(flush(world, 1, "b"), 0);
    settle();
    check(w[1].done && !w[3].done);
    check_equal(flush(world, 0, "a"), 0);
    settle();
    check(w[3].done);
    check_equal(answers, 4);
    world_free(world);
}

/* A downgrade lets readers in: the holder's own, and that of a waiter who is granted later in the
 * queue than who it stood in the way of. */
static void a_downgrade_lets_readers_in(void)
{
    struct world *world = world_new();
    struct waiter reader = { world, 1, "b", RANGE_READ, 0, 10, NULL, 0, false, 0 };
    struct waiter downgrader = { world, 0, "a", RANGE_READ, 0, 20, NULL, 0, false, 0 };

    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 10), 0);
    starts_to_wait(&reader);
    check(!reader.done);
    check_equal(lk(world, 0, "a", SETLK, RANGE_READ, 0, 10), 0);
    settle();
    check(reader.done);
    check_equal(flush(world, 1, "b"), 0);
    check_equal(flush(world, 0, "a"), 0);

    reader.done = false;
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 10), 0);
    check_equal(lk(world, 2, "c", SETLK, RANGE_WRITE, 10, 10), 0);
    starts_to_wait(&reader);     /* for what a holds */
    starts_to_wait(&downgrader); /* for what c holds; then a's write lock is a read lock */
    check(!reader.done && !downgrader.done);
    check_equal(flush(world, 2, "c"), 0);
    settle();
    check(downgrader.done);
    check(reader.done);
    world_free(world);
}

static void an_interrupted_wait_ends_with_eintr(void)
{
    struct world *world = world_new();
    struct call_cancel cancel;
    struct waiter waiter = { world, 1, "b", RANGE_WRITE, 0, 1, &cancel, 0, false, 0 };

    call_cancel_init(&cancel);
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    starts_to_wait(&waiter);
    call_cancel_fire(&cancel);
    settle();
    check(waiter.done);
    check_equal(waiter.result, -EINTR);
    call_cancel_fire(&cancel); /* once more is once too many, and harmless */
    check_equal(held_count(world), 1);
    check_equal(lk(world, 0, "a", SETLK, RANGE_UNLOCK, 0, 1), 0);
    check_equal(held_count(world), 0);

    waiter.done = false; /* interrupted before it asks */
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    starts_to_wait(&waiter);
    check(waiter.done);
    check_equal(waiter.result, -EINTR);
    call_cancel_fini(&cancel);
    world_free(world);
}

/* Grant and interrupt at once, in either order: one answer, and the lock is there if it is 0. */
static void an_interrupt_races_a_grant(void)
{
    for (int first = 0; first < 2; first++) {
        struct world *world = world_new();
        struct call_cancel cancel;
        struct waiter waiter = { world, 1, "b", RANGE_WRITE, 0, 1, &cancel, 0, false, 0 };

        call_cancel_init(&cancel);
        check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
        starts_to_wait(&waiter);
        if (first == 0)
            call_cancel_fire(&cancel);
        check_equal(lk(world, 0, "a", SETLK, RANGE_UNLOCK, 0, 1), 0);
        if (first == 1)
            call_cancel_fire(&cancel);
        settle();
        check(waiter.done);
        check_equal(waiter.result, first == 0 ? -EINTR : 0);
        check_equal(held_count(world), waiter.result == 0);
        call_cancel_fini(&cancel);
        world_free(world);
    }
}

struct racer { /* fires from another lane */
    struct call_cancel *cancel;
    unsigned *fired;
};

static void fire_fiber(void *arg)
{
    struct racer *racer = arg;
    call_cancel_fire(racer->cancel);
    __atomic_fetch_add(racer->fired, 1, __ATOMIC_ACQ_REL);
}

static void interrupts_from_another_lane_race_grants(void)
{
    struct world *world = world_new();
    unsigned granted = 0, interrupted = 0;

    lanes_grow(2);
    for (int round = 0; round < 500; round++) {
        struct call_cancel cancel;
        unsigned fired = 0;
        struct waiter waiter = { world, 1, "b", RANGE_WRITE, 0, 1, &cancel, 0, false, 0 };
        struct racer racer = { &cancel, &fired };

        call_cancel_init(&cancel);
        check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
        starts_to_wait(&waiter);
        check_equal(fiber_start_on(lane_get(1), "fire", fire_fiber, &racer), 0);
        for (volatile int spin = 0; spin < round * 40; spin++) {
        }
        check_equal(lk(world, 0, "a", SETLK, RANGE_UNLOCK, 0, 1), 0);
        await_count(&fired, 1);
        settle();
        check(waiter.done);
        check(waiter.result == 0 || waiter.result == -EINTR);
        check_equal(held_count(world), waiter.result == 0);
        *(waiter.result == 0 ? &granted : &interrupted) += 1;
        check_equal(flush(world, 1, "b"), 0);
        call_cancel_fini(&cancel);
    }
    fprintf(stderr, "# granted %u, interrupted %u\n", granted, interrupted);
    world_free(world);
}

/* --- clients and files that go ---------------------------------------------------------------- */

static void a_client_that_goes_takes_its_locks_and_waiters_along(void)
{
    struct world *world = world_new();
    struct waiter own = { world, 0, "a2", RANGE_WRITE, 5, 1, NULL, 0, false, 0 };
    struct waiter other = { world, 1, "b", RANGE_WRITE, 0, 1, NULL, 0, false, 0 };
    struct waiter third = { world, 2, "c", RANGE_READ, 0, 1, NULL, 0, false, 0 };

    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    check_equal(lk(world, 3, "d", SETLK, RANGE_WRITE, 5, 1), 0);
    starts_to_wait(&own);
    starts_to_wait(&other);
    starts_to_wait(&third);
    client_goes(world, 0);
    settle();
    check_equal(own.result, -ENOTCONN);
    check(own.done && other.done && !third.done);
    check_equal(other.result, 0);
    check_equal(lk(world, 0, "a", SETLK, RANGE_READ, 50, 1), -ENOTCONN); /* too late for it */
    client_goes(world, 1);
    settle();
    check(third.done);
    check_equal(third.result, 0);
    check_equal(held_count(world), 2);
    world_free(world);
}

static void flush_drops_the_owners_and_only_those(void)
{
    struct world *world = world_new();

    check_equal(lk(world, 0, "a", SETLK, RANGE_READ, 0, 1), 0);
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 4, 1), 0);
    check_equal(lk(world, 0, "a2", SETLK, RANGE_READ, 0, 1), 0);
    check_equal(lk(world, 1, "a", SETLK, RANGE_READ, 0, 1), 0);
    check_equal(flush(world, 0, "a"), 0);
    check_equal(held_count(world), 2);
    check_equal(fixture_count(world->fx, FOP_FLUSH), 1); /* it goes on to the child */
    check_equal(flush(world, 2, "a"), 0);
    check_equal(held_count(world), 2);
    world_free(world);
}

static void an_fds_end_drops_what_was_locked_through_it(void)
{
    struct world *world = world_new();
    struct fd *second = fd_new(world->inode, 2, 1);
    struct waiter waiter = { world, 1, "b", RANGE_WRITE, 8, 1, NULL, 0, false, 0 };

    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    check_equal(lk_through(world, second, 0, "a", SETLK, RANGE_WRITE, 8, 1, NULL), 0);
    starts_to_wait(&waiter);
    check(!waiter.done);
    fd_unref(second);
    settle();
    check(waiter.done);
    check_equal(waiter.result, 0);
    check_bytes(world, "w-------w");
    world_free(world);
}

/* --- deadlock --------------------------------------------------------------------------------- */

static void rings_of_two_and_three_are_refused(void)
{
    struct world *world = world_new();
    struct waiter w[2] = {
        { world, 0, "a", RANGE_WRITE, 1, 1, NULL, 0, false, 0 },
        { world, 1, "b", RANGE_WRITE, 2, 1, NULL, 0, false, 0 },
    };

    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, 1, 1), 0);
    check_equal(lk(world, 2, "c", SETLK, RANGE_WRITE, 2, 1), 0);
    starts_to_wait(&w[0]); /* a -> b */
    check_equal(lk(world, 1, "b", SETLKW, RANGE_WRITE, 0, 1), -EDEADLK);
    starts_to_wait(&w[1]); /* b -> c */
    check_equal(lk(world, 2, "c", SETLKW, RANGE_WRITE, 0, 1), -EDEADLK);
    check_equal(lk(world, 2, "c", SETLK, RANGE_WRITE, 0, 1), -EAGAIN); /* who does not wait may */
    check(!w[0].done && !w[1].done);
    check_equal(flush(world, 2, "c"), 0);
    settle();
    check(w[1].done && !w[0].done);
    check_equal(flush(world, 1, "b"), 0);
    settle();
    check(w[0].done);
    world_free(world);
}

/* Who waits for several holders waits for each of them: the ring may close over the second. */
static void a_ring_through_one_of_several_readers_is_refused(void)
{
    struct world *world = world_new();
    struct waiter writer = { world, 0, "a", RANGE_WRITE, 0, 1, NULL, 0, false, 0 };

    check_equal(lk(world, 1, "b", SETLK, RANGE_READ, 0, 1), 0);
    check_equal(lk(world, 2, "c", SETLK, RANGE_READ, 0, 1), 0);
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 9, 1), 0);
    starts_to_wait(&writer); /* a -> b and c */
    check_equal(lk(world, 2, "c", SETLKW, RANGE_READ, 9, 1), -EDEADLK);
    check_equal(lk(world, 1, "b", SETLKW, RANGE_READ, 9, 1), -EDEADLK);
    check_equal(flush(world, 1, "b"), 0);
    check_equal(flush(world, 2, "c"), 0);
    settle();
    check(writer.done);
    world_free(world);
}

static void a_ring_over_two_files_is_refused(void)
{
    struct world *world = world_new();
    struct inode *other = fixture_inode(world->fx, 2);
    struct fd *fd = fd_new(other, 2, 1);
    struct waiter waiter = { world, 1, "b", RANGE_WRITE, 0, 1, NULL, 0, false, 0 };

    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    check_equal(lk_through(world, fd, 1, "b", SETLK, RANGE_WRITE, 0, 1, NULL), 0);
    starts_to_wait(&waiter);
    check_equal(lk_through(world, fd, 0, "a", SETLKW, RANGE_WRITE, 0, 1, NULL), -EDEADLK);
    check_equal(flush(world, 0, "a"), 0);
    settle();
    check(waiter.done);
    fd_unref(fd);
    inode_unref(other);
    world_free(world);
}

/* Many readers, many waiters on all of them: looking for a ring takes its time, but not all day. */
static void looking_for_rings_is_bounded(void)
{
    enum { MANY = 120 };
    struct world *world = world_new();
    struct waiter *waiters = calloc(MANY, sizeof(*waiters));
    char (*names)[16] = calloc(MANY, sizeof(*names));
    uint64_t before = env_now_ns();

    for (int i = 0; i < MANY; i++) {
        snprintf(names[i], sizeof(names[i]), "r%d", i);
        check_equal(lk(world, i % 2, names[i], SETLK, RANGE_READ, 0, 1), 0);
    }
    answers = 0;
    for (int i = 0; i < MANY; i++) {
        waiters[i] = (struct waiter){ .world = world, .client = i % 2, .owner = names[i],
                                      .type = RANGE_WRITE, .len = 1 };
        check_equal(fiber_start("waiter", waiter_fiber, &waiters[i]), 0);
    }
    settle();
    check_equal(answers, MANY - 1); /* the first one waits, all others would close a ring */
    check_timed(env_now_ns() - before < 20 * NS_PER_S);
    client_goes(world, 0);
    client_goes(world, 1);
    settle();
    check_equal(answers, MANY);
    free(waiters);
    free(names);
    world_free(world);
}

/* --- inodelk, entrylk ------------------------------------------------------------------------- */

static int inodelk(struct world *world, int client, const char *owner, const char *domain,
                   uint32_t cmd, uint32_t type, uint64_t start, uint64_t len)
{
    struct call call = call_of(world->client[client], owner);
    struct inodelk_reply out = { 0 };
    const struct inodelk_args in = { .inode = world->inode, .cmd = cmd, .type = type,
                                     .lock = { .type = type, .start = start, .len = len },
                                     .domain = domain };
    return fop_inodelk(world->fx->top, &call, &in, &out);
}

static int finodelk(struct world *world, int client, const char *owner, const char *domain,
                    uint32_t cmd, uint32_t type, uint64_t start, uint64_t len)
{
    struct call call = call_of(world->client[client], owner);
    struct finodelk_reply out = { 0 };
    const struct finodelk_args in = { .fd = world->fd[client], .cmd = cmd, .type = type,
                                      .lock = { .type = type, .start = start, .len = len },
                                      .domain = domain };
    return fop_finodelk(world->fx->top, &call, &in, &out);
}

static void inodelk_keeps_domains_apart(void)
{
    struct world *world = world_new();

    check_equal(inodelk(world, 0, "a", "one", SETLK, RANGE_WRITE, 0, 0), 0);
    check_equal(inodelk(world, 1, "b", "one", SETLK, RANGE_READ, 5, 1), -EAGAIN);
    check_equal(finodelk(world, 1, "b", "one", SETLK, RANGE_READ, 5, 1), -EAGAIN);
    check_equal(inodelk(world, 1, "b", "two", SETLK, RANGE_WRITE, 5, 1), 0);
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, 5, 1), 0); /* nor is it a lock of fcntl */
    check_equal(flush(world, 0, "a"), 0);                        /* which flush ends */
    check_equal(inodelk(world, 1, "b", "one", SETLK, RANGE_READ, 5, 1), -EAGAIN);
    check_equal(finodelk(world, 0, "a", "one", SETLK, RANGE_UNLOCK, 0, 0), 0);
    check_equal(inodelk(world, 1, "b", "one", SETLK, RANGE_READ, 5, 1), 0);
    check_equal(inodelk(world, 1, "b", "one", GETLK, RANGE_READ, 5, 1), -EOPNOTSUPP);
    check_equal(inodelk(world, 1, "b", NULL, SETLK, RANGE_READ, 5, 1), -EINVAL);
    world_free(world);
}

static void inodelk_is_unlocked_as_it_was_locked(void)
{
    struct world *world = world_new();
    const uint64_t metadata = 0x7ffffffffffffffeull; /* what replicate locks for metadata */

    check_equal(inodelk(world, 0, "a", "d", SETLK, RANGE_WRITE, 0, 10), 0);
    check_equal(inodelk(world, 0, "a", "d", SETLK, RANGE_WRITE, metadata, 0), 0);
    check_equal(inodelk(world, 0, "a", "d", SETLK, RANGE_UNLOCK, 0, 5), -EINVAL);
    check_equal(inodelk(world, 0, "a", "d", SETLK, RANGE_UNLOCK, 0, 0), -EINVAL);
    check_equal(inodelk(world, 0, "a", "x", SETLK, RANGE_UNLOCK, 0, 10), -EINVAL);
    check_equal(inodelk(world, 0, "b", "d", SETLK, RANGE_UNLOCK, 0, 10), -EINVAL);
    check_equal(inodelk(world, 1, "a", "d", SETLK, RANGE_UNLOCK, 0, 10), -EINVAL);
    check_equal(inodelk(world, 0, "a", "d", SETLK, RANGE_UNLOCK, 0, 10), 0);
    check_equal(inodelk(world, 0, "a", "d", SETLK, RANGE_UNLOCK, 0, 10), -EINVAL);
    check_equal(inodelk(world, 1, "b", "d", SETLK, RANGE_WRITE, 0, 10), 0);
    check_equal(inodelk(world, 1, "b", "d", SETLK, RANGE_WRITE, metadata, 0), -EAGAIN);
    check_equal(inodelk(world, 0, "a", "d", SETLK, RANGE_UNLOCK, metadata, 0), 0);
    world_free(world);
}

static int entrylk(struct world *world, int client, const char *owner, const char *name,
                   uint32_t cmd, uint32_t type)
{
    struct call call = call_of(world->client[client], owner);
    struct entrylk_reply out = { 0 };
    const struct entrylk_args in = { .inode = world->inode, .cmd = cmd, .type = type, .name = name,
                                     .domain = "d" };
    return fop_entrylk(world->fx->top, &call, &in, &out);
}

static int fentrylk(struct world *world, int client, const char *owner, const char *name,
                    uint32_t cmd, uint32_t type)
{
    struct call call = call_of(world->client[client], owner);
    struct fentrylk_reply out = { 0 };
    const struct fentrylk_args in = { .fd = world->fd[client], .cmd = cmd, .type = type,
                                      .name = name, .domain = "d" };
    return fop_fentrylk(world->fx->top, &call, &in, &out);
}

static void entrylk_locks_names_or_all_of_them(void)
{

    struct world *world = world_new();

    check_equal(entrylk(world, 0, "a", "x", ENTRY_TRY, RANGE_WRITE), 0);
    check_equal(entrylk(world, 1, "b", "x", ENTRY_TRY, RANGE_WRITE), -EAGAIN);
    check_equal(fentrylk(world, 1, "b", "y", ENTRY_TRY, RANGE_WRITE), 0);
    check_equal(entrylk(world, 2, "c", NULL, ENTRY_TRY, RANGE_WRITE), -EAGAIN);
    check_equal(entrylk(world, 0, "a", NULL, ENTRY_UNLOCK, RANGE_WRITE), -EINVAL);
    check_equal(entrylk(world, 0, "a", "x", ENTRY_UNLOCK, RANGE_WRITE), 0);
    check_equal(entrylk(world, 0, "a", "x", ENTRY_UNLOCK, RANGE_WRITE), -EINVAL);
    check_equal(entrylk(world, 1, "b", "y", ENTRY_UNLOCK, RANGE_WRITE), 0);
    check_equal(entrylk(world, 2, "c", NULL, ENTRY_LOCK, RANGE_WRITE), 0);
    check_equal(entrylk(world, 0, "a", "z", ENTRY_TRY, RANGE_WRITE), -EAGAIN);
    check_equal(entrylk(world, 2, "c", NULL, ENTRY_UNLOCK, RANGE_WRITE), 0);
    check_equal(entrylk(world, 0, "a", "z", ENTRY_TRY, RANGE_READ), 0);
    /* names have one owner, whatever type he asks for (seen on a genuine 10.3 brick) */
    check_equal(entrylk(world, 1, "b", "z", ENTRY_TRY, RANGE_READ), -EAGAIN);
    check_equal(entrylk(world, 0, "a", "z", ENTRY_TRY, RANGE_WRITE), 0); /* his own twice */
    check_equal(entrylk(world, 0, "a", "z", 3, RANGE_WRITE), -EINVAL);
    check_equal(entrylk(world, 0, "a", "z", ENTRY_TRY, 2), -EINVAL);
    world_free(world);
}

struct entry_waiter {
    struct world *world;
    int result;
    unsigned done;
};

static void entry_waiter_fiber(void *arg)
{
    struct entry_waiter *waiter = arg;
    waiter->result = entrylk(waiter->world, 1, "b", "x", ENTRY_LOCK, RANGE_WRITE);
    waiter->done++;
}

static void a_waiter_for_a_name_gets_it(void)
{
    struct world *world = world_new();
    struct entry_waiter waiter = { world, -1, 0 };

    check_equal(entrylk(world, 0, "a", NULL, ENTRY_TRY, RANGE_WRITE), 0);
    check_equal(fiber_start("waiter", entry_waiter_fiber, &waiter), 0);
    settle();
    check_equal(waiter.done, 0);
    check_equal(entrylk(world, 0, "a", NULL, ENTRY_UNLOCK, RANGE_WRITE), 0);
    settle();
    check_equal(waiter.done, 1);
    check_equal(waiter.result, 0);
    check_equal(entrylk(world, 0, "a", "x", ENTRY_TRY, RANGE_WRITE), -EAGAIN);
    check_equal(entrylk(world, 0, "a", "y", ENTRY_TRY, RANGE_WRITE), 0);
    check_equal(entrylk(world, 1, "b", "x", ENTRY_UNLOCK, RANGE_WRITE), 0);
    world_free(world);
}

/* --- what look-ups tell ----------------------------------------------------------------------- */

static int answer_lookup(struct fixture *fx, struct call *call, enum fop op, const void *args,
                         void *reply)
{
    (void)fx;
    (void)call;
    (void)args;
    if (op == FOP_LOOKUP)
        ((struct lookup_reply *)reply)->stat.gfid = gfid_of(1);
    return 0;
}

/* The count that a look-up of the file with that key answers; -1: none. */
static int64_t asked(struct world *world, const char *key, const char *text, const char *answer,
                     const char *name)
{
    struct call call = call_of(world->client[3], "");
    struct lookup_reply out = { 0 };
    AUTO(dict) xdata = dict_new();
    int64_t count = -1;

    check_equal(text ? dict_set_str(xdata, key, text) : dict_set_uint(xdata, key, 0), 0);
    const struct lookup_args in = { .parent = world->inode, .name = name, .xdata = xdata };
    check_equal(fop_lookup(world->fx->top, &call, &in, &out), 0);
    if (dict_get_int(out.xdata, answer, &count) < 0)
        count = -1;
    lookup_reply_fini(&out);
    return count;
}

static void lookups_are_told_of_locks_when_they_ask(void)
{
    struct world *world = world_new();
    const char *const inodelks = "glusterfs.inodelk-count", *const entrylks =
        "glusterfs.entrylk-count", *const posixlks = "glusterfs.posixlk-count";

    world->fx->answer = answer_lookup;
    check_equal(inodelk(world, 0, "a", "one", SETLK, RANGE_READ, 0, 1), 0);
    check_equal(inodelk(world, 1, "b", "one", SETLK, RANGE_READ, 0, 1), 0);
    check_equal(inodelk(world, 1, "b", "two", SETLK, RANGE_READ, 0, 1), 0);
    check_equal(entrylk(world, 0, "a", "x", ENTRY_TRY, RANGE_WRITE), 0);
    check_equal(lk(world, 0, "a", SETLK, RANGE_READ, 0, 1), 0);
    check_equal(lk(world, 0, "a", SETLK, RANGE_READ, 2, 1), 0);
    check_equal(asked(world, inodelks, NULL, inodelks, "x"), 3);
    check_equal(asked(world, entrylks, NULL, entrylks, "x"), 1);
    check_equal(asked(world, posixlks, NULL, posixlks, "x"), 2);
    check_equal(asked(world, inodelks, NULL, posixlks, "x"), -1); /* only what was asked */
    check_equal(asked(world, "glusterfs.inodelk-dom-count", "one", inodelks, "x"), 2);
    check_equal(asked(world, "glusterfs.inodelk-dom-count", "none", inodelks, "x"), 0);
    check_equal(asked(world, "glusterfs.parent-entrylk", NULL, "glusterfs.parent-entrylk", "x"), 1);
    check_equal(asked(world, "glusterfs.parent-entrylk", NULL, "glusterfs.parent-entrylk", "y"), 0);
    world_free(world);
}

static void active_locks_name_their_clients(void)
{
    struct world *world = world_new();
    struct call call = call_of(NULL, "");
    struct getactivelk_reply out = { 0 };

    check_equal(lk(world, 2, "owner", SETLK, RANGE_WRITE, 3, 4), 0);
    check_equal(fop_getactivelk(world->fx->top, &call,
                                &(struct getactivelk_args){ .inode = world->inode }, &out), 1);
    check(strcmp(out.locks.first->client_uid, "client-2") == 0);
    check_equal(out.locks.first->lock.start, 3);
    check_equal(out.locks.first->lock.len, 4);
    getactivelk_reply_fini(&out);
    world_free(world);
}

/* --- flock, and waits that are given up from afar -------------------------------------------- */

/* Over the wire flock(2) looks like fcntl(2); our mounts say in xdata which it is. */
static int flock_of(struct world *world, int client, const char *owner, uint32_t cmd, uint32_t type)
{
    struct call call = call_of(world->client[client], owner);
    struct lk_reply out = { 0 };
    AUTO(dict) xdata = dict_new();
    const struct lk_args in = { .fd = world->fd[client], .cmd = cmd, .type = type,
                                .lock = { .type = type }, .xdata = xdata };
    check_equal(dict_set_int(xdata, "mortar.flock", 1), 0);
    int ret = fop_lk(world->fx->top, &call, &in, &out);
    lk_reply_fini(&out);
    return ret;
}

static void flock_and_fcntl_do_not_see_each_other(void)
{
    struct world *world = world_new();
    give_sessions(world);

    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 0), 0);
    check_equal(flock_of(world, 1, "b", SETLK, RANGE_WRITE), 0);
    check_equal(flock_of(world, 2, "c", SETLK, RANGE_READ), -EAGAIN);
    check_equal(flock_of(world, 1, "b", SETLK, RANGE_READ), 0); /* a downgrade */
    check_equal(flock_of(world, 2, "c", SETLK, RANGE_READ), 0);
    check_equal(flock_of(world, 0, "a", SETLK, RANGE_UNLOCK), 0); /* not held: nothing */
    check_equal(lk(world, 1, "b", SETLK, RANGE_READ, 0, 1), -EAGAIN);
    check_equal(flock_of(world, 1, "b", SETLK, RANGE_UNLOCK), 0);
    check_equal(flock_of(world, 2, "c", SETLK, RANGE_WRITE), 0);
    client_goes(world, 2);
    check_equal(flock_of(world, 1, "b", SETLK, RANGE_WRITE), 0);
    fd_unref(world->fd[1]); /* it ends with its file */
    world->fd[1] = fd_new(world->inode, 2, 1);
    check_equal(flock_of(world, 0, "d", SETLK, RANGE_WRITE), 0);
    world_free(world);
}

static void a_genuine_clients_lock_excludes_both(void)
{
    struct world *world = world_new();
    struct waiter genuine = { .world = world, .client = 3, .owner = "g", .type = RANGE_WRITE };
    struct waiter ours = { .world = world, .client = 1, .owner = "b", .type = RANGE_WRITE };

    give_sessions(world);
    check_equal(flock_of(world, 0, "a", SETLK, RANGE_WRITE), 0);
    starts_to_wait(&genuine);
    starts_to_wait(&ours);
    check(!genuine.done && ours.done); /* the latter is fcntl's, not flock's */
    check_equal(flock_of(world, 0, "a", SETLK, RANGE_UNLOCK), 0);
    settle();
    check(!genuine.done);
    check_equal(lk(world, 1, "b", SETLK, RANGE_UNLOCK, 0, 0), 0);
    settle();
    check(genuine.done && genuine.result == 0);
    check_equal(flock_of(world, 0, "a", SETLK, RANGE_READ), -EAGAIN);
    check_equal(lk(world, 1, "b", SETLK, RANGE_READ, 0, 0), -EAGAIN);
    check_equal(lk(world, 3, "g", SETLK, RANGE_UNLOCK, 0, 0), 0);
    check_equal(flock_of(world, 0, "a", SETLK, RANGE_WRITE), 0);
    world_free(world);
}

/* A genuine client whose caller was interrupted asks by an xattr's name to end its wait. */
static int interrupt(struct world *world, int client, const char *owner, const char *range)
{
    struct call call = call_of(world->client[client], owner);
    struct getxattr_reply out = { 0 };
    char name[128];
    snprintf(name, sizeof(name), "glusterfs.intrlk.tposix.kblocked.%s", range);
    const struct getxattr_args in = { .inode = world->inode, .name = name };
    int ret = fop_getxattr(world->fx->top, &call, &in, &out);
    if (ret >= 0)
        check(dict_get_str(out.dict, name) != NULL);
    getxattr_reply_fini(&out);
    return ret;
}

static void a_wait_is_given_up_from_afar(void)
{
    struct world *world = world_new();
    struct waiter waiter = { .world = world, .client = 1, .owner = "b", .type = RANGE_WRITE,
                             .start = 4, .len = 6 };

    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 0), 0);
    starts_to_wait(&waiter);
    check_equal(interrupt(world, 1, "b", "0,4-7"), 0); /* another range */
    check_equal(interrupt(world, 2, "b", "0,4-6"), 0); /* another client */
    settle();
    check(!waiter.done);
    static const char *const nonsense[] = { "", "0,4", "0,4-6x", "0;4-6", "x", "0,-1-6" };
    for (size_t i = 0; i < ARRAY_SIZE(nonsense); i++)
        check(interrupt(world, 1, "b", nonsense[i]) <= 0);
    settle();
    check(!waiter.done);
    check_equal(interrupt(world, 1, "b", "0,4-6"), 0);
    settle();
    check(waiter.done);
    check_equal(waiter.result, -EINTR);
    check_equal(interrupt(world, 1, "b", "0,4-6"), 0); /* nobody waits any more */
    check_equal(held_count(world), 1);
    world_free(world);
}

/* --- waits that hold no fiber ----------------------------------------------------------------- */

struct later_lk { /* a request whose answer comes by call_later */
    struct call_later later;
    struct call_cancel cancel;
    struct call call;
    struct lk_args in;
    struct lk_reply out;
    int result;
    unsigned order; /* of its answer, counted from 1; 0: none yet */
};

static void later_answered(struct call_later *later, int ret)
{
    struct later_lk *lk_ = container_of(later, struct later_lk, later);
    check_equal(lk_->order, 0); /* once */
    lk_->result = ret;
    lk_->order = ++answers;
}

/* What the operation returns; -FOP_LATER: it waits. */
static int later_lk(struct world *world, struct later_lk *lk_, int client, const char *owner,
                    uint32_t cmd, uint32_t type, uint64_t start)
{
    *lk_ = (struct later_lk){ .later = { later_answered } };
    call_cancel_init(&lk_->cancel);
    lk_->call = call_of(world->client[client], owner);
    lk_->call.later = &lk_->later;
    lk_->call.cancel = &lk_->cancel;
    lk_->in = (struct lk_args){ .fd = world->fd[client], .cmd = cmd, .type = type,
                                .lock = { .type = type, .start = start, .len = 1 } };
    return fop_lk(world->fx->top, &lk_->call, &lk_->in, &lk_->out);
}

static void an_unlock_answers_those_who_wait_without_a_fiber_in_order(void)
{
    struct world *world = world_new();
    struct later_lk w[4];
    uint64_t fibers = fiber_count();

    answers = 0;
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    check_equal(later_lk(world, &w[3], 0, "a", SETLKW, RANGE_WRITE, 7), 0); /* nobody has it */
    for (int i = 0; i < 3; i++)
        check_equal(later_lk(world, &w[i], i + 1, "w", SETLKW, RANGE_READ, 0), -FOP_LATER);
    check_equal(fiber_count(), fibers);
    check_equal(answers, 0);
    check_equal(lk(world, 0, "a", SETLK, RANGE_UNLOCK, 0, 1), 0);
    for (int i = 0; i < 3; i++) {
        check_equal(w[i].order, i + 1);
        check_equal(w[i].result, 0);
        check_equal(w[i].out.lock.len, 1); /* the reply is as complete as one that came at once */
        call_cancel_fire(&w[i].cancel);    /* too late */
    }
    check_equal(answers, 3);
    check_equal(held_count(world), 4);
    world_free(world);
}

static void a_wait_without_a_fiber_ends_as_any_other(void)
{
    struct world *world = world_new();
    struct later_lk w;

    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    check_equal(later_lk(world, &w, 1, "b", SETLKW, RANGE_WRITE, 0), -FOP_LATER);
    call_cancel_fire(&w.cancel);
    check(w.order);
    check_equal(w.result, -EINTR);
    check_equal(w.out.lock.len, 0);
    check_equal(later_lk(world, &w, 1, "b", SETLKW, RANGE_WRITE, 0), -FOP_LATER);
    client_goes(world, 1);
    check_equal(w.result, -ENOTCONN);
    check_equal(later_lk(world, &w, 0, "a2", SETLKW, RANGE_WRITE, 0), -FOP_LATER);
    check_equal(flush(world, 0, "a"), 0);
    check_equal(w.result, 0);
    check_equal(held_count(world), 1);
    world_free(world);
}

/* A client asks for 50,000 locks that it cannot have: a bounded number of them waits, in bounded
 * memory, and nobody else notices. */
static void fifty_thousand_waits_are_bounded(void)
{
    enum { ASKED = 50000, BYTES_MAX = 16 << 20 };
    struct world *world = world_new();
    struct later_lk *w = calloc(ASKED, sizeof(*w)), other;
    unsigned waiting = 0;

    answers = 0;
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    size_t before = mallinfo2().uordblks;
    uint64_t start_ns = env_now_ns();
    for (int i = 0; i < ASKED; i++) {
        char owner[16];
        snprintf(owner, sizeof(owner), "%d", i);
        int ret = later_lk(world, &w[i], 1, owner, SETLKW, RANGE_WRITE, 0);
        check(ret == -FOP_LATER || ret == -ENOLCK);
        waiting += ret == -FOP_LATER;
    }
    size_t bytes = mallinfo2().uordblks - before;
    fprintf(stderr, "# %u wait, %zu bytes each, after %lu ms\n", waiting, bytes / waiting,
            (unsigned long)((env_now_ns() - start_ns) / NS_PER_MS));
    check(waiting >= 1000 && bytes < BYTES_MAX);
    check_timed(env_now_ns() - start_ns < 30 * NS_PER_S);
    check_equal(later_lk(world, &other, 2, "other", SETLKW, RANGE_WRITE, 0), -FOP_LATER);
    client_goes(world, 1);
    check_equal(answers, waiting);
    check_equal(flush(world, 0, "a"), 0);
    check_equal(other.result, 0);
    check_equal(answers, waiting + 1);
    free(w);
    world_free(world);
}

/* Thousands wait for a file; each lets the next one in when he has it. What that takes does not
 * grow with their number. */
static void a_lock_is_handed_on_by_thousands(void)
{
    enum { EACH = 1000 };
    struct world *world = world_new();
    struct later_lk *w = calloc(3 * EACH, sizeof(*w));
    char owner[16];

    answers = 0;
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    for (int i = 0; i < 3 * EACH; i++) {
        snprintf(owner, sizeof(owner), "%d", i);
        check_equal(later_lk(world, &w[i], i % 3 + 1, owner, SETLKW, RANGE_WRITE, 0), -FOP_LATER);
    }
    uint64_t start_ns = env_now_ns();
    check_equal(flush(world, 0, "a"), 0);
    for (int i = 0; i < 3 * EACH; i++) {
        check_equal(w[i].order, i + 1);
        check_equal(answers, i + 1);
        snprintf(owner, sizeof(owner), "%d", i);
        check_equal(flush(world, i % 3 + 1, owner), 0);
    }
    fprintf(stderr, "# handed on %d times in %lu us\n", 3 * EACH,
            (unsigned long)((env_now_ns() - start_ns) / NS_PER_US));
    check_equal(held_count(world), 0);
    free(w);
    world_free(world);
}

static void a_handed_over_waiter_ends_with_its_new_fd(void)
{
    struct world *world = world_new();
    struct later_lk moved, other;
    struct call from = call_of(world->client[1], ""), to = call_of(world->client[2], "");
    struct fgetxattr_args request = { .fd = world->fd[1], .name = HANDOVER_XATTR };
    struct fgetxattr_reply offer = { 0 };
    struct fsetxattr_reply accepted = { 0 };
    struct fd *heir = open_by(world, 2);

    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    check_equal(later_lk(world, &moved, 1, "b", SETLKW, RANGE_WRITE, 0), -FOP_LATER);
    check_equal(later_lk(world, &other, 3, "c", SETLKW, RANGE_WRITE, 0), -FOP_LATER);
    check_equal(fop_fgetxattr(world->fx->top, &from, &request, &offer), 0);
    struct fsetxattr_args accept = { .fd = heir, .dict = offer.dict };
    check_equal(fop_fsetxattr(world->fx->top, &to, &accept, &accepted), 0);
    fgetxattr_reply_fini(&offer);
    check_equal(moved.order, 0);

    fd_unref(heir);
    check_equal(moved.result, -EBADF);
    check_equal(other.order, 0);
    check_equal(flush(world, 0, "a"), 0);
    check(other.order && other.result == 0);
    world_free(world);
}

/* One owner that waits twice (two threads of a process) is not in his own way. */
static void an_owner_who_waits_twice_is_granted_twice(void)
{
    struct world *world = world_new();
    struct later_lk w[4];

    answers = 0;
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    check_equal(later_lk(world, &w[0], 1, "b", SETLKW, RANGE_WRITE, 0), -FOP_LATER);
    check_equal(later_lk(world, &w[1], 2, "b", SETLKW, RANGE_READ, 0), -FOP_LATER);
    check_equal(later_lk(world, &w[2], 2, "c", SETLKW, RANGE_WRITE, 0), -FOP_LATER);
    check_equal(later_lk(world, &w[3], 1, "b", SETLKW, RANGE_READ, 0), -FOP_LATER);
    check_equal(flush(world, 0, "a"), 0);
    check_equal(w[0].order, 1);
    check_equal(w[3].order, 2); /* and with it his write lock is a read lock, */
    check_equal(w[1].order, 3); /* which lets another reader in */
    check_equal(answers, 3);
    check_equal(flush(world, 1, "b"), 0);
    check_equal(flush(world, 2, "b"), 0);
    check_equal(w[2].order, 4);
    world_free(world);
}

/* --- over a brick that restarts --------------------------------------------------------------- */

static char brick_path[64];

static void brick_make(void)
{
    snprintf(brick_path, sizeof(brick_path), "/tmp/mortar-locks-XXXXXX");
    check(mkdtemp(brick_path) != NULL);
}

static void brick_delete(void)
{
    char command[128];
    snprintf(command, sizeof(command), "rm -rf '%s'", brick_path);
    check_equal(system(command), 0);
}

static struct world *brick_starts(void)
{
    struct fixture *fx = fixture_new(&xlator_storage_posix,
                                     (const char *[]){ "directory", brick_path, NULL });
    fixture_push(fx, &xlator_features_locks, NULL);
    struct world *world = world_of(fx);
    give_sessions(world);
    return world;
}

/* Whether the brick's disk says that the client may reclaim. */
static bool is_on_disk(int client)
{
    char path[256];
    snprintf(path, sizeof(path), "%s/.glusterfs/mortar/holders/%s", brick_path, sessions[client]);
    return access(path, F_OK) == 0;
}

static int reclaim(struct world *world, int client, const char *owner, uint64_t start)
{
    struct call call = call_of(world->client[client], owner);
    struct lk_reply out = { 0 };
    AUTO(dict) xdata = dict_new();
    const struct lk_args in = { .fd = world->fd[client], .cmd = SETLK, .type = RANGE_WRITE,
                                .lock = { .type = RANGE_WRITE, .start = start, .len = 1,
                                          .pid = 9 },
                                .xdata = xdata };
    check_equal(dict_set_int(xdata, "mortar.reclaim", 1), 0);
    int ret = fop_lk(world->fx->top, &call, &in, &out);
    lk_reply_fini(&out);
    return ret;
}

static void is_through(struct world *world, int client)
{
    xlator_client_reclaimed(world->fx->top, world->client[client]);
}

static void after_a_restart_holders_come_first(void)
{
    brick_make();
    struct world *world = brick_starts();
    struct later_lk w[4];

    check_equal(lk(world, 3, "genuine", SETLK, RANGE_WRITE, 9, 1), 0);
    check(!is_on_disk(0));
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, 1, 1), 0);
    check(is_on_disk(0) && is_on_disk(1) && !is_on_disk(2));
    world_free(world);

    answers = 0;
    world = brick_starts();
    check(is_on_disk(0) && is_on_disk(1));
    check_equal(later_lk(world, &w[0], 2, "c", SETLK, RANGE_WRITE, 0), -FOP_LATER); /* no EAGAIN */
    check_equal(later_lk(world, &w[1], 2, "c", SETLKW, RANGE_WRITE, 1), -FOP_LATER);
    check_equal(later_lk(world, &w[2], 3, "genuine", SETLK, RANGE_WRITE, 9), -FOP_LATER);
    check_equal(later_lk(world, &w[3], 3, "genuine", GETLK, RANGE_WRITE, 0), -FOP_LATER);
    check_equal(reclaim(world, 2, "c", 5), -ESTALE); /* it had none */
    check_equal(reclaim(world, 3, "genuine", 9), -ESTALE);
    check_equal(reclaim(world, 0, "a", 0), 0);
    check_equal(reclaim(world, 1, "b", 1), 0);
    is_through(world, 2);
    is_through(world, 0);
    check_equal(answers, 0);
    is_through(world, 1); /* long before the grace is over */
    await_count(&answers, 3); /* client 2 is entered on the journal first */
    check_equal(w[0].result, -EAGAIN);
    check_equal(w[2].result, 0);
    check_equal(w[3].out.lock.type, RANGE_WRITE);
    check_equal(w[3].out.lock.pid, 9);
    check_equal(answers, 3);
    check_equal(reclaim(world, 0, "a", 4), -ESTALE); /* who is through is through */
    check_equal(lk(world, 1, "b", SETLK, RANGE_UNLOCK, 1, 1), 0);
    check_equal(w[1].result, 0);
    check_equal(answers, 4);
    world_free(world);
    brick_delete();
}

/* Whoever does not come loses his right to the first who wants a lock, and not before. */
static void a_grace_ends_after_eight_seconds(void)
{
    brick_make();
    struct world *world = brick_starts();
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, 1, 1), 0);
    world_free(world);

    world = brick_starts();
    env_sleep(20 * NS_PER_S);
    check_equal(reclaim(world, 0, "a", 0), 0); /* late, but nobody has locked since */
    is_through(world, 0);
    world_free(world);

    uint64_t start_ns = env_now_ns();
    world = brick_starts();
    check_equal(lk(world, 2, "c", SETLK, RANGE_WRITE, 0, 1), 0);
    check(env_now_ns() - start_ns >= 7900 * NS_PER_MS && env_now_ns() - start_ns < 10 * NS_PER_S);
    check(!is_on_disk(0) && !is_on_disk(1) && is_on_disk(2));
    check_equal(reclaim(world, 0, "a", 0), -ESTALE);
    check_equal(reclaim(world, 1, "b", 1), -ESTALE); /* though nobody took that one */
    check_equal(lk(world, 2, "c", SETLK, RANGE_UNLOCK, 0, 0), 0);
    world_free(world);

    world = brick_starts(); /* nobody has a lock: nobody waits */
    check_equal(reclaim(world, 0, "a", 0), -ESTALE);
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, 0, 1), 0);
    check_timed(env_now_ns() - start_ns < 10 * NS_PER_S);
    world_free(world);
    brick_delete();
}

static void *busy(void *unused)
{
    env_sleep(1); /* on no fiber: the lane stands still meanwhile */
    return unused;
}

/* The grace is over before its fiber looks who waits for it. */
static void who_asks_at_the_very_end_of_a_grace_is_answered(void)
{
    brick_make();
    struct world *world = brick_starts();
    struct later_lk last;
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    world_free(world);

    answers = 0;
    world = brick_starts();
    const struct locks *locks = world->fx->top->state;
    pthread_t thread;
    env_sleep(locks->journal.grace_until_ns - env_now_ns() - 1);
    check_equal(later_lk(world, &last, 2, "c", SETLK, RANGE_WRITE, 0), -FOP_LATER);
    check_equal(pthread_create(&thread, NULL, busy, NULL), 0);
    check_equal(pthread_join(thread, NULL), 0);
    await_count(&answers, 1);
    check_equal(last.result, 0);
    check(!is_on_disk(0));
    world_free(world);
    brick_delete();
}

/* A session that ended with locks comes back: they are its own if nobody locked anything since. */
static void who_went_with_locks_may_reclaim_until_somebody_locks(void)
{
    brick_make();
    struct world *world = brick_starts();
    struct later_lk w;

    answers = 0;
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, 1, 1), 0);
    check_equal(later_lk(world, &w, 2, "c", SETLKW, RANGE_WRITE, 0), -FOP_LATER);
    client_goes(world, 0);
    await_count(&w.order, 1); /* at once, but for the disk */
    check_equal(w.result, 0);
    check(!is_on_disk(0));
    client_goes(world, 1);
    check(is_on_disk(1));

    struct client *again = client_new("client-1-again", "here");
    again->session = sessions[1];
    client_unref(world->client[1]);
    world->client[1] = again;
    check_equal(reclaim(world, 1, "b", 1), 0);
    is_through(world, 1);
    check_equal(lk(world, 2, "c", SETLK, RANGE_WRITE, 1, 1), -EAGAIN);
    check_equal(lk(world, 1, "b", SETLK, RANGE_UNLOCK, 0, 0), 0);
    client_goes(world, 1);
    world_free(world);
    check(!is_on_disk(1) && is_on_disk(2)); /* who goes without locks is forgotten */
    brick_delete();
}

/* --- clients that nobody hears of ------------------------------------------------------------- */

static void a_silent_clients_lock_yields_and_its_files_are_marked(void)
{
    brick_make();
    struct world *world = brick_starts();
    struct fd *second = open_by(world, 0);
    struct later_lk w;

    answers = 0;
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    check_equal(lk_through(world, second, 0, "a", SETLK, RANGE_WRITE, 1, 1, NULL), 0);
    check_equal(later_lk(world, &w, 1, "b", SETLKW, RANGE_WRITE, 0), -FOP_LATER);
    xlator_client_silent(world->fx->top, world->client[0]);
    await_count(&w.order, 1);
    check_equal(w.result, 0);
    check(world->fd[0]->lost_locks && !second->lost_locks);
    check(world->fd[0]->is_void && second->is_void); /* its process may write through both */
    check(!world->fd[1]->is_void && !world->fd[2]->is_void);
    check(!is_on_disk(0)); /* or it would reclaim what it lost */
    xlator_client_back(world->fx->top, world->client[0]);
    check_equal(lk(world, 2, "c", SETLK, RANGE_WRITE, 1, 1), -EAGAIN); /* the other one stayed */
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), -EAGAIN);
    check(!is_on_disk(0));
    fd_unref(world->fd[0]); /* now it knows */
    world->fd[0] = open_by(world, 0);
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 7, 1), 0);
    check(is_on_disk(0) && !world->fd[0]->is_void);
    fd_unref(second);
    world_free(world);
    brick_delete();
}

static void a_holders_test_takes_a_silent_clients_lock(void)
{
    brick_make();
    struct world *world = brick_starts();
    struct later_lk w;

    answers = 0;
    check_equal(lk(world, 0, "a", SETLK, RANGE_READ, 101, 1), 0);
    xlator_client_silent(world->fx->top, world->client[0]);
    check_equal(lk(world, 1, "b", GETLK, RANGE_WRITE, 101, 1), 0);
    check_equal(lk(world, 1, "b", SETLK, RANGE_READ, 101, 1), 0);
    check(!world->fd[0]->is_void && is_on_disk(0));
    check_equal(later_lk(world, &w, 1, "b", GETLK, RANGE_WRITE, 101), -FOP_LATER);
    await_count(&w.order, 1);
    check_equal(w.result, 0);
    check(world->fd[0]->is_void && !is_on_disk(0) && !world->fd[1]->is_void);
    world_free(world);
    brick_delete();
}

/* A lock of flock is its open file's: others of the client go on. */
static void a_lost_lock_of_flock_marks_one_file(void)
{
    struct world *world = world_new();
    struct fd *second = open_by(world, 0);

    check_equal(flock_of(world, 0, "a", SETLK, RANGE_WRITE), 0);
    xlator_client_silent(world->fx->top, world->client[0]);
    check_equal(flock_of(world, 1, "b", SETLK, RANGE_WRITE), 0);
    check(world->fd[0]->is_void && !second->is_void);
    fd_unref(second);
    world_free(world);
}

static void who_comes_back_in_time_lost_nothing(void)
{
    brick_make();
    struct world *world = brick_starts();

    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    xlator_client_silent(world->fx->top, world->client[0]);
    xlator_client_silent(world->fx->top, world->client[3]); /* never had any */
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, 1, 1), 0); /* not in its way */
    check(is_on_disk(0));
    xlator_client_back(world->fx->top, world->client[0]);
    xlator_client_back(world->fx->top, world->client[3]);
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, 0, 1), -EAGAIN);
    check(!world->fd[0]->lost_locks);
    check_bytes(world, "ww");
    xlator_client_silent(world->fx->top, world->client[0]);
    client_goes(world, 0); /* its session ends while nobody hears of it */
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, 0, 1), 0);
    world_free(world);
    brick_delete();
}

/* An edit of the graph takes the translator out while clients stay: nobody has to wait for them
 * when it comes back. */
static void who_has_no_lock_is_forgotten_when_locks_leave_the_graph(void)
{
    brick_make();
    struct world *world = brick_starts();

    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    check_equal(lk(world, 0, "a", SETLK, RANGE_UNLOCK, 0, 1), 0);
    check(is_on_disk(0));
    world->fx->top->type->stop(world->fx->top);
    check(!is_on_disk(0));
    client_unref(world->client[0]); /* it never went */
    world->client[0] = client_new("client-0", "here");
    world_free(world);
    brick_delete();
}

/* --- locks of NFS clients --------------------------------------------------------------------- */

#define RECLAIM PROXIED_RECLAIM_KEY

static int proxied_lk(struct world *world, int client, const char *key, uint32_t type,
                      uint64_t start)
{
    struct call call = call_of(world->client[client], "");
    struct lk_reply out = { 0 };
    AUTO(dict) xdata = dict_new();
    const struct lk_args in = { .fd = world->fd[client], .cmd = SETLK, .type = type,
                                .lock = { .type = type, .start = start, .len = 1 },
                                .xdata = xdata };

    call.owner = proxied_owner("an NFS client's");
    check_equal(key ? dict_set_int(xdata, key, 1) : 0, 0);
    int ret = fop_lk(world->fx->top, &call, &in, &out);
    lk_reply_fini(&out);
    return ret;
}

static void an_nfs_clients_lock_is_kept_for_a_grace_period(void)
{
    brick_make();
    struct world *world = brick_starts();
    struct later_lk waiter;

    check_equal(proxied_lk(world, 0, RECLAIM, RANGE_WRITE, 0), -EBUSY); /* it never had one */
    check_equal(proxied_lk(world, 0, NULL, RANGE_READ, 0), 0);
    client_goes(world, 0);
    answers = 0;
    check_equal(later_lk(world, &waiter, 3, "w", SETLK, RANGE_WRITE, 0), -FOP_LATER);
    env_sleep(7 * NS_PER_S);
    check_equal(proxied_lk(world, 1, RECLAIM, RANGE_WRITE, 0), -EBUSY); /* more than it had */
    check_equal(proxied_lk(world, 1, RECLAIM, RANGE_READ, 1), -EBUSY);
    check_equal(proxied_lk(world, 1, RECLAIM, RANGE_READ, 0), 0);
    await_count(&answers, 1);
    check_equal(waiter.result, -EAGAIN);
    check_equal(proxied_lk(world, 2, RECLAIM, RANGE_READ, 0), 0); /* from a live session too */
    client_goes(world, 1);
    check_equal(lk(world, 3, "w", SETLK, RANGE_WRITE, 0, 1), -EAGAIN);
    check_equal(proxied_lk(world, 2, NULL, RANGE_UNLOCK, 0), 0);
    check_equal(proxied_lk(world, 2, RECLAIM, RANGE_READ, 0), -EBUSY);
    world_free(world);
    brick_delete();
}

static void each_nfs_server_has_its_own_copy_of_a_lock(void)
{
    brick_make();
    struct world *world = brick_starts();

    check_equal(proxied_lk(world, 0, NULL, RANGE_WRITE, 0), 0);
    check_equal(proxied_lk(world, 1, RECLAIM, RANGE_WRITE, 0), 0);
    check_equal(proxied_lk(world, 2, NULL, RANGE_WRITE, 0), 0);
    client_goes(world, 2);
    check_equal(proxied_lk(world, 0, NULL, RANGE_UNLOCK, 0), 0); /* not the client's unlock */
    check_equal(lk(world, 3, "other", SETLK, RANGE_WRITE, 0, 1), -EAGAIN);
    check_equal(proxied_lk(world, 0, NULL, RANGE_WRITE, 0), 0);
    check_equal(proxied_lk(world, 1, PROXIED_UNLOCK_KEY, RANGE_UNLOCK, 0), 0);
    check_equal(lk(world, 3, "other", SETLK, RANGE_WRITE, 0, 1), 0);
    check_equal(lk(world, 0, "stays listed", SETLK, RANGE_WRITE, 5, 1), 0);
    world_free(world);

    world = brick_starts();
    check_equal(reclaim(world, 0, "stays listed", 5), 0);
    check_equal(proxied_lk(world, 0, "mortar.reclaim", RANGE_WRITE, 0), -ESTALE);
    world_free(world);
    brick_delete();
}

enum interruption { NOT_INTERRUPTED, WHILE_GONE, WHILE_SILENT, AFTER_A_RESTART };

static int reclaim_after(enum interruption interruption, bool restarts)
{
    brick_make();
    struct world *world = brick_starts();

    check_equal(proxied_lk(world, 0, NULL, RANGE_WRITE, 0), 0);
    if (interruption == WHILE_SILENT)
        xlator_client_silent(world->fx->top, world->client[0]);
    else
        client_goes(world, 0);
    if (interruption == AFTER_A_RESTART) {
        world_free(world);
        world = brick_starts();
    }
    const uint64_t start = interruption == NOT_INTERRUPTED ? 1 : 0;
    check_equal(lk(world, 3, "other", SETLK, RANGE_READ, start, 1), 0);
    check_equal(lk(world, 3, "other", SETLK, RANGE_UNLOCK, start, 1), 0);
    if (restarts) {
        world_free(world);
        world = brick_starts();
    }
    env_sleep(600 * NS_PER_S);
    int ret = proxied_lk(world, 1, RECLAIM, RANGE_WRITE, 0);
    world_free(world);
    brick_delete();
    return ret;
}

static void an_nfs_client_reclaims_only_what_nobody_has_had(void)
{
    for (int restarts = 0; restarts < 2; restarts++) {
        check_equal(reclaim_after(NOT_INTERRUPTED, restarts), 0);
        check_equal(reclaim_after(WHILE_GONE, restarts), -EBUSY);
        check_equal(reclaim_after(WHILE_SILENT, restarts), -EBUSY);
        check_equal(reclaim_after(AFTER_A_RESTART, restarts), -EBUSY);
    }
}

static int fail_proxied_drop(struct fixture *fx, struct call *call, enum fop op, const void *args,
                             void *reply)
{
    (void)fx, (void)call, (void)reply;
    return op == FOP_IPC && ((const struct ipc_args *)args)->op == IPC_PROXIED_DROP ? -EIO : 0;
}

static void a_lock_that_could_be_reclaimed_is_not_given_away(void)
{
    struct world *world = world_new();

    world->fx->answer = fail_proxied_drop;
    check_equal(proxied_lk(world, 0, NULL, RANGE_WRITE, 0), 0);
    client_goes(world, 0);
    check_equal(lk(world, 3, "other", SETLK, RANGE_WRITE, 0, 1), -ENOLCK);
    world->fx->answer = NULL;
    check_equal(lk(world, 3, "other", SETLK, RANGE_WRITE, 0, 1), 0);
    world_free(world);
}

/* --- a disk that does not take the journal ---------------------------------------------------- */

static int broken_op; /* of ipc */

static int answer_broken(struct fixture *fx, struct call *call, enum fop op, const void *args,
                         void *reply)
{
    (void)fx;
    (void)call;
    (void)reply;
    return op == FOP_IPC && ((const struct ipc_args *)args)->op == broken_op ? -EIO : 0;
}

static void without_a_journal_locks_are_granted_but_not_taken_away(void)
{
    struct world *world = world_new();

    world->fx->answer = answer_broken;
    give_sessions(world);
    broken_op = IPC_HOLDER_ADD;
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0); /* it ends with the brick */
    broken_op = IPC_HOLDER_DROP;
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, 1, 1), 0);
    xlator_client_silent(world->fx->top, world->client[1]);
    check_equal(lk(world, 2, "c", SETLK, RANGE_WRITE, 1, 1), -ENOLCK);
    check(!world->fd[1]->lost_locks);
    broken_op = 0;
    check_equal(lk(world, 2, "c", SETLK, RANGE_WRITE, 1, 1), 0);
    check(world->fd[1]->lost_locks);
    world_free(world);
}

/* --- bounds ----------------------------------------------------------------------------------- */

static void thousands_of_locks_come_and_go(void)
{
    enum { MANY = 3000 };
    struct world *world = world_new();

    for (uint64_t i = 0; i < MANY; i++)
        check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 2 * i, 1), 0);
    check_equal(held_count(world), MANY);
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, 2 * (MANY - 1), 1), -EAGAIN);
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, 2 * (MANY - 1) + 1, 1), 0);
    check_equal(lk(world, 0, "a", SETLK, RANGE_UNLOCK, 0, MANY), 0);
    check_equal(held_count(world), MANY / 2 + 1);
    check_equal(flush(world, 0, "a"), 0);
    check_equal(held_count(world), 1);
    world_free(world);
}

/* A client may hold so many locks and no more, however it comes by them; others go on. */
/* A shared lock of one byte, with that key. */
static int lk_keyed(struct world *world, int client, const char *key, uint64_t owner, uint64_t byte)
{
    AUTO(dict) xdata = dict_new();
    struct call call = call_of(world->client[client], "");
    struct lk_reply out = { 0 };

    call_owner(&call, owner);
    check_equal(dict_set_int(xdata, key, 1), 0);
    const struct lk_args in = { .fd = world->fd[client], .cmd = SETLK, .type = RANGE_READ,
                                .lock = { .type = RANGE_READ, .start = byte, .len = 1 },
                                .xdata = xdata };
    const int ret = fop_lk(world->fx->top, &call, &in, &out);
    lk_reply_fini(&out);
    return ret;
}

/* The other client is a waiter whom this brick admitted while it knew of no lock. */
static void the_holder_of_a_mapped_file_can_catch_up(void)
{
    struct world *world = world_new();

    check_equal(lk_keyed(world, 0, FLOCK_KEY, mapping_mark_owner(1), MAPPING_MARK_START), 0);
    check_equal(lk(world, 1, "b", SETLK, RANGE_READ, 0, 1), 0);
    check_equal(lk(world, 0, "a", SETLK, RANGE_READ, 0, 1), -EAGAIN);
    check_equal(lk_keyed(world, 0, CATCH_UP_KEY, 7, 0), 0);
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 9, 1), 0);
    world_free(world);
}

static void lost_shared_memory_is_rebuilt_before_it_is_used(void)
{
    struct world *world = world_new();

    check_equal(lk(world, 0, "a", SETLK, RANGE_READ, 0, 1), 0);
    check_equal(lk_keyed(world, 0, FLOCK_KEY, mapping_mark_owner(1), MAPPING_MARK_START), 0);
    xlator_client_silent(world->fx->top, world->client[0]);
    check_equal(lk(world, 1, "b", SETLK, RANGE_READ, 0, 1), -ENOLCK);
    client_goes(world, 0);
    check_equal(lk(world, 1, "b", SETLKW, RANGE_READ, 0, 1), -ENOLCK);
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, 0, 1), 0);
    check_equal(lk(world, 1, "b", SETLK, RANGE_UNLOCK, 0, 1), 0);
    check_equal(lk(world, 2, "c", SETLK, RANGE_READ, 0, 1), 0);
    world_free(world);
}

static void a_clients_locks_are_bounded(void)
{
    enum { LIMIT = 65536, FILES = 512 };
    struct world *world = world_new();
    struct inode *inodes[FILES];
    struct fd *fds[FILES];
    int ret = 0;
    unsigned taken = 0;

    for (unsigned f = 0; f < FILES; f++) { /* over many files: lists stay short */
        inodes[f] = fixture_inode(world->fx, 100 + f);
        fds[f] = fd_new(inodes[f], 2, 1);
        for (uint64_t i = 0; i < LIMIT / FILES + 1 && ret == 0; i++, taken += ret == 0)
            ret = lk_through(world, fds[f], 0, "a", SETLK, RANGE_WRITE, 10 * i, 4, NULL);
    }
    check_equal(ret, -ENOLCK);
    check_equal(taken, LIMIT);
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, 0, 1), 0);
    check_equal(lk_keyed(world, 0, CATCH_UP_KEY, 7, 9), 0); /* a wide lock had hidden it */
    for (unsigned i = 0; i < 16 && ret == -ENOLCK; i++) /* unlocking the middle makes two of one */
        ret = lk_through(world, fds[i / 8], 0, "a", SETLK, RANGE_UNLOCK, 10 * (i % 8) + 1, 1, NULL);
    ret = 0;
    for (unsigned i = 0; i < 64 && ret == 0; i++)
        ret = lk_through(world, fds[i / 8], 0, "a", SETLK, RANGE_UNLOCK, 10 * (i % 8) + 2, 1, NULL);
    check_equal(ret, -ENOLCK);
    check_equal(lk_through(world, fds[9], 0, "a", SETLK, RANGE_UNLOCK, 0, 0, NULL), 0);
    check_equal(lk_through(world, fds[9], 0, "a", SETLK, RANGE_WRITE, 0, 1, NULL), 0);
    for (unsigned f = 0; f < FILES; f++) {
        fd_unref(fds[f]);
        inode_unref(inodes[f]);
    }
    world_free(world);
}

/* As many locks as the brick gives it, each of another file and with much to remember. */
static unsigned take_all(struct world *world, struct client *client, uint32_t file)
{
    char domain[1000] = "";
    struct call call = call_of(client, "greedy");
    unsigned taken = 0;
    int ret = 0;

    memset(domain, 'd', sizeof(domain) - 1);
    for (; ret == 0; taken += ret == 0) {
        AUTO(inode) inode = fixture_inode(world->fx, file++);
        struct inodelk_reply out = { 0 };
        ret = fop_inodelk(world->fx->top, &call,
                          &(struct inodelk_args){ .inode = inode, .cmd = SETLK,
                                                  .type = RANGE_WRITE, .domain = domain,
                                                  .lock.type = RANGE_WRITE }, &out);
    }
    check_equal(ret, -ENOLCK);
    return taken;
}

/* However many clients take what they can: the next one has some, and memory has an end. */
static void all_clients_locks_are_bounded(void)
{
    enum { GREEDY = 6, SOME = 8, BYTES_MAX = 300 << 20 };
    struct world *world = world_new();
    struct client *greedy[GREEDY];
    size_t before = mallinfo2().uordblks;

    for (int i = 0; i < GREEDY; i++) {
        char uid[16];
        snprintf(uid, sizeof(uid), "greedy-%d", i);
        greedy[i] = client_new(uid, "there");
        check(take_all(world, greedy[i], (uint32_t)(i + 1) << 20) >= SOME);
    }
    check(mallinfo2().uordblks - before < BYTES_MAX);
    for (uint64_t i = 0; i < SOME; i++)
        check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 10 * i, 4), 0);
    check_equal(lk(world, 0, "a", SETLK, RANGE_UNLOCK, 1, 1), 0);
    for (int i = 0; i < GREEDY; i++) {
        greedy[i]->gone = true;
        xlator_client_gone(world->fx->top, greedy[i]);
        client_unref(greedy[i]);
    }
    check(((struct locks *)world->fx->top->state)->held_bytes < HELD_BYTES_ALWAYS);
    world_free(world);
}

/* Domains nobody uses any more make room for others. */
static void domains_do_not_pile_up(void)
{
    enum { BYTES_MAX = 32768 };
    struct world *world = world_new();
    char domain[1000];

    check_equal(inodelk(world, 0, "a", "kept", SETLK, RANGE_WRITE, 0, 0), 0);
    size_t before = mallinfo2().uordblks;
    for (int i = 0; i < 2000; i++) {
        snprintf(domain, sizeof(domain), "%0990d", i);
        check_equal(inodelk(world, 0, "a", domain, SETLK, RANGE_WRITE, 0, 0), 0);
        check_equal(inodelk(world, 0, "a", domain, SETLK, RANGE_UNLOCK, 0, 0), 0);
    }
    check(mallinfo2().uordblks < before + BYTES_MAX);
    check_equal(inodelk(world, 1, "b", "kept", SETLK, RANGE_WRITE, 0, 0), -EAGAIN);
    world_free(world);
}

static void mandatory_locking_is_refused_with_its_reason(void)
{
    struct fixture *fx;
    check_equal(fixture_try(&xlator_features_locks,
                            (const char *[]){ "mandatory-locking", "forced", NULL }, &fx),
                -EOPNOTSUPP);
    fx = fixture_new(&xlator_features_locks, (const char *[]){ "mandatory-locking", "off", NULL });
    check_equal(fixture_reconfigure(fx, (const char *[]){ "notify-contention", "yes", NULL }), 0);
    fixture_free(fx);
}

/* --- cleared by an administrator -------------------------------------------------------------- */

/* Of how many: "granted blocked". */
static const char *cleared(struct world *world, const char *kind, const char *type,
                           const char *range)
{
    static char text[32];
    char gfid[UUID_TEXT_SIZE];
    json_t *answer = json_object();
    json_t *request = json_pack("{s:s, s:s, s:s, s:s}", "kind", kind, "type", type, "range", range,
                                "gfid", gfid_format(&world->inode->gfid, gfid));
    int ret = world->fx->top->type->ask(world->fx->top, "clear-locks", request, answer);

    if (ret < 0)
        snprintf(text, sizeof(text), "%d", ret);
    else
        snprintf(text, sizeof(text), "%d %d",
                 (int)json_integer_value(json_object_get(answer, "granted")),
                 (int)json_integer_value(json_object_get(answer, "blocked")));
    json_decref(request);
    json_decref(answer);
    return text;
}
#define check_cleared(world, kind, type, range, expected)                                          \
    check(strcmp(cleared(world, kind, type, range), expected) == 0)

static void an_administrator_clears_locks_and_who_waited_is_answered(void)
{
    struct world *world = world_new();
    struct waiter first = { world, 2, "c", RANGE_WRITE, 0, 1, NULL, 0, false, 0 };
    struct waiter second = { world, 3, "d", RANGE_WRITE, 20, 1, NULL, 0, false, 0 };

    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 10), 0);
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, 20, 10), 0);
    starts_to_wait(&first);
    starts_to_wait(&second);
    check_cleared(world, "blocked", "posix", "0,20-1", "0 1");
    settle();
    check(second.done && second.result == -EAGAIN && !first.done);
    check_cleared(world, "granted", "posix", "0,0-10", "1 0");
    settle();
    check(first.done && first.result == 0);
    check(world->fd[0]->is_void && !world->fd[1]->is_void);
    check_bytes(world, "w---------");
    check_cleared(world, "all", "inode", "", "0 0");
    check_cleared(world, "all", "posix", "", "2 0");
    check_equal(held_count(world), 0);
    check_cleared(world, "some", "posix", "", "-22");
    check_cleared(world, "all", "posix", "0,-", "-22");
    check_cleared(world, "all", "posix", "0,0-1x", "-22");
    world_free(world);
}

/* --- writers in passthrough: no lock is granted while a former holder can write --------------- */

enum {
    TOKEN = 7,
    OPENER = 4711
};
enum loss {
    LOSS_GONE,
    LOSS_SILENT,
    LOSS_RESTART,
    LOSS_CLEARED,
    LOSS_KINDS
};
enum relief {
    RELIEF_CLOSED,
    RELIEF_RETURNED,
    RELIEF_UNLOCKED,
    RELIEF_RECOVERED,
    RELIEF_KINDS
};

/* Of client 0. The test is its grantor. */
static void lease_add(struct world *world, struct lease_entry *lease, enum lease_bar stored)
{
    *lease = (struct lease_entry){ .inode = world->inode,
                                   .rights = BYPASS_ALL,
                                   .opener_pid = OPENER,
                                   .id = 1,
                                   .token = TOKEN,
                                   .holder = lease,
                                   .stored_bar = stored };
    check_equal(gfid_parse(sessions[0], &lease->session), 0);
    lease_table_add(lease);
}

static struct world *brick_restarts_with(struct world *world, struct lease_entry *lease)
{
    lease_table_remove(lease);
    world_free(world);
    struct fixture *fx = fixture_new(&xlator_storage_posix,
                                     (const char *[]){ "directory", brick_path, NULL });
    AUTO(inode) inode = fixture_inode(fx, 1);
    lease_add(&(struct world){ .inode = inode }, lease, BAR_UNTIL_RECLAIM);
    fixture_push(fx, &xlator_features_locks, NULL);
    give_sessions(world = world_of(fx));
    return world;
}

static void bar_lasts(enum loss loss, enum relief relief)
{
    struct lease_entry lease;
    struct later_lk waiter;
    struct lock found;
    gfid_t successor;

    brick_make();
    struct world *world = brick_starts();
    answers = 0;
    lease_add(world, &lease, BAR_UNTIL_RECLAIM);
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    if (loss == LOSS_GONE)
        client_goes(world, 0);
    else if (loss == LOSS_SILENT)
        xlator_client_silent(world->fx->top, world->client[0]);
    else if (loss == LOSS_RESTART)
        world = brick_restarts_with(world, &lease);
    else
        check_cleared(world, "granted", "posix", "", "1 0");
    check_equal(later_lk(world, &waiter, 1, "b", SETLKW, RANGE_WRITE, 0), -FOP_LATER);
    env_sleep(3600 * NS_PER_S);
    check_equal(gfid_parse(sessions[2], &successor), 0);
    lease_table_note_unlocked(&successor, TOKEN + 1, &world->inode->gfid); /* another mount */
    is_through(world, 0);                                                  /* too late */
    check_equal(lk(world, 3, "genuine", SETLK, RANGE_READ, 0, 1), -EAGAIN);
    check_equal(lk_through(world, world->fd[2], 2, "c", GETLK, RANGE_READ, 0, 1, &found), 0);
    check(found.type == RANGE_WRITE && found.pid == OPENER);
    check_equal(lease_table_count(&(struct lease_filter){ .is_barring = true }), 1);
    check_equal(answers, 0);
    if (relief == RELIEF_CLOSED)
        lease_table_note_unused(&lease);
    else if (relief == RELIEF_RETURNED)
        lease_table_return(&lease, lease.id);
    else
        lease_table_note_unlocked(relief == RELIEF_UNLOCKED ? &lease.session : &successor, TOKEN,
                                  &world->inode->gfid);
    await_count(&answers, 1);
    check_equal(waiter.result, 0);
    lease_table_remove(&lease);
    world_free(world);
    brick_delete();
}

static void a_bar_ends_only_with_its_writer(void)
{
    for (enum loss loss = 0; loss < LOSS_KINDS; loss++)
        for (enum relief relief = 0; relief < RELIEF_KINDS; relief++)
            bar_lasts(loss, relief);
}

static void a_holder_that_returns_bars_nothing(void)
{
    struct lease_entry lease;

    brick_make();
    struct world *world = brick_starts();
    lease_add(world, &lease, BAR_UNTIL_RECLAIM);
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    xlator_client_silent(world->fx->top, world->client[0]);
    xlator_client_back(world->fx->top, world->client[0]);
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, 1, 1), 0);
    check_equal(lk(world, 1, "b", SETLK, RANGE_UNLOCK, 1, 1), 0);
    world = brick_restarts_with(world, &lease);
    check_equal(reclaim(world, 0, "a", 0), 0);
    is_through(world, 0);
    check_equal(lk(world, 1, "b", SETLK, RANGE_WRITE, 1, 1), 0);
    lease_table_remove(&lease);
    world_free(world);
    brick_delete();
}

static void a_bar_is_stored_before_its_session_is_forgotten(void)
{
    struct lease_entry lease;
    struct later_lk waiter;

    brick_make();
    struct world *world = brick_starts();
    answers = 0;
    lease_add(world, &lease, BAR_NONE);
    check_equal(lk(world, 0, "a", SETLK, RANGE_WRITE, 0, 1), 0);
    client_goes(world, 0);
    check_equal(later_lk(world, &waiter, 1, "b", SETLK, RANGE_WRITE, 0), -FOP_LATER);
    env_sleep(NS_PER_S);
    check(is_on_disk(0));
    lease_table_note_stored(&lease, lease_table_bar_of(&lease));
    await_count(&answers, 1);
    check(waiter.result == -EAGAIN && !is_on_disk(0));
    lease_table_remove(&lease);
    world_free(world);
    brick_delete();
}

static const struct fiber_case cases[] = {
    FIBER_CASE(a_bar_ends_only_with_its_writer, SIM_ONLY),
    FIBER_CASE(a_holder_that_returns_bars_nothing, SIM_ONLY),
    FIBER_CASE(a_bar_is_stored_before_its_session_is_forgotten, SIM_ONLY),
    FIBER_CASE(one_owners_ranges_split_merge_and_change_type, ALL),
    FIBER_CASE(a_part_taken_again_stays_one_lock, REAL),
    FIBER_CASE(the_ends_of_ranges_are_exact, REAL),
    FIBER_CASE(getlk_tells_who_is_in_the_way, REAL),
    FIBER_CASE(an_owner_is_a_client_and_its_word, REAL),
    FIBER_CASE(random_locks_agree_with_a_table_of_bytes, PLAIN_ONLY),
    FIBER_CASE(waiters_are_granted_in_order, ALL),
    FIBER_CASE(who_can_be_granted_is_granted, ALL),
    FIBER_CASE(a_downgrade_lets_readers_in, ALL),
    FIBER_CASE(an_interrupted_wait_ends_with_eintr, REAL),
    FIBER_CASE(an_interrupt_races_a_grant, REAL),
    FIBER_CASE(interrupts_from_another_lane_race_grants, REAL),
    FIBER_CASE(a_client_that_goes_takes_its_locks_and_waiters_along, ALL),
    FIBER_CASE(flush_drops_the_owners_and_only_those, REAL),
    FIBER_CASE(an_fds_end_drops_what_was_locked_through_it, REAL),
    FIBER_CASE(rings_of_two_and_three_are_refused, ALL),
    FIBER_CASE(a_ring_through_one_of_several_readers_is_refused, ALL),
    FIBER_CASE(a_ring_over_two_files_is_refused, REAL),
    FIBER_CASE(looking_for_rings_is_bounded, PLAIN_ONLY),
    FIBER_CASE(inodelk_keeps_domains_apart, REAL),
    FIBER_CASE(inodelk_is_unlocked_as_it_was_locked, REAL),
    FIBER_CASE(entrylk_locks_names_or_all_of_them, REAL),
    FIBER_CASE(a_waiter_for_a_name_gets_it, ALL),
    FIBER_CASE(lookups_are_told_of_locks_when_they_ask, REAL),
    FIBER_CASE(active_locks_name_their_clients, REAL),
    FIBER_CASE(flock_and_fcntl_do_not_see_each_other, REAL),
    FIBER_CASE(a_genuine_clients_lock_excludes_both, REAL),
    FIBER_CASE(a_wait_is_given_up_from_afar, REAL),
    FIBER_CASE(an_unlock_answers_those_who_wait_without_a_fiber_in_order, ALL),
    FIBER_CASE(a_wait_without_a_fiber_ends_as_any_other, ALL),
    FIBER_CASE(fifty_thousand_waits_are_bounded, PLAIN_ONLY),
    FIBER_CASE(a_lock_is_handed_on_by_thousands, PLAIN_ONLY),
    FIBER_CASE(a_handed_over_waiter_ends_with_its_new_fd, PLAIN_ONLY),
    FIBER_CASE(an_owner_who_waits_twice_is_granted_twice, ALL),
    FIBER_CASE(after_a_restart_holders_come_first, PLAIN_ONLY | SIM_ONLY),
    FIBER_CASE(a_grace_ends_after_eight_seconds, SIM_ONLY),
    FIBER_CASE(who_asks_at_the_very_end_of_a_grace_is_answered, SIM_ONLY),
    FIBER_CASE(who_went_with_locks_may_reclaim_until_somebody_locks, PLAIN_ONLY | SIM_ONLY),
    FIBER_CASE(a_holders_test_takes_a_silent_clients_lock, PLAIN_ONLY | SIM_ONLY),
    FIBER_CASE(a_silent_clients_lock_yields_and_its_files_are_marked, PLAIN_ONLY | SIM_ONLY),
    FIBER_CASE(a_lost_lock_of_flock_marks_one_file, ALL),
    FIBER_CASE(who_comes_back_in_time_lost_nothing, PLAIN_ONLY | SIM_ONLY),
    FIBER_CASE(who_has_no_lock_is_forgotten_when_locks_leave_the_graph, PLAIN_ONLY | SIM_ONLY),
    FIBER_CASE(without_a_journal_locks_are_granted_but_not_taken_away, ALL),
    FIBER_CASE(an_nfs_clients_lock_is_kept_for_a_grace_period, SIM_ONLY),
    FIBER_CASE(each_nfs_server_has_its_own_copy_of_a_lock, SIM_ONLY),
    FIBER_CASE(an_nfs_client_reclaims_only_what_nobody_has_had, SIM_ONLY),
    FIBER_CASE(a_lock_that_could_be_reclaimed_is_not_given_away, SIM_ONLY),
    FIBER_CASE(thousands_of_locks_come_and_go, PLAIN_ONLY),
    FIBER_CASE(the_holder_of_a_mapped_file_can_catch_up, ALL),
    FIBER_CASE(lost_shared_memory_is_rebuilt_before_it_is_used, ALL),
    FIBER_CASE(a_clients_locks_are_bounded, PLAIN_ONLY),
    FIBER_CASE(all_clients_locks_are_bounded, PLAIN_ONLY),
    FIBER_CASE(domains_do_not_pile_up, PLAIN_ONLY),
    FIBER_CASE(an_administrator_clears_locks_and_who_waited_is_answered, PLAIN_ONLY | SIM_ONLY),
    FIBER_CASE(mandatory_locking_is_refused_with_its_reason, PLAIN_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
