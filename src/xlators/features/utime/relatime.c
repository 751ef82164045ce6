/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A slot holds: 32 bits of the gfid | 31 bits of the old access time and today's date | IS_DUE.
 * So a brick that ignores the update gets it once a day, and not at each read. */
#include "xlators/features/utime/relatime.h"

#include <fcntl.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "core/env.h"
#include "core/env_proc.h"
#include "fop/fop_codec.h"
#include "graph/fop_call.h"

enum {
    DAY_S = 24 * 3600,
    CHANGED_S = 60, /* so a file that is read right after it was made costs no request */
    IS_DUE = 1,
    TAG_SHIFT = 32,
    UPDATES_MAX = 64,
};

struct update {
    struct relatime *relatime;
    struct inode *inode;
    bool is_dir;
    struct call call;
    uint32_t groups[];
};

/* --- which files are due ---------------------------------------------------------------------- */

static _Atomic uint64_t *slot_of(struct relatime *relatime, const gfid_t *gfid)
{
    return &relatime->slots[gfid_key(gfid) % RELATIME_SLOTS];
}

static bool is_slot_of(uint64_t value, const gfid_t *gfid)
{
    return value >> TAG_SHIFT == gfid_key(gfid) >> TAG_SHIFT;
}

static bool is_outdated(const struct iatt *stat, int64_t now_s)
{
    const bool has_changed = iatt_time_compare(stat->atime, stat->mtime) <= 0 ||
                             iatt_time_compare(stat->atime, stat->ctime) <= 0;

    return stat->atime.sec <= now_s - (has_changed ? CHANGED_S : DAY_S);
}

static void note_stat(struct relatime *relatime, const struct iatt *stat, int64_t now_s)
{
    if (!stat || gfid_is_null(&stat->gfid) ||
        !(S_ISREG(stat->mode) || S_ISDIR(stat->mode) || S_ISLNK(stat->mode)))
        return;
    _Atomic uint64_t *slot = slot_of(relatime, &stat->gfid);
    if (!is_outdated(stat, now_s)) {
        if (is_slot_of(*slot, &stat->gfid))
            *slot = 0;
        return;
    }
    const uint32_t age = ((uint32_t)stat->atime.sec + (uint32_t)(now_s / DAY_S)) << 1;
    const uint64_t updated = gfid_key(&stat->gfid) >> TAG_SHIFT << TAG_SHIFT | age;
    if (*slot != updated)
        *slot = updated | IS_DUE;
}

static bool is_due(struct relatime *relatime, const gfid_t *gfid)
{
    const uint64_t value = *slot_of(relatime, gfid);

    return (value & IS_DUE) && is_slot_of(value, gfid);
}

static bool take_due(struct relatime *relatime, const gfid_t *gfid)
{
    _Atomic uint64_t *slot = slot_of(relatime, gfid);
    uint64_t value = *slot;

    return (value & IS_DUE) && is_slot_of(value, gfid) &&
           atomic_compare_exchange_strong(slot, &value, value - IS_DUE);
}

/* --- whose reads count ------------------------------------------------------------------------ */

/* 0: this client is no mount. */
static dev_t mount_device(struct graph *graph)
{
    json_auto_t *answer = json_object();

    HOLD(&graph->shown);
    struct xlator *top = graph->top;
    if (!answer || !top || strcmp(top->type->name, "mount/fuse") != 0 ||
        top->type->ask(top, "mount-device", NULL, answer) < 0)
        return 0;
    return (dev_t)json_integer_value(json_object_get(answer, "device"));
}

struct flags_query {
    dev_t device;
    struct relatime_reader reader;
};

static void flags_read_hop(void *arg)
{
    struct flags_query *query = arg;
    int kept = env_mounts_keep_atime(query->reader.pid, query->device);

    if (kept < 0)
        kept = env_mounts_keep_atime(0, query->device);
    query->reader.kept = MAX(kept, 0);
}

/* The kernel leaves access times to a FUSE server, and does not say through which mount a request
 * has come. So a time is kept if all mounts that the reader can see would keep it. */
static bool mounts_keep_time(struct relatime *relatime, int32_t pid, bool is_dir)
{
    const int wanted = is_dir ? ENV_KEEPS_DIR_ATIME : ENV_KEEPS_FILE_ATIME;
    struct flags_query query = { .reader = { MAX(pid, 0), .until_ns = env_now_ns() + NS_PER_S } };
    struct relatime_reader *known = &relatime->readers[query.reader.pid % RELATIME_READERS];
    {
        HOLD(&relatime->mutex);
        if (known->pid == query.reader.pid && env_now_ns() < known->until_ns)
            return known->kept & wanted;
    }
    query.device = mount_device(relatime->xl->graph);
    if (query.device)
        hop(pool_default(), flags_read_hop, &query);
    HOLD(&relatime->mutex);
    *known = query.reader;
    return known->kept & wanted;
}

static bool is_listing(enum fop op)
{
    return op == FOP_READDIR || op == FOP_READDIRP;
}

/* Reading ahead has neither a process nor an open file. */
static bool is_read_by_program(const struct call *call, enum fop op, const void *args)
{
    if (call->pid < 0 && call->pid != PID_NO_ROOT_SQUASH)
        return false;
    if (is_listing(op))
        return !(fop_subject_fd(op, args)->flags & O_NOATIME);
    if (op != FOP_OPEN && op != FOP_READV)
        return op == FOP_READLINK;
    if (op == FOP_OPEN) {
        const uint32_t flags = ((const struct open_args *)args)->flags;
        return (flags & O_ACCMODE) != O_WRONLY && !(flags & (O_NOATIME | O_TRUNC));
    }
    const struct fd *fd = ((const struct readv_args *)args)->fd;
    return !(fd->flags & O_NOATIME) && (call->pid != 0 || !fd->anonymous);
}

/* --- updates ---------------------------------------------------------------------------------- */

/* With the reader's credentials, because root may be squashed. */
static struct update *update_new(struct relatime *relatime, const struct call *call,
                                 struct inode *inode, bool is_dir, struct timespec now)
{
    struct update *update = malloc(sizeof(*update) + call->group_count * sizeof(call->groups[0]));

    if (!update)
        return NULL;
    update->relatime = relatime;
    update->inode = inode_ref(inode);
    update->is_dir = is_dir;
    update->call = (struct call){ .pid = call->pid,
                                  .uid = call->uid,
                                  .gid = call->gid,
                                  .vouched = call->vouched,
                                  .group_count = call->group_count,
                                  .groups = update->groups,
                                  .times = TIMES_RELATIME,
                                  .ctime_sec = (uint64_t)now.tv_sec,
                                  .ctime_nsec = (uint32_t)now.tv_nsec };
    memcpy(update->call.lease_id, call->lease_id, sizeof(call->lease_id));
    for (uint32_t i = 0; i < call->group_count; i++)
        update->groups[i] = call->groups[i];
    return update;
}

static void update_send(struct update *update)
{
    const uint32_t flags = O_RDONLY | O_NONBLOCK; /* it waits for no application's lease */
    AUTO(inode) inode = update->inode;
    AUTO(fd) fd = fd_new(inode, flags, update->call.pid);
    const enum fop op = update->is_dir ? FOP_OPENDIR : FOP_OPEN;
    union fop_args in = { .open = { .inode = inode, .fd = fd, .flags = flags } };
    union fop_reply out;

    if (!fd)
        return;
    if (update->is_dir)
        in.opendir = (struct opendir_args){ .inode = inode, .fd = fd };
    fd->is_dir = update->is_dir;
    memset(&out, 0, sizeof(out));
    /* A symlink's fails with ELOOP. After any other failure, the next day's use tries again. */
    (void)fop_call(first_child(update->relatime->xl), &update->call, op, &in, &out);
    fop_reply_fini(op, &out);
}

static void update_run(void *arg)
{
    AUTO_FREE struct update *update = arg;
    struct relatime *relatime = update->relatime;

    update_send(update);
    HOLD(&relatime->mutex);
    if (--relatime->running == 0)
        fcond_wake_all(&relatime->ended);
}

static bool update_start(struct update *update)
{
    struct relatime *relatime = update->relatime;

    HOLD(&relatime->mutex);
    const bool is_started = relatime->running < UPDATES_MAX &&
                            fiber_start("access time", update_run, update) == 0;
    relatime->running += is_started;
    return is_started;
}

void relatime_follow(struct relatime *relatime, const struct call *call, enum fop op,
                     const void *args, const void *reply)
{
    if (op != FOP_LOOKUP && op != FOP_STAT && op != FOP_FSTAT && !is_listing(op) &&
        op != FOP_OPEN && op != FOP_READV && op != FOP_READLINK)
        return;
    const struct timespec now = env_wallclock();
    if (op == FOP_READDIRP) {
        const struct readdirp_reply *out = reply;
        for (const struct dirent_entry *entry = out->entries.first; entry; entry = entry->next)
            note_stat(relatime, entry->stat, now.tv_sec);
    } else if (op != FOP_OPEN && op != FOP_READDIR) {
        note_stat(relatime, fop_reply_stat(op, reply), now.tv_sec);
    }
    struct inode *inode = is_read_by_program(call, op, args) ? fop_subject(op, args) : NULL;
    if (!inode || !is_due(relatime, &inode->gfid) ||
        mounts_keep_time(relatime, call->pid, is_listing(op)) || !take_due(relatime, &inode->gfid))
        return;
    struct update *update = update_new(relatime, call, inode, is_listing(op), now);
    if (update && !update_start(update)) {
        update_send(update);
        free(update);
    }
}

/* --- life cycle ------------------------------------------------------------------------------- */

void relatime_init(struct relatime *relatime, struct xlator *xl)
{
    relatime->xl = xl;
    pthread_mutex_init(&relatime->mutex, NULL);
    fcond_init(&relatime->ended);
}

void relatime_drain(struct relatime *relatime)
{
    HOLD(&relatime->mutex);
    while (relatime->running > 0)
        fcond_wait(&relatime->ended, &relatime->mutex, "access times");
}

void relatime_fini(struct relatime *relatime)
{
    assert(relatime->running == 0);
    pthread_mutex_destroy(&relatime->mutex);
}
