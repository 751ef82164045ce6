/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/worm: what was written once stays.
 * Promises: with `worm on` a file can be made, and written by who made it, but neither opened for
 *           writing again, nor cut short, renamed, linked or removed: -EROFS. Files that were open
 *           for writing before go on. Attributes can be changed and set, not removed. With
 *           `worm-file-level` and `immutable-files`, single inodes are protected (rules.c). Only
 *           the pool's own daemons pass.
 * Keeps:    which inodes have no flags; the rest is in xattrs.
 * Locks:    none. */
#include "xlators/features/worm/worm.h"

#include <errno.h>
#include <fcntl.h>

#include "fop/fop_codec.h"
#include "fop/keys.h"
#include "graph/brick_age.h"
#include "graph/bypass.h"

static bool writes(uint32_t flags)
{
    return (flags & O_ACCMODE) != O_RDONLY || (flags & O_TRUNC);
}

static bool op_unwrites(enum fop op, const void *args)
{
    switch (op) {
    case FOP_OPEN:
        return writes(((const struct open_args *)args)->flags);
    case FOP_TRUNCATE: case FOP_FTRUNCATE: case FOP_UNLINK: case FOP_RMDIR: case FOP_RENAME:
    case FOP_LINK: case FOP_REMOVEXATTR: case FOP_FREMOVEXATTR:
        return true;
    default:
        return false;
    }
}

static int files_guard(struct xlator *xl, struct call *call, enum fop op, const void *args,
                       void *reply)
{
    struct worm *worm = xl->state;
    struct worm_request request = { xl, worm, call, op, args, reply, 0 };

    if (!call->client || (!worm->file_level && !worm->has_flags))
        return worm_forward(&request, args);
    request.now_s = retention_now(call);
    if (op == FOP_GETXATTR && worm->has_flags &&
        strcmp(request.args->getxattr.name ?: "", FILE_FLAGS_QUERY) == 0)
        return flags_query(&request);
    return rules_apply(&request);
}

/* Whether the caller has made it himself: his request comes a second time. */
static bool is_own(struct xlator *xl, struct call *call, const struct create_args *in)
{
    const struct lookup_args named = { .parent = in->parent, .name = in->name };
    struct lookup_reply found = { 0 };
    gfid_t wanted;

    bool is_own = dict_get_gfid(in->xdata, "gfid-req", &wanted) == 0 &&
                  fop_lookup(first_child(xl), call, &named, &found) == 0 &&
                  gfid_equal(&wanted, &found.stat.gfid);
    lookup_reply_fini(&found);
    return is_own;
}

/* Who found nothing by that name may be wrong by now, and would open what is there. */
static int worm_create(struct xlator *xl, struct call *call, const struct create_args *in,
                       struct create_reply *out)
{
    struct create_args anew = *in;

    anew.flags |= O_EXCL;
    int ret = files_guard(xl, call, FOP_CREATE, &anew, out);
    if (ret != -EEXIST || (in->flags & O_EXCL))
        return ret;
    create_reply_fini(out);
    return is_own(xl, call, in) ? files_guard(xl, call, FOP_CREATE, in, out) : -EROFS;
}

static int worm_put(struct xlator *xl, struct call *call, const struct put_args *in,
                    struct put_reply *out)
{
    struct put_args anew = *in;

    anew.flags |= O_EXCL;
    int ret = files_guard(xl, call, FOP_PUT, &anew, out);
    return ret == -EEXIST && !(in->flags & O_EXCL) ? -EROFS : ret;
}

/* Any client can send a negative pid, so the volume's password decides. A server's mount has that
 * too, and passes only when it heals, or makes a directory on a new brick. */
static bool is_exempt(const struct call *call, enum fop op)
{
    static const char *const daemons[] = { "glustershd", "rebalance", "gsyncd", "recount-shards" };
    const struct client *client = call->client;

    if (!client)
        return call->pid < 0 && call->pid != PID_NO_ROOT_SQUASH;
    if (!client->trusted)
        return false;
    for (size_t i = 0; i < ARRAY_SIZE(daemons); i++)
        if (strcmp(client->kind, daemons[i]) == 0)
            return true;
    return call->pid == PID_SELF_HEAL || call->pid == PID_GLFS_HEAL || call->pid == PID_GSYNCD ||
           (call->pid == PID_REBALANCE && op == FOP_MKDIR);
}

/* A file's creator follows it to another brick, and an NFS server drops the record of a lock. */
static bool is_upkeep(const struct call *call, enum fop op, const union fop_args *in)
{
    if (op == FOP_OPEN)
        return call->pid == PID_REBALANCE && dict_get(in->open.xdata, OPEN_AGAIN_KEY) &&
               !(in->open.flags & O_TRUNC);
    return (op == FOP_REMOVEXATTR || op == FOP_FREMOVEXATTR) &&
           strncmp(fop_subject_name(op, in) ?: "", CLAIMS_XATTR, strlen(CLAIMS_XATTR)) == 0;
}

static int request_run(struct xlator *xl, struct call *call, enum fop op, const void *args,
                       void *reply)
{
    struct worm *worm = xl->state;

    if (worm->file_level && (op == FOP_LOOKUP || op == FOP_SETATTR) &&
        dict_get(*fop_args_xdata(op, args), RETENTION_LEFT_KEY)) {
        const int64_t now_s = retention_now(call);
        const struct worm_request request = { xl, worm, call, op, args, reply, now_s };
        if (op == FOP_LOOKUP)
            return copies_report(&request);
        const int ret = is_exempt(call, op) ? copies_receive(&request) : 0;
        if (ret < 0)
            return ret;
    }
    if (is_exempt(call, op) || rules_is_linkto_work(op, args))
        return fop_call(first_child(xl), call, op, args, reply);
    if (worm->on && op_unwrites(op, args) && !is_upkeep(call, op, args))
        return -EROFS;
    if (worm->on && op == FOP_CREATE && writes(((const struct create_args *)args)->flags))
        return worm_create(xl, call, args, reply);
    if (worm->on && op == FOP_PUT)
        return worm_put(xl, call, args, reply);
    return files_guard(xl, call, op, args, reply);
}

static bool may_set_flags(enum fop op, const union fop_args *in)
{
    if (op == FOP_SETXATTR || op == FOP_FSETXATTR)
        return dict_get(op == FOP_SETXATTR ? in->setxattr.dict : in->fsetxattr.dict,
                        FILE_FLAGS_XATTR);
    return fop_info[op].modifies == MODIFIES_ENTRY &&
           dict_get(*fop_args_xdata(op, in), FILE_FLAGS_XATTR);
}

static int worm_any(struct xlator *xl, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    struct worm *worm = xl->state;

    if (!worm->on && !worm->file_level && !worm->has_flags)
        return fop_call(first_child(xl), call, op, args, reply);
    if (worm->file_level && (call->times & TIMES_RELATIME)) /* the atime ends a retention */
        return -EROFS;
    const bool sets_flags = may_set_flags(op, args);
    const int ret = request_run(xl, call, op, args, reply);
    if (sets_flags)
        worm->generation++;
    /* Retention depends on the order of changes of times and mode, which a client would merge. */
    if (op == FOP_CREATE && worm->file_level && *fop_reply_xdata(op, reply))
        dict_remove(*fop_reply_xdata(op, reply), EXPECTS_WRITE_KEY);
    return ret;
}

static int worm_reconfigure(struct xlator *xl, const struct option_set *set)
{
    struct worm *worm = xl->state;

    worm->is_enterprise = strcmp(option_set_get(set, "retention-mode") ?: "", "enterprise") == 0;
    worm->generation++;
    if (worm->file_level)
        brick_age_keep(xl);
    return 0;
}

static int worm_init(struct xlator *xl)
{
    return worm_reconfigure(xl, &xl->options);
}

static void worm_forget(struct xlator *xl, struct inode *inode, void *state)
{
    (void)xl, (void)inode;
    free(state);
}

/* A writable descriptor would also allow truncation. */
static unsigned worm_bypass(struct xlator *xl, struct inode *inode, struct xlator **child)
{
    const struct worm *worm = xl->state;

    (void)inode, (void)child;
    return worm->on || worm->file_level || worm->has_flags ? BYPASS_ALL & ~BYPASS_WRITE
                                                           : BYPASS_ALL;
}

static const struct option worm_options[] = {
    OPTION_BOOL(struct worm, on, "worm", .fallback = "off", .flags = OPTION_LIVE,
                .help = "Files can be written once, and then neither changed nor removed."),
    OPTION_BOOL(struct worm, file_level, "worm-file-level", .fallback = "off", .flags = OPTION_LIVE,
                .help = "A file without write bits, or an idle one, is retained."),
    OPTION_BOOL(struct worm, is_deletable, "worm-files-deletable", .fallback = "on",
                .flags = OPTION_LIVE, .help = "A file can be removed after its retention."),
    OPTION_INT(struct worm, retention_s, "default-retention-period", .fallback = "120",
               .flags = OPTION_LIVE, .help = "Seconds for which a file is retained."),
    OPTION_GLOB(OPT_STR, "retention-mode", .help = "enterprise: retentions cannot be shortened."),
    OPTION_INT(struct worm, auto_commit_s, "auto-commit-period", .fallback = "180",
               .flags = OPTION_LIVE, .help = "Seconds until an idle file is retained; 0: never."),
    OPTION_BOOL(struct worm, has_flags, "immutable-files", .fallback = "off", .flags = OPTION_LIVE,
                .help = "Enforce chattr +i and +a."),
    OPTION_END,
};

const struct xlator_type xlator_features_worm = {
    .name = "features/worm",
    .state_size = sizeof(struct worm),
    .options = worm_options,
    .children_min = 1,
    .children_max = 1,
    .bypass = worm_bypass,
    .init = worm_init,
    .reconfigure = worm_reconfigure,
    .forget = worm_forget,
    .any = worm_any,
};
