/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/bitrot-stub: detects data that the disk has changed (docs/spec/mortar-bitrot.md).
 * Promises: no read returns a block that does not match its checksum, unless it asks for that. A
 *           mismatch that a crash or a failed write can explain is never called bad. No write is
 *           refused for one. With `bitrot off`, no operation enters it.
 * Keeps:    checksums, the marks of damaged files and the scrubber's progress, all on the brick.
 * Locks:    a file's blocks, then mutex. */
#include "xlators/features/bitrot/bitrot.h"

#include <inttypes.h>
#include <jansson.h>

#include "brick/own_files.h"
#include "core/env_fs.h"
#include "core/env_fs_sums.h"
#include "fop/bitrot_compare.h"
#include "fop/bitrot_held.h"
#include "fop/call_victim.h"
#include "fop/fop_codec.h"
#include "fop/path_xattrs.h"

enum {
    LISTED_BLOCKS_MAX = 256,
    ROOM_RETRY_S = 5,
    DESCRIPTOR_SHARE = 16,
};

/* --- operations ------------------------------------------------------------------------------- */

/* A disk that has returned some damage is likely to have more. */
static bool scrub_is_demanded(struct bitrot *bitrot)
{
    HOLD(&bitrot->mutex);

    return bitrot->demands_scrub || bitrot->progress.bad_blocks > 0;
}

static int serve_list(struct bitrot *bitrot, struct ipc_reply *out)
{
    struct writer blocks = { 0 };
    unsigned doubtful;

    out->xdata = dict_new();
    int ret = out->xdata ? damage_list(bitrot, LISTED_BLOCKS_MAX, &blocks, &doubtful) : -ENOMEM;
    ret = MIN(ret, 0);
    if (ret == 0 && blocks.used > 0)
        ret = dict_set_bytes(out->xdata, BITROT_BLOCKS_KEY, blocks.data, (uint32_t)blocks.used);
    if (ret == 0 && scrub_is_demanded(bitrot) && !scrub_is_fresh(bitrot))
        ret = dict_set_int(out->xdata, BITROT_IS_UNSCRUBBED_KEY, 1);
    if (ret == 0 && copies_need_comparing(bitrot))
        ret = dict_set_int(out->xdata, BITROT_IS_UNCOMPARED_KEY, 1);
    writer_fini(&blocks);
    return ret;
}

static int command_serve(struct bitrot *bitrot, const struct call *call, const struct ipc_args *in,
                         struct ipc_reply *out)
{
    if (call->client && (!call->client->trusted || in->op == BITROT_SPOIL || in->op == BITROT_OPEN))
        return -EPERM;
    switch (in->op) {
    case BITROT_LIST:
        return dict_get(in->xdata, BITROT_HELD_WAIT_KEY) ? held_reads_serve(bitrot, in, out)
                                                         : serve_list(bitrot, out);
    case BITROT_CHANGED:
        return changed_serve(bitrot, in, out);
    case BITROT_DIGESTS:
        return digests_serve(bitrot, in, out);
    case BITROT_OPEN:
        return open_serve(bitrot, in);
    default:
        return repair_serve(bitrot, in, out);
    }
}

/* These name no inode, but overwrite the file that has the name. */
static struct inode *overwritten_by(struct bitrot *bitrot, enum fop op, const union fop_args *in)
{
    struct iatt stat;

    if (op != FOP_PUT && (op != FOP_CREATE || (in->create.flags & (O_TRUNC | O_EXCL)) != O_TRUNC))
        return NULL;
    return census_lookup(bitrot->census, fop_subject(op, in), fop_subject_name(op, in), &stat) == 0
               ? inode_get(bitrot->xl->graph->inodes, &stat.gfid)
               : NULL;
}

/* A file that is never written gets checksums too, so that it must stay empty. Its gfid may have
 * been another file's. */
static int creation_serve(struct bitrot *bitrot, struct call *call, enum fop op, const void *args,
                          void *reply)
{
    const int ret = fop_call(first_child(bitrot->xl), call, op, args, reply);
    const struct iatt *stat = fop_reply_stat(op, reply);

    if (ret < 0 || !stat || !S_ISREG(stat->mode))
        return ret;
    AUTO(inode) inode = inode_find(bitrot->xl->graph->inodes, &stat->gfid);
    if (inode && slot_get(&inode->slots, bitrot->xl))
        (void)inode_work(bitrot, inode, NULL, NULL); /* a failure leaves it unloaded */
    closer_note(bitrot, &stat->gfid, false);
    return ret;
}

struct removal {
    struct call_victim hook, *outer;
    gfid_t large; /* a victim that may have a table, or null */
};

static bool victim_note(struct call_victim *hook, const gfid_t *gfid, uint64_t size)
{
    struct removal *removal = container_of(hook, struct removal, hook);

    if (size >= SPAN_BYTES)
        removal->large = *gfid;
    return !call_victim_is_at(removal->outer, hook->parent, hook->name) ||
           removal->outer->may_remove(removal->outer, gfid, size);
}

/* The closer removes the table of a file that is gone, or else the next scrub does. */
static int removal_serve(struct bitrot *bitrot, struct call *call, enum fop op,
                         const union fop_args *in, void *reply)
{
    const struct inode *parent = op == FOP_RENAME ? in->rename.newparent : in->unlink.parent;
    const char *name = op == FOP_RENAME ? in->rename.newname : in->unlink.name;
    struct removal removal = { .outer = call->victim };

    if (call->pid < 0) /* the quarantine may keep the file, with a copy of its table */
        late_store_all(bitrot);
    if (parent && name) {
        removal.hook = (struct call_victim){ &parent->gfid, name, victim_note };
        call->victim = &removal.hook;
    }
    const int ret = fop_call(first_child(bitrot->xl), call, op, in, reply);
    call->victim = removal.outer;
    if (ret >= 0 && !gfid_is_null(&removal.large))
        closer_note(bitrot, &removal.large, true);
    return ret;
}

static int bitrot_any(struct xlator *xl, struct call *call, enum fop op, const void *args,
                      void *reply)
{
    struct bitrot *bitrot = xl->state;
    const union fop_args *in = args;

    if (op == FOP_IPC && in->ipc.op >= BITROT_LIST && in->ipc.op <= BITROT_DIGESTS)
        return command_serve(bitrot, call, &in->ipc, reply);
    if (op == FOP_IPC && in->ipc.op == COMMIT_MARKS)
        return commit_serve(bitrot);
    if (op == FOP_IPC && in->ipc.op == STANDING_REST) /* a scrub finds work without a change */
        return may_have_bad(bitrot) || copies_need_comparing(bitrot) ? -EBUSY : 0;
    AUTO(inode) overwritten = overwritten_by(bitrot, op, in);
    struct written written = { .inode = overwritten, .extent.end = UINT64_MAX };
    const bool writes = overwritten || written_by(op, args, &written);
    int ret = op == FOP_COPY_FILE_RANGE
                  ? range_verify(bitrot, in->copy_file_range.in->inode,
                                 in->copy_file_range.in_offset, in->copy_file_range.size)
                  : 0;
    if (ret == -EIO && bitrot->has_copies) /* the client then reads, and settles what it must */
        ret = -EXDEV;
    if (ret == 0 && writes)
        ret = written_serve(bitrot, call, op, args, reply, &written);
    else if (ret == 0 && (op == FOP_CREATE || op == FOP_MKNOD || op == FOP_PUT))
        ret = creation_serve(bitrot, call, op, args, reply);
    else if (ret == 0 && (op == FOP_UNLINK || op == FOP_RENAME) && bitrot->has_tables)
        ret = removal_serve(bitrot, call, op, in, reply);
    else if (ret == 0)
        ret = fop_call(first_child(xl), call, op, args, reply);
    if (ret >= 0)
        reply_correct(bitrot, op, reply, op == FOP_STAT || op == FOP_FSTAT);
    return ret;
}

/* --- glusterd --------------------------------------------------------------------------------- */

static json_t *damaged_file(struct bitrot *bitrot, const gfid_t *gfid)
{
    AUTO(inode) inode = inode_get(bitrot->xl->graph->inodes, gfid);
    const struct getxattr_args in = { .inode = inode, .name = GFID_PATH_XATTR };
    struct getxattr_reply out = { 0 };
    int ret = inode ? fop_getxattr(first_child(bitrot->xl), &(struct call){ 0 }, &in, &out)
                    : -ENOMEM;
    const char *path = ret < 0 ? NULL : dict_get_str(out.dict, GFID_PATH_XATTR);
    json_t *file = bitrot_file_json(gfid, path);

    getxattr_reply_fini(&out);
    return file;
}

static gfid_t disputed_of(struct bitrot *bitrot)
{
    HOLD(&bitrot->mutex);

    return bitrot->progress.disputed;
}

static json_t *state_of(struct bitrot *bitrot, bool with_files)
{
    const gfid_t gfid = disputed_of(bitrot);
    json_auto_t *disputed = gfid_is_null(&gfid) ? NULL : damaged_file(bitrot, &gfid);
    json_auto_t *files = with_files ? json_array() : NULL;
    struct writer blocks = { 0 };
    unsigned doubtful;
    const int damaged = damage_list(bitrot, 1, &blocks, &doubtful);

    for (size_t at = 0; files && writer_ok(&blocks) && at < blocks.used;
         at += sizeof(struct bitrot_span))
        json_array_append_new(files, damaged_file(bitrot, (const gfid_t *)(blocks.data + at)));
    writer_fini(&blocks);
    HOLD(&bitrot->mutex);
    const struct progress *progress = &bitrot->progress;
    return json_pack(
        "{s:I, s:b, s:i, s:b, s:I, s:I, s:I, s:I, s:I, s:i, s:I, s:I, s:O*, s:I, s:i, "
        "s:i, s:I, s:O*, s:I, s:I, s:I}",
        "generation", (json_int_t)bitrot->generation, "scrubbing", progress->is_scrubbing,
        "percent",
        progress->is_scrubbing ? census_bucket_of(&progress->last) * 100 / CENSUS_BUCKETS : 0,
        "scanning", bitrot->needs_scan || bitrot->is_scanning, "queued",
        (json_int_t)(bitrot->queue.count + bitrot->idle.count) + bitrot->is_closing, "scrubbed",
        (json_int_t)progress->scrubbed, "skipped", (json_int_t)progress->skipped, "ended",
        (json_int_t)progress->ended_s, "duration", (json_int_t)progress->duration_s, "damaged",
        MAX(damaged, 0), "detected", (json_int_t)bitrot->detected, "repaired",
        (json_int_t)progress->repaired, "files", files, "left-s",
        (json_int_t)job_seconds_left(&bitrot->job), "scan-percent",
        bitrot->is_scanning ? (int)(bitrot->passed * 100 / CENSUS_BUCKETS) : 0, "protected-percent",
        (int)(progress->converted * 100 / CENSUS_BUCKETS), "bad-blocks",
        (json_int_t)progress->bad_blocks, "disputed", disputed, "doubtful", (json_int_t)doubtful,
        "scrub-began", (json_int_t)progress->scrubbed_s, "damaged-at",
        /* no scrub could follow one in the future */
        (json_int_t)(progress->damaged_s <= (uint64_t)env_wallclock().tv_sec ? progress->damaged_s
                                                                             : 0));
}

static void wake(struct bitrot *bitrot)
{
    HOLD(&bitrot->mutex);

    fcond_wake_all(&bitrot->changed);
    fcond_wake_all(&bitrot->held_changed);
}

static int bitrot_ask(struct xlator *xl, const char *what, const struct json_t *request,
                      struct json_t *answer)
{
    struct bitrot *bitrot = xl->state;
    const bool scrubs = strcmp(what, "bitrot-scrub") == 0,
               lists = strcmp(what, "bitrot-status") == 0;

    (void)request;
    if (!scrubs && !lists && strcmp(what, "data-state") != 0)
        return -EOPNOTSUPP;
    if (!bitrot->is_on)
        return 0;
    if (scrubs)
        scrub_request(bitrot);
    return json_object_set_new(answer, "bitrot", state_of(bitrot, lists)) < 0 ? -ENOMEM : 0;
}

static void bitrot_dump(struct xlator *xl, struct dump *dump)
{
    struct bitrot *bitrot = xl->state;

    if (!bitrot->is_on)
        return;
    dump_value(dump, "changes-that-synced", "%" PRIu64, (uint64_t)bitrot->delayed);
    dump_value(dump, "late-sums", "%" PRIu64, late_added(&bitrot->late));
}

/* --- life ------------------------------------------------------------------------------------- */

/* It is first asked before the options are stored in the state. */
static bool bitrot_passes_through(const struct xlator *xl)
{
    bool is_on = false;

    if (xl->inited)
        return !((const struct bitrot *)xl->state)->is_on;
    (void)option_parse_bool(option_set_get(&xl->options, "bitrot") ?: "off", &is_on);
    return !is_on;
}

static int bitrot_init(struct xlator *xl)
{
    struct bitrot *bitrot = xl->state;

    bitrot->census = census_of(xl);
    if (bitrot->is_on && (!bitrot->brick || !bitrot->census)) {
        log_error(xl, 0, "option bitrot on needs export, and storage/posix below it");
        return -EINVAL;
    }
    bitrot->xl = xl;
    bitrot->home = (struct sums_home){ -1, -1, .generation = (uint32_t)bitrot->generation };
    bitrot->home.open_max = env_files_max() / DESCRIPTOR_SHARE;
    bitrot->bad_dir = -1;
    bitrot->bad_notes = 1;
    bitrot->queue = bitrot->idle = bitrot->busy = map_of(sizeof(struct queued));
    bitrot->bounds = map_of(sizeof(struct range_map));
    bitrot->unfiled = map_of(SPAN_BLOCKS);
    pthread_mutex_init(&bitrot->mutex, NULL);
    fcond_init(&bitrot->changed);
    fcond_init(&bitrot->held_changed);
    late_home_init(&bitrot->late);
    pacer_init(&bitrot->pacer);
    fgroup_init(&bitrot->fibers, 0);
    return 0;
}

/* On a full or read-only disk the brick must still serve. */
static void open_hop(void *arg)
{
    const int flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC;
    struct bitrot *bitrot = arg;
    struct sums_home *home = &bitrot->home;
    char name[32];

    snprintf(name, sizeof(name), SUMS_DIR_PREFIX "%" PRIu32, home->generation);
    const bool is_first = home->root < 0;
    if (is_first) {
        home->root = env_openat(AT_FDCWD, bitrot->brick, flags, 0);
        const enum env_fs_kind kind = env_fs_kind(home->root);
        home->avoids_direct_reads = env_direct_reads_are_stale(kind);
        home->commits_in_order = env_commits_in_order(home->root);
        home->fs_has_sums = env_fs_checks_data(home->root);
        home->is_xfs = kind == ENV_FS_XFS;
        env_random(&home->run, sizeof(home->run));
        home->run |= 1;
    }
    home->dir = home->root < 0 ? home->root : own_dir_open(home->root, name);
    int ret = is_first ? salt_find(home) : 0;
    if (ret < 0) {
        env_close(home->dir);
        home->dir = ret;
    }
    if (home->dir < 0)
        return;
    own_dirs_remove(home->root, SUMS_DIR_PREFIX, name);
    (void)env_mkdirat(home->dir, SUMS_BAD_DIR, 0700); /* the open tells */
    bitrot->bad_dir = env_openat(home->dir, SUMS_BAD_DIR, flags, 0);
    ret = progress_open(bitrot);
    if (ret < 0) { /* no later process may trust what this one leaves unsynced */
        env_random(&home->run, sizeof(home->run));
        home->run |= 1;
        log_warn(bitrot->xl, ret, "cannot save the scrubber's state");
    }
}

static bool lacks_room(int error)
{
    return error == -ENOSPC || error == -EDQUOT;
}

static bool room_await(struct bitrot *bitrot)
{
    HOLD(&bitrot->mutex);

    if (!bitrot->is_stopping)
        (void)fcond_wait_until(&bitrot->changed, &bitrot->mutex, "room on the disk",
                               env_now_ns() + ROOM_RETRY_S * NS_PER_S);
    return !bitrot->is_stopping;
}

static void work_begin(void *arg)
{
    struct bitrot *bitrot = arg;

    while (bitrot->home.dir < 0 && room_await(bitrot))
        hop(pool_default(), open_hop, bitrot);
    if (bitrot->home.dir < 0)
        return;
    if (fgroup_start(&bitrot->fibers, "scrubber", scrubber_run, bitrot) < 0)
        log_error(bitrot->xl, -ENOMEM, "cannot start the scrubber");
    (void)fgroup_start(&bitrot->fibers, "late sums", late_run, bitrot); /* or none is late */
    closer_run(bitrot);
}

static int bitrot_start(struct xlator *xl)
{
    struct bitrot *bitrot = xl->state;

    if (!bitrot->is_on)
        return 0;
    hop(pool_default(), open_hop, bitrot);
    const int dir = bitrot->home.dir;
    if (dir < 0) {
        log_error(xl, dir, "cannot open the directory for checksums in %s/.glusterfs",
                  bitrot->brick);
        if (!lacks_room(dir))
            return dir;
        bitrot->needs_scan = true;
    }
    bitrot->is_inserted = !xl->is_apart;
    return fgroup_start(&bitrot->fibers, "closer", work_begin, bitrot);
}

static void bitrot_resume(struct xlator *xl)
{
    ((struct bitrot *)xl->state)->is_inserted = true;
}

static int bitrot_reconfigure(struct xlator *xl, const struct option_set *set)
{
    (void)set;
    wake(xl->state);
    return 0;
}

static int bitrot_detach(struct xlator *xl)
{
    struct bitrot *bitrot = xl->state;

    bitrot->is_leaving = true;
    bitrot->is_stopping = true; /* a scrub must not judge writes that no longer pass through */
    return 0;
}

static void close_hop(void *arg)
{
    struct bitrot *bitrot = arg;

    if (bitrot->is_leaving)
        own_dirs_remove(bitrot->home.root, SUMS_DIR_PREFIX, "");
    else
        progress_close(bitrot);
}

static void bitrot_stop(struct xlator *xl)
{
    struct bitrot *bitrot = xl->state;

    bitrot->is_stopping = true;
    wake(bitrot);
    late_wake(&bitrot->late);
    fgroup_wait(&bitrot->fibers, NULL, NULL);
    if (bitrot->home.dir >= 0)
        hop(pool_default(), close_hop, bitrot);
}

static void bitrot_fini(struct xlator *xl)
{
    struct bitrot *bitrot = xl->state;
    const int fds[] = { bitrot->home.root, bitrot->home.dir, bitrot->bad_dir };

    if (!bitrot->xl)
        return;
    for (size_t i = 0; i < ARRAY_SIZE(fds); i++)
        if (fds[i] >= 0)
            env_close(fds[i]);
    map_clear(&bitrot->queue, NULL);
    map_clear(&bitrot->idle, NULL);
    map_clear(&bitrot->busy, NULL);
    map_clear(&bitrot->unfiled, NULL);
    bounds_clear(bitrot);
    late_home_fini(&bitrot->late);
    pacer_fini(&bitrot->pacer);
    fgroup_fini(&bitrot->fibers);
    pthread_mutex_destroy(&bitrot->mutex);
}

static void bitrot_forget(struct xlator *xl, struct inode *inode, void *state)
{
    (void)inode;
    watched_free(xl->state, state);
}

#define FIXED "glusterd replaces the translator instead"

static const struct option bitrot_options[] = {
    OPTION_BOOL(struct bitrot, is_on, "bitrot", .fallback = "off", .fixed_because = FIXED,
                .help = "Keep block checksums, and check every read."),
    OPTION_BOOL(struct bitrot, has_copies, "has-copies", .fallback = "off", .flags = OPTION_LIVE,
                .help = "Other bricks can settle the blocks that a crash has left in doubt."),
    OPTION_PATH(struct bitrot, brick, "export", .fixed_because = FIXED,
                .help = "The brick's directory."),
    OPTION_INT(struct bitrot, generation, "generation", .fallback = "0", .max = UINT32_MAX,
               .fixed_because = FIXED, .help = "Must differ each time that it is turned on."),
    OPTION_INT(struct bitrot, signing_s, "signing-time", .fallback = "120", .min = 1,
               .max = INT32_MAX, .flags = OPTION_LIVE | OPTION_CLAMPED,
               .help = "Seconds after which the checksums of an idle file are synced."),
    OPTION_INT(struct bitrot, period_s, "scrub-period", .fallback = "1209600", .min = 1,
               .max = INT32_MAX, .flags = OPTION_LIVE,
               .help = "Seconds between the starts of scrubs."),
    OPTION_INT(struct bitrot, load_percent, "scrub-load", .fallback = "25", .min = 1, .max = 100,
               .flags = OPTION_LIVE,
               .help = "Up to 25 a scrub yields; above, it keeps half of the time; at 100, all."),
    OPTION_BOOL(struct bitrot, is_paused, "scrub-paused", .fallback = "off", .flags = OPTION_LIVE,
                .help = "Do not scrub. The checks of reads go on."),
    OPTION_BOOL(struct bitrot, defers_sweeps, "defers-sweeps", .fallback = "off",
                .flags = OPTION_LIVE, .help = "Begin no walk of the brick."),
    OPTION_BOOL(struct bitrot, demands_scrub, "demands-scrub", .fallback = "on",
                .flags = OPTION_LIVE,
                .help = "The last spare brick may leave only after a recent scrub of this one."),
    OPTION_END,
};

const struct xlator_type xlator_features_bitrot_stub = {
    .name = "features/bitrot-stub",
    .state_size = sizeof(struct bitrot),
    .options = bitrot_options,
    .children_min = 1,
    .children_max = 1,
    .init = bitrot_init,
    .start = bitrot_start,
    .resume = bitrot_resume,
    .reconfigure = bitrot_reconfigure,
    .detach = bitrot_detach,
    .stop = bitrot_stop,
    .fini = bitrot_fini,
    .passes_through = bitrot_passes_through,
    .forget = bitrot_forget,
    .ask = bitrot_ask,
    .dump = bitrot_dump,
    .bypass = bitrot_bypass,
    .lease_ops = &bitrot_lease_ops,
    .fops = { .readv = bitrot_readv,
              .rchecksum = bitrot_rchecksum,
              .xattrop = bitrot_xattrop,
              .fsync = bitrot_fsync,
              .lookup = bitrot_lookup,
              .seek = bitrot_seek,
              .readdirp = bitrot_readdirp },
    .any = bitrot_any,
};
