/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "machine.h"

#include <stdlib.h>
#include <sys/mman.h>

#include "../verify.h"
#include "core/env_events.h"
#include "core/env_fs.h"
#include "core/env_proc.h"
#include "mgmt/volgen/volgen.h"
#include "ownership.h"
#include "passthrough.h"
#include "xlators/mount/fuse/fuse.h"
#include "xlators/mount/fuse/handover/handover.h"
#include "xlators/mount/fuse/kernel/device.h"
#include "xlators/mount/fuse/ops/ops.h"
#include "xlators/mount/fuse/recovery/recovery.h"

#define ORIGINAL(name) typeof(name) __real_##name, __wrap_##name

ORIGINAL(env_openat);
ORIGINAL(env_open_files_each);
ORIGINAL(env_poll);
ORIGINAL(env_process_has_thread);
ORIGINAL(env_readv);
ORIGINAL(env_readv_ready);
ORIGINAL(env_thread_lineage);
ORIGINAL(env_writev);
ORIGINAL(gettid);
ORIGINAL(hop);
ORIGINAL(id_inherited);
ORIGINAL(pool_new);

enum {
    FIRST_DEVICE = 1 << 30 /* above all real descriptors */
};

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
    if (passthrough_is_announcing()) {
        fn(arg);
        return;
    }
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

static void maybe_die(void)
{
    struct machine *machine = machine_here();

    if (machine->messages_left > 0 && --machine->messages_left == 0)
        machine_kill(machine);
}

/* Other requests may have an address there, which would differ in the next run. */
static ssize_t device_read(int fd, const struct iovec *iov, int count)
{
    const ssize_t ret = linux_device_read(kernel_of(fd), iov, count);
    const struct fuse_in_header *in = iov[0].iov_base;
    const struct fuse_read_in *body = (const void *)(in + 1);

    if (ret > 0 && (in->opcode == FUSE_READ || in->opcode == FUSE_WRITE))
        tell("FUSE %lu: opcode %u of thread %u: %lu %u", in->unique, in->opcode, in->pid,
             body->offset, body->size);
    else if (ret > 0)
        tell("FUSE %lu: opcode %u of thread %u", in->unique, in->opcode, in->pid);
    maybe_die();
    return ret;
}

struct notification {
    struct linux_thread *thread;
    struct iovec iov[3];
    int count;
    ssize_t ret;
};

static void notification_main(void *arg)
{
    struct notification *own = arg;

    own->ret = linux_device_write(own->thread, own->iov, own->count);
}

/* A thread that waits in the kernel completes its work there, even if its process is killed. */
static ssize_t notify_from_world(struct linux_thread *thread, const struct iovec *iov, int count)
{
    AUTO_FREE struct notification *own = malloc(sizeof(*own));

    assert(own && count <= (int)ARRAY_SIZE(own->iov));
    *own = (struct notification){ thread, .count = count };
    for (int i = 0; i < count; i++) {
        void *copy = iov[i].iov_base ? malloc(iov[i].iov_len) : NULL;
        own->iov[i] = (struct iovec){ copy ? memcpy(copy, iov[i].iov_base, iov[i].iov_len) : NULL,
                                      iov[i].iov_len };
    }
    host_call(SIM_WORLD, notification_main, own);
    for (int i = 0; i < count; i++)
        free(own->iov[i].iov_base);
    return own->ret;
}

static ssize_t device_write_traced(struct linux_thread *thread, const struct iovec *iov, int count)
{
    const struct fuse_out_header *out = iov[0].iov_base;
    const int64_t *words = count > 1 ? iov[1].iov_base : NULL;

    maybe_die();
    if (out->unique)
        tell("FUSE %lu: result %d, %zu bytes", out->unique, out->error, out->len - sizeof(*out));
    else
        tell("FUSE notification %d at %ld", out->error, words ? words[1] : 0);
    const ssize_t ret = (worker_here() ? notify_from_world : linux_device_write)(thread, iov,
                                                                                 count);
    maybe_die();
    return ret;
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
    else if (strstr(path, "/maps"))
        dprintf(fd, "1000-2000 rw-s 00000000 00:01 %lu /f\n", linux_mapped_inode_number(thread));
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

bool __wrap_env_process_has_thread(pid_t process, pid_t thread)
{
    return linux_thread_find((uint32_t)process) ? process == thread
                                                : __real_env_process_has_thread(process, thread);
}

int __wrap_env_thread_lineage(pid_t thread, struct env_lineage *ret_lineage)
{
    if (!linux_thread_find((uint32_t)thread))
        return __real_env_thread_lineage(thread, ret_lineage);
    *ret_lineage = (struct env_lineage){ .process = thread };
    return 0;
}

int __wrap_env_open_files_each(pid_t process, env_open_file_fn *fn, void *arg)
{
    const struct linux_thread *thread = linux_thread_find((uint32_t)process);

    if (!thread)
        return __real_env_open_files_each(process, fn, arg);
    for (unsigned fd = 0; linux_open_inode_number(thread, fd); fd++)
        if (fn((int)fd, linux_open_inode_number(thread, fd), arg))
            return (int)fd;
    return -ENOENT;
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
    if (machine->host == FIRST_CLIENT)
        ownership_enable(machine->graph->top->state);
    return machine->graph->top->state;
}

static void become_owner(struct fuse *fuse)
{
    must(fuse_handover_guard(fuse), "start a guard");
    must(fuse_handover_accept(fuse, &(struct fuse_mount_config){ 0 }), "become the owner");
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
    if (machine->host == FIRST_CLIENT)
        recovery_guard_mount(fuse);
    fuse_chores_start(fuse);
    machine->is_serving = true;
}

static void successor_main(void *arg)
{
    struct machine *machine = arg;
    struct fuse *fuse = fuse_new(machine);

    if (fuse_handover_transfer(fuse, &saved) < 0)
        wrong("cannot take over: %s", saved.why);
    handover_fini(&saved);
    become_owner(fuse);
    connect_all(machine->graph);
    must(fuse_handover_serve(fuse), "serve after a hand-over");
    machine->is_serving = true;
}

/* As daemon/handover/recovery.c does. */
static void recovery_main(void *arg)
{
    struct machine *machine = arg;
    struct handover state = { .is_loading = true };
    struct fuse *fuse = fuse_new(machine);

    handover_add_descriptor(&state, machine->device);
    if (ownership_load_ledger(fuse, &state) < 0)
        wrong("cannot recover: %s", state.why);
    handover_fini(&state);
    become_owner(fuse);
    must(graph_start(machine->graph), "start a mount");
    while (!fuse->child_up)
        sleep_ms(1);
    fuse_recovery_reopen(fuse, machine->died_ns);
    must(fuse_recovery_serve(fuse), "serve after a crash");
    world_note("mount %u has recovered", machine->index);
    machine->is_serving = true;
}

static void process_end(struct machine *machine)
{
    assert(machine->host == FIRST_CLIENT);
    machine->is_serving = false;
    machine->messages_left = 0;
    linux_forget_host(machine->kernel, machine->host);
    LIST_INIT(&workers[machine->index]);
    ownership_note_death();
    passthrough_note_death();
    host_crash(machine->host, false);
}

void machine_kill(struct machine *machine)
{
    if (!host_life(machine->host))
        return;
    world_note("FAULT: mount %u crashes", machine->index);
    machine->died_ns = env_now_ns();
    process_end(machine);
}

void machine_recover(struct machine *machine)
{
    assert(!host_life(machine->host));
    host_boot(machine->host);
    must(sim_start(machine->host, "recovery", recovery_main, machine), "start a fiber");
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
    process_end(machine);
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
    struct linux_config config = { .ahead_pages = chance(2) ? 0 : chance(LINUX_FILE_PAGES),
                                   .request_pages = chance(3) ? LINUX_FILE_PAGES : 4,
                                   .drops_refilled = chance(4) == 0,
                                   .lag_ns = has_lags ? long_lag_ns : short_lag_ns };

    client_count = 0;
    run_begin(shape, false);
    world_note("%u pages ahead, %u in a READ, drops_refilled=%d", config.ahead_pages,
               config.request_pages, config.drops_refilled);
    while (machine_count < count) {
        struct machine *machine = &machines[machine_count];
        config.has_passthrough = passthrough_is_enabled && machine_count == 0;
        *machine = (struct machine){ .index = machine_count,
                                     .host = FIRST_CLIENT + machine_count,
                                     .kernel = linux_mount_new(&config),
                                     .device = FIRST_DEVICE + (int)machine_count };
        machine_count++;
        host_boot(machine->host);
        host_call(machine->host, mount_main, machine);
        must(linux_init(linux_thread_new(machine->kernel)), "negotiate");
    }
}
