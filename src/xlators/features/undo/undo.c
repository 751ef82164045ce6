/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/undo: lets a brick of a dispersed volume take back changes to a fragment that too few
 * other bricks have (docs/spec/mortar-disperse.md).
 * Promises: until a commit, a fragment can return to its last committed state, also after a power
 *           loss. While the host stays up, it can return to the state after any complete change.
 *           A client that does not know about logs cannot use a fragment that has one.
 * Keeps:    one log for each fragment with uncommitted changes, named by its gfid.
 * Locks:    fragment.lock, then fragment.syncing, or on a worker fragment.appending and
 *           undo.sparing. */
#include "xlators/features/undo/undo.h"

#include <errno.h>
#include <jansson.h>
#include <stdlib.h>

#include "core/env.h"
#include "fop/cluster_keys.h"
#include "fop/fop_codec.h"
#include "fop/holes.h"
#include "fop/lock_keys.h"
#include "fop/range_record.h"
#include "graph/client.h"

enum {
    LEAVING_S_MAX = 3600
};

/* On success the caller has the shared lock. */
static int fragment_enter(struct fragment *fragment)
{
    struct undo_report report;

    for (frwlock_read(&fragment->lock); !fragment->is_loaded; frwlock_read(&fragment->lock)) {
        frwlock_unlock(&fragment->lock);
        frwlock_write(&fragment->lock);
        const int ret = fragment->is_loaded ? 0 : checkpoint_query(fragment, &report);
        frwlock_unlock(&fragment->lock);
        if (ret < 0)
            return ret;
    }
    return 0;
}

/* features/read-only is below, and takes this translator's own requests for the brick's. */
static bool is_frozen_out(const struct xlator *xl, const struct call *call)
{
    return ((const struct undo *)xl->state)->is_frozen && call->client &&
           !(call->client->trusted && call->pid == PID_SELF_HEAL);
}

/* --- changes ---------------------------------------------------------------------------------- */

static bool has_only_zeros(const struct payload *payload)
{
    for (uint32_t i = 0; i < payload->segs; i++)
        if (!is_zeros(payload->iov[i].iov_base, payload->iov[i].iov_len))
            return false;
    return true;
}

/* Only a record about committed bytes must be on disk first: after a power loss the rest is cut.
 * Appends rewrite the last stripe again and again, and one synced record of it is enough. */
static int log_change(struct fragment *fragment, const struct undo_request *request,
                      struct undo_record record)
{
    const uint64_t committed = fragment_length(request->base_size, request->data_bricks);
    const uint64_t end = record.offset + record.bytes;
    const bool has_old = record.bytes > 0 && record.offset < MAX(committed, fragment->extent);
    const bool is_durable = record.bytes > 0 &&
                            record.offset < MIN(committed, fragment->saved_from);
    struct readv_reply old = { 0 };

    int ret = has_old ? fragment_read(fragment, record.offset, record.bytes, NULL, &old) : 0;
    if (ret == -EIO)
        ret = spoiled_save(fragment, request, &record, &old);
    if (ret >= 0)
        ret = fragment_append(fragment, request, record,
                              has_only_zeros(&old.payload) ? NULL : &old.payload, is_durable);
    if (ret == 0 && is_durable && end >= committed)
        fragment->saved_from = record.offset;
    readv_reply_fini(&old);
    return ret;
}

/* Without memory, the next change asks. */
static void checkpoint_request(struct dict **xdata)
{
    AUTO(dict) more = dict_copy(*xdata);

    if (!more || dict_set_int(more, UNDO_DUE_KEY, 1) < 0)
        return;
    dict_unref(*xdata);
    *xdata = TAKE(more);
}

static int change(struct fragment *fragment, struct call *call, const struct undo_request *request,
                  enum fop op, const void *args, void *reply)
{
    struct undo_record record = { RECORD_CHANGE, request->number, .size = request->size };
    union fop_args in;

    memcpy(&in, args, fop_info[op].args_size);
    if (op == FOP_WRITEV) {
        record.offset = in.writev.offset;
        record.bytes = in.writev.payload.bytes;
    } else if (op == FOP_DISCARD) {
        record.offset = in.discard.offset;
        record.bytes = in.discard.size;
    } else if (op == FOP_TRUNCATE || op == FOP_FTRUNCATE) { /* only the commit makes it shorter */
        uint64_t *length = op == FOP_TRUNCATE ? &in.truncate.offset : &in.ftruncate.offset;
        const uint64_t kept = MAX(fragment_length(request->base_size, request->data_bricks),
                                  fragment->extent);
        record.offset = *length = MAX(*length, kept);
    } else {
        return -EINVAL;
    }
    if (request->number == 0 || record.offset > INT64_MAX || record.bytes > UNDO_RANGE_BYTES_MAX)
        return -EINVAL;
    int ret = log_change(fragment, request, record);
    if (ret == 0)
        ret = fop_call(first_child(fragment->xl), call, op, &in, reply);
    if (ret < 0 || (op == FOP_WRITEV && (uint64_t)ret != record.bytes))
        return ret < 0 ? ret : -ENOSPC;
    if (logs_crowd_disk(fragment))
        checkpoint_request(fop_reply_xdata(op, reply));
    const struct undo_record done = { .kind = RECORD_DONE, .number = request->number };
    return fragment_append(fragment, request, done, NULL, false) ?: ret;
}

static int use_data(struct xlator *xl, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    struct undo_request request;
    struct inode *inode = fop_subject(op, args);

    int ret = undo_request_get(*fop_args_xdata(op, args), &request);
    if (ret == -EINVAL)
        return ret;
    if (inode && op == FOP_READV && request.step == UNDO_READ && request.number == 1)
        return checkpoint_read_base(xl, call, args, reply);
    if (!inode || (op == FOP_READV && request.step == UNDO_READ))
        return fop_call(first_child(xl), call, op, args, reply);
    if (request.step == UNDO_CHANGE && is_frozen_out(xl, call))
        return -EROFS;
    struct fragment *fragment = fragment_of(xl, inode);
    ret = fragment ? fragment_enter(fragment) : -ENOMEM;
    if (ret < 0)
        return ret;
    if (request.step == UNDO_CHANGE)
        ret = change(fragment, call, &request, op, args, reply);
    else
        ret = fragment->end ? -EIO : fop_call(first_child(xl), call, op, args, reply);
    frwlock_unlock(&fragment->lock);
    if (request.step == UNDO_CHANGE)
        snapshot_await(xl, call);
    return ret;
}

#define USES_DATA(name, op)                                                                        \
    static int undo_##name(struct xlator *xl, struct call *call, const struct name##_args *in,     \
                           struct name##_reply *out)                                               \
    {                                                                                              \
        return use_data(xl, call, op, in, out);                                                    \
    }

USES_DATA(readv, FOP_READV)
USES_DATA(writev, FOP_WRITEV)
USES_DATA(truncate, FOP_TRUNCATE)
USES_DATA(ftruncate, FOP_FTRUNCATE)
USES_DATA(discard, FOP_DISCARD)
USES_DATA(zerofill, FOP_ZEROFILL)

/* --- checkpoints ------------------------------------------------------------------------------ */

/* glusterd is checking that the other bricks have enough of every file, so that this one can be
 * replaced. Clients must not count on it for anything new, and wait if they need it. */
static bool is_leaving(const struct xlator *xl)
{
    const struct undo *undo = xl->state;

    return undo->leaving_until_ns && env_now_ns() < undo->leaving_until_ns;
}

static int undo_ask(struct xlator *xl, const char *what, const json_t *request, json_t *answer)
{
    struct undo *undo = xl->state;
    const json_int_t seconds = json_integer_value(json_object_get(request, "seconds"));

    /* features/index and storage/posix reply */
    if (strcmp(what, "snapshot") == 0)
        return snapshot_ask(undo, request, answer) ?: -EOPNOTSUPP;
    if (strcmp(what, "leaving") == 0 && seconds >= 0 && seconds <= LEAVING_S_MAX)
        undo->leaving_until_ns = seconds ? env_now_ns() + (uint64_t)seconds * NS_PER_S : 0;
    return -EOPNOTSUPP;
}

static int report_log(struct xlator *xl, struct inode *inode, const struct undo_request *request,
                      const struct iatt *stat, struct dict **xdata)
{
    struct undo_report report = { 0 };
    const int ret = S_ISREG(stat->mode) ? checkpoint_step(xl, inode, request, NULL, &report) : 0;

    return ret < 0 ? ret : words_put(xdata, UNDO_KEY, &report, sizeof(report));
}

static int undo_stat(struct xlator *xl, struct call *call, const struct stat_args *in,
                     struct stat_reply *out)
{
    struct undo_request request;
    const int ret = fop_stat(first_child(xl), call, in, out);

    if (ret < 0 || undo_request_get(in->xdata, &request) < 0 || request.step != UNDO_QUERY)
        return ret;
    return report_log(xl, in->inode, &request, &out->stat, &out->xdata);
}

/* GlusterFS's heal daemon may have cleared the dirty mark of a fragment with a log. The record of
 * changed ranges that this XATTROP has begun would then lack the log's changes. */
static int ranges_check(struct xlator *xl, const struct xattrop_args *in,
                        const struct xattrop_reply *out)
{
    uint64_t added[2], dirty[2];
    struct undo_report report;

    if (words_get(out->xdata, UNDO_KEY, &report, sizeof(report)) < 0 || !report.has_log ||
        words_get(in->dict, FRAGMENT_DIRTY_XATTR, added, sizeof(added)) < 0 ||
        words_get(out->dict, FRAGMENT_DIRTY_XATTR, dirty, sizeof(dirty)) < 0 ||
        dirty[0] != added[0])
        return 0;
    const struct fragment *fragment = fragment_of(xl, in->inode);
    AUTO(dict) nothing = dict_new();
    AUTO(dict) xdata = dict_new();
    if (!fragment || !nothing || !xdata || dict_set_int(xdata, RANGES_KEY, RANGES_FORGET) < 0)
        return -ENOMEM;
    return fragment_run(fragment, FOP_XATTROP,
                        &(struct xattrop_args){ in->inode, XATTROP_ADD_64, nothing, xdata });
}

static int undo_xattrop(struct xlator *xl, struct call *call, const struct xattrop_args *in,
                        struct xattrop_reply *out)
{
    struct undo_request request;

    int ret = undo_request_get(in->xdata, &request);
    if (is_leaving(xl) && request.step != UNDO_COMMIT && dict_get(in->dict, FRAGMENT_VERSION_XATTR))
        return -EBUSY;
    if (ret == -ENODATA)
        return fop_xattrop(first_child(xl), call, in, out);
    if (request.step == UNDO_COMMIT && is_frozen_out(xl, call))
        return -EROFS;
    if (ret == 0 && request.step == UNDO_COMMIT)
        ret = checkpoint_step(xl, in->inode, &request, in->xdata, NULL);
    /* A durable commit has synced its version. Recovery repeats a trim that a power loss undoes. */
    if (ret == 0 && (request.step != UNDO_COMMIT || dict_count(in->dict) > 0))
        ret = fop_xattrop(first_child(xl), call, in, out);
    /* Even a recovery or a deletion begins with this mark. Adding it twice would do no harm. */
    if (error_is_no_space(ret) && request.step == UNDO_QUERY) {
        spare_release(xl->state);
        xattrop_reply_fini(out);
        ret = fop_xattrop(first_child(xl), call, in, out);
    }
    if (ret < 0 || request.step != UNDO_QUERY)
        return ret;
    return report_log(xl, in->inode, &request, &out->poststat, &out->xdata)
               ?: ranges_check(xl, in, out);
}

static int undo_fsync(struct xlator *xl, struct call *call, const struct fsync_args *in,
                      struct fsync_reply *out)
{
    struct undo_request request;
    int ret = undo_request_get(in->xdata, &request);

    if (ret == -ENODATA)
        return fop_fsync(first_child(xl), call, in, out);
    if (ret < 0 || request.step != UNDO_PREPARE || !in->fd->inode)
        return -EINVAL;
    if (is_frozen_out(xl, call))
        return -EROFS;
    ret = is_leaving(xl) ? -EBUSY : checkpoint_step(xl, in->fd->inode, &request, in->xdata, out);
    snapshot_await(xl, call);
    return ret;
}

/* --- life cycle ------------------------------------------------------------------------------- */

static int undo_init(struct xlator *xl)
{
    struct undo *undo = xl->state;

    undo->dir = -1;
    undo->free_bytes = UINT64_MAX;
    pthread_mutex_init(&undo->sparing, NULL);
    return 0;
}

static void undo_fini(struct xlator *xl)
{
    struct undo *undo = xl->state;

    pthread_mutex_destroy(&undo->sparing);
    free(undo->target);
    if (undo->dir >= 0)
        env_close(undo->dir);
}

static void undo_dump(struct xlator *xl, struct dump *dump)
{
    const struct undo *undo = xl->state;

    dump_section(dump, "xlator.features.undo.%s.priv", xl->name);
    dump_value(dump, "shared_prepares", "%llu", (unsigned long long)undo->shared_prepares);
}

static const struct option undo_options[] = {
    OPTION_PATH(struct undo, path, "directory", .flags = OPTION_REQUIRED,
                .help = "Where the logs are: <brick>/.glusterfs/undo."),
    OPTION_BOOL(struct undo, is_frozen, "frozen", .fallback = "off",
                .fixed_because = "A brick does not become a snapshot while it runs.",
                .help = "Only trusted self-heal may change a fragment."),
    OPTION_END,
};

const struct xlator_type xlator_features_undo = {
    .name = "features/undo",
    .state_size = sizeof(struct undo),
    .options = undo_options,
    .children_min = 1,
    .children_max = 1,
    .init = undo_init,
    .start = undo_start,
    .fini = undo_fini,
    .ask = undo_ask,
    .dump = undo_dump,
    .forget = undo_forget,
    .fops = {
        .readv = undo_readv,
        .writev = undo_writev,
        .truncate = undo_truncate,
        .ftruncate = undo_ftruncate,
        .discard = undo_discard,
        .zerofill = undo_zerofill,
        .stat = undo_stat,
        .xattrop = undo_xattrop,
        .fsync = undo_fsync,
    },
};
