/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "machine.h"

#include <stdlib.h>
#include <sys/mman.h>

#include "../verify.h"
#include "core/env_events.h"
#include "mgmt/volgen/volgen.h"
#include "xlators/mount/fuse/fuse.h"
#include "xlators/mount/fuse/handover/handover.h"
#include "xlators/mount/fuse/kernel/device.h"
#include "xlators/mount/fuse/ops/ops.h"

#define ORIGINAL(name) __typeof__(name) __real_##name, __wrap_##name

ORIGINAL(env_openat);
ORIGINAL(env_poll);
ORIGINAL(env_readv);
ORIGINAL(env_readv_ready);
ORIGINAL(env_writev);
ORIGINAL(gettid);
ORIGINAL(hop);
ORIGINAL(id_inherited);
ORIGINAL(pool_new);

struct machine machines[CLIENTS];
unsigned machine_count;

/* --- the mount's threads that wait in the kernel ---------------------------------------------- */

struct worker {
    struct fiber *fiber;
    struct linux_thread *thread;
    LIST_ENTRY(worker) link;
};

static struct pool *notifying_pool;
static LIST_HEAD(, worker) workers[CLIENTS];

static struct machine *machine_here(void)
{
    const unsigned index = sim_self() - FIRST_CLIENT;

    return index < machine_count ? &machines[index] : NULL;
}

static struct linux_thread *worker_here(void)
{
    const struct machine *machine = machine_here();
    const struct worker *worker = machine ? LIST_FIRST(&workers[machine->index]) : NULL;

    while (worker && worker->fiber != fiber_self())
        worker = LIST_NEXT(worker, link);
    return worker ? worker->thread : NULL;
}

int __wrap_pool_new(const char *name, unsigned threads, struct pool **ret_pool)
{
    const int ret = __real_pool_new(name, threads, ret_pool);

    if (ret == 0 && strcmp(name, "forget") == 0)
        notifying_pool = *ret_pool;
    return ret;
}

/* The simulator's own workers cannot wait. */
void __wrap_hop(struct pool *pool, hop_fn *fn, void *arg)
{
    if (!pool || pool != notifying_pool) {
        __real_hop(pool, fn, arg);
        return;
    }
    struct worker worker = { .fiber = fiber_self(),
                             .thread = linux_thread_new(machine_here()->kernel) };
    LIST_INSERT_HEAD(&workers[machine_here()->index], &worker, link);
    env_sleep(chance(100 * NS_PER_US));
    fn(arg);
    env_sleep(chance(100 * NS_PER_US));
    LIST_REMOVE(&worker, link);
}

pid_t __wrap_gettid(void)
{
    return worker_here() ? (pid_t)worker_here()->pid : __real_gettid();
}

/* --- /dev/fuse and /proc ---------------------------------------------------------------------- */

static struct linux_mount *kernel_of(int fd)
{
    for (unsigned i = 0; i < machine_count; i++)
        if (machines[i].device == fd)
            return machines[i].kernel;
    return NULL;
}

int __wrap_env_poll(int fd, short events, uint64_t until_ns)
{
    if (!kernel_of(fd))
        return __real_env_poll(fd, events, until_ns);
    linux_device_await(kernel_of(fd));
    return events;
}

/* The numbers are the first words of the body, such as a READ's offset and size. */
static ssize_t device_read(int fd, const struct iovec *iov, int count)
{
    const ssize_t ret = linux_device_read(kernel_of(fd), iov, count);
    const struct fuse_in_header *in = iov[0].iov_base;
    const struct fuse_read_in *body = (const void *)(in + 1);

    if (ret > 0)
        tell("FUSE %lu: opcode %u of thread %u: %lu %u", in->unique, in->opcode, in->pid,
             body->offset, body->size);
    return ret;
}

static ssize_t device_write_traced(struct linux_thread *thread, const struct iovec *iov, int count)
{
    const struct fuse_out_header *out = iov[0].iov_base;
    const int64_t *words = count > 1 ? iov[1].iov_base : NULL;

    if (out->unique)
        tell("FUSE %lu: result %d, %zu bytes", out->unique, out->error, out->len - sizeof(*out));
    else
        tell("FUSE notification %d at %ld", out->error, words ? words[1] : 0);
    return linux_device_write(thread, iov, count);
}

ssize_t __wrap_env_readv_ready(int fd, const struct iovec *iov, int count)
{
    return kernel_of(fd) ? device_read(fd, iov, count) : __real_env_readv_ready(fd, iov, count);
}

ssize_t __wrap_env_readv(int fd, const struct iovec *iov, int count)
{
    if (!kernel_of(fd))
        return __real_env_readv(fd, iov, count);
    linux_device_await(kernel_of(fd));
    env_sleep(chance(30 * NS_PER_US));
    return device_read(fd, iov, count);
}

ssize_t __wrap_env_writev(int fd, const struct iovec *iov, int count)
{
    struct linux_thread lane = { .mount = kernel_of(fd) };

    return lane.mount ? device_write_traced(worker_here() ?: &lane, iov, count)
                      : __real_env_writev(fd, iov, count);
}

static int proc_open(const struct linux_thread *thread, const char *path)
{
    const int fd = memfd_create("proc", MFD_CLOEXEC);

    assert(fd >= 0);
    if (strstr(path, "/stat"))
        dprintf(fd, "%u (model) %c 0 0 0 0 0 0 0 0 0 0 0 0 0\n", thread->pid,
                thread->is_runnable ? 'R' : 'S');
    else if (thread->is_runnable)
        dprintf(fd, "running\n");
    else
        dprintf(fd, "%ld 0 0 0 0\n", thread->syscall);
    return fd;
}

int __wrap_env_openat(int dir, const char *path, int flags, mode_t mode)
{
    const char *task = machine_count && strncmp(path, "/proc/", strlen("/proc/")) == 0
                           ? strstr(path, "/task/")
                           : NULL;
    const struct linux_thread *thread = task ? linux_thread_find(
                                                   (uint32_t)strtoul(task + strlen("/task/"), NULL,
                                                                     10))
                                             : NULL;

    return thread ? proc_open(thread, path) : __real_env_openat(dir, path, flags, mode);
}

/* The other machines' IDs are of an earlier generation too, after one has been handed over. */
void *__wrap_id_inherited(uint64_t id)
{
    const uintptr_t address = id & ((1ULL << ID_ADDRESS_BITS) - 1);

    return sim_self() == FIRST_CLIENT ? __real_id_inherited(id) : (void *)address;
}

/* --- the mount's process ---------------------------------------------------------------------- */

static struct handover saved; /* by the process that leaves */
static bool has_left;

static void predecessor_run(void *arg, struct handover *state)
{
    struct fuse *fuse = arg;

    if (fuse_handover_prepare(fuse, state) < 0 || fuse_handover_pause(fuse, state) < 0)
        return;
    fuse_handover_leave(fuse, state);
    saved = (struct handover){ .is_loading = true,
                               .data = state->data,
                               .size = state->offset,
                               .fds = state->fds,
                               .fd_count = state->fd_count };
    has_left = true;
    fiber_park("its end");
}

static struct fuse *fuse_new(struct machine *machine)
{
    static const struct graph_override port = { "*-client-*", "remote-port", "49152" };
    const struct graph_config config = { .id = (int)machine->host,
                                         .overrides = &port,
                                         .override_count = 1 };
    char error[VOLFILE_ERROR_SIZE];
    AUTO_FREE char *text = NULL;
    AUTO(volfile) volfile = NULL;

    must(volgen_by_id(pool_config, VOLUME, false, &text), "make the volfile");
    must(volfile_parse(text, strlen(text), error, &volfile), "parse the volfile");
    must(graph_new(volfile, &config, &machine->graph), "build a graph");
    must(graph_push(machine->graph, &xlator_mount_fuse, "fuse", &(struct option_set){ 0 }),
         "add the bridge");
    must(graph_init(machine->graph), "initialize a mount");
    fuse_handover_enable(machine->graph->top->state, predecessor_run, machine->graph->top->state);
    return machine->graph->top->state;
}

static void connect_all(struct graph *graph)
{
    must(graph_start(graph), "start a mount");
    for (uint32_t i = 0; i < graph->count; i++)
        while (graph->xlators[i]->child_count != 1 && graph->xlators[i]->told != EVENT_CHILD_UP)
            sleep_ms(1);
}

static void mount_main(void *arg)
{
    struct machine *machine = arg;
    struct fuse *fuse = fuse_new(machine);

    connect_all(machine->graph);
    fuse->root = inode_get(machine->graph->inodes, &gfid_root);
    fuse->mountpoint = strdup("/modelled");
    must(device_start(fuse, machine->device, lane_self()), "read the device");
    fuse_chores_start(fuse);
}

static void successor_main(void *arg)
{
    struct machine *machine = arg;
    struct fuse *fuse = fuse_new(machine);

    if (fuse_handover_transfer(fuse, &saved) < 0)
        wrong("cannot take over: %s", saved.why);
    handover_fini(&saved);
    connect_all(machine->graph);
    must(fuse_handover_serve(fuse), "serve after a hand-over");
}

static void wake_reader(void *kernel)
{
    linux_ioctl(linux_thread_new(kernel), HANDOVER_IOCTL_WAKE, NULL, 0);
}

static void command_main(void *arg)
{
    struct handover_result result = { 0 };
    const struct machine *machine = arg;

    must(linux_ioctl(linux_thread_new(machine->kernel), HANDOVER_IOCTL, &result, sizeof(result)),
         "ask for a hand-over");
    if (!result.pid)
        wrong("the hand-over is refused: %s", result.why);
}

void machine_hand_over(struct machine *machine)
{
    assert(machine->host == FIRST_CLIENT);
    run_later(0, command_main, machine);
    for (has_left = false; !has_left; sleep_ms(25))
        run_later(0, wake_reader, machine->kernel);
    world_note("mount %u is handed over", machine->index);
    linux_forget_host(machine->kernel, machine->host);
    LIST_INIT(&workers[machine->index]);
    host_crash(machine->host, false);
    host_boot(machine->host);
    host_call(machine->host, successor_main, machine);
}

static uint64_t short_lag_ns(void)
{
    return chance(20 * NS_PER_US);
}

static uint64_t long_lag_ns(void)
{
    const uint32_t kind = chance(40);

    return chance(kind == 0 ? 30 * NS_PER_MS : kind < 6 ? 2 * NS_PER_MS : 50 * NS_PER_US);
}

void machines_begin(struct shape shape, unsigned count, bool has_lags)
{
    const struct linux_config config = { .ahead_pages = chance(2) ? 0 : chance(LINUX_FILE_PAGES),
                                         .request_pages = chance(3) ? LINUX_FILE_PAGES : 4,
                                         .drops_refilled = chance(4) == 0,
                                         .lag_ns = has_lags ? long_lag_ns : short_lag_ns };

    client_count = 0;
    run_begin(shape, false);
    world_note("%u pages ahead, %u in a READ, drops_refilled=%d", config.ahead_pages,
               config.request_pages, config.drops_refilled);
    while (machine_count < count) {
        struct machine *machine = &machines[machine_count];
        *machine = (struct machine){ .index = machine_count,
                                     .host = FIRST_CLIENT + machine_count,
                                     .kernel = linux_mount_new(&config),
                                     .device = memfd_create("fuse", MFD_CLOEXEC) };
        machine_count++;
        host_boot(machine->host);
        host_call(machine->host, mount_main, machine);
        must(linux_init(linux_thread_new(machine->kernel)), "negotiate");
    }
}
