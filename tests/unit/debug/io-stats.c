/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* debug/io-stats: counts agree with what went through. */
#include "../features/fixture.h"

#include <errno.h>

#include <jansson.h>

#include "core/log.h"

extern const struct xlator_type xlator_debug_io_stats;

static int io_answer;
static uint64_t io_sleep_ns;

static int answer(struct fixture *fx, struct call *call, enum fop op, const void *args, void *reply)
{
    (void)fx;
    (void)call;
    (void)args;
    (void)reply;
    if (io_sleep_ns)
        env_sleep(io_sleep_ns);
    return op == FOP_READV || op == FOP_WRITEV ? io_answer : 0;
}

static int try_op(struct fixture *fx, enum fop op)
{
    struct call call = call_of(NULL, "");
    struct some_args some;
    union fop_reply reply = { 0 };

    some_args_init(&some, fx, op);
    int ret = fop_call(fx->top, &call, op, &some.args, &reply);
    fop_reply_fini(op, &reply);
    some_args_fini(&some, op);
    return ret;
}

static void io(struct fixture *fx, enum fop op, int bytes)
{
    io_answer = bytes;
    check_equal(try_op(fx, op), bytes);
}

static struct fixture *counting(const char *const *options)
{
    struct fixture *fx = fixture_new(&xlator_debug_io_stats, options);
    fx->answer = answer;
    io_sleep_ns = 0;
    return fx;
}

static void bytes_and_block_sizes_are_counted(void)
{
    struct fixture *fx = counting(NULL);

    io(fx, FOP_READV, 1);
    io(fx, FOP_READV, 4095);
    io(fx, FOP_READV, 4096);
    io(fx, FOP_READV, 8191);
    io(fx, FOP_READV, -EIO); /* a failed one has no size */
    io(fx, FOP_WRITEV, 1 << 20);
    io(fx, FOP_WRITEV, 1 << 20);
    io(fx, FOP_WRITEV, 512);
    check_equal(atoll(fixture_dumped(fx, "data_read")), 1 + 4095 + 4096 + 8191);
    check_equal(atoll(fixture_dumped(fx, "data_written")), 2 * (1 << 20) + 512);
    check(strcmp(fixture_dumped(fx, "block_1b"), "reads:1 writes:0") == 0);
    check(strcmp(fixture_dumped(fx, "block_2048b"), "reads:1 writes:0") == 0);
    check(strcmp(fixture_dumped(fx, "block_4096b"), "reads:2 writes:0") == 0);
    check(strcmp(fixture_dumped(fx, "block_512b"), "reads:0 writes:1") == 0);
    check(strcmp(fixture_dumped(fx, "block_1048576b"), "reads:0 writes:2") == 0);
    check(fixture_dumped(fx, "block_8192b") == NULL);
    check(strncmp(fixture_dumped(fx, "READ"), "hits:5 failures:1 ", 18) == 0);
    check(strncmp(fixture_dumped(fx, "WRITE"), "hits:3 failures:0 ", 18) == 0);
    fixture_free(fx);
}

static void every_operation_is_counted(void)
{
    struct fixture *fx = counting(NULL);

    io_answer = 0;
    for (enum fop op = 0; op < FOP_COUNT; op++)
        for (unsigned n = 0; n <= op % 3; n++)
            check_equal(try_op(fx, op), 0);
    for (enum fop op = 0; op < FOP_COUNT; op++) {
        char expected[32];
        snprintf(expected, sizeof(expected), "hits:%u failures:0 ", op % 3 + 1);
        const char *line = fixture_dumped(fx, fop_info[op].title);
        check(line && strncmp(line, expected, strlen(expected)) == 0);
        check_equal(fixture_count(fx, op), op % 3 + 1);
    }
    fixture_free(fx);
}

static void latency_is_measured_when_asked_for(void)
{
    struct fixture *fx = counting((const char *[]){ "latency-measurement", "on", NULL });
    unsigned long hits, failures, average, least, most, before;

    io_sleep_ns = 20 * NS_PER_MS;
    check_equal(try_op(fx, FOP_STAT), 0);
    io_sleep_ns = 0;
    check_equal(try_op(fx, FOP_STAT), 0);
    check_equal(sscanf(fixture_dumped(fx, "STAT"),
                       "hits:%lu failures:%lu avg_ns:%lu min_ns:%lu max_ns:%lu", &hits, &failures,
                       &average, &least, &most), 5);
    check_equal(hits, 2);
    check(most >= 20 * NS_PER_MS && least < most && average >= most / 2);
    before = most;
    check_equal(fixture_reconfigure(fx, (const char *[]){ "latency-measurement", "off", NULL }), 0);
    io_sleep_ns = before + 20 * NS_PER_MS;
    check_equal(try_op(fx, FOP_STAT), 0);
    check_equal(sscanf(fixture_dumped(fx, "STAT"),
                       "hits:%lu failures:%lu avg_ns:%lu min_ns:%lu max_ns:%lu", &hits, &failures,
                       &average, &least, &most), 5);
    check_equal(hits, 3);
    check_equal(most, before);
    fixture_free(fx);
}

struct many {
    struct fixture *fx;
    struct fd *fd;
    unsigned *done;
};

static void many_fiber(void *arg)
{
    struct many *many = arg;
    struct call call = call_of(NULL, "");
    for (int i = 0; i < 2000; i++) {
        struct flush_reply reply = { 0 };
        const struct flush_args in = { .fd = many->fd };
        check_equal(fop_flush(many->fx->top, &call, &in, &reply), 0);
    }
    __atomic_fetch_add(many->done, 1, __ATOMIC_ACQ_REL);
}

static int answer_nothing(struct fixture *fx, struct call *call, enum fop op, const void *args,
                          void *reply)
{
    (void)fx, (void)call, (void)op, (void)args, (void)reply;
    return 0;
}

static void lanes_count_together(void)
{
    struct fixture *fx = counting((const char *[]){ "latency-measurement", "on", NULL });
    unsigned done = 0;
    AUTO(inode) inode = fixture_inode(fx, 1);
    AUTO(fd) fd = fd_new(inode, 2, 1);
    struct many many = { fx, fd, &done };

    fx->answer = answer_nothing;
    lanes_grow(2);
    for (unsigned i = 0; i < 4; i++)
        check_equal(fiber_start_on(lane_get(i % 2), "many", many_fiber, &many), 0);
    await_count(&done, 4);
    check(strncmp(fixture_dumped(fx, "FLUSH"), "hits:8000 failures:0 ", 21) == 0);
    fd_unref(TAKE(fd));
    inode_unref(TAKE(inode));
    fixture_free(fx);
}

/* --- what the management daemon asks ---------------------------------------------------------- */

static json_t *asked(struct fixture *fx, const char *what, const char *request)
{
    json_t *in = json_loads(request, 0, NULL), *answer = json_object();

    check(in != NULL);
    check_equal(fx->top->type->ask(fx->top, what, in, answer), 0);
    json_decref(in);
    return answer;
}

static json_int_t number(const json_t *object, const char *key)
{
    const json_t *value = json_object_get(object, key);
    check(json_is_number(value));
    return (json_int_t)json_number_value(value);
}

/* Of an interval of a profile; 0: there is no such operation in it. */
static json_int_t calls_of(const json_t *interval, const char *name)
{
    const json_t *fop;
    size_t i;

    json_array_foreach(json_object_get(interval, "fops"), i, fop)
        if (strcmp(json_string_value(json_object_get(fop, "name")), name) == 0)
            return number(fop, "calls");
    return 0;
}

static json_t *interval_of(json_t *answer, size_t i)
{
    json_t *interval = json_array_get(json_object_get(answer, "intervals"), i);
    check(interval != NULL);
    return interval;
}

static const char *const profiled[] = { "latency-measurement", "on", "count-fop-hits", "on", NULL };

static void operations_are_profiled_while_that_is_on(void)
{
    struct fixture *fx = counting(NULL);
    json_t *answer;

    io(fx, FOP_WRITEV, 512); /* before it began */
    check_equal(fixture_reconfigure(fx, profiled), 0);
    io(fx, FOP_WRITEV, 4096);
    io(fx, FOP_WRITEV, 5000);
    answer = asked(fx, "profile", "{\"what\": \"\", \"peek\": true}");
    for (int i = 0; i < 2; i++) {
        check_equal(calls_of(interval_of(answer, i), "WRITE"), 2);
        check_equal(number(interval_of(answer, i), "written"), 512 + 9096); /* bytes: always */
        json_t *block = json_array_get(json_object_get(interval_of(answer, i), "blocks"), 12);
        check_equal(number(block, "size"), 4096);
        check_equal(number(block, "writes"), 2);
    }
    check(strcmp(json_string_value(json_object_get(interval_of(answer, 0), "label")),
                 "cumulative") == 0);
    check_equal(number(interval_of(answer, 1), "label"), 0);
    json_decref(answer);

    json_decref(asked(fx, "profile", "{\"what\": \"incremental\"}")); /* ends the interval */
    io(fx, FOP_READV, 100);
    answer = asked(fx, "profile", "{\"what\": \"\"}");
    check_equal(calls_of(interval_of(answer, 0), "WRITE"), 2);
    check_equal(calls_of(interval_of(answer, 0), "READ"), 1);
    check_equal(calls_of(interval_of(answer, 1), "WRITE"), 0);
    check_equal(number(interval_of(answer, 1), "read"), 100);
    check_equal(number(interval_of(answer, 1), "label"), 1);
    json_decref(answer);

    check_equal(fixture_reconfigure(fx, NULL), 0);
    io(fx, FOP_READV, 100); /* after it ended */
    answer = asked(fx, "profile", "{\"what\": \"cumulative\"}");
    check_equal(calls_of(interval_of(answer, 0), "READ"), 1);
    check_equal(json_array_size(json_object_get(answer, "intervals")), 1);
    json_decref(answer);
    json_decref(asked(fx, "profile", "{\"what\": \"clear\"}"));
    answer = asked(fx, "profile", "{\"what\": \"cumulative\"}");
    check_equal(calls_of(interval_of(answer, 0), "WRITE"), 0);
    json_decref(answer);
    check(strncmp(fixture_dumped(fx, "WRITE"), "hits:3 ", 7) == 0); /* dumps tell of all time */
    fixture_free(fx);
}

/* --- the busiest files ------------------------------------------------------------------------ */

static int answer_path(struct fixture *fx, struct call *call, enum fop op, const void *args,
                       void *reply)
{
    struct getxattr_reply *out = reply;

    if (op != FOP_GETXATTR)
        return answer(fx, call, op, args, reply);
    const struct getxattr_args *in = args;
    char path[16];
    snprintf(path, sizeof(path), "/f%d", in->inode->gfid.bytes[15]);
    out->dict = dict_new();
    return dict_set_str(out->dict, in->name, path);
}

static void read_file(struct fixture *fx, struct fd *fd, unsigned times)
{
    struct call call = call_of(NULL, "");

    io_answer = 1000;
    for (unsigned i = 0; i < times; i++) {
        struct readv_reply reply = { 0 };
        check_equal(fop_readv(fx->top, &call, &(struct readv_args){ .fd = fd, .size = 1000 },
                              &reply), 1000);
        readv_reply_fini(&reply);
    }
}

static const char *file_name(const json_t *answer, size_t i)
{
    const json_t *file = json_array_get(json_object_get(answer, "files"), i);
    return file ? json_string_value(json_object_get(file, "name")) : "";
}

static void the_busiest_files_come_first(void)
{
    struct fixture *fx = counting((const char *[]){ "latency-measurement", "on", NULL });
    struct fd *fds[3];

    fx->answer = answer_path;
    for (unsigned i = 0; i < 3; i++) {
        AUTO(inode) inode = fixture_inode(fx, i + 1);
        fds[i] = fd_new(inode, 2, 1);
        read_file(fx, fds[i], i == 1 ? 9 : i + 1);
    }
    json_t *answered = asked(fx, "top", "{\"verb\": \"read\", \"count\": 2}");
    check_equal(json_array_size(json_object_get(answered, "files")), 2);
    check(strcmp(file_name(answered, 0), "/f2") == 0);
    check(strcmp(file_name(answered, 1), "/f3") == 0);
    check_equal(number(json_array_get(json_object_get(answered, "files"), 0), "count"), 9);
    json_decref(answered);
    answered = asked(fx, "top", "{\"verb\": \"write\"}");
    check_equal(json_array_size(json_object_get(answered, "files")), 0);
    json_decref(answered);
    answered = asked(fx, "top", "{\"verb\": \"read-perf\"}");
    check_equal(json_array_size(json_object_get(answered, "files")), 3);
    json_decref(answered);
    json_decref(asked(fx, "top", "{\"verb\": \"clear\"}"));
    answered = asked(fx, "top", "{\"verb\": \"read\"}");
    check_equal(json_array_size(json_object_get(answered, "files")), 0);
    json_decref(answered);
    for (unsigned i = 0; i < 3; i++)
        fd_unref(fds[i]);
    fixture_free(fx);
}

static void a_busy_file_outlives_thousands_of_others(void)
{
    struct fixture *fx = counting(NULL); /* needs no profile */
    AUTO(inode) inode = fixture_inode(fx, 7);
    AUTO(fd) busy = fd_new(inode, 2, 1);

    fx->answer = answer_path;
    read_file(fx, busy, 5);
    for (unsigned i = 0; i < 20000; i++) {
        AUTO(inode) other = fixture_inode(fx, 1000 + i);
        AUTO(fd) fd = fd_new(other, 2, 1);
        read_file(fx, fd, 1);
    }
    json_t *answered = asked(fx, "top", "{\"verb\": \"read\", \"count\": 1}");
    check(strcmp(file_name(answered, 0), "/f7") == 0);
    check_equal(number(json_array_get(json_object_get(answered, "files"), 0), "count"), 5);
    json_decref(answered);
    fd_unref(TAKE(busy));
    inode_unref(TAKE(inode));
    fixture_free(fx);
}

static void open_files_are_counted_until_they_are_closed(void)
{
    struct fixture *fx = counting(profiled);
    struct call call = call_of(NULL, "");
    struct fd *fds[5];

    io_answer = 0;
    for (unsigned i = 0; i < 5; i++) {
        AUTO(inode) inode = fixture_inode(fx, i + 1);
        struct open_reply reply = { 0 };
        fds[i] = fd_new(inode, 2, 1);
        check_equal(fop_open(fx->top, &call, &(struct open_args){ .inode = inode, .fd = fds[i] },
                             &reply), 0);
    }
    for (unsigned i = 0; i < 3; i++)
        fd_unref(fds[i]);
    json_t *answered = asked(fx, "top", "{\"verb\": \"open\"}");
    check_equal(number(answered, "current-open"), 2);
    check_equal(number(answered, "max-open"), 5);
    check(json_is_string(json_object_get(answered, "max-open-time")));
    check_equal(json_array_size(json_object_get(answered, "files")), 5);
    json_decref(answered);
    answered = asked(fx, "profile", "{\"what\": \"cumulative\"}");
    check_equal(calls_of(interval_of(answered, 0), "OPEN"), 5);
    check_equal(calls_of(interval_of(answered, 0), "RELEASE"), 3);
    json_decref(answered);
    fd_unref(fds[3]);
    fd_unref(fds[4]);
    fixture_free(fx);
}

/* --- who looks disturbs nobody, and misses nothing -------------------------------------------- */

static void intervals_add_up_while_lanes_count(void)
{
    struct fixture *fx = counting(profiled);
    unsigned done = 0;
    AUTO(inode) inode = fixture_inode(fx, 1);
    AUTO(fd) fd = fd_new(inode, 2, 1);
    struct many many = { fx, fd, &done };
    json_int_t seen = 0;

    fx->answer = answer_nothing;
    lanes_grow(4);
    for (unsigned i = 0; i < 4; i++)
        check_equal(fiber_start_on(lane_get(i), "many", many_fiber, &many), 0);
    for (bool is_last = false;; is_last = __atomic_load_n(&done, __ATOMIC_ACQUIRE) == 4) {
        json_t *answered = asked(fx, "profile", "{\"what\": \"incremental\"}");
        seen += calls_of(interval_of(answered, 0), "FLUSH");
        json_decref(answered);
        if (is_last)
            break;
        fiber_yield();
    }
    check_equal(seen, 8000);
    fd_unref(TAKE(fd));
    inode_unref(TAKE(inode));
    fixture_free(fx);
}

static void the_log_level_of_a_volfile_is_the_processs(void)
{
    enum log_level before = log_get_level();
    struct fixture *fx = counting((const char *[]){ "log-level", "WARNING", NULL });

    check_equal(log_get_level(), LOG_WARNING);
    check_equal(fixture_reconfigure(fx, (const char *[]){ "brick-log-level", "DEBUG", NULL }), 0);
    check_equal(log_get_level(), LOG_DEBUG);
    fixture_free(fx);
    log_set_level(before);
    check_equal(fixture_try(&xlator_debug_io_stats, (const char *[]){ "log-level", "LOUD", NULL },
                            &fx), -EINVAL);
}

static void the_most_verbose_volume_sets_the_level(void)
{
    enum log_level before = log_get_level();
    struct fixture *usual = counting((const char *[]){ "log-level", "INFO", NULL });
    struct fixture *other = counting((const char *[]){ "log-level", "NONE", NULL });

    check_equal(log_get_level(), LOG_INFO);
    check_equal(fixture_reconfigure(other, (const char *[]){ "log-level", "DEBUG", NULL }), 0);
    check_equal(fixture_reconfigure(usual, (const char *[]){ "log-level", "WARNING", NULL }), 0);
    check_equal(log_get_level(), LOG_DEBUG);
    fixture_free(other);
    check_equal(log_get_level(), LOG_WARNING);
    fixture_free(usual);
    log_set_level(before);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(bytes_and_block_sizes_are_counted, PLAIN_ONLY),
    FIBER_CASE(every_operation_is_counted, PLAIN_ONLY),
    FIBER_CASE(latency_is_measured_when_asked_for, REAL),
    FIBER_CASE(lanes_count_together, REAL),
    FIBER_CASE(operations_are_profiled_while_that_is_on, PLAIN_ONLY),
    FIBER_CASE(the_busiest_files_come_first, PLAIN_ONLY),
    FIBER_CASE(a_busy_file_outlives_thousands_of_others, PLAIN_ONLY),
    FIBER_CASE(open_files_are_counted_until_they_are_closed, PLAIN_ONLY),
    FIBER_CASE(intervals_add_up_while_lanes_count, REAL),
    FIBER_CASE(the_log_level_of_a_volfile_is_the_processs, PLAIN_ONLY),
    FIBER_CASE(the_most_verbose_volume_sets_the_level, PLAIN_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
