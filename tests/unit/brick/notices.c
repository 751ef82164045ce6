/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a brick tells clients: lock contention, and invalidations for as many inodes as it keeps. */
#include <errno.h>

#include "graph/upcall.h"
#include "stack.h"

enum {
    LOCK_TRY = 1,
    LOCK_WAIT = 2,
    MANY = 5000
};

static struct stack s;
static struct client *first, *second;
static unsigned contentions, changes, evictions;

static void on_event(struct graph *graph, enum xlator_event event, void *data)
{
    const struct upcall *upcall = data;

    (void)graph;
    if (event != EVENT_UPCALL || upcall->clients[0] != first)
        return;
    contentions += upcall->contention == CONTENTION_INODELK && strcmp(upcall->domain, "d") == 0;
    changes += (upcall->flags & UPCALL_MODE) != 0;
    evictions += upcall->flags == UPCALL_FORGET;
}

static void scene_open(uint32_t lru_limit)
{
    stack_open(&s, NULL);
    inode_table_set_lru_limit(s.graph->inodes, lru_limit);
    s.graph->on_event = on_event;
    first = s.call.client = client_new("first", "here");
    second = client_new("second", "there");
    contentions = changes = evictions = 0;
}

static int lock_as(struct call *call, uint32_t cmd, uint32_t type)
{
    const struct inodelk_args in = {
        .inode = s.file, .cmd = cmd, .lock.type = type, .domain = "d"
    };
    static struct inodelk_reply out;

    return fop_inodelk(s.graph->top, call, &in, &out);
}

static void granted(struct call_later *later, int ret)
{
    (void)later;
    check_equal(ret, 0);
}

static void lock_holder_learns_of_contention(void)
{
    scene_open(INODE_LRU_DEFAULT);
    struct call_later later = { granted };
    struct call other = { .client = second, .later = &later };
    check_equal(lock_as(&s.call, LOCK_TRY, RANGE_WRITE), 0);
    check_equal(contentions, 0);
    check_equal(lock_as(&other, LOCK_TRY, RANGE_WRITE), -EAGAIN);
    check_equal(contentions, 1);
    check_equal(lock_as(&other, LOCK_WAIT, RANGE_WRITE), -FOP_LATER);
    check_equal(stack_write(&s, "a", 0, 0, stack_text(&s, "glusterfs.inodelk-dom-count", "d")), 1);
    check_equal(stack_reply_number(&s, "glusterfs.inodelk-count"), 2);
    check_equal(lock_as(&s.call, LOCK_TRY, RANGE_UNLOCK), 0);
    check_equal(lock_as(&other, LOCK_TRY, RANGE_UNLOCK), 0);
    client_unref(second);
    stack_close(&s);
}

static void metadata_lock_does_not_conflict_with_data_lock(void)
{
    struct lock lock = { .type = RANGE_WRITE, .start = INT64_MAX - 1 };

    scene_open(INODE_LRU_DEFAULT);
    struct call other = { .client = second };
    check_equal(lock_as(&other, LOCK_TRY, RANGE_WRITE), 0);
    for (; lock.type <= RANGE_UNLOCK; lock.type++)
        check_equal(STACK_CALL(&s, inodelk, .inode = s.file, .cmd = LOCK_TRY, .lock = lock,
                               .domain = "d"),
                    0);
    check_equal(lock_as(&other, LOCK_TRY, RANGE_UNLOCK), 0);
    client_unref(second);
    stack_close(&s);
}

/* One client creates files; then another changes the oldest. */
static void change_oldest_of(unsigned count)
{
    gfid_t oldest = gfid_null;
    char name[16];

    for (unsigned i = 0; i < count; i++) {
        AUTO(dict) xdata = gfid_request();
        snprintf(name, sizeof(name), "%u", i);
        check_equal(STACK_CALL(&s, mknod, .parent = s.root, .name = name, .xdata = xdata), 0);
        if (i == 0)
            oldest = s.reply.mknod.stat.gfid;
    }
    AUTO(inode) inode = inode_get(s.graph->inodes, &oldest);
    s.call.client = second;
    check_equal(STACK_CALL(&s, setattr, .inode = inode, .valid = VALID_MODE), 0);
    client_unref(first);
}

static void invalidations_outlast_the_descriptor_cache(void)
{
    scene_open(INODE_LRU_DEFAULT);
    change_oldest_of(MANY);
    check_equal(changes, 1);
    check_equal(evictions, 0);
    stack_close(&s);
}

static void eviction_is_bounded_and_announced(void)
{
    scene_open(10);
    change_oldest_of(50);
    check_equal(inode_table_retained(s.graph->inodes), 10);
    check(evictions >= 40);
    stack_close(&s);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(lock_holder_learns_of_contention, PLAIN_ONLY),
    FIBER_CASE(metadata_lock_does_not_conflict_with_data_lock, PLAIN_ONLY),
    FIBER_CASE(invalidations_outlast_the_descriptor_cache, PLAIN_ONLY),
    FIBER_CASE(eviction_is_bounded_and_announced, PLAIN_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
