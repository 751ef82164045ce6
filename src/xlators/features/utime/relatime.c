/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A slot holds: 32 bits of the gfid | 31 bits of the old access time and today's date | IS_DUE.
 * So a brick that ignores the update gets it once a day, and not at each read. */
#include "xlators/features/utime/relatime.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "core/env.h"
#include "fop/fop_codec.h"
#include "graph/fop_call.h"

enum {
    DAY_S = 24 * 3600,
    IS_DUE = 1,
    TAG_SHIFT = 32,
    UPDATES_MAX = 64,
};

struct update {
    struct relatime *relatime;
    struct inode *inode;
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

static void note_stat(struct relatime *relatime, const struct iatt *stat, int64_t now_s)
{
    if (!stat || !S_ISREG(stat->mode) || gfid_is_null(&stat->gfid))
        return;
    _Atomic uint64_t *slot = slot_of(relatime, &stat->gfid);
    if (stat->atime.sec > now_s - DAY_S) {
        if (is_slot_of(*slot, &stat->gfid))
            *slot = 0;
        return;
    }
    const uint32_t age = ((uint32_t)stat->atime.sec + (uint32_t)(now_s / DAY_S)) << 1;
    const uint64_t updated = gfid_key(&stat->gfid) >> TAG_SHIFT << TAG_SHIFT | age;
    if (*slot != updated)
        *slot = updated | IS_DUE;
}

static bool take_due(struct relatime *relatime, const gfid_t *gfid)
{
    _Atomic uint64_t *slot = slot_of(relatime, gfid);
    uint64_t value = *slot;

    return (value & IS_DUE) && is_slot_of(value, gfid) &&
           atomic_compare_exchange_strong(slot, &value, value - IS_DUE);
}

/* --- whose reads count ------------------------------------------------------------------------ */

static bool is_word(const char *text, size_t bytes, const char *word)
{
    return bytes == strlen(word) && memcmp(text, word, bytes) == 0;
}

/* The kernel leaves access times to a FUSE server, so its flags must be applied here. */
static bool mount_keeps_times(struct graph *graph)
{
    bool noatime = false, read_only = false;

    HOLD(&graph->shown);
    if (!graph->top || strcmp(graph->top->type->name, "mount/fuse") != 0)
        return false;
    const struct option_set *options = &graph->top->options;
    (void)!option_parse_bool(option_set_get(options, "read-only") ?: "off", &read_only);
    for (const char *at = option_set_get(options, "fuse-mountopts") ?: ""; *at;) {
        const size_t bytes = strcspn(at, ",");
        noatime = is_word(at, bytes, "noatime") || (noatime && !is_word(at, bytes, "atime"));
        read_only = is_word(at, bytes, "ro") || (read_only && !is_word(at, bytes, "rw"));
        at += bytes + (at[bytes] == ',');
    }
    return noatime || read_only;
}

/* Reading ahead has neither a process nor an open file. */
static bool is_read_by_program(const struct call *call, enum fop op, const void *args)
{
    if ((op != FOP_OPEN && op != FOP_READV) || (call->pid < 0 && call->pid != PID_NO_ROOT_SQUASH))
        return false;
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
                                 struct inode *inode, struct timespec now)
{
    struct update *update = malloc(sizeof(*update) + call->group_count * sizeof(call->groups[0]));

    if (!update)
        return NULL;
    update->relatime = relatime;
    update->inode = inode_ref(inode);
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
    const struct open_args in = { .inode = inode, .fd = fd, .flags = flags };
    struct open_reply out = { 0 };

    if (fd) /* after a failure, the next day's use tries again */
        (void)!fop_open(first_child(update->relatime->xl), &update->call, &in, &out);
    open_reply_fini(&out);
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
    if (op != FOP_LOOKUP && op != FOP_STAT && op != FOP_FSTAT && op != FOP_READDIRP &&
        op != FOP_OPEN && op != FOP_READV)
        return;
    const struct timespec now = env_wallclock();
    if (op == FOP_READDIRP) {
        const struct readdirp_reply *out = reply;
        for (const struct dirent_entry *entry = out->entries.first; entry; entry = entry->next)
            note_stat(relatime, entry->stat, now.tv_sec);
    } else if (op != FOP_OPEN) {
        note_stat(relatime, fop_reply_stat(op, reply), now.tv_sec);
    }
    struct inode *inode = is_read_by_program(call, op, args) ? fop_subject(op, args) : NULL;
    if (!inode || !take_due(relatime, &inode->gfid) || mount_keeps_times(relatime->xl->graph))
        return;
    struct update *update = update_new(relatime, call, inode, now);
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
