/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A graph is edited while it runs: shapes change under operations, waits for locks go on, what
 * leaves is given up, and what cannot be leaves the old graph whole, whichever step fails. */
#include "../core/backends.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/log.h"
#include "graph/client.h"
#include "graph/gate.h"
#include "graph/graph.h"
#include "graph/registry.h"

/* --- graphs ----------------------------------------------------------------------------------- */

#define SINK "volume leaf type debug/sink option x y end-volume\n"
#define OVER(name, type, below, options)                                                           \
    "volume " name " type " type " " options " subvolumes " below " end-volume\n"

static struct volfile *parse(const char *text)
{
    char error[VOLFILE_ERROR_SIZE];
    struct volfile *volfile = NULL;
    int ret = volfile_parse(text, strlen(text), error, &volfile);

    if (ret < 0)
        fprintf(stderr, "# %s\n", error);
    check_equal(ret, 0);
    return volfile;
}

static struct graph *graph_of(const char *text)
{
    AUTO(volfile) volfile = parse(text);
    struct graph *graph = NULL;

    check_equal(graph_new(volfile, &(struct graph_config){ 0 }, &graph), 0);
    check_equal(graph_init(graph), 0);
    check_equal(graph_start(graph), 0);
    return graph;
}

static int edit(struct graph *graph, const char *text)
{
    AUTO(volfile) volfile = parse(text);
    return graph_edit(graph, volfile, &(struct graph_config){ 0 });
}

static void end(struct graph *graph)
{
    graph_stop(graph);
    graph_free(graph);
}

static int call_top(struct graph *graph, enum fop op, const void *args)
{
    struct call call = { .pid = 1 };
    union fop_reply reply = { 0 };
    int ret = graph_call(graph, &graph->top, &call, op, args, &reply);

    fop_reply_fini(op, &reply);
    return ret;
}

static struct inode *some_inode(struct graph *graph)
{
    gfid_t gfid = { .bytes = { 7 } };
    struct inode *inode = inode_get(graph->inodes, &gfid);
    check(inode != NULL);
    return inode;
}

/* From the top down: what each operation may enter. */
static void check_stack(const struct graph *graph, const char *names)
{
    char found[256] = "";

    for (const struct xlator *xl = graph->top; xl; xl = xl->child_count ? first_child(xl) : NULL) {
        strcat(strcat(found, found[0] ? " " : ""), xl->name);
        for (uint32_t i = 0; i < xl->child_count; i++)
            check(xl->children[i]->parents[0] == xl);
    }
    if (strcmp(found, names) != 0)
        fprintf(stderr, "# found: %s\n", found);
    check(strcmp(found, names) == 0);
}

/* --- shapes under operations ------------------------------------------------------------------ */

static const struct {
    const char *text, *stack;
} shapes[] = {
    { SINK OVER("top", "debug/io-stats", "leaf", ""), "top leaf" },
    { SINK OVER("trace", "debug/trace", "leaf", "") OVER("top", "debug/io-stats", "trace", ""),
      "top trace leaf" },
    { SINK OVER("utime", "features/utime", "leaf", "") OVER("trace", "debug/trace", "utime", "")
          OVER("top", "debug/io-stats", "trace", ""),
      "top trace utime leaf" },
    { SINK OVER("trace", "debug/trace", "leaf", "") OVER("utime", "features/utime", "trace", "")
          OVER("top", "debug/io-stats", "utime", ""),
      "top utime trace leaf" },
    { SINK OVER("utime", "features/read-only", "leaf", "") /* the name stays, the type does not */
          OVER("top", "debug/io-stats", "utime", ""),
      "top utime leaf" },
    { SINK OVER("top", "debug/io-stats", "leaf", "") OVER("above", "debug/trace", "top", ""),
      "above top leaf" },
    { "volume other type debug/sink option x y end-volume\n"
          OVER("top", "debug/io-stats", "other", ""),
      "top other" },
    { SINK OVER("cache", "performance/md-cache", "leaf", "")
          OVER("locks", "features/locks", "cache", "") OVER("top", "debug/io-stats", "locks", ""),
      "top locks cache leaf" },
};

struct work {
    struct graph *graph;
    _Atomic bool is_over;
    _Atomic unsigned running;
};
struct worker {
    struct work *work;
    _Atomic uint64_t done;
};

static void worker_run(void *arg)
{
    struct worker *worker = arg;
    struct work *work = worker->work;
    struct inode *inode = some_inode(work->graph);

    while (!work->is_over) {
        struct fd *fd = fd_new(inode, O_RDWR, 1);
        check(fd != NULL);
        check_equal(call_top(work->graph, FOP_STAT, &(struct stat_args){ .inode = inode }), 0);
        check_equal(call_top(work->graph, FOP_FSYNC, &(struct fsync_args){ .fd = fd }), 0);
        check_equal(call_top(work->graph, FOP_FLUSH, &(struct flush_args){ .fd = fd }), 0);
        fd_unref(fd);
        worker->done++;
        fiber_yield();
    }
    inode_unref(inode);
    work->running--;
}

static void workers_start(struct work *work, struct graph *graph, struct worker *workers,
                          unsigned count)
{
    unsigned lanes = lanes_grow(3);

    *work = (struct work){ .graph = graph, .running = count };
    for (unsigned i = 0; i < count; i++) {
        workers[i] = (struct worker){ .work = work };
        check_equal(fiber_start_on(lane_get(i % lanes), "worker", worker_run, &workers[i]), 0);
    }
}

static void workers_end(struct work *work)
{
    work->is_over = true;
    while (work->running > 0)
        env_sleep(NS_PER_MS);
}

static void shapes_come_and_go_under_operations(void)
{
    enum { WORKERS = 12, EDITS = 160 };
    struct graph *graph = graph_of(shapes[0].text);
    struct worker workers[WORKERS];
    struct work work;

    workers_start(&work, graph, workers, WORKERS);
    for (unsigned i = 0; i < EDITS; i++) {
        unsigned n = (i * 5 + i / 8) % ARRAY_SIZE(shapes);
        uint64_t before = workers[i % WORKERS].done;
        check_equal(edit(graph, shapes[n].text), 0);
        check_stack(graph, shapes[n].stack);
        for (int ms = 0; workers[i % WORKERS].done == before && ms < 10000; ms++)
            env_sleep(NS_PER_MS);
        check(workers[i % WORKERS].done > before);
    }
    workers_end(&work);
    end(graph);
}

/* Whoever comes to a gate that is being shut is not taken for one who does not leave. */
static void comers_do_not_keep_the_gate_open(void)
{
    enum { WORKERS = 6, ROUNDS = 5000 };
    struct graph *graph = graph_of(shapes[0].text);
    struct worker workers[WORKERS];
    struct work work;

    workers_start(&work, graph, workers, WORKERS);
    for (unsigned i = 0; i < ROUNDS; i++) {
        check_equal(gate_shut(graph->gate), 0);
        gate_open(graph->gate);
        if (i % 4 == 0)
            fiber_yield();
    }
    workers_end(&work);
    end(graph);
}

static void who_stays_keeps_what_it_knows(void)
{
    struct graph *graph = graph_of(shapes[0].text);
    struct xlator *top = graph->top;

    for (unsigned i = 0; i < ARRAY_SIZE(shapes); i++) {
        check_equal(edit(graph, shapes[i].text), 0);
        check(graph_find(graph, "top") == top);
    }
    check_equal(edit(graph, SINK OVER("top", "debug/io-stats", "leaf", "option log-level ERROR")),
                0);
    check(strcmp(option_set_get(&top->options, "log-level"), "ERROR") == 0);
    check(strstr(graph->volfile, "option log-level ERROR") != NULL);
    end(graph);
}

static void what_cannot_be_is_refused_before_anything_changes(void)
{
    static const char trash[] = SINK OVER("trash", "features/trash", "leaf", "")
        OVER("top", "debug/io-stats", "trash", "");
    static const char *const refused[] = {
        SINK OVER("trash", "features/trash", "leaf", "option trash on")
            OVER("top", "debug/io-stats", "trash", "option log-level ERROR"),
        SINK OVER("trash", "features/trash", "leaf", "")
            OVER("top", "debug/io-stats", "trash", "option log-level LOUD"),
        SINK OVER("trash", "features/trash", "leaf", "")
            OVER("locks", "features/locks", "trash", "option mandatory-locking forced")
            OVER("top", "debug/io-stats", "locks", "option log-level ERROR"),
    };
    struct graph *graph = graph_of(trash);

    for (size_t i = 0; i < ARRAY_SIZE(refused); i++) {
        int ret = edit(graph, refused[i]);
        check(ret == -EOPNOTSUPP || ret == -EINVAL);
        check_stack(graph, "top trash leaf");
        check(option_set_get(&graph->top->options, "log-level") == NULL);
        check(strstr(graph->volfile, "log-level") == NULL);
    }
    end(graph);
}

/* What the daemon stacked on top (a mount, an ACL layer) is in no volfile. */
static void layers_stay_on_top(void)
{
    const struct xlator_type *control, *trace;
    struct option_set options = { 0 };
    const char *reason;
    AUTO(volfile) volfile = parse(shapes[0].text);
    struct graph *graph = NULL;

    check_equal(registry_find("system/posix-acl", &control, &reason), 0);
    check_equal(registry_find("debug/trace", &trace, &reason), 0);
    check_equal(graph_new(volfile, &(struct graph_config){ 0 }, &graph), 0);
    check_equal(graph_push(graph, control, "acl", &options), 0);
    check_equal(graph_push(graph, trace, "trace", &options), 0); /* a name that shapes have */
    check_equal(graph_init(graph), 0);
    check_equal(graph_start(graph), 0);
    struct xlator *top = graph->top;
    for (size_t i = 0; i < 2 * ARRAY_SIZE(shapes); i++) {
        char stack[256];
        snprintf(stack, sizeof(stack), "trace acl %s", shapes[i % ARRAY_SIZE(shapes)].stack);
        check_equal(edit(graph, shapes[i % ARRAY_SIZE(shapes)].text), 0);
        check_stack(graph, stack);
        check(graph->top == top);
    }
    end(graph);
}

/* --- locks ------------------------------------------------------------------------------------ */

#define LOCKS SINK OVER("locks", "features/locks", "leaf", "")
static const char with_locks[] = LOCKS OVER("top", "debug/io-stats", "locks", "");
static const char with_locks_and_trace[] = LOCKS OVER("trace", "debug/trace", "locks", "")
    OVER("top", "debug/io-stats", "trace", "");
static const char without_locks[] = SINK OVER("top", "debug/io-stats", "leaf", "");

struct locker {
    struct graph *graph;
    struct fd *fd;
    const char *owner;
    _Atomic bool is_through;
    int ret;
};

static int lock_call(struct locker *locker, uint32_t type, uint32_t cmd)
{
    struct call call = { .pid = 1, .owner.bytes = 1 };
    struct lk_args in = { .fd = locker->fd, .cmd = cmd, .type = type, .lock.type = type };
    struct lk_reply out = { 0 };

    call.owner.data[0] = (uint8_t)locker->owner[0];
    in.lock.owner = call.owner;
    int ret = graph_call(locker->graph, &locker->graph->top, &call, FOP_LK, &in, &out);
    lk_reply_fini(&out);
    return ret;
}

enum { SET = 1, SET_WAIT = 2 };

static void locker_run(void *arg)
{
    struct locker *locker = arg;
    locker->ret = lock_call(locker, RANGE_WRITE, SET_WAIT);
    locker->is_through = true;
}

static void a_wait_for_a_lock_goes_on_through_edits(void)
{
    struct graph *graph = graph_of(with_locks);
    struct inode *inode = some_inode(graph);
    struct fd *fd = fd_new(inode, O_RDWR, 1);
    struct locker holder = { .graph = graph, .fd = fd, .owner = "a" };
    struct locker waiter = { .graph = graph, .fd = fd, .owner = "b" };

    check_equal(lock_call(&holder, RANGE_WRITE, SET), 0);
    check_equal(fiber_start("waiter", locker_run, &waiter), 0);
    for (int i = 0; i < 20; i++) {
        env_sleep(NS_PER_MS);
        check_equal(edit(graph, i % 2 ? with_locks : with_locks_and_trace), 0);
        check(!waiter.is_through);
    }
    check_equal(edit(graph, without_locks), -EBUSY); /* it would be lost */
    check_stack(graph, "top locks leaf");
    check_equal(lock_call(&holder, RANGE_UNLOCK, SET), 0);
    while (!waiter.is_through)
        env_sleep(NS_PER_MS);
    check_equal(waiter.ret, 0);
    check_equal(lock_call(&holder, RANGE_WRITE, SET), -EAGAIN);
    check_equal(lock_call(&waiter, RANGE_UNLOCK, SET), 0);
    check_equal(edit(graph, without_locks), 0);
    fd_unref(fd);
    inode_unref(inode);
    end(graph);
}

struct outsider { /* waits without a fiber */
    struct call_later later;
    struct call_cancel cancel;
    unsigned answers;
    int ret;
};

static void outsider_answer(struct call_later *later, int ret)
{
    struct outsider *outsider = container_of(later, struct outsider, later);
    outsider->answers++;
    outsider->ret = ret;
}

static void who_waits_without_a_fiber_is_outside(void)
{
    struct graph *graph = graph_of(with_locks);
    struct inode *inode = some_inode(graph);
    struct fd *fd = fd_new(inode, O_RDWR, 1);
    struct locker holder = { .graph = graph, .fd = fd, .owner = "a" };
    struct outsider outsider = { .later = { outsider_answer } };
    struct call call = { .pid = 2, .owner = { .bytes = 1, .data = "b" },
                         .cancel = &outsider.cancel, .later = &outsider.later };
    struct lk_args in = { .fd = fd, .cmd = SET_WAIT, .type = RANGE_WRITE,
                          .lock = { .type = RANGE_WRITE, .owner = call.owner } };
    struct lk_reply out = { 0 };

    call_cancel_init(&outsider.cancel);
    check_equal(lock_call(&holder, RANGE_WRITE, SET), 0);
    check_equal(graph_call(graph, &graph->top, &call, FOP_LK, &in, &out), -FOP_LATER);
    call_cancel_take_back(&outsider.cancel); /* an edit may begin while it is on its way out */
    for (int i = 0; i < 4; i++)
        check_equal(edit(graph, i % 2 ? with_locks : with_locks_and_trace), 0);
    check_equal(edit(graph, without_locks), -EBUSY);
    check_equal(outsider.answers, 0);
    check_equal(lock_call(&holder, RANGE_UNLOCK, SET), 0);
    check_equal(outsider.answers, 1);
    check_equal(outsider.ret, 0);
    lk_reply_fini(&out);
    call_cancel_fini(&outsider.cancel);
    fd_unref(fd);
    inode_unref(inode);
    end(graph);
}

/* --- what does not end ------------------------------------------------------------------------ */

static const char slow[] = SINK
    OVER("slow", "debug/delay-gen", "leaf", "option delay-percentage 100 option enable STATFS "
                                            "option delay-duration 2500000")
    OVER("top", "debug/io-stats", "slow", "");

struct slow_one {
    struct graph *graph;
    _Atomic bool is_through;
};

static void slow_run(void *arg)
{
    struct slow_one *one = arg;
    struct inode *inode = some_inode(one->graph);
    check_equal(call_top(one->graph, FOP_STATFS, &(struct statfs_args){ .inode = inode }), 0);
    inode_unref(inode);
    one->is_through = true;
}

static void an_operation_that_does_not_end_delays_the_edit_only(void)
{
    struct graph *graph = graph_of(slow);
    struct slow_one one = { .graph = graph };
    struct inode *inode = some_inode(graph);

    check_equal(fiber_start("slow one", slow_run, &one), 0);
    fiber_yield();
    uint64_t begin_ns = env_now_ns();
    check_equal(edit(graph, without_locks), -ETIMEDOUT);
    check(env_now_ns() - begin_ns >= GATE_SHUT_MS * NS_PER_MS);
    check(!one.is_through);
    check_stack(graph, "top slow leaf");
    begin_ns = env_now_ns();
    check_equal(call_top(graph, FOP_STAT, &(struct stat_args){ .inode = inode }), 0);
    check_timed(env_now_ns() - begin_ns < NS_PER_S); /* the gate is open */
    while (!one.is_through)
        env_sleep(NS_PER_MS);
    check_equal(edit(graph, without_locks), 0);
    inode_unref(inode);
    end(graph);
}

/* --- bricks and their files ------------------------------------------------------------------- */

static char brick_dir[64];

static int remove_one(const char *path, const struct stat *st, int flag, struct FTW *ftw)
{
    (void)st, (void)flag, (void)ftw;
    return remove(path);
}

/* A brick under that name, with something on top. */
static const char *brick_text(const char *name, const char *directory, const char *middle)
{
    static char text[1024];

    snprintf(text, sizeof(text),
             "volume %s type storage/posix option directory %s end-volume\n"
             "volume mid type %s subvolumes %s end-volume\n"
             "volume top type debug/io-stats subvolumes mid end-volume\n",
             name, directory, middle, name);
    return text;
}

static struct fd *file_create(struct graph *graph)
{
    struct inode *root = inode_get(graph->inodes, &gfid_root);
    struct fd *fd = fd_new(NULL, O_RDWR | O_CREAT, 1);
    struct dict *xdata = dict_new();
    gfid_t gfid;

    gfid_generate(&gfid);
    check_equal(dict_set_gfid(xdata, "gfid-req", &gfid), 0);
    check_equal(call_top(graph, FOP_CREATE,
                         &(struct create_args){ .parent = root, .name = "file", .mode = 0644,
                                                .flags = O_RDWR | O_CREAT, .fd = fd,
                                                .xdata = xdata }),
                0);
    dict_unref(xdata);
    inode_unref(root);
    return fd;
}

static void file_write(struct graph *graph, struct fd *fd, uint64_t offset)
{
    struct writev_args in = { .fd = fd, .offset = offset, .flags = O_RDWR };

    payload_add(&in.payload, buf_get(4), 0, 4);
    memcpy(in.payload.iov[0].iov_base, "abcd", 4);
    check_equal(call_top(graph, FOP_WRITEV, &in), 4);
    payload_fini(&in.payload);
}

static void open_files_move_to_another_brick_translator(void)
{
    struct stat st;

    strcpy(brick_dir, "/var/tmp/mortar-edit-XXXXXX");
    check(mkdtemp(brick_dir) != NULL);
    struct graph *graph = graph_of(brick_text("one", brick_dir, "debug/trace"));
    struct fd *fd = file_create(graph);
    for (uint64_t i = 0; i < 12; i++) {
        file_write(graph, fd, i * 4);
        const char *middle = i % 3 ? "features/locks" : "features/access-control";
        check_equal(edit(graph, brick_text(i % 2 ? "one" : "two", brick_dir, middle)), 0);
        check_stack(graph, i % 2 ? "top mid one" : "top mid two");
    }
    check_equal(edit(graph, brick_text("three", "/no/such/directory", "debug/trace")), -ENOENT);
    check_stack(graph, "top mid one");
    file_write(graph, fd, 48);
    char path[128];
    snprintf(path, sizeof(path), "%s/file", brick_dir);
    check_equal(stat(path, &st), 0);
    check_equal(st.st_size, 52);
    fd_unref(fd);
    end(graph);
    check_equal(nftw(brick_dir, remove_one, 8, FTW_DEPTH | FTW_PHYS), 0);
}

/* --- whichever step fails --------------------------------------------------------------------- */

#if UNDER_SANITIZER
static void the_old_graph_is_whole_whichever_allocation_fails(void)
{
    fprintf(stderr, "# skipped: the sanitizer has its own malloc\n");
}
#else
extern void *__libc_malloc(size_t bytes);
extern void *__libc_calloc(size_t count, size_t bytes);
extern void *__libc_realloc(void *old, size_t bytes);

static _Atomic int fail_after = -1; /* -1: none fails */

static bool fails_now(void)
{
    return fail_after >= 0 && fail_after-- == 0;
}

void *malloc(size_t bytes)
{
    return fails_now() ? NULL : __libc_malloc(bytes);
}

void *calloc(size_t count, size_t bytes)
{
    return fails_now() ? NULL : __libc_calloc(count, bytes);
}

void *realloc(void *old, size_t bytes)
{
    return fails_now() ? NULL : __libc_realloc(old, bytes);
}

static void the_old_graph_is_whole_whichever_allocation_fails(void)
{
    struct graph *graph = graph_of(shapes[1].text);
    struct inode *inode = some_inode(graph);
    unsigned failures = 0;

    for (int n = 0;; n++) {
        AUTO(volfile) volfile = parse(shapes[7].text);
        fail_after = n;
        int ret = graph_edit(graph, volfile, &(struct graph_config){ 0 });
        bool met = fail_after < 0;
        fail_after = -1;
        check_equal(call_top(graph, FOP_STAT, &(struct stat_args){ .inode = inode }), 0);
        if (ret == 0) {
            check_stack(graph, shapes[7].stack);
            check_equal(edit(graph, shapes[1].text), 0);
        } else if (graph_find(graph, "locks")) { /* the shape is new, some options are not */
            check_stack(graph, shapes[7].stack);
            check_equal(edit(graph, shapes[1].text), 0);
        } else {
            check_equal(ret, -ENOMEM);
            check_stack(graph, shapes[1].stack);
            failures++;
        }
        if (!met)
            break;
    }
    fprintf(stderr, "# %u steps failed\n", failures);
    check(failures > 20);
    inode_unref(inode);
    end(graph);
}
#endif

int main(void)
{
    static const struct fiber_case cases[] = {
        FIBER_CASE(shapes_come_and_go_under_operations, REAL),
        FIBER_CASE(comers_do_not_keep_the_gate_open, REAL),
        FIBER_CASE(who_stays_keeps_what_it_knows, PLAIN_ONLY),
        FIBER_CASE(layers_stay_on_top, PLAIN_ONLY),
        FIBER_CASE(what_cannot_be_is_refused_before_anything_changes, PLAIN_ONLY),
        FIBER_CASE(who_waits_without_a_fiber_is_outside, ALL),
        FIBER_CASE(a_wait_for_a_lock_goes_on_through_edits, PLAIN_ONLY),
        FIBER_CASE(an_operation_that_does_not_end_delays_the_edit_only, PLAIN_ONLY),
        FIBER_CASE(open_files_move_to_another_brick_translator, PLAIN_ONLY),
        FIBER_CASE(the_old_graph_is_whole_whichever_allocation_fails, PLAIN_ONLY),
    };
    struct log_config config = { .path = "/dev/null", .level = LOG_INFO };

    if (getenv("VERBOSE"))
        config.path = "/dev/stderr";
    if (log_open(&config) < 0)
        return 1;
    return on_backends(cases, ARRAY_SIZE(cases));
}
