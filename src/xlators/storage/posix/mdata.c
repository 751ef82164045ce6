/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/mdata.h"

#include <endian.h>
#include <errno.h>

#include "fop/cluster_keys.h"
#include "xlators/storage/posix/compat/hooks.h"
#include "xlators/storage/posix/handle.h"

struct mdata_wire { /* all big-endian */
    uint8_t version;
    uint64_t flags;
    struct {
        uint64_t sec, nsec;
    } __attribute__((packed)) ctime, mtime, atime;
} __attribute__((packed));
static_assert(sizeof(struct mdata_wire) == MDATA_BYTES, "as genuine bricks store it");

void mdata_encode(const struct mdata *mdata, uint8_t bytes[MDATA_BYTES])
{
    struct mdata_wire wire = {
        .version = 1,
        .ctime = { htobe64((uint64_t)mdata->ctime.sec), htobe64(mdata->ctime.nsec) },
        .mtime = { htobe64((uint64_t)mdata->mtime.sec), htobe64(mdata->mtime.nsec) },
        .atime = { htobe64((uint64_t)mdata->atime.sec), htobe64(mdata->atime.nsec) },
    };
    memcpy(bytes, &wire, sizeof(wire));
}

#define TIME_OF(wire)                                                                              \
    (struct iatt_time)                                                                             \
    {                                                                                              \
        (int64_t)be64toh((wire).sec), (uint32_t)be64toh((wire).nsec)                               \
    }

int mdata_decode(const void *bytes, size_t count, struct mdata *ret_mdata)
{
    struct mdata_wire wire;

    if (count != sizeof(wire))
        return -EINVAL;
    memcpy(&wire, bytes, sizeof(wire));
    if (wire.version != 1)
        return -EINVAL;
    *ret_mdata = (struct mdata){
        .ctime = TIME_OF(wire.ctime), .mtime = TIME_OF(wire.mtime), .atime = TIME_OF(wire.atime),
    };
    return 0;
}

static bool is_later(struct iatt_time a, struct iatt_time b)
{
    return a.sec != b.sec ? a.sec > b.sec : a.nsec > b.nsec;
}

static void raise_to(struct iatt_time *time, struct iatt_time now)
{
    if (is_later(now, *time))
        *time = now;
}

static struct iatt_time clock_now(void)
{
    struct timespec wall = env_wallclock();
    return (struct iatt_time){ wall.tv_sec, (uint32_t)wall.tv_nsec };
}

/* When the caller says that it is; ours, where he does not. */
static struct iatt_time call_now(const struct call *call)
{
    return call->ctime_sec ? (struct iatt_time){ (int64_t)call->ctime_sec, call->ctime_nsec }
                           : clock_now();
}

/* A change always changes the time: by it kernels tell that the pages they keep are old. So a stamp
 * that is no later than the time there moves it on by the least there is. One that meets a time yet
 * to come, by a clock that is ahead or by touch(1), takes its place, as on a local disk. */
static void change_to(struct iatt_time *time, struct iatt_time now)
{
    if (is_later(now, *time) || (is_later(*time, now) && is_later(*time, clock_now())))
        *time = now;
    else if (++time->nsec == NS_PER_S)
        *time = (struct iatt_time){ time->sec + 1, 0 };
}

static bool read_stored(const struct object *object, struct mdata *ret_mdata)
{
    uint8_t bytes[MDATA_BYTES];

    ssize_t ret = object_getxattr(object, XATTR_MDATA, bytes, sizeof(bytes));
    return ret >= 0 && mdata_decode(bytes, (size_t)ret, ret_mdata) == 0;
}

static struct iatt_time time_of(struct timespec time)
{
    return (struct iatt_time){ time.tv_sec, (uint32_t)time.tv_nsec };
}

void mdata_load(struct posix *posix, struct node *node, const struct object *object,
                const struct stat *st)
{
    struct mdata mdata = { time_of(st->st_ctim), time_of(st->st_mtim), time_of(st->st_atim) };

    if (!posix->ctime || node->mdata_state == MDATA_PRESENT)
        return;
    bool is_there = node->mdata_state == MDATA_UNKNOWN && read_stored(object, &mdata);
    HOLD(&node->mutex);
    if (node->mdata_state == MDATA_PRESENT || (is_there && node->mdata_state == MDATA_ABSENT))
        return; /* another was faster */
    node->mdata = mdata;
    node->mdata_state = is_there ? MDATA_PRESENT : MDATA_ABSENT;
}

bool mdata_is_known(struct posix *posix, struct node *node)
{
    return !posix->ctime || node->mdata_state != MDATA_UNKNOWN;
}

static void dirty_list(struct posix *posix, struct node *node);

static bool is_same_time(struct iatt_time a, struct iatt_time b)
{
    return a.sec == b.sec && a.nsec == b.nsec;
}

/* Writes on a lent descriptor show only in the object's own times. true: the node became dirty. */
static bool follow_leased_writes(struct node *node, const struct iatt *own)
{
    HOLD(&node->mutex);
    if (is_same_time(own->mtime, node->backing_mtime) || node->mdata_state == MDATA_UNKNOWN)
        return false;
    node->backing_mtime = own->mtime;
    if (node->mdata_state == MDATA_ABSENT || is_same_time(own->mtime, node->mdata.mtime))
        return false;
    if (is_same_time(own->mtime, own->ctime))
        change_to(&node->mdata.mtime, own->mtime);
    else /* possibly set by utimes, which must be exact */
        node->mdata.mtime = own->mtime;
    change_to(&node->mdata.ctime, own->ctime);
    return !__atomic_exchange_n(&node->is_dirty, true, __ATOMIC_RELEASE);
}

void mdata_show(struct posix *posix, struct node *node, struct iatt *iatt)
{
    if (!posix->ctime)
        return;
    if (node->write_leases && follow_leased_writes(node, iatt))
        dirty_list(posix, node);
    HOLD(&node->mutex);
    if (node->mdata_state == MDATA_ABSENT) /* the first stamp leaves those that it does not name */
        node->mdata = (struct mdata){ iatt->ctime, iatt->mtime, iatt->atime };
    if (node->mdata_state != MDATA_PRESENT)
        return;
    iatt->ctime = node->mdata.ctime;
    iatt->mtime = node->mdata.mtime;
    iatt->atime = node->mdata.atime;
}

/* It may keep the data for as long as the times stay, so a crash must not bring them back. */
void mdata_note_seen(struct node *node, const struct call *call, const struct iatt *iatt)
{
    if (node && S_ISREG(iatt->mode) && iatt->size > 0 && node->writer != call->client)
        atomic_store_explicit(&node->is_mtime_seen, true, memory_order_relaxed);
}

/* --- storing ---------------------------------------------------------------------------------- */
static struct node *dirty_take(struct posix *posix)
{
    HOLD(&posix->mutex);
    struct node *node = TAILQ_FIRST(&posix->dirty);
    if (node) {
        TAILQ_REMOVE(&posix->dirty, node, dirty_link);
        node->is_listed = false;
    }
    return node;
}

/* Of two that store at once, the last may be the one that took the times first. */
static bool is_outdated(struct node *node, uint8_t bytes[MDATA_BYTES])
{
    uint8_t now[MDATA_BYTES];

    HOLD(&node->mutex);
    if (node->is_dirty || node->mdata_state != MDATA_PRESENT)
        return false; /* whoever changed them stores them */
    mdata_encode(&node->mdata, now);
    bool is_other = memcmp(bytes, now, sizeof(now)) != 0;
    memcpy(bytes, now, sizeof(now));
    return is_other;
}

static int store_at(struct posix *posix, const struct object *object, struct node *node,
                    uint8_t bytes[MDATA_BYTES])
{
    int ret;

    do
        ret = object_setxattr(object, XATTR_MDATA, bytes, MDATA_BYTES, 0);
    while (ret == 0 && is_outdated(node, bytes));
    changed_inode_note(posix, &node->inode->gfid, 0, 0);
    return ret;
}

/* A regular file's handle needs no stat first. */
static int store_at_handle(struct posix *posix, struct node *node, uint8_t bytes[MDATA_BYTES])
{
    char path[HANDLE_PATH_SIZE];

    if (node->inode->type != S_IFREG || node->is_unlinked)
        return -ENOENT;
    handle_path(&node->inode->gfid, path);
    const struct object handle = object_at(posix->handle_fd, path);
    return store_at(posix, &handle, node, bytes);
}

static int store_one(struct posix *posix, struct node *node)
{
    uint8_t bytes[MDATA_BYTES];
    LOCATED located = {};

    {
        HOLD(&node->mutex);
        if (!node->is_dirty)
            return 0;
        /* before reading the times: a later touch lists it again */
        __atomic_store_n(&node->is_dirty, false, __ATOMIC_RELEASE);
        node->has_old_mtime = false;
        mdata_encode(&node->mdata, bytes);
    }
    int ret = store_at_handle(posix, node, bytes);
    if (ret != -ENOENT)
        return ret;
    if (locate_now(posix, node->inode, &located) < 0)
        return 0; /* deleted meanwhile */
    ret = store_at(posix, &located.object, node, bytes);
    return ret == -ENOENT ? 0 : ret;
}

static bool may_wait_for_room(struct posix *posix, int error)
{
    if (error != -ENOSPC && error != -EDQUOT)
        return false;
    HOLD(&posix->mutex);
    return !posix->stopping;
}

static void store_later(struct posix *posix, struct node *node)
{
    {
        HOLD(&node->mutex);
        if (node->mdata_state != MDATA_PRESENT)
            return;
        __atomic_store_n(&node->is_dirty, true, __ATOMIC_RELEASE);
    }
    dirty_list(posix, node);
}

static void warn_unstored(struct posix *posix, const struct node *node, int error)
{
    char text[UUID_TEXT_SIZE];

    log_warn(posix->xl, error, "cannot store times of gfid %s: a restart will show older ones",
             gfid_format(&node->inode->gfid, text));
}

void mdata_store_all(struct posix *posix)
{
    struct node *node, *waiting[MDATA_WAITING_MAX];
    size_t count = 0;

    while ((node = dirty_take(posix))) {
        int ret = store_one(posix, node);
        if (count < ARRAY_SIZE(waiting) && may_wait_for_room(posix, ret)) {
            waiting[count++] = node;
            continue;
        }
        if (ret < 0)
            warn_unstored(posix, node, ret);
        inode_unref(node->inode); /* may free node */
    }
    for (size_t i = 0; i < count; i++) {
        store_later(posix, waiting[i]);
        inode_unref(waiting[i]->inode);
    }
}

void mdata_store(struct posix *posix, struct node *node)
{
    int ret = store_one(posix, node); /* stays listed: the flusher finds nothing to do */

    if (may_wait_for_room(posix, ret))
        store_later(posix, node);
    else if (ret < 0)
        warn_unstored(posix, node, ret);
}

bool mdata_is_dirty(struct node *node)
{
    return __atomic_load_n(&node->is_dirty, __ATOMIC_ACQUIRE);
}

static void store_all_hop(void *arg)
{
    mdata_store_all(arg);
}

/* Lives while something is dirty: the times of a busy file cost one write a second. */
static void flusher(void *arg)
{
    struct posix *posix = arg;
    uint64_t due_ns = env_now_ns() + MDATA_DELAY_NS;

    for (;;) {
        {
            HOLD(&posix->mutex);
            while (!posix->stopping &&
                   fcond_wait_until(&posix->wake, &posix->mutex, "times to store", due_ns) == 0)
                ;
        }
        hop(pool_default(), store_all_hop, posix);
        due_ns = env_now_ns() + MDATA_DELAY_NS;
        HOLD(&posix->mutex);
        if (TAILQ_EMPTY(&posix->dirty) || posix->stopping) {
            posix->flusher_runs = false;
            posix->fibers--;
            fcond_wake_all(&posix->wake);
            return;
        }
    }
}

/* Lists a node; it was marked dirty, and was not, by the caller. */
static void dirty_list(struct posix *posix, struct node *node)
{
    bool start;
    {
        HOLD(&posix->mutex);
        if (!node->is_listed) {
            inode_ref(node->inode);
            node->is_listed = true;
            TAILQ_INSERT_TAIL(&posix->dirty, node, dirty_link);
        }
        start = !posix->flusher_runs && !posix->stopping;
        if (start) {
            posix->flusher_runs = true;
            posix->fibers++;
        }
    }
    if (!start)
        return;
    struct lane *lane = lane_self() ? lane_self() : lane_get(0);
    if (fiber_start_on(lane, "posix-times", flusher, posix) == 0)
        return;
    HOLD(&posix->mutex); /* no stack: the next touch tries again */
    posix->flusher_runs = false;
    posix->fibers--;
}

/* --- changing --------------------------------------------------------------------------------- */
enum { TIMES_OWN = TIMES_CTIME | TIMES_MTIME | TIMES_ATIME };

/* Which of an object's times this call changes, and to what. A client without the utime translator
 * says nothing: then what the operation usually changes, by our clock, where times are stored at
 * all. One that says too little is not believed: GlusterFS's forget ctime with fallocate, and mtime
 * where an open empties the file. Internal callers are, and say nothing when nothing changes. */
struct stamp {
    uint32_t times;
    bool may_create, only_raises;
    struct iatt_time now;
    const struct client *writer;
};

static struct stamp stamp_of(const struct posix *posix, const struct call *call,
                             const struct dict *xdata, uint32_t said, uint32_t usual)
{
    bool is_stamped = said || call->times || call->ctime_sec;
    uint32_t unsaid = usual & (TIMES_CTIME | TIMES_MTIME) & ~said;

    if (compat_times_match_peers(posix, call))
        return (struct stamp){ .times = call->ctime_sec ? said : 0, .may_create = true,
                               .only_raises = true, .now = call_now(call) };
    if ((is_stamped && !unsaid) || call->pid < 0 || posix_is_internal(xdata))
        return (struct stamp){ .times = said, .may_create = true, .now = call_now(call) };
    if (is_stamped)
        return (struct stamp){ .times = said | unsaid, .may_create = true, .now = call_now(call) };
    return (struct stamp){ .times = usual, .now = clock_now() };
}

/* The first stamp replaces the inode's own time even if that is later. It may come from this very
 * operation or its pre-op, and differs between replicas, which would then never agree. */
static void stamp_time(struct iatt_time *time, const struct stamp *stamp, bool is_first)
{
    if (is_first && !is_same_time(*time, stamp->now))
        *time = stamp->now;
    else
        (stamp->only_raises ? raise_to : change_to)(time, stamp->now);
}

/* Backups compare mtimes by the second, so they would miss a step of a nanosecond. The margin is
 * longer than any delay by which one client's writes overtake each other on some replicas only. */
enum { MARGIN_S = 30 };

bool mdata_outlasts_write(struct iatt_time stored, struct iatt_time written)
{
    return is_later(stored, written) &&
           (stored.sec <= MARGIN_S || stored.sec - MARGIN_S <= written.sec);
}

static bool has_slow_clock(const struct node *node, const struct stamp *stamp)
{
    return S_ISREG(node->inode->type) && !stamp->only_raises &&
           node->mdata.mtime.sec > MARGIN_S && node->mdata.mtime.sec - MARGIN_S > stamp->now.sec;
}

static bool stamp_locked(struct node *node, const struct stamp *stamp)
{
    struct mdata was = node->mdata;
    bool is_first = node->mdata_state == MDATA_ABSENT;

    if (node->mdata_state == MDATA_UNKNOWN || (is_first && !stamp->may_create))
        return false;
    node->mdata_state = MDATA_PRESENT;
    if (stamp->times & TIMES_CTIME)
        stamp_time(&node->mdata.ctime, stamp, is_first);
    if (stamp->times & TIMES_MTIME)
        stamp_time(&node->mdata.mtime, stamp, is_first || has_slow_clock(node, stamp));
    if (is_later((struct iatt_time){ MAX(stamp->now.sec, 1) - 1, stamp->now.nsec }, was.mtime) &&
        (stamp->times & TIMES_MTIME))
        node->has_old_mtime = true;
    if ((stamp->times & TIMES_MTIME) && node->is_mtime_seen) {
        node->is_mtime_seen = false;
        node->has_old_mtime = true;
    }
    if ((stamp->times & TIMES_MTIME) && node->writer != stamp->writer)
        node->writer = stamp->writer;
    /* Each replica's root was created by itself, at another time. */
    if ((stamp->times & TIMES_ATIME) || (is_first && gfid_is_root(&node->inode->gfid)))
        raise_to(&node->mdata.atime, stamp->now);
    return is_first || memcmp(&was, &node->mdata, sizeof(was)) != 0;
}

static void node_stamp(struct posix *posix, struct node *node, const struct stamp *stamp)
{
    bool list;

    if (!posix->ctime || stamp->times == 0)
        return;
    {
        HOLD(&node->mutex);
        list = stamp_locked(node, stamp) && !node->is_dirty;
        if (list)
            __atomic_store_n(&node->is_dirty, true, __ATOMIC_RELEASE);
    }
    if (list)
        dirty_list(posix, node);
}

void mdata_touch(struct posix *posix, struct node *node, const struct call *call,
                 const struct dict *xdata, uint32_t times)
{
    /* A read that is part of a copy may come with the stamp of the write. */
    uint32_t said = call->times & (times == TIMES_ATIME ? TIMES_ATIME : TIMES_OWN);
    said |= call->times & TIMES_RELATIME ? TIMES_ATIME : 0;
    struct stamp stamp = stamp_of(posix, call, xdata, said, times);
    stamp.writer = call->client;
    node_stamp(posix, node, &stamp);
}

void mdata_touch_parent(struct posix *posix, struct node *node, const struct call *call,
                        const struct dict *xdata)
{
    uint32_t said = (call->times / TIMES_PARENT_CTIME) & TIMES_OWN;
    struct stamp stamp = stamp_of(posix, call, xdata, said, TIMES_CTIME | TIMES_MTIME);
    node_stamp(posix, node, &stamp);
}
static_assert(TIMES_PARENT_CTIME / TIMES_CTIME == TIMES_PARENT_MTIME / TIMES_MTIME &&
              TIMES_PARENT_CTIME / TIMES_CTIME == TIMES_PARENT_ATIME / TIMES_ATIME,
              "a parent's bits are its own, shifted");

void mdata_set(struct posix *posix, struct node *node, const struct call *call,
               const struct iatt *stat, int32_t valid)
{
    struct iatt_time now = call_now(call);
    bool list;

    if (!posix->ctime)
        return;
    {
        HOLD(&node->mutex);
        if (node->mdata_state == MDATA_UNKNOWN)
            return;
        if (valid & VALID_ATIME)
            node->mdata.atime = stat->atime;
        if (valid & VALID_MTIME)
            node->mdata.mtime = stat->mtime;
        if (node->mdata_state == MDATA_ABSENT)
            return; /* the object's own say the same */
        if (!compat_times_match_peers(posix, call) && call->pid != PID_SELF_HEAL)
            change_to(&node->mdata.ctime, now);
        else if (call->ctime_sec || (valid & VALID_CTIME))
            raise_to(&node->mdata.ctime, call->ctime_sec ? now : stat->ctime);
        list = !node->is_dirty;
        __atomic_store_n(&node->is_dirty, true, __ATOMIC_RELEASE);
    }
    if (list)
        dirty_list(posix, node);
}

bool mdata_fresh(struct posix *posix, const struct call *call, const struct dict *xdata,
                 struct mdata *ret_mdata)
{
    (void)xdata;
    if (!posix->ctime || !(call->times & TIMES_OWN))
        return false;
    struct iatt_time now = call_now(call);
    *ret_mdata = (struct mdata){ now, now, now };
    return true;
}

void mdata_born(struct node *node, const struct mdata *mdata)
{
    HOLD(&node->mutex);
    __atomic_store_n(&node->is_dirty, false, __ATOMIC_RELEASE);
    if (mdata)
        node->mdata = *mdata;
    node->mdata_state = mdata ? MDATA_PRESENT : MDATA_ABSENT;
}

void mdata_merge(struct posix *posix, struct node *node, const struct mdata *mdata, bool fresh_only)
{
    bool list;

    if (!posix->ctime)
        return;
    {
        HOLD(&node->mutex);
        if (node->mdata_state == MDATA_PRESENT && fresh_only)
            return;
        if (node->mdata_state == MDATA_PRESENT) {
            raise_to(&node->mdata.ctime, mdata->ctime);
            raise_to(&node->mdata.mtime, mdata->mtime);
            raise_to(&node->mdata.atime, mdata->atime);
        } else {
            node->mdata = *mdata;
            node->mdata_state = MDATA_PRESENT;
        }
        list = !node->is_dirty;
        __atomic_store_n(&node->is_dirty, true, __ATOMIC_RELEASE);
    }
    if (list)
        dirty_list(posix, node);
}

bool mdata_get(struct posix *posix, struct node *node, struct mdata *ret_mdata)
{
    if (!posix->ctime)
        return false;
    HOLD(&node->mutex);
    if (node->mdata_state != MDATA_PRESENT)
        return false;
    *ret_mdata = node->mdata;
    return true;
}

bool mdata_value(struct posix *posix, struct node *node, uint8_t bytes[MDATA_BYTES])
{
    struct mdata mdata;
    bool is_there = mdata_get(posix, node, &mdata);

    if (is_there)
        mdata_encode(&mdata, bytes);
    return is_there;
}

static bool align_time(struct iatt_time *time, uint64_t from_ns, uint64_t to_ns)
{
    if ((uint64_t)time->sec * NS_PER_S + time->nsec != from_ns || time->sec < 0 ||
        MAX(from_ns, to_ns) - MIN(from_ns, to_ns) > ALIGN_TIMES_MAX_NS)
        return false;
    *time = (struct iatt_time){ (int64_t)(to_ns / NS_PER_S), (uint32_t)(to_ns % NS_PER_S) };
    return true;
}

void mdata_align(struct posix *posix, struct node *node, const struct dict *xdata)
{
    const struct dict_value *value = dict_get(xdata, ALIGN_TIMES_KEY);
    uint64_t words[4];
    bool list;

    if (!posix->ctime || !value || !value->data || value->bytes != sizeof(words))
        return;
    memcpy(words, value->data, sizeof(words));
    {
        HOLD(&node->mutex);
        if (node->mdata_state != MDATA_PRESENT)
            return;
        bool is_changed = align_time(&node->mdata.mtime, be64toh(words[0]), be64toh(words[1]));
        is_changed |= align_time(&node->mdata.ctime, be64toh(words[2]), be64toh(words[3]));
        list = is_changed && !__atomic_exchange_n(&node->is_dirty, true, __ATOMIC_RELEASE);
    }
    if (list)
        dirty_list(posix, node);
}
