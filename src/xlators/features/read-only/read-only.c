/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/read-only: refuses what would change the volume.
 * Promises: with `read-only on` every changing operation answers -EROFS, except those of internal
 *           callers (negative pid: heal, rebalance), as the genuine one lets them pass.
 *           A client of replicas may clear the dirty mark of changes that it made before.
 *           With `frozen on`, for a snapshot, only self-heal by the pool's own clients may change
 *           anything, to settle what was under way when it was taken.
 *           The same holds for the `users`, and for root on a descriptor that one of them opened.
 * Keeps:    nothing.
 * Locks:    `mutex`, over the list of users. */
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <string.h>

#include "fop/lock_keys.h"
#include "fop/migration.h"
#include "fop/standing.h"
#include "fop/uid_list.h"
#include "graph/bypass.h"
#include "graph/footprint.h"
#include "graph/fop_call.h"

enum { ADD_32 = 0 };

struct read_only {
    _Atomic bool on; /* live */
    bool frozen;
    _Atomic bool has_users;
    pthread_mutex_t mutex;
    struct uid_list users;
};

static bool only_clears_dirty(uint32_t type, const struct dict *dict)
{
    const struct dict_value *value;
    const char *key;
    bool clears = false;

    for (uint32_t i = 0; type == ADD_32 && (key = dict_at(dict, i, &value)); i++)
        for (uint32_t at = 0, word; value->data && at < value->bytes; at += sizeof(word)) {
            if (value->bytes - at < sizeof(word))
                return false;
            memcpy(&word, (const char *)value->data + at, sizeof(word));
            int32_t delta = (int32_t)be32toh(word);
            if (delta > 0 || (delta < 0 && strcmp(key, "trusted.afr.dirty") != 0))
                return false;
            clears |= delta < 0;
        }
    return clears;
}

static bool op_changes(enum fop op, const void *args)
{
    switch (op) {
    case FOP_OPEN: {
        const struct open_args *in = args;
        return (in->flags & O_ACCMODE) != O_RDONLY || (in->flags & (O_TRUNC | O_CREAT));
    }
    case FOP_FSETXATTR: /* features/locks consumes a request with this key */
        return !dict_get(((const struct fsetxattr_args *)args)->dict, HANDOVER_XATTR);
    case FOP_MKNOD: case FOP_MKDIR: case FOP_UNLINK: case FOP_RMDIR: case FOP_SYMLINK:
    case FOP_RENAME: case FOP_LINK: case FOP_TRUNCATE: case FOP_FTRUNCATE: case FOP_CREATE:
    case FOP_WRITEV: case FOP_SETXATTR: case FOP_REMOVEXATTR:
    case FOP_FREMOVEXATTR: case FOP_SETATTR: case FOP_FSETATTR: case FOP_FALLOCATE:
    case FOP_DISCARD: case FOP_ZEROFILL: case FOP_PUT: case FOP_ICREATE: case FOP_NAMELINK:
    case FOP_COPY_FILE_RANGE:
        return true;
    case FOP_XATTROP: {
        const struct xattrop_args *in = args;
        return !only_clears_dirty(in->op, in->dict);
    }
    case FOP_FXATTROP: {
        const struct fxattrop_args *in = args;
        return !only_clears_dirty(in->op, in->dict);
    }
    default:
        return false;
    }
}

/* An NFS server records its clients' locks as an internal caller, and geo-replication and a purge
 * of the trash change a secondary as one. But cluster/replicate marks files and aligns their times,
 * and features/shard deletes blocks, in nobody's name. */
static bool is_for_internal_change(const struct call *call, enum fop op)
{
    if (call->pid != 0 || !call->client || !call->client->trusted)
        return false;
    return strcmp(call->client->kind, "gsyncd") == 0 || strcmp(call->client->kind, "trash") == 0 ||
           ((op == FOP_XATTROP || op == FOP_FXATTROP) && strcmp(call->client->kind, "nfs") == 0);
}

/* cluster/replicate adds zeros to read the marks of a directory whose replicas differ in a name. */
static bool only_reads_marks(const struct xattrop_args *in)
{
    static const char prefix[] = "trusted.afr.";
    static const uint32_t zeros[3];
    const struct dict_value *value;
    const char *key;

    for (uint32_t i = 0; (key = dict_at(in->dict, i, &value)); i++)
        if (strncmp(key, prefix, strlen(prefix)) != 0 || !value->data ||
            value->bytes != sizeof(zeros) || memcmp(value->data, zeros, sizeof(zeros)) != 0)
            return false;
    return in->op == ADD_32;
}

/* A file whose migration was interrupted cannot be read before one of its copies is chosen. */
static bool ends_migration(const struct ipc_args *in)
{
    return in->op == MIGRATION_UNSEAL || in->op == MIGRATION_CANCEL;
}

static bool is_frozen_out(const struct call *call, enum fop op, const void *args)
{
    struct footprint unused;

    if (!call->client || (call->client->trusted && call->pid == PID_SELF_HEAL))
        return false;
    if ((op == FOP_XATTROP && only_reads_marks(args)) || (op == FOP_IPC && ends_migration(args)))
        return false;
    if (op == FOP_IPC && ((const struct ipc_args *)args)->op == STANDING_SET)
        return true;
    return op_changes(op, args) || footprint_of(op, args, &unused);
}

/* Marks and sizes must still be stored: a change may have reached only some replicas, and other
 * users' changes share its transaction. The kernel writes mapped pages back as root. */
static bool is_by_refused_user(struct read_only *state, const struct call *call, enum fop op,
                               const void *args)
{
    if (op == FOP_XATTROP || op == FOP_FXATTROP || (call->times & TIMES_RELATIME) ||
        (call->pid < 0 && call->pid != PID_NO_ROOT_SQUASH) || !call->client ||
        !op_changes(op, args))
        return false;
    const struct fd *fd = call->uid == 0 && op == FOP_WRITEV ? fop_subject_fd(op, args) : NULL;
    HOLD(&state->mutex);
    return uid_list_has(&state->users, fd ? fd->uid : call->uid);
}

static int read_only_any(struct xlator *xl, struct call *call, enum fop op, const void *args,
                         void *reply)
{
    struct read_only *state = xl->state;
    if (state->on && call->pid >= 0 && op_changes(op, args) && !is_for_internal_change(call, op))
        return -EROFS;
    if (state->has_users && is_by_refused_user(state, call, op, args))
        return -EROFS;
    if (state->frozen && is_frozen_out(call, op, args))
        return -EROFS;
    if ((state->on || state->frozen) && (call->times & TIMES_RELATIME))
        return -EROFS;
    return fop_call(first_child(xl), call, op, args, reply);
}

static unsigned read_only_bypass(struct xlator *xl, struct inode *inode, struct xlator **child)
{
    const struct read_only *state = xl->state;

    (void)inode, (void)child;
    return state->on || state->has_users ? BYPASS_ALL & ~BYPASS_WRITE : BYPASS_ALL;
}

static int read_only_reconfigure(struct xlator *xl, const struct option_set *set)
{
    struct read_only *state = xl->state;
    struct uid_list users;
    const int ret = uid_list_parse(option_set_get(set, "users"), &users);

    if (ret < 0)
        return ret;
    HOLD(&state->mutex);
    state->users = users;
    state->has_users = users.count > 0;
    return 0;
}

static int read_only_init(struct xlator *xl)
{
    pthread_mutex_init(&((struct read_only *)xl->state)->mutex, NULL);
    return read_only_reconfigure(xl, &xl->options);
}

static int read_only_ask(struct xlator *xl, const char *what, const json_t *request, json_t *answer)
{
    struct read_only *state = xl->state;

    (void)request;
    if (strcmp(what, READ_ONLY_USERS_REQUEST) != 0)
        return -EOPNOTSUPP;
    json_t *users = json_array();
    HOLD(&state->mutex);
    for (unsigned i = 0; i < state->users.count; i++)
        json_array_append_new(users, json_integer(state->users.uids[i]));
    return json_object_set_new(answer, "users", users) < 0 ? -ENOMEM : 0;
}

static const struct option read_only_options[] = {
    OPTION_BOOL(struct read_only, on, "read-only", .fallback = "off", .flags = OPTION_LIVE,
                .help = "Refuse changes with EROFS."),
    OPTION_GLOB(OPT_STR, "users", .help = "Refuse the changes of these user IDs, with commas."),
    OPTION_BOOL(struct read_only, frozen, "frozen", .fallback = "off",
                .help = "Refuse the changes of internal callers too, except trusted self-heal.",
                .fixed_because = "A brick does not become a snapshot while it runs."),
    OPTION_END,
};

const struct xlator_type xlator_features_read_only = {
    .name = "features/read-only",
    .state_size = sizeof(struct read_only),
    .options = read_only_options,
    .children_min = 1,
    .children_max = 1,
    .init = read_only_init,
    .reconfigure = read_only_reconfigure,
    .ask = read_only_ask,
    .bypass = read_only_bypass,
    .any = read_only_any,
};
