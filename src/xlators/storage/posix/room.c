/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Locks: none. Requests in parallel can pass the limit by their own size. */
#include "xlators/storage/posix/room.h"

#include <errno.h>

#include "core/env_clone.h"
#include "core/env_extents.h"
#include "core/env_fs.h"
#include "fop/space_limits.h"
#include "graph/upcall.h"
#include "xlators/storage/posix/health.h"
#include "xlators/storage/posix/quarantine/quarantine.h"
#include "xlators/storage/posix/unlinked.h"

enum {
    WATCH_S = 10,
    WAIT_LIMIT_S = 25, /* below the time after which a guest resets its disk */
    VERDICT_S = 5,
    POLL_MS = 50,
    CREDIT_MS = 100,
    CREDIT_DIVISOR = 16,         /* other bricks may be writing too */
    BTRFS_SLACK_MAX = 256 << 20, /* it refuses writes before it reports that nothing is available */
    EXTENTS_BATCH = 32,
    SECTOR_BYTES = 512,
};

struct admission {
    struct posix *posix;
    struct room_claim request;
    int64_t needed, lacking;
};

/* Negative below the reserve. The margin is for the names that a writer goes on to create. */
static int64_t spare_bytes(struct posix *posix)
{
    struct statvfs vfs;

    if (env_fstatvfs(posix->root_fd, &vfs) < 0 || vfs.f_blocks == 0)
        return INT64_MAX / 2; /* the write finds out */
    const double unit = (double)vfs.f_frsize;
    const fsblkcnt_t for_data = posix->fs_kind == ENV_FS_BTRFS ? vfs.f_bavail : vfs.f_bfree;
    const double size = (double)vfs.f_blocks * unit;
    const double slack = posix->fs_kind == ENV_FS_BTRFS ? MIN(size / 50, (double)BTRFS_SLACK_MAX)
                                                        : 0;
    const double usable = (double)for_data * unit - slack - (double)posix->room.withheld_bytes;
    const double spare = MIN(usable, (double)vfs.f_bfree * unit - reserve_bytes(posix, &vfs));
    return (int64_t)MAX(spare, (double)(INT64_MIN / 2)) -
           (int64_t)space_margin_bytes(vfs.f_blocks * vfs.f_frsize);
}

/* Without a map of the file, only one that has no holes is known to have its blocks. */
static uint64_t unmapped_need(const struct room_claim *request)
{
    struct stat st;

    return env_fstat(request->fd, &st) == 0 && st.st_blocks * SECTOR_BYTES >= st.st_size &&
                   request->offset + request->bytes <= (uint64_t)st.st_size
               ? 0
               : request->bytes;
}

static uint64_t new_bytes(const struct room_claim *request)
{
    const uint64_t end = request->offset + request->bytes;
    struct env_extent extents[EXTENTS_BATCH];
    uint64_t held = 0, offset = request->offset;
    int count = EXTENTS_BATCH;

    while (count == EXTENTS_BATCH && offset < end) {
        count = env_extents(request->fd, offset, extents, EXTENTS_BATCH);
        if (count < 0)
            return unmapped_need(request);
        for (const struct env_extent *at = extents; at < extents + count; at++) {
            const uint64_t from = MAX(at->offset, offset), to = MIN(at->offset + at->bytes, end);
            held += from < to && !(at->is_shared && request->is_write) ? to - from : 0;
            offset = MAX(offset, at->offset + at->bytes);
        }
    }
    return request->bytes - MIN(held, request->bytes);
}

/* btrfs counts data only once it has been written out. */
static int64_t settled_spare_bytes(struct posix *posix, int64_t wanted)
{
    const int64_t spare = spare_bytes(posix), unsettled = (int64_t)posix->room.unsettled_bytes;

    if (unsettled == 0 || spare - unsettled >= wanted)
        return spare - unsettled;
    best_effort(env_syncfs(posix->root_fd));
    posix->room.unsettled_bytes = 0;
    return spare_bytes(posix);
}

/* The blocks that XFS adds beyond the end of growing files are neither used nor anybody's own. */
static int64_t true_spare_bytes(struct posix *posix, int64_t wanted)
{
    const int64_t spare = settled_spare_bytes(posix, wanted);

    if (spare >= wanted || posix->fs_kind != ENV_FS_XFS)
        return spare;
    env_drop_speculation(posix->root_fd);
    return spare_bytes(posix);
}

static void admission_hop(void *arg)
{
    struct admission *admission = arg;
    struct posix *posix = admission->posix;
    const int64_t bytes = (int64_t)admission->request.bytes;
    int64_t spare = true_spare_bytes(posix, bytes);

    posix->room.looks++;
    admission->needed = spare >= bytes ? bytes : (int64_t)new_bytes(&admission->request);
    if (admission->needed > MAX(spare, 0) &&
        (quarantine_make_room(posix, (uint64_t)admission->needed) || unlinked_make_room(posix)))
        spare = spare_bytes(posix);
    admission->lacking = admission->needed ? admission->needed - spare : 0;
    posix->room.credit_bytes = MAX(spare - bytes, 0) / CREDIT_DIVISOR;
    posix->room.credit_until_ns = env_now_ns() + CREDIT_MS * NS_PER_MS;
}

static bool has_hope(const struct room *room, const struct admission *admission)
{
    return env_now_ns() < room->watched_until_ns &&
           (env_now_ns() >= room->verdict_until_ns ||
            (uint64_t)admission->lacking <= room->freeable_bytes);
}

/* Or it would take this brick for a slow one, and go on without it. */
static void client_notify(struct posix *posix, const struct client *client)
{
    struct upcall notice = { .gfid = gfid_root,
                             .contention = CONTENTION_INODELK,
                             .domain = ROOM_WAIT_KEY,
                             .name = "",
                             .clients = &client,
                             .client_count = 1 };

    if (client)
        xlator_notify(posix->xl, EVENT_UPCALL, &notice);
}

static void room_await(struct room *room, const struct call *call, struct admission *admission)
{
    const uint64_t until_ns = env_now_ns() + WAIT_LIMIT_S * NS_PER_S;
    uint64_t notice_ns = 0;

    room->waiters++;
    while (admission->lacking > 0 && has_hope(room, admission) && env_now_ns() < until_ns) {
        room->needed_bytes = MAX((uint64_t)room->needed_bytes, (uint64_t)admission->needed);
        if (env_now_ns() >= notice_ns) {
            notice_ns = env_now_ns() + ROOM_NOTICE_EVERY_S * NS_PER_S;
            client_notify(admission->posix, call->client);
        }
        if (!posix_pause(admission->posix, POLL_MS * NS_PER_MS, "room on the disk"))
            break;
        hop(pool_default(), admission_hop, admission);
    }
    room->needed_bytes = 0; /* the other waiters note theirs again */
    room->relieved += admission->lacking <= 0;
    room->waiters--;
}

/* A copy of data that the volume has already is neither delayed nor refused here. */
static bool is_exempt(const struct room *room, const struct call *call)
{
    return call->pid == PID_SELF_HEAL || call->pid == PID_REBALANCE ||
           (room->withheld_bytes == 0 && env_now_ns() >= room->watched_until_ns);
}

int room_admit(struct posix *posix, const struct call *call, struct room_claim request)
{
    struct room *room = &posix->room;
    struct admission admission = { posix, request, .needed = (int64_t)request.bytes };

    if (is_exempt(room, call) || request.offset > INT64_MAX / 4 || request.bytes > INT64_MAX / 4)
        return 0;
    if (env_now_ns() >= room->credit_until_ns ||
        atomic_fetch_sub(&room->credit_bytes, (int64_t)request.bytes) < (int64_t)request.bytes)
        hop(pool_default(), admission_hop, &admission);
    if (admission.lacking > 0 && !request.is_tentative)
        room_await(room, call, &admission);
    /* An allocation that fails would fill the disk for a moment, and cost snapshots. */
    if (admission.lacking > 0 && (room->withheld_bytes > 0 || !request.is_write))
        return -ENOSPC;
    room->tentative += request.is_tentative && admission.needed > 0;
    if (posix->fs_kind == ENV_FS_BTRFS && request.is_write && admission.needed > 0)
        room->unsettled_bytes += request.bytes;
    return 0;
}

struct question {
    struct posix *posix;
    int64_t wanted, spare;
    bool has_removals;
};

static void question_hop(void *arg)
{
    struct question *question = arg;

    if (question->has_removals && question->posix->fs_kind == ENV_FS_BTRFS &&
        spare_bytes(question->posix) < question->wanted)
        env_hasten_frees(question->posix->root_fd);
    question->spare = true_spare_bytes(question->posix, question->wanted) +
                      (int64_t)question->posix->awaited_bytes;
    reserve_check(question->posix);
}

/* -1: it is missing. */
static int64_t bytes_in(const json_t *request, const char *key)
{
    const json_t *value = json_object_get(request, key);

    return json_is_integer(value) ? MIN(MAX(json_integer_value(value), 0), INT64_MAX / 4) : -1;
}

int room_ask(struct posix *posix, const json_t *request, json_t *answer)
{
    const int64_t withheld = bytes_in(request, "withheld"),
                  freeable = bytes_in(request, "freeable");
    struct question question = { posix, bytes_in(request, "headroom"),
                                 .has_removals = json_is_true(
                                     json_object_get(request, "removed")) };
    struct room *room = &posix->room;

    if (withheld >= 0) {
        if (atomic_exchange(&room->withheld_bytes, (uint64_t)withheld) < (uint64_t)withheld)
            room->credit_until_ns = 0;
        room->watched_until_ns = json_is_true(json_object_get(request, "watched"))
                                     ? env_now_ns() + WATCH_S * NS_PER_S
                                     : 0;
    }
    if (freeable >= 0) {
        room->freeable_bytes = (uint64_t)freeable;
        room->verdict_until_ns = env_now_ns() + VERDICT_S * NS_PER_S;
    }
    hop(pool_default(), question_hop, &question);
    json_t *fields = json_pack("{s:I, s:I, s:I, s:I}", "spare", (json_int_t)question.spare,
                               "needed", room->waiters ? (json_int_t)room->needed_bytes : 0,
                               "relieved", (json_int_t)room->relieved, "tentative",
                               (json_int_t)room->tentative);
    return json_object_update_new(answer, fields) < 0 ? -ENOMEM : 0;
}
