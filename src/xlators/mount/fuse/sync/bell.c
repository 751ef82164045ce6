/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A mount's write-back is serial: while one sync waits for a ring, the next has not looked for
 * dirty inodes. So a ring covers new changes too, if it arms the next bell before it ends. It also
 * does so while a file is open for writing. Mappings and passthrough need that, and no WRITE ever
 * waits for an arming, whose requests could not pass a full background queue. */
#include "xlators/mount/fuse/sync/bell.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>

#include "core/env.h"
#include "core/env_local.h"
#include "xlators/mount/fuse/host/holder.h"
#include "xlators/mount/fuse/sync/bell_files.h"
#include "xlators/mount/fuse/sync/flusher.h"
#include "xlators/mount/fuse/sync/mappings.h"
#include "xlators/mount/fuse/sync/syncfs.h"

#define COMMAND_LIMIT_NS (10 * NS_PER_S)
#define START_WAIT_NS (2 * NS_PER_S) /* of a change, whose lock the holder's start may need */
#define LAST_SYNC_NS (10 * NS_PER_S)
#define RETRY_MIN_NS NS_PER_S
#define RETRY_MAX_NS (300 * NS_PER_S)
#define TEST_RING_NS (5 * NS_PER_MS)    /* a syncfs that does not wait ends sooner */
#define SUCCESSOR_AGE_NS (5 * NS_PER_S) /* see is_superseded */
#define BACK_TO_BACK_NS (100 * NS_PER_MS)
#define FLUSHER_PAUSE_NS (20 * NS_PER_MS)
#define PRESSURE_PAUSE_NS NS_PER_S

enum {
    COUNTED_CHANGE = 1,
    COUNTED_WRITE_BACK = 2,
    MINOR_NO_FLUSH = 35,
};

static bool is_working_locked(const struct fuse *fuse)
{
    return fuse->bell.state == BELL_WORKING && !fuse->stopping;
}

static void announce_locked(struct fuse *fuse)
{
    fuse->bell.is_covered = fuse->bell.newest || fuse->bell.ringing;
    fcond_wake_all(&fuse->changed);
}

/* --- the holder; all under `talking` ---------------------------------------------------------- */

/* It closes its bells and ends. */
static void holder_dismiss(struct fuse *fuse, enum bell_state state)
{
    struct bell *bell = &fuse->bell;

    if (bell->channel >= 0)
        env_close(TAKE_FD(bell->channel));
    HOLD(&fuse->mutex);
    bell->state = state;
    bell->newest = bell->older = bell->tested = 0;
    bell->retry_pause_ns = MIN(MAX(2 * bell->retry_pause_ns, RETRY_MIN_NS), RETRY_MAX_NS);
    bell->retry_at_ns = env_now_ns() + bell->retry_pause_ns;
    announce_locked(fuse);
}

static void holder_fail(struct fuse *fuse, int ret, const char *why)
{
    if (ret == -EROFS) /* nothing changes until a remount */
        return holder_dismiss(fuse, BELL_READ_ONLY);
    if (fuse->bell.state != BELL_FAILED && !fuse->stopping)
        log_info(fuse->xl, ret, "sync and syncfs do not reach %s, so it syncs twice a second: %s",
                 fuse->mountpoint, why);
    holder_dismiss(fuse, BELL_FAILED);
}

static int message_send(const struct bell *bell, void *message, size_t bytes)
{
    return bell->channel < 0
               ? -ENOTCONN
               : env_local_send(bell->channel, message, bytes, -1, env_now_ns() + COMMAND_LIMIT_NS);
}

static int reply_await(const struct bell *bell, uint64_t limit_ns)
{
    const int ret = env_poll(bell->channel, POLLIN, env_now_ns() + limit_ns);
    int32_t result;

    if (ret < 0)
        return ret;
    return env_read(bell->channel, &result, sizeof(result)) == sizeof(result) ? result : -EPIPE;
}

static int message_call(const struct bell *bell, void *message, size_t bytes)
{
    const int ret = message_send(bell, message, bytes);

    return ret < 0 ? ret : reply_await(bell, COMMAND_LIMIT_NS);
}

static int command_call(const struct bell *bell, enum holder_verb verb, uint64_t nodeid)
{
    return message_call(bell, &(struct holder_command){ verb, .number = (uint32_t)nodeid },
                        sizeof(struct holder_command));
}

static void file_drop(const struct bell *bell, uint64_t nodeid)
{
    if (bell_node_is_own(bell, nodeid)) /* the next command finds a failure */
        (void)message_send(bell,
                           &(struct holder_command){ HOLDER_DROP, .number = (uint32_t)nodeid },
                           sizeof(struct holder_command));
}

static uint64_t subject_begin(struct fuse *fuse, bool is_alarm)
{
    struct bell *bell = &fuse->bell;

    HOLD(&fuse->mutex);
    bell->number = (bell->number + 2) ?: 2;
    bell->step = is_alarm ? ARMING_OVER : ARMING_BEGUN;
    bell->has_subject_rung = false;
    const uint64_t nodeid = bell->directory | bell->number | (is_alarm ? NODE_ALARM : 0);
    bell->subject = nodeid;
    return nodeid;
}

/* Fails only if the holder has not replied. */
static int block_start(struct fuse *fuse)
{
    const int ret = fuse->minor < WIRE_MINOR_FUSEBLK_SYNCFS
                        ? 0
                        : command_call(&fuse->bell, HOLDER_BLOCK, 0);

    if (ret == -ETIMEDOUT)
        return ret;
    if (ret < 0 && !fuse->bell.misses_sync)
        log_info(fuse->xl, ret,
                 "only syncfs reaches %s, so it also syncs twice a second: on this kernel, sync "
                 "needs a loop device",
                 fuse->mountpoint);
    fuse->bell.misses_sync = ret < 0;
    return 0;
}

static int arm(struct fuse *fuse, bool is_for_test)
{
    struct bell *bell = &fuse->bell;
    const uint64_t nodeid = subject_begin(fuse, false);
    const int ret = block_start(fuse) ?: command_call(bell, HOLDER_ARM, nodeid);

    HOLD(&fuse->mutex);
    if (ret == 0 && !bell->has_subject_rung) {
        bell->older = bell->newest;
        bell->newest = nodeid;
        bell->armed_ns = env_now_ns();
    }
    if (ret == 0 && is_for_test) {
        bell->tested = nodeid;
        bell->has_tested_rung = false;
        bell->state = BELL_WORKING;
    }
    bell->subject = 0;
    announce_locked(fuse);
    return ret == 0 && is_for_test && bell->has_subject_rung ? -EAGAIN : ret;
}

static void arm_or_fail(struct fuse *fuse)
{
    const int ret = arm(fuse, false);

    if (ret < 0)
        holder_fail(fuse, ret, "it was unmounted, or its fuse-sync process has failed");
}

/* Makes the next syncfs of each descriptor fail. */
static int alarm_raise(struct fuse *fuse, int error)
{
    struct bell *bell = &fuse->bell;
    const uint64_t nodeid = subject_begin(fuse, true);

    bell->alarm_error = error;
    const int ret = command_call(bell, HOLDER_ALARM, nodeid);
    bell->subject = 0;
    file_drop(bell, nodeid);
    if (ret < 0)
        holder_fail(fuse, ret, "its fuse-sync process cannot report errors");
    return ret;
}

struct spawning {
    int channel, ret;
};

static void spawn_hop(void *arg)
{
    struct spawning *job = arg;

    job->ret = holder_spawn(job->channel);
}

static int holder_connect(struct fuse *fuse)
{
    struct bell *bell = &fuse->bell;
    AUTO_FREE struct holder_start *start = calloc(1, sizeof(*start));
    int ends[2];
    const int ret = start ? env_local_pair(ends) : -ENOMEM;

    if (ret < 0)
        return ret;
    struct spawning job = { ends[1], 0 };
    hop(pool_default(), spawn_hop, &job);
    env_close(ends[1]);
    bell->channel = ends[0];
    if (job.ret < 0)
        return job.ret;
    bell->holder = job.ret;
    bell->directory = bell_directory_new();
    bell_directory_name(bell->directory, start->directory);
    snprintf(start->mountpoint, sizeof(start->mountpoint), "%s", fuse->mountpoint);
    start->dev = fuse->mount_dev;
    start->has_write_back_cache = fuse->flags & FUSE_WRITEBACK_CACHE;
    start->keeps_writer = fuse->minor < MINOR_NO_FLUSH || start->has_write_back_cache;
    return message_call(bell, start, sizeof(*start));
}

static void holder_start(struct fuse *fuse)
{
    struct bell *bell = &fuse->bell;
    int ret = holder_connect(fuse);

    bell->is_hopeless = ret == -EPERM || ret == -ENOSYS;
    if (ret < 0)
        return holder_fail(fuse, ret,
                           bell->is_hopeless ? "that needs root with CAP_SYS_ADMIN"
                                             : "its fuse-sync process cannot open the mount point");
    ret = arm(fuse, true) ?: command_call(bell, HOLDER_TEST, 0);
    if (ret < 0)
        holder_fail(fuse, ret, "the kernel does not behave as expected");
}

/* --- changes ---------------------------------------------------------------------------------- */

static bool lacks_cover(struct fuse *fuse)
{
    HOLD(&fuse->mutex);
    return is_working_locked(fuse) && !fuse->bell.is_covered;
}

void bell_change_begin(struct fuse *fuse)
{
    struct bell *bell = &fuse->bell;

    bell->changes++; /* first: see ring_try_end */
    if (bell->is_covered || bell->state != BELL_WORKING || !lacks_cover(fuse))
        return;
    FLOCK(&bell->talking);
    while (lacks_cover(fuse))
        arm_or_fail(fuse);
}

void bell_change_end(struct fuse *fuse)
{
    fuse->bell.changes--;
}

static bool opens_for_writing(const struct request *req)
{
    const struct fuse_open_in *in = request_in(req);

    return req->in.opcode == FUSE_OPEN && (in->flags & O_ACCMODE) != O_RDONLY;
}

/* The holder's start needs the root's lock and the background queue. In a new mount, others stop at
 * the root's GETATTR, before they have either. */
static bool awaits_start(const struct request *req, bool is_change)
{
    const struct fuse *fuse = req->fuse;

    if (fuse->bell.is_new_mount)
        return req->in.pid != (uint32_t)fuse->bell.holder;
    return is_change && !req->subjects.handles[0] && req->subjects.inodes[0] != fuse->root &&
           req->subjects.inodes[1] != fuse->root;
}

static void start_await(const struct request *req)
{
    struct fuse *fuse = req->fuse;
    const uint64_t until_ns = env_now_ns() + START_WAIT_NS;
    int ret = 0;

    HOLD(&fuse->mutex);
    while (fuse->bell.state == BELL_STARTING && !fuse->stopping && ret == 0)
        ret = fcond_wait_until(&fuse->changed, &fuse->mutex, "fuse: bell", until_ns);
}

unsigned bell_request_begin(const struct request *req)
{
    const struct fuse_write_in *in = request_in(req);
    struct bell *bell = &req->fuse->bell;
    const bool is_change = request_is_change(req) || opens_for_writing(req);

    if (bell->state == BELL_STARTING && awaits_start(req, is_change))
        start_await(req);
    if (!is_change)
        return 0;
    const unsigned counted = bell->state == BELL_OFF ? 0 : COUNTED_CHANGE;
    if (counted)
        bell_change_begin(req->fuse);
    if (req->in.opcode != FUSE_WRITE || !(in->write_flags & FUSE_WRITE_CACHE))
        return counted;
    bell->write_backs++;
    return counted | COUNTED_WRITE_BACK;
}

void bell_request_end(struct fuse *fuse, unsigned counted)
{
    if (counted & COUNTED_WRITE_BACK) {
        fuse->bell.written_back_ns = env_now_ns();
        fuse->bell.write_backs--;
    }
    if (counted & COUNTED_CHANGE)
        bell_change_end(fuse);
}

/* Its WRITEs need no arming, because a file is open for writing. They may take any time. */
int bell_write_back(struct fuse *fuse, const struct inode *inode)
{
    struct bell *bell = &fuse->bell;
    struct holder_command command = { HOLDER_WRITE_BACK, gfid_generation(&inode->gfid),
                                      inode_nodeid(inode) };

    if (bell->state != BELL_WORKING)
        return -ENOTCONN;
    FLOCK(&bell->talking);
    int ret = bell->is_covered ? message_send(bell, &command, sizeof(command)) : -ENOTCONN;
    if (ret < 0)
        return ret;
    do
        ret = reply_await(bell, NS_PER_S);
    while (ret == -ETIMEDOUT && !fuse->stopping);
    if (ret == -ETIMEDOUT)
        holder_fail(fuse, ret, "it is being unmounted");
    return ret;
}

/* --- rings ------------------------------------------------------------------------------------ */

static struct losses *losses_of(const struct fuse *fuse)
{
    return inode_table_losses(fuse->xl->graph->inodes);
}

static bool has_writers(struct fuse *fuse)
{
    HOLD(&fuse->handles_mutex);
    for (const struct handle *at = TAILQ_FIRST(&fuse->handles); at; at = TAILQ_NEXT(at, link))
        if (!at->fd->is_dir && (at->fd->flags & O_ACCMODE) != O_RDONLY)
            return true;
    return false;
}

/* A change counts itself and then reads is_covered, and this does the reverse, so one of them sees
 * the other. The order of the rest is that in which a change shows in them. */
static bool ring_try_end(struct fuse *fuse, bool has_synced)
{
    struct bell *bell = &fuse->bell;

    HOLD(&fuse->mutex);
    if (is_working_locked(fuse) && !bell->newest) {
        bell->is_covered = false;
        if (!has_synced || bell->changes > 0 || has_writers(fuse) || fuse->changes.exist ||
            fuse->changes.are_taken || losses_are_unheard(losses_of(fuse))) {
            bell->is_covered = true;
            return false;
        }
    }
    bell->ringing--;
    bell->rung_ns = env_now_ns();
    announce_locked(fuse);
    return true;
}

/* A sync would go on to the newest bell, unless it has begun before that was armed. Only the
 * write-back of pages can have delayed it for so long. */
static bool is_superseded_locked(const struct bell *bell, uint64_t nodeid)
{
    const uint64_t now_ns = env_now_ns();

    return nodeid == bell->older && bell->newest && now_ns >= bell->armed_ns + SUCCESSOR_AGE_NS &&
           bell->write_backs == 0 && now_ns >= bell->written_back_ns + NS_PER_S;
}

struct ring {
    bool is_superseded, is_in_test, is_tested, follows_at_once;
};

static struct ring ring_begin(struct fuse *fuse, uint64_t nodeid)
{
    struct bell *bell = &fuse->bell;

    HOLD(&fuse->mutex);
    const struct ring ring = {
        .is_superseded = is_superseded_locked(bell, nodeid),
        .is_in_test = bell->tested != 0,
        .is_tested = nodeid == bell->tested,
        .follows_at_once = env_now_ns() < bell->rung_ns + BACK_TO_BACK_NS,
    };
    bell->has_subject_rung |= nodeid == bell->subject;
    if (nodeid == bell->newest)
        bell->newest = 0;
    if (nodeid == bell->older)
        bell->older = 0;
    bell->rings++;
    bell->ringing++;
    announce_locked(fuse);
    return ring;
}

static void holder_check(struct fuse *fuse)
{
    FLOCK(&fuse->bell.talking);
    if (fuse->bell.channel >= 0 && env_is_hung_up(fuse->bell.channel))
        holder_fail(fuse, 0, "it was unmounted, or its fuse-sync process has ended");
}

/* An unmount has a limit. Otherwise the bricks' timeouts end the wait. */
int bell_sync(struct fuse *fuse)
{
    const bool is_last = fuse->bell.state != BELL_WORKING || fuse->stopping;

    mappings_write_back(fuse);
    const int ret = syncfs_unheard(fuse, is_last ? env_now_ns() + LAST_SYNC_NS : 0);
    if (ret < 0)
        log_warn(fuse->xl, ret, "cannot sync %s: some changes may not be on the bricks' disks",
                 fuse->mountpoint);
    return ret;
}

/* From then on the kernel keeps a loss for the next syncfs, except that the test's would get it. */
static void failure_report(struct fuse *fuse, int error, bool is_in_test)
{
    struct losses *losses = losses_of(fuse);

    FLOCK(&fuse->bell.talking);
    if (fuse->bell.state != BELL_WORKING)
        return;
    const int loss = is_in_test ? 0 : losses_take(losses, &losses->heard);
    if (alarm_raise(fuse, loss ?: error) < 0 && loss < 0)
        losses_add(losses, loss);
}

/* Returns whether it has synced. While the host has too many dirty pages, the flusher rings each
 * new bell at once; the pauses keep that from becoming a busy loop. */
static bool ring_serve(const struct request *req, const struct ring *ring)
{
    struct fuse *fuse = req->fuse;

    if (ring->is_superseded)
        return false;
    if (!ring->is_in_test && fuse->bell.state == BELL_WORKING && flusher_is_caller(req)) {
        if (ring->follows_at_once)
            env_sleep(FLUSHER_PAUSE_NS);
        return false;
    }
    if (ring->is_tested)
        env_sleep(TEST_RING_NS);
    else if (ring->follows_at_once && !req->in.pid && flusher_has_work())
        env_sleep(PRESSURE_PAUSE_NS);
    const int ret = bell_sync(fuse);
    if (ret < 0)
        failure_report(fuse, ret, ring->is_in_test);
    return true;
}

static void ring_end(struct fuse *fuse, const struct ring *ring, bool has_synced)
{
    FLOCK(&fuse->bell.talking);
    while (!ring_try_end(fuse, has_synced))
        arm_or_fail(fuse);
    HOLD(&fuse->mutex);
    fuse->bell.has_tested_rung |= ring->is_tested;
}

static void holder_await(struct fuse *fuse)
{
    HOLD(&fuse->mutex);
    while (fuse->bell.state == BELL_STARTING && !fuse->stopping)
        fcond_wait(&fuse->changed, &fuse->mutex, "fuse: bell");
}

void bell_ring(const struct request *req)
{
    struct fuse *fuse = req->fuse;

    if (!bell_node_is_own(&fuse->bell, req->in.nodeid))
        holder_await(fuse);
    const struct ring ring = ring_begin(fuse, req->in.nodeid);
    holder_check(fuse);
    ring_end(fuse, &ring, ring_serve(req, &ring));
}

void bell_drop(struct fuse *fuse, uint64_t nodeid)
{
    FLOCK(&fuse->bell.talking);
    file_drop(&fuse->bell, nodeid);
}

/* --- the test, and the life cycle ------------------------------------------------------------- */

/* The test raises no alarm of its own, because each open descriptor would hear it. */
void bell_test_end(struct fuse *fuse, int result)
{
    struct bell *bell = &fuse->bell;
    bool has_passed;

    {
        HOLD(&fuse->mutex);
        if (!bell->tested)
            return;
        has_passed = bell->has_tested_rung;
    }
    FLOCK(&bell->talking);
    if (!has_passed) {
        bell->is_hopeless = true;
        return holder_fail(fuse, 0, "the kernel has failed the test");
    }
    /* That error was a program's to hear. */
    if (result < 0 && !losses_are_unheard(losses_of(fuse)) && alarm_raise(fuse, result) < 0)
        return losses_add(losses_of(fuse), result);
    log_info(fuse->xl, 0, "syncfs waits for %s", fuse->mountpoint);
    HOLD(&fuse->mutex);
    bell->tested = bell->retry_pause_ns = 0;
    announce_locked(fuse);
}

static void test_await(struct fuse *fuse, uint64_t until_ns)
{
    int ret = 0;

    HOLD(&fuse->mutex);
    while ((fuse->bell.state == BELL_STARTING || fuse->bell.tested) && !fuse->stopping &&
           !fuse->end_seen && ret == 0)
        ret = fcond_wait_until(&fuse->changed, &fuse->mutex, "fuse: bell", until_ns);
}

void bell_await_test(struct fuse *fuse)
{
    test_await(fuse, env_now_ns() + COMMAND_LIMIT_NS);
}

void bell_await_start(struct fuse *fuse)
{
    holder_await(fuse);
    bell_await_test(fuse);
}

/* false: the mount needs no bell. */
static bool init_await(struct fuse *fuse)
{
    HOLD(&fuse->mutex);
    while (!fuse->ready && !fuse->stopping)
        fcond_wait(&fuse->changed, &fuse->mutex, "fuse: INIT");
    if (fuse->stopping || (fuse->flags & WIRE_INIT_HAS_SYNCFS)) {
        fuse->bell.state = BELL_OFF;
        announce_locked(fuse);
    }
    return fuse->bell.state != BELL_OFF;
}

/* The flusher rings a bell when it is old. With a younger one beside it, that costs no sync. */
static bool needs_successor(struct fuse *fuse)
{
    const struct bell *bell = &fuse->bell;
    const uint64_t age_ns = bell->is_covered ? flusher_expiry_ns() * 2 / 3 : 0;

    HOLD(&fuse->mutex);
    return is_working_locked(fuse) && bell->newest && !bell->older && !bell->ringing &&
           age_ns > SUCCESSOR_AGE_NS && env_now_ns() >= bell->armed_ns + age_ns;
}

static bool needs_holder(struct fuse *fuse)
{
    struct bell *bell = &fuse->bell;

    if (bell->state == BELL_WORKING)
        return false;
    if (bell->holder && waitpid(bell->holder, NULL, WNOHANG) != 0)
        bell->holder = 0;
    if (bell->state == BELL_READ_ONLY)
        return !bell->holder && fuse->changes.exist;
    return !bell->holder && !bell->is_hopeless && env_now_ns() >= bell->retry_at_ns;
}

uint64_t bell_keep(struct fuse *fuse)
{
    if (!init_await(fuse))
        return 0;
    holder_check(fuse);
    FLOCK(&fuse->bell.talking);
    if (needs_holder(fuse))
        holder_start(fuse);
    else if (needs_successor(fuse))
        arm_or_fail(fuse);
    return NS_PER_S;
}

void bell_enable(struct fuse *fuse)
{
    if (!fuse->options.fuseblk && !fuse->options.client_pid)
        fuse->bell.state = BELL_STARTING;
}

void bell_stop(struct fuse *fuse)
{
    FLOCK(&fuse->bell.talking);
    holder_dismiss(fuse, BELL_OFF);
}

void bell_init(struct fuse *fuse)
{
    fuse->bell.channel = -1;
    fmutex_init(&fuse->bell.talking);
}

void bell_fini(struct fuse *fuse)
{
    fmutex_fini(&fuse->bell.talking);
}
