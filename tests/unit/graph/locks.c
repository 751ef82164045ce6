/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of a client's locks, against models that keep one value for each byte. */
#include "../features/fixture.h"

#include <errno.h>
#include <stdlib.h>

#include "fop/lock_commands.h"
#include "graph/locks/parts.h"
#include "graph/locks/reconcile.h"
#include "graph/locks/verdict.h"

enum {
    BYTES = 24, /* the last one stands for the rest of the file */
    OWNERS = 3,
    BRICKS = 3
};

static unsigned seed = 1;

static unsigned below(unsigned limit)
{
    return (unsigned)rand_r(&seed) % limit;
}

static struct lock_row row_of(unsigned owner, struct fd *fd, uint32_t type, uint64_t start,
                              uint64_t end)
{
    return (struct lock_row){ .range = { start, end },
                              .owner = { .bytes = 1, .data = { (uint8_t)owner } },
                              .fd = fd,
                              .type = type };
}

static struct lock_row random_row(struct fd *fd)
{
    const uint64_t start = below(BYTES), end = start + below(8);

    return row_of(below(OWNERS), fd, below(3), start, end < BYTES - 1 ? end : UINT64_MAX);
}

static uint32_t type_at(const struct lock_rows *rows, unsigned owner, uint64_t offset)
{
    const struct lock_row byte = row_of(owner, NULL, RANGE_READ, offset, offset);
    const struct lock_row *row = lock_rows_first(rows, (struct lock_filter){ .like = &byte });

    return row ? row->type : RANGE_UNLOCK;
}

/* --- rows ------------------------------------------------------------------------------------- */

static void the_index_finds_what_a_scan_finds(void **state)
{
    static struct lock_node nodes[300];
    static bool is_in[ARRAY_SIZE(nodes)];
    struct lock_index index = { 0 };

    (void)state;
    for (unsigned round = 0; round < 5000; round++) {
        const unsigned at = below(ARRAY_SIZE(nodes)), group = below(3), start = below(500);
        const struct lock_range range = { start, below(20) ? start + below(40) : UINT64_MAX };
        if ((is_in[at] = !is_in[at]))
            lock_index_add(&index, &nodes[at], group, range);
        else
            lock_index_remove(&index, &nodes[at]);
        unsigned expected = 0, found = 0;
        for (unsigned i = 0; i < ARRAY_SIZE(nodes); i++)
            expected += is_in[i] && nodes[i].group == group &&
                        lock_ranges_overlap(nodes[i].range, range);
        struct lock_cursor cursor = lock_cursor_in(group, range);
        uint64_t last_start = 0;
        for (const struct lock_node *node; (node = lock_index_next(&index, &cursor)); found++) {
            assert_true(node->group == group && lock_ranges_overlap(node->range, range));
            assert_true(node->range.start >= last_start);
            last_start = node->range.start;
        }
        assert_int_equal(found, expected);
    }
}

static unsigned depth_of(const struct lock_node *node)
{
    const unsigned left = node ? depth_of(node->left) : 0, right = node ? depth_of(node->right) : 0;

    return node ? 1 + MAX(left, right) : 0;
}

static void locks_in_ascending_order_keep_the_index_shallow(void **state)
{
    AUTO_FREE struct lock_node *nodes = calloc(65536, sizeof(*nodes));
    struct lock_index index = { 0 };

    (void)state;
    for (uint64_t i = 0; i < 65536; i++)
        lock_index_add(&index, &nodes[i], 0, (struct lock_range){ 2 * i, 2 * i });
    assert_in_range(depth_of(index.root), 17, 50);
}

static void rows_split_and_join_as_bytes_do(void **state)
{
    struct fd fds[2];
    struct lock_rows rows = { 0 };
    struct {
        uint32_t type;
        const struct fd *fd;
    } model[OWNERS][BYTES];

    (void)state;
    for (unsigned i = 0; i < OWNERS * BYTES; i++)
        model[i / BYTES][i % BYTES].type = RANGE_UNLOCK;
    for (unsigned round = 0; round < 10000; round++) {
        const struct lock_row lock = random_row(&fds[below(2)]);
        unsigned runs = 0;
        assert_int_equal(lock_rows_update(&rows, &lock), 0);
        for (uint64_t at = lock.range.start; at <= lock.range.end && at < BYTES; at++) {
            model[lock.owner.data[0]][at].type = lock.type;
            model[lock.owner.data[0]][at].fd = lock.fd;
        }
        for (unsigned owner = 0; owner < OWNERS; owner++)
            for (unsigned at = 0; at < BYTES; at++) {
                const typeof(model[0][0]) *byte = &model[owner][at];
                assert_int_equal(type_at(&rows, owner, at), byte->type);
                runs += byte->type != RANGE_UNLOCK &&
                        (at == 0 || byte[-1].type != byte->type || byte[-1].fd != byte->fd);
            }
        assert_int_equal(lock_rows_count(&rows), runs);
    }
    lock_rows_drop(&rows, (struct lock_filter){ .fd = &fds[0] });
    lock_rows_drop(&rows, (struct lock_filter){ .fd = &fds[1] });
    assert_int_equal(lock_rows_count(&rows), 0);
}

/* --- a file on three bricks ------------------------------------------------------------------- */

static struct {
    struct inode_table *inodes;
    struct inode *inode;
    struct fd *fd;
    struct xlator set, children[BRICKS], *list[BRICKS];
    struct lock_brick bricks[BRICKS];
    struct lock_voters voters;
    uint32_t reached; /* the bricks that the next request gets to */
    unsigned attempts;
    void (*meanwhile)(void); /* after the bricks have granted it */
} world;

static bool is_majority(const struct xlator *set, uint32_t seats)
{
    (void)set;
    return __builtin_popcount(seats & 7) >= 2;
}

static int set_any(struct xlator *xl, struct call *call, enum fop op, const void *args, void *reply)
{
    const struct lock_row lock = lock_row_of(call, args);

    (void)xl, (void)op, (void)reply;
    for (unsigned i = 0; i < BRICKS; i++)
        if (world.reached >> i & 1)
            assert_int_equal(lock_grants_update(world.inode, &world.bricks[i], &lock), 0);
    world.attempts += lock.type != RANGE_UNLOCK;
    if (world.meanwhile && lock.type != RANGE_UNLOCK)
        world.meanwhile();
    return 0;
}

static int request(struct lock_row lock, uint32_t reached)
{
    struct call call = { .owner = lock.owner };
    struct lk_reply out = { 0 };
    struct lk_args in;

    assert_int_equal(lock_row_request(&lock, NULL, &in), 0);
    world.reached = reached;
    const int ret = lock_table_lk(&world.set, &call, &in, &out);
    dict_unref(in.xdata);
    return ret;
}

static int world_begin(void **state)
{
    static const struct xlator_type type = { .any = set_any };
    const gfid_t gfid = gfid_of(7);

    (void)state;
    memset(&world, 0, sizeof(world));
    assert_int_equal(inode_table_new(&world.inodes), 0);
    world.inode = inode_get(world.inodes, &gfid);
    world.fd = fd_new(world.inode, 0, 1);
    world.set.type = &type;
    for (unsigned i = 0; i < BRICKS; i++)
        world.bricks[i].xl = world.list[i] = &world.children[i];
    world.voters = (struct lock_voters){
        .children = world.list, .count = BRICKS, .set = &world.set, .is_quorum = is_majority
    };
    return 0;
}

static int world_end(void **state)
{
    (void)state;
    for (unsigned i = 0; i < BRICKS; i++) {
        lock_grants_drop(world.inode, &world.bricks[i], (struct lock_filter){ 0 });
        assert_int_equal(world.bricks[i].grant_count, 0);
    }
    fd_unref(world.fd);
    inode_unref(world.inode);
    inode_table_free(world.inodes);
    return 0;
}

static bool stands_on(uint32_t serving)
{
    return locks_stand(world.inode, locks_protecting(world.fd), &world.voters, serving);
}

static void each_part_of_a_row_needs_its_own_quorum(void **state)
{
    (void)state;
    assert_int_equal(request(row_of(0, world.fd, RANGE_WRITE, 0, 9), 3), 0);
    assert_int_equal(request(row_of(0, world.fd, RANGE_WRITE, 10, 19), 6), 0);
    assert_int_equal(lock_rows_count(&world.inode->locks->rows), 1);
    assert_true(stands_on(7));
    assert_false(stands_on(3));
    assert_false(stands_on(6));
    assert_false(locks_lose_fallen(world.inode, &world.voters));
}

static void a_brick_that_missed_an_upgrade_does_not_count(void **state)
{
    (void)state;
    assert_int_equal(request(row_of(0, world.fd, RANGE_READ, 0, 9), 7), 0);
    assert_int_equal(request(row_of(0, world.fd, RANGE_WRITE, 5, 5), 3), 0);
    assert_true(stands_on(3));
    assert_false(stands_on(6));
}

static void a_lost_row_fails_open_descriptors_until_it_is_unlocked(void **state)
{
    AUTO(fd) fd = fd_new(world.inode, 0, 2);

    (void)state;
    assert_int_equal(request(row_of(0, world.fd, RANGE_READ, 0, 9), 3), 0);
    lock_grants_drop(world.inode, &world.bricks[1], (struct lock_filter){ 0 });
    assert_true(locks_lose_fallen(world.inode, &world.voters));
    assert_true(world.fd->is_void && fd->is_void);

    AUTO(fd) later = fd_new(world.inode, 0, 2);
    assert_true(locks_stand(world.inode, locks_protecting(later), &world.voters, 7));
    assert_false(locks_lose_fallen(world.inode, &world.voters) || later->is_void);
    assert_int_equal(request(row_of(0, later, RANGE_WRITE, 9, 12), 7), -EBADFD);
    assert_int_equal(request(row_of(0, later, RANGE_UNLOCK, 0, 9), 7), 0);
    assert_int_equal(request(row_of(0, later, RANGE_WRITE, 9, 12), 7), 0);
}

static void a_set_does_not_lose_the_locks_of_a_file_that_has_left(void **state)
{
    (void)state;
    assert_int_equal(request(row_of(0, world.fd, RANGE_WRITE, 0, 9), 5), 0);
    world.voters.count = 2; /* the third brick is in another set */
    assert_false(stands_on(3));
    assert_false(locks_lose_fallen(world.inode, &world.voters));
    lock_grants_drop(world.inode, &world.bricks[0], (struct lock_filter){ 0 });
    assert_true(stands_on(3));
}

static int step_apply(void *brick, const struct lk_args *in)
{
    const struct lock_row step = lock_row_of(&(struct call){ .owner = in->lock.owner }, in);

    return lock_grants_update(world.inode, brick, &step);
}

static void a_reconciled_brick_has_exactly_the_rows(void **state)
{
    (void)state;
    for (unsigned round = 0; round < 2000; round++) {
        struct lock_plan plan = { .inode = world.inode, .brick = world.list[2], .goal = GOAL_ROWS };
        struct lock_plan again = plan;
        for (unsigned i = below(6); i > 0; i--)
            assert_int_equal(request(random_row(world.fd), below(2) ? 3 : 7), 0);
        lock_reconcile(&plan, step_apply, &world.bricks[2]);
        assert_false(plan.is_incomplete);
        const struct lock_table *table = world.inode->locks;
        for (unsigned i = 0; i < OWNERS * BYTES; i++)
            assert_int_equal(type_at(lock_grants_below_locked(table, plan.brick), i / BYTES,
                                     i % BYTES),
                             type_at(&table->rows, i / BYTES, i % BYTES));
        assert_int_equal(lock_reconcile(&again, step_apply, &world.bricks[2]), 0);
    }
}

/* --- another thread of the same owner --------------------------------------------------------- */

static void unlock_all(void)
{
    assert_int_equal(request(row_of(0, world.fd, RANGE_UNLOCK, 0, UINT64_MAX), 7), 0);
}

static void unlock_once(void)
{
    world.meanwhile = NULL;
    unlock_all();
}

static void a_lock_that_an_unlock_overtakes_is_sent_again(void **state)
{
    (void)state;
    world.meanwhile = unlock_once;
    assert_int_equal(request(row_of(0, world.fd, RANGE_WRITE, 0, 9), 7), 0);
    assert_int_equal(world.attempts, 2);
    assert_true(lock_table_has(world.inode, locks_protecting(world.fd)) && stands_on(3));
}

static void endless_unlocks_hold_no_request_up(void **state)
{
    (void)state;
    world.meanwhile = unlock_all;
    assert_int_equal(request(row_of(0, world.fd, RANGE_WRITE, 0, 9), 7), 0);
    assert_int_equal(world.attempts, 2);
    assert_false(lock_table_has(world.inode, locks_protecting(world.fd)));
    assert_null(world.inode->locks->grants);
}

#define IN_WORLD(test) cmocka_unit_test_setup_teardown(test, world_begin, world_end)

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_index_finds_what_a_scan_finds),
        cmocka_unit_test(locks_in_ascending_order_keep_the_index_shallow),
        cmocka_unit_test(rows_split_and_join_as_bytes_do),
        IN_WORLD(each_part_of_a_row_needs_its_own_quorum),
        IN_WORLD(a_brick_that_missed_an_upgrade_does_not_count),
        IN_WORLD(a_lost_row_fails_open_descriptors_until_it_is_unlocked),
        IN_WORLD(a_set_does_not_lose_the_locks_of_a_file_that_has_left),
        IN_WORLD(a_reconciled_brick_has_exactly_the_rows),
        IN_WORLD(a_lock_that_an_unlock_overtakes_is_sent_again),
        IN_WORLD(endless_unlocks_hold_no_request_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
