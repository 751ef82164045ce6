/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which thread does the work, and that no peer can hold up others or the end of the lanes. */
#include "backends.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <sys/stat.h>

#include "core/env_processors.h"
#include "core/offload.h"
#include "core/sync.h"

enum {
    SMALL_BYTES = 4096,
    LARGE_BYTES = 1 << 20,
    DEEP_QUEUE = 8,
    MORE_THAN_THREADS = 40,
};

static void note_thread(void *arg)
{
    *(pid_t *)arg = gettid();
}

static pid_t thread_of_job(uint64_t bytes)
{
    pid_t thread = 0;

    offload(OFFLOAD_COPY, bytes, note_thread, &thread);
    return thread;
}

static pid_t thread_of_stream(const void *stream)
{
    pid_t thread = 0;

    offload_stream(OFFLOAD_SEND, stream, note_thread, &thread);
    return thread;
}

/* It runs first, while nothing has overlapped in this process. */
static void lone_transfer_stays_on_its_lane(void)
{
    struct offload_transfers transfers = { .deep_count = DEEP_QUEUE };

    offload_transfer_begin(&transfers, LARGE_BYTES);
    offload_transfer_begin(&transfers, SMALL_BYTES);
    check_equal(thread_of_job(LARGE_BYTES), gettid());
    offload_transfer_end(&transfers, SMALL_BYTES);
    offload_transfer_end(&transfers, LARGE_BYTES);
    check_equal(transfers.count, 0);
    check(offload_choose_lane(1) == lane_self());
}

static void only_large_work_leaves_while_transfers_overlap(void)
{
    struct offload_transfers transfers = { .deep_count = DEEP_QUEUE };
    const uint64_t jobs = offload_job_count(OFFLOAD_COPY);
    cpu_set_t ours;
    pid_t thread;

    check_equal(sched_getaffinity(0, sizeof(ours), &ours), 0);
    for (int i = 0; i < DEEP_QUEUE; i++)
        offload_transfer_begin(&transfers, LARGE_BYTES);
    for (bool is_recent = false; !is_recent;) { /* this thread may be suspended in between */
        const uint64_t began_ns = env_now_ns();
        offload_transfer_begin(&transfers, LARGE_BYTES);
        check_equal(thread_of_job(SMALL_BYTES), gettid());
        thread = thread_of_job(LARGE_BYTES);
        offload_transfer_end(&transfers, LARGE_BYTES);
        is_recent = thread != gettid() || env_now_ns() < began_ns + 50 * NS_PER_MS;
    }
    check_equal(thread != gettid(), CPU_COUNT(&ours) > 1);
    check_equal(offload_job_count(OFFLOAD_COPY) - jobs, CPU_COUNT(&ours) > 1);
}

static void stream_keeps_its_thread(void)
{
    static const char stream;
    const pid_t thread = thread_of_stream(&stream);

    check(thread != gettid());
    check_equal(thread_of_stream(&stream), thread);
}

struct receiver {
    int fds[2];
    _Atomic pid_t thread;
    ssize_t ret;
};

static void receive_job(void *arg)
{
    struct receiver *receiver = arg;
    char byte;

    receiver->thread = gettid();
    receiver->ret = env_recv_all(receiver->fds[0], &(struct iovec){ &byte, 1 }, 1);
}

static void receive(void *arg)
{
    offload_stream(OFFLOAD_RECEIVE, arg, receive_job, arg);
}

/* The descriptor blocks, as those do that libgfapi's callers read. */
static void receiver_start(struct receiver *receiver, struct fgroup *group)
{
    *receiver = (struct receiver){ 0 };
    check_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, receiver->fds), 0);
    check_equal(fgroup_start(group, "receiver", receive, receiver), 0);
    while (!receiver->thread)
        env_sleep(NS_PER_MS);
}

static void silent_peers_hold_up_nobody(void)
{
    struct receiver receivers[MORE_THAN_THREADS];
    struct fgroup group;

    fgroup_init(&group, 0);
    for (int i = 0; i < MORE_THAN_THREADS; i++)
        receiver_start(&receivers[i], &group);
    check(receivers[0].thread != gettid());
    check_equal(thread_of_stream(&group), gettid());
    for (int i = 0; i < MORE_THAN_THREADS; i++)
        check_equal(write(receivers[i].fds[1], "x", 1), 1);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    for (int i = 0; i < MORE_THAN_THREADS; i++) {
        check_equal(receivers[i].ret, 1);
        close(receivers[i].fds[0]);
        close(receivers[i].fds[1]);
    }
    check(thread_of_stream(&group) != gettid());
}

static struct receiver abandoned;

static void lanes_end_while_a_peer_is_silent(void)
{
    static struct fgroup group;

    fgroup_init(&group, 0);
    receiver_start(&abandoned, &group);
    check(abandoned.thread != gettid());
}

static void their_end_has_cancelled_the_receive(void)
{
    check_equal(abandoned.ret, -ECANCELED);
}

static void file_put(int dir, const char *name, const char *text)
{
    AUTO_FD fd = openat(dir, name, O_WRONLY | O_CREAT | O_TRUNC, 0600);

    check_equal(write(fd, text, strlen(text)), (ssize_t)strlen(text));
}

static void the_lowest_cpu_quota_counts(void)
{
    static const char *const files[] = { "self", "cpu.max", "a/cpu.max", "a/b/cpu.max" };
    char root[] = "/tmp/cgroup-XXXXXX", self[64];
    AUTO_FD dir = open(mkdtemp(root), O_RDONLY | O_DIRECTORY);

    snprintf(self, sizeof(self), "%s/self", root);
    check(mkdirat(dir, "a", 0700) == 0 && mkdirat(dir, "a/b", 0700) == 0);
    check_equal(env_processor_quota(self, root), UINT_MAX);
    file_put(dir, "self", "1:name=systemd:/other\n0::/a/b\n");
    file_put(dir, "a/b/cpu.max", "max 100000\n");
    check_equal(env_processor_quota(self, root), UINT_MAX);
    file_put(dir, "a/b/cpu.max", "800000 100000\n");
    check_equal(env_processor_quota(self, root), 8);
    file_put(dir, "a/cpu.max", "250000 100000\n");
    check_equal(env_processor_quota(self, root), 3);
    file_put(dir, "cpu.max", "50000 100000\n");
    check_equal(env_processor_quota(self, root), 1);
    for (unsigned i = 0; i < ARRAY_SIZE(files); i++)
        check_equal(unlinkat(dir, files[i], 0), 0);
    check(unlinkat(dir, "a/b", AT_REMOVEDIR) == 0 && unlinkat(dir, "a", AT_REMOVEDIR) == 0);
    check_equal(rmdir(root), 0);
}

int main(void)
{
    static const struct fiber_case cases[] = {
        FIBER_CASE(the_lowest_cpu_quota_counts, PLAIN_ONLY),
        FIBER_CASE(lone_transfer_stays_on_its_lane, PLAIN_ONLY),
        FIBER_CASE(only_large_work_leaves_while_transfers_overlap, PLAIN_ONLY),
        FIBER_CASE(stream_keeps_its_thread, REAL),
        FIBER_CASE(silent_peers_hold_up_nobody, REAL),
        FIBER_CASE(lanes_end_while_a_peer_is_silent, REAL),
        FIBER_CASE(their_end_has_cancelled_the_receive, REAL),
    };

    return on_backends(cases, ARRAY_SIZE(cases));
}
