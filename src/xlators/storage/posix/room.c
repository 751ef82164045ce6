/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Locks: none. Requests in parallel can pass the limit by their own size. */
#include "xlators/storage/posix/room.h"

#include <errno.h>

#include "brick/layout.h"
#include "brick/own_files.h"
#include "core/env_clone.h"
#include "core/env_extents.h"
#include "core/env_fs.h"
#include "fop/same_as.h"
#include "fop/space_limits.h"
#include "xlators/storage/posix/health.h"
#include "xlators/storage/posix/quarantine/quarantine.h"
#include "xlators/storage/posix/unlinked.h"

enum {
    PEER_TERM_S = 5,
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
    bool uses_reserve; /* a restore, which mostly shares blocks */
    bool is_heal;      /* it writes what the peers have already */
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

static int64_t own_reserve_bytes(struct posix *posix)
{
    struct statvfs vfs;

    return env_fstatvfs(posix->root_fd, &vfs) < 0
               ? 0
               : (int64_t)MIN(reserve_bytes(posix, &vfs) - (double)posix->room.withheld_bytes,
                              (double)(INT64_MAX / 4));
}

static int64_t peers_bytes(const struct room *room)
{
    const uint64_t reserved = room->reserved_bytes, withheld = room->withheld_bytes;

    return (int64_t)(withheld - MIN(withheld, reserved));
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
    if (admission->is_heal || admission->uses_reserve)
        admission->lacking -= peers_bytes(&posix->room);
    if (admission->uses_reserve)
        admission->lacking -= own_reserve_bytes(posix);
    posix->room.credit_bytes = MAX(spare - bytes, 0) / CREDIT_DIVISOR;
    posix->room.credit_until_ns = env_now_ns() + CREDIT_MS * NS_PER_MS;
}

/* Mortar's own work may use the reserve, but not another volume's space. */
static bool is_exempt(const struct room *room, const struct call *call, const struct dict *xdata)
{
    if (room->withheld_bytes > 0)
        return call->pid == PID_SELF_HEAL && room->reserved_bytes == 0;
    return !room->guards_reserve || call->pid < 0 || posix_is_internal(xdata);
}

int room_admit(struct posix *posix, const struct call *call, struct room_claim request)
{
    struct room *room = &posix->room;
    struct admission admission = { posix, request, .needed = (int64_t)request.bytes };

    if (is_exempt(room, call, request.xdata) || request.offset > INT64_MAX / 4 ||
        request.bytes > INT64_MAX / 4)
        return 0;
    if (env_now_ns() >= room->credit_until_ns ||
        atomic_fetch_sub(&room->credit_bytes, (int64_t)request.bytes) < (int64_t)request.bytes) {
        admission.is_heal = call->pid == PID_SELF_HEAL;
        admission.uses_reserve = call->pid < 0 &&
                                 same_as_get(request.xdata, &(struct same_as){ 0 });
        hop(pool_default(), admission_hop, &admission);
    }
    if (admission.lacking > 0)
        return -ENOSPC;
    if (posix->fs_kind == ENV_FS_BTRFS && request.is_write && admission.needed > 0)
        room->unsettled_bytes += request.bytes;
    return 0;
}

static void withheld_renew(struct room *room)
{
    const uint64_t now_ns = env_now_ns();
    uint64_t most = 0;

    for (const struct room_peer *peer = room->peers; peer < room->peers + ROOM_PEERS_MAX; peer++)
        most = now_ns < peer->until_ns ? MAX(most, (uint64_t)peer->bytes) : most;
    const uint64_t withheld = room->reserved_bytes + most;
    if (atomic_exchange(&room->withheld_bytes, withheld) < withheld)
        room->credit_until_ns = 0;
}

static int name_refuse(const char *name, void *arg)
{
    (void)name;
    (void)arg;
    return -ENOTEMPTY;
}

/* Or is the brick of a clone, which lies among them. */
static bool has_snapshots(const struct posix *posix)
{
    AUTO_FD store = env_openat(posix->root_fd, "../" BRICK_SNAPSHOT_STORE,
                               O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);

    return strstr(posix->directory, "/" BRICK_SNAPSHOT_STORE "/") ||
           (store >= 0 && dir_names_each(store, name_refuse, NULL) == -ENOTEMPTY);
}

/* Otherwise a brick looks at its reserve only now and then, and lets every overwrite pass. A
 * program could then take the last block, without which nothing can be restored. */
void room_review(struct posix *posix)
{
    withheld_renew(&posix->room);
    posix->room.guards_reserve = has_snapshots(posix) && spare_bytes(posix) < ROOM_NEAR_BYTES;
}

struct question {
    struct posix *posix;
    int64_t position, peer_spare; /* -1: not given */
    int64_t spare;                /* whatever the peers have */
};

/* A write that only a minority refuses succeeds, and a heal would then have to be refused. So the
 * peers of a brick that withholds space stop just before it does. */
static void question_hop(void *arg)
{
    struct question *question = arg;
    struct posix *posix = question->posix;
    const int64_t for_peers = peers_bytes(&posix->room);

    question->spare = true_spare_bytes(posix, -for_peers) + for_peers +
                      (int64_t)posix->awaited_bytes;
    if (question->position >= 0) {
        struct room_peer *peer = &posix->room.peers[question->position % ROOM_PEERS_MAX];
        const int64_t surplus = question->spare - question->peer_spare + ROOM_SET_MARGIN_BYTES;
        peer->bytes = question->peer_spare < 0 ? 0 : (uint64_t)MIN(MAX(surplus, 0), INT64_MAX / 4);
        peer->until_ns = env_now_ns() + PEER_TERM_S * NS_PER_S;
        withheld_renew(&posix->room);
    }
    reserve_check(posix);
}

/* -1: it is missing. */
static int64_t bytes_in(const json_t *request, const char *key)
{
    const json_t *value = json_object_get(request, key);

    return json_is_integer(value) ? MIN(MAX(json_integer_value(value), 0), INT64_MAX / 4) : -1;
}

int room_ask(struct posix *posix, const json_t *request, json_t *answer)
{
    const int64_t withheld = bytes_in(request, "withheld");
    struct question question = { posix, bytes_in(request, "peer"),
                                 .peer_spare = bytes_in(request, "peer-spare") };

    if (withheld >= 0) {
        posix->room.reserved_bytes = (uint64_t)withheld;
        withheld_renew(&posix->room);
    }
    hop(pool_default(), question_hop, &question);
    return json_object_set_new(answer, "spare", json_integer(question.spare)) < 0 ? -ENOMEM : 0;
}
