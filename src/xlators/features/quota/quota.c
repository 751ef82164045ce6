/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/quota: limits on the bytes and the objects below a directory, or of a user or group. It
 * has two roles, and does nothing without one. On a brick it counts (ledger.h). On a client it
 * enforces (enforcer.h), so the bricks of a replica set never disagree about a request.
 * Promises: unless a recount is pending, a limit's usage is what du reports for its files. A
 *           request that would exceed a limit fails with -EDQUOT and reaches no brick.
 * Keeps:    counters in memory, which outlast a clean stop (saved.c). */
#include "xlators/features/quota/quota.h"

#include <errno.h>
#include <jansson.h>
#include <linux/falloc.h>

#include "fop/path_restore.h"
#include "fop/write_flags.h"
#include "graph/bypass.h"
#include "graph/dump.h"
#include "xlators/features/quota/enforcer.h"
#include "xlators/features/quota/ledger.h"

enum {
    BLOCK_BYTES = 4096,
    SECTOR_BYTES = 512,
};

static bool extent_of(enum fop op, const void *args, struct quota_extent *ret_extent)
{
    const union fop_args *in = args;

    switch (op) {
    case FOP_WRITEV:
        *ret_extent = (struct quota_extent){
            .fd = in->writev.fd,
            .offset = in->writev.offset,
            .bytes = in->writev.payload.bytes,
            .appends = write_appends(in->writev.fd->flags, in->writev.flags),
        };
        return true;
    case FOP_FALLOCATE:
        *ret_extent = (struct quota_extent){
            .fd = in->fallocate.fd,
            .offset = in->fallocate.offset,
            .bytes = in->fallocate.size,
            .keeps_size = in->fallocate.flags & FALLOC_FL_KEEP_SIZE,
        };
        return !(in->fallocate.flags & FALLOC_FL_PUNCH_HOLE);
    case FOP_ZEROFILL:
        *ret_extent = (struct quota_extent){
            .fd = in->zerofill.fd,
            .offset = in->zerofill.offset,
            .bytes = in->zerofill.size,
        };
        return true;
    case FOP_COPY_FILE_RANGE:
        *ret_extent = (struct quota_extent){
            .fd = in->copy_file_range.out,
            .offset = in->copy_file_range.out_offset,
            .bytes = in->copy_file_range.size,
        };
        return true;
    default:
        return false;
    }
}

uint64_t quota_in_file(const struct quota *quota, uint64_t bytes)
{
    const uint64_t factor = quota->is_server ? (uint64_t)quota->data_bricks : 1;

    return MIN(bytes, UINT64_MAX / factor) * factor;
}

uint64_t quota_block_bytes(const struct quota *quota)
{
    const uint64_t record_bytes = quota->record_bytes;

    return MAX(record_bytes, (uint64_t)BLOCK_BYTES) * (uint64_t)quota->data_bricks;
}

bool quota_extent_of(const struct quota *quota, enum fop op, const void *args,
                     struct quota_extent *ret_extent)
{
    if (!extent_of(op, args, ret_extent))
        return false;
    ret_extent->offset = quota_in_file(quota, ret_extent->offset);
    ret_extent->bytes = quota_in_file(quota, ret_extent->bytes);
    ret_extent->block_bytes = quota_block_bytes(quota);
    return true;
}

static uint64_t round_up(uint64_t bytes, uint64_t unit)
{
    return quota_add(bytes, unit - 1) / unit * unit;
}

uint64_t quota_extent_span(const struct quota_extent *extent)
{
    const uint64_t block = extent->block_bytes;
    const uint64_t lead = extent->appends ? block - 1 : extent->offset % block;

    return extent->bytes ? round_up(quota_add(lead, extent->bytes), block) : 0;
}

/* Bricks report no more blocks than the size needs. */
uint64_t quota_extent_growth(const struct quota_extent *extent, uint64_t size, uint64_t used)
{
    uint64_t end = quota_add(extent->appends ? size : extent->offset, extent->bytes);
    uint64_t most = quota_subtract(round_up(MAX(end, size), SECTOR_BYTES), used);

    return MIN(quota_extent_span(extent), most);
}

bool quota_op_creates(enum fop op)
{
    return op == FOP_CREATE || op == FOP_MKNOD || op == FOP_MKDIR || op == FOP_SYMLINK ||
           op == FOP_PUT;
}

bool quota_chown_ids(int32_t valid, const struct iatt *stat, uint32_t ret_ids[QUOTA_OWNER_TYPES])
{
    ret_ids[QUOTA_USER] = valid & VALID_UID ? stat->uid : QUOTA_ANY_ID;
    ret_ids[QUOTA_GROUP] = valid & VALID_GID ? stat->gid : QUOTA_ANY_ID;
    return ret_ids[QUOTA_USER] != QUOTA_ANY_ID || ret_ids[QUOTA_GROUP] != QUOTA_ANY_ID;
}

bool quota_chown_of(enum fop op, const void *args, uint32_t ret_ids[QUOTA_OWNER_TYPES])
{
    const union fop_args *in = args;

    if (op == FOP_SETATTR)
        return quota_chown_ids(in->setattr.valid, &in->setattr.stat, ret_ids);
    return op == FOP_FSETATTR && quota_chown_ids(in->fsetattr.valid, &in->fsetattr.stat, ret_ids);
}

static int quota_any(struct xlator *xl, struct call *call, enum fop op, const void *args,
                     void *reply)
{
    struct quota *quota = xl->state;

    return quota->ledger ? ledger_serve(quota->ledger, call, op, args, reply)
                         : enforcer_serve(quota->enforcer, call, op, args, reply);
}

/* It is first asked before the options are stored in the state. */
static bool quota_passes_through(const struct xlator *xl)
{
    const struct quota *quota = xl->state;
    bool is_server = false;

    if (xl->inited)
        return !quota->ledger && !quota->enforcer;
    (void)option_parse_bool(option_set_get(&xl->options, "server-quota") ?: "off", &is_server);
    return !is_server && !option_set_get(&xl->options, "sets");
}

static unsigned quota_bypass(struct xlator *xl, struct inode *inode, struct xlator **child)
{
    const struct quota *quota = xl->state;

    (void)inode, (void)child;
    return quota->ledger || quota->enforcer ? BYPASS_ALL & ~BYPASS_WRITE : BYPASS_ALL;
}

static int quota_init(struct xlator *xl)
{
    struct quota *quota = xl->state;

    if (quota->is_enabled || (quota->is_server && !quota->version)) {
        log_error(xl, 0, "option %s on: quotas need a volume that glusterd manages",
                  quota->is_server ? "server-quota" : "enable");
        return -EOPNOTSUPP;
    }
    if (quota->is_server)
        return ledger_new(xl, &quota->ledger);
    return quota->sets ? enforcer_new(xl, &quota->enforcer) : 0;
}

static int quota_start(struct xlator *xl)
{
    struct quota *quota = xl->state;

    return quota->ledger ? recount_start(quota->ledger) : 0;
}

static void quota_resume(struct xlator *xl)
{
    struct quota *quota = xl->state;

    if (quota->ledger)
        recount_resume(quota->ledger);
}

static void quota_stop(struct xlator *xl)
{
    struct quota *quota = xl->state;

    if (quota->ledger)
        recount_stop(quota->ledger);
    if (quota->enforcer)
        enforcer_stop(quota->enforcer);
}

static void quota_fini(struct xlator *xl)
{
    struct quota *quota = xl->state;

    ledger_free(quota->ledger);
    enforcer_free(quota->enforcer);
}

static int quota_reconfigure(struct xlator *xl, const struct option_set *set)
{
    struct quota *quota = xl->state;

    return quota->ledger ? ledger_configure(quota->ledger, set) : 0;
}

static void quota_forget(struct xlator *xl, struct inode *inode, void *state)
{
    const struct quota *quota = xl->state;

    (void)inode;
    if (quota->is_server)
        item_free(state);
    else
        subject_free(state);
}

static void quota_client_gone(struct xlator *xl, struct client *client)
{
    struct quota *quota = xl->state;

    if (quota->ledger)
        reservations_drop(quota->ledger, client);
}

/* The slot only marks a client that enforces the limits itself. */
static void quota_client_free(struct xlator *xl, struct client *client, void *state)
{
    (void)state;
    quota_client_gone(xl, client);
}

static int quota_ask(struct xlator *xl, const char *what, const struct json_t *request,
                     struct json_t *answer)
{
    struct quota *quota = xl->state;

    if (strcmp(what, "quota-state") == 0)
        return quota->ledger && json_object_set_new(answer, "volume-version",
                                                    json_integer(quota->volume_version)) < 0
                   ? -ENOMEM
                   : 0;
    if (strcmp(what, QUOTA_OVERDRAFT_REQUEST) == 0 && quota->enforcer) {
        quota->overdraft[QUOTA_BYTES] = (uint64_t)json_integer_value(
            json_object_get(request, "bytes"));
        quota->overdraft[QUOTA_OBJECTS] = (uint64_t)json_integer_value(
            json_object_get(request, "objects"));
        return 0;
    }
    return quota->ledger ? ledger_ask(quota->ledger, what, request, answer) : -EOPNOTSUPP;
}

static void quota_dump(struct xlator *xl, struct dump *dump)
{
    struct ledger *ledger = ((struct quota *)xl->state)->ledger;

    if (!ledger)
        return;
    HOLD(&ledger->mutex);
    dump_value(dump, "recounts", "%llu", (unsigned long long)ledger->recount);
    dump_value(dump, "transferred_inodes", "%llu", (unsigned long long)ledger->transferred_ever);
    dump_value(dump, "owners", "%zu", ledger->owners.map.count);
}

#define FIXED "it decides what the translator is"
#define BY_GLUSTERD "Used by glusterd."
#define EXACT "Usage is not cached."

static const struct option quota_options[] = {
    OPTION_BOOL(struct quota, is_server, "server-quota", .fallback = "off", .fixed_because = FIXED,
                .help = "Count the usage of this brick."),
    OPTION_STR(struct quota, version, "quota-version", .fixed_because = FIXED,
               .help = "The suffix of the xattrs in which GlusterFS keeps limits."),
    OPTION_INT(struct quota, volume_version, "volume-version", .fallback = "0",
               .flags = OPTION_LIVE, .help = "Tells glusterd which change the limits are from."),
    OPTION_GLOB(OPT_STR, "limits-*", .help = "GFID=BYTES:PERCENT:OBJECTS:PERCENT,..."),
    OPTION_GLOB(OPT_STR, "owner-limits-*", .help = "The same for users and groups."),
    OPTION_BOOL(struct quota, is_arbiter, "arbiter", .fallback = "off", .fixed_because = FIXED,
                .help = "This brick stores no data."),
    OPTION_INT(struct quota, data_bricks, "data-bricks", .fallback = "1", .min = 1,
               .max = QUOTA_REPLICAS_MAX, .fixed_because = FIXED,
               .help = "Of a dispersed volume: the number of fragments that make a file."),
    OPTION_BOOL(struct quota, is_partial, "partial", .fallback = "off", .flags = OPTION_LIVE,
                .help = "Other replica sets or shards hold some of the usage."),
    OPTION_STR(struct quota, sets, "sets", .fixed_because = FIXED,
               .help = "Enforce the limits. The subvolumes of this volume are the replica sets."),
    OPTION_BOOL(struct quota, has_shards, "sharded", .fallback = "off", .flags = OPTION_LIVE,
                .help = "Have shard store a file's usage before its data."),
    OPTION_BOOL(struct quota, limits_owners, "owners", .fallback = "off", .flags = OPTION_LIVE,
                .help = "Users or groups have limits, so ask the bricks for those too."),
    OPTION_BOOL(struct quota, deems_statfs, "deem-statfs", .fallback = "on", .flags = OPTION_LIVE,
                .help = "Report a directory's limit as its size in statfs."),
    OPTION_BOOL(struct quota, is_enabled, "enable", .fallback = "off", .fixed_because = FIXED,
                .help = "Only off is supported."),
    OPTION_NONE(OPT_PERCENT, "default-soft-limit", .fallback = "80%", .help = BY_GLUSTERD),
    OPTION_NONE(OPT_TIME, "alert-time", .fallback = "86400", .max = 604800e9, .help = BY_GLUSTERD),
    OPTION_NONE(OPT_TIME, "soft-timeout", .fallback = "60", .max = 1800e9, .help = EXACT),
    OPTION_NONE(OPT_TIME, "hard-timeout", .fallback = "5", .max = 60e9, .help = EXACT),
    OPTION_NONE(OPT_STR, "volume-uuid", .help = "There is no quota daemon to name a volume to."),
    OPTION_END,
};

const struct xlator_type xlator_features_quota = {
    .name = "features/quota",
    .state_size = sizeof(struct quota),
    .options = quota_options,
    .children_min = 1,
    .children_max = 1,
    .init = quota_init,
    .start = quota_start,
    .resume = quota_resume,
    .stop = quota_stop,
    .fini = quota_fini,
    .reconfigure = quota_reconfigure,
    .passes_through = quota_passes_through,
    .forget = quota_forget,
    .client_gone = quota_client_gone,
    .client_free = quota_client_free,
    .dump = quota_dump,
    .ask = quota_ask,
    .bypass = quota_bypass,
    .any = quota_any,
};
