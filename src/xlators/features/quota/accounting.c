/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The operations on a brick that change what an inode is charged. */
#include <errno.h>
#include <stdio.h>

#include "core/env.h"
#include "fop/fop_codec.h"
#include "fop/fragments.h"
#include "fop/migration.h"
#include "fop/rename_flags.h"
#include "xlators/features/quota/ledger.h"

#define SHARD_SIZE_XATTR "trusted.glusterfs.shard.file-size"

struct request {
    struct ledger *ledger;
    struct call *call;
    enum fop op;
    const union fop_args *args;
    void *reply;
};

static int forward(const struct request *request)
{
    return fop_call(first_child(request->ledger->xl), request->call, request->op, request->args,
                    request->reply);
}

static const struct dict *xdata_of(const struct request *request)
{
    return *fop_args_xdata(request->op, request->args);
}

static struct admission admission_of(const struct request *request)
{
    return (struct admission){ .ledger = request->ledger, .call = request->call };
}

/* --- contents and attributes ------------------------------------------------------------------ */

static int serve_growth(const struct request *request, const struct quota_extent *extent)
{
    struct ledger *ledger = request->ledger;
    AUTO(item) item = item_get(ledger, &extent->fd->inode->gfid, false);
    ADMISSION admission = admission_of(request);

    if (admit_growth(&admission, item, extent) < 0)
        return -EDQUOT;
    if (!extent->appends && !extent->keeps_size)
        item_extend(ledger, item, extent->offset, quota_add(extent->offset, extent->bytes));
    const uint64_t reads = item ? item->reads : 0;
    int ret = forward(request);
    bool only_adds = ret >= 0 && request->op == FOP_WRITEV;
    item_written(ledger, item, reads,
                 only_adds ? fop_reply_poststat(request->op, request->reply) : NULL);
    return ret;
}

static int serve_change(const struct request *request, const gfid_t *gfid)
{
    const struct quota *quota = request->ledger->xl->state;
    AUTO(item) item = item_get(request->ledger, gfid, false);
    ADMISSION admission = admission_of(request);
    uint32_t ids[QUOTA_OWNER_TYPES];

    if (quota_chown_of(request->op, request->args, ids) && admit_chown(&admission, item, ids) < 0)
        return -EDQUOT;
    if (request->op == FOP_TRUNCATE)
        item_extend(request->ledger, item, quota_in_file(quota, request->args->truncate.offset), 0);
    if (request->op == FOP_FTRUNCATE)
        item_extend(request->ledger, item, quota_in_file(quota, request->args->ftruncate.offset),
                    0);
    int ret = forward(request);
    item_refresh(request->ledger, item, NULL, NULL);
    return ret;
}

static bool is_charged_xattr(const char *name)
{
    return name && (strcmp(name, SHARD_SIZE_XATTR) == 0 || strcmp(name, LINKTO_XATTR) == 0 ||
                    strcmp(name, MIGRATION_XATTR) == 0);
}

/* Replicate sends zeros with every change, and sizes when it asks for the marks. */
static bool changes_blame(const char *name, const struct dict_value *value)
{
    static const uint32_t zeros[3];

    return quota_mark_bit(name) && value->data && value->bytes == sizeof(zeros) &&
           memcmp(value->data, zeros, sizeof(zeros)) != 0;
}

static bool has_charged_xattr(const struct dict *dict)
{
    const struct dict_value *value;
    const char *name;

    for (uint32_t i = 0; (name = dict_at(dict, i, &value)) != NULL; i++)
        if (is_charged_xattr(name) || changes_blame(name, value))
            return true;
    return false;
}

/* Writes to a fragment end with a commit, with the version that self-heal gives it, or with the
 * size that a migration stores. Adding 0 only reads a mark. */
static bool changes_file_size(const struct request *request, uint32_t type, const struct dict *dict)
{
    struct undo_request undo;
    uint64_t size, version[2];

    words_get(dict, FRAGMENT_VERSION_XATTR, version, sizeof(version));
    return version[0] != 0 ||
           (undo_request_get(xdata_of(request), &undo) == 0 && undo.step == UNDO_COMMIT) ||
           (words_get(dict, FRAGMENT_SIZE_XATTR, &size, sizeof(size)) == 0 &&
            (size != 0 || type != XATTROP_ADD_64));
}

/* Whether an operation on an inode, other than one that allocates, can change its charge. A mode
 * can make it a linkto file, or an ordinary one. */
static bool changes_charge(const struct request *request)
{
    const union fop_args *in = request->args;

    switch (request->op) {
    case FOP_TRUNCATE:
    case FOP_FTRUNCATE:
    case FOP_FALLOCATE:
    case FOP_DISCARD:
        return true;
    case FOP_OPEN:
        return in->open.flags & O_TRUNC;
    case FOP_SETATTR:
        return in->setattr.valid & (VALID_MODE | VALID_UID | VALID_GID);
    case FOP_FSETATTR:
        return in->fsetattr.valid & (VALID_MODE | VALID_UID | VALID_GID);
    case FOP_XATTROP:
        return has_charged_xattr(in->xattrop.dict) ||
               changes_file_size(request, in->xattrop.op, in->xattrop.dict);
    case FOP_FXATTROP:
        return has_charged_xattr(in->fxattrop.dict) ||
               changes_file_size(request, in->fxattrop.op, in->fxattrop.dict);
    case FOP_SETXATTR:
        return has_charged_xattr(in->setxattr.dict);
    case FOP_FSETXATTR:
        return has_charged_xattr(in->fsetxattr.dict);
    case FOP_REMOVEXATTR:
    case FOP_FREMOVEXATTR:
        return is_charged_xattr(fop_subject_name(request->op, in)) ||
               quota_mark_bit(fop_subject_name(request->op, in) ?: "") ||
               has_charged_xattr(xdata_of(request));
    default:
        return false;
    }
}

/* --- names ------------------------------------------------------------------------------------ */

struct fmutex *name_stripe(struct ledger *ledger, const gfid_t *parent, const char *name)
{
    uint32_t hash = (uint32_t)gfid_ino(parent);

    for (; name && *name; name++)
        hash = hash * 31 + (unsigned char)*name;
    return &ledger->names[hash % NAME_STRIPES];
}

int name_changes_await(struct ledger *ledger)
{
    for (size_t i = 0; i < NAME_STRIPES; i++) {
        while (!fmutex_trylock(&ledger->names[i])) {
            if (ledger->is_stopping)
                return -ECANCELED;
            env_sleep(NS_PER_MS);
        }
        fmutex_unlock(&ledger->names[i]);
    }
    return 0;
}

struct item *item_named(struct ledger *ledger, struct inode *parent, const char *name)
{
    struct iatt stat;
    int ret = census_lookup(ledger->census, parent, name, &stat);

    if (ret < 0 && ret != -ENOENT)
        ledger_doubt(ledger, false);
    return ret < 0 ? NULL : item_get(ledger, &stat.gfid, false);
}

/* The ADMIT_ bits of the limits that do not apply to a creation. Distribute makes linkto files and,
 * as root, missing directories for what exists already. A client that reserves may do so before the
 * brick has recognized it. The trash's own names are part of a deletion. */
static unsigned exemption_of(const struct request *request)
{
    const struct client *client = request->call->client;

    if (dict_get(xdata_of(request), LINKTO_XATTR) ||
        dict_get(xdata_of(request), "glusterfs-internal-fop") || request->call->pid < 0)
        return ADMIT_ALL;
    if (!client || client_is_glusterfs(client) || request->op == FOP_CREATE)
        return dict_get(xdata_of(request), TRASH_KEY) ? ADMIT_OWNERS : 0;
    return ADMIT_ALL;
}

/* With O_EXCL, nobody has to look whether the name exists. -EEXIST: the long way must decide. */
static int create_exclusively(const struct request *request, const struct census_name *name)
{
    struct ledger *ledger = request->ledger;
    union fop_args args = { .create = request->args->create };
    struct request exclusive = *request;
    gfid_t gfid;

    if (dict_get_gfid(xdata_of(request), "gfid-req", &gfid) < 0)
        return -EEXIST;
    AUTO(item) item = item_get(ledger, &gfid, true);
    args.create.flags |= O_EXCL;
    exclusive.args = &args;
    int ret = item ? forward(&exclusive) : -EEXIST;
    const struct iatt *stat = fop_reply_stat(request->op, request->reply);
    if (ret >= 0 && gfid_equal(&stat->gfid, &gfid))
        item_created(ledger, item, name, stat);
    else if (item_reconsider(ledger, item) || ret >= 0)
        ledger_doubt(ledger, false);
    return ret;
}

static int serve_creation(const struct request *request, struct inode *parent, const char *name)
{
    struct ledger *ledger = request->ledger;
    const struct census_name gained = census_name_of(&parent->gfid, name);
    ADMISSION admission = admission_of(request);
    const bool is_refused = admit_creation(&admission, parent, exemption_of(request)) < 0;
    gfid_t gfid = gfid_null;

    FLOCK(name_stripe(ledger, &parent->gfid, name));
    if (!is_refused && request->op == FOP_CREATE && request->call->pid >= 0 &&
        !has_charged_xattr(xdata_of(request))) {
        int ret = create_exclusively(request, &gained);
        if (ret != -EEXIST)
            return ret;
        create_reply_fini(request->reply);
    }
    AUTO(item) item = item_named(ledger, parent, name);
    if (!item && is_refused)
        return -EDQUOT;
    if (!item && dict_get_gfid(xdata_of(request), "gfid-req", &gfid) == 0)
        item = item_get(ledger, &gfid, false);
    int ret = forward(request);
    const struct iatt *stat = fop_reply_stat(request->op, request->reply);
    bool is_expected = item && gfid_equal(&stat->gfid, &item->inode->gfid);
    item_refresh(ledger, item, ret >= 0 && is_expected ? &gained : NULL, NULL);
    if (ret >= 0 && !is_expected)
        ledger_doubt(ledger, false);
    return ret;
}

static int serve_link(const struct request *request, const struct link_args *in)
{
    struct ledger *ledger = request->ledger;
    const struct census_name gained = census_name_of(&in->newparent->gfid, in->newname);
    ADMISSION admission = admission_of(request);

    if (admit_arrival(&admission, in->inode, NULL, in->newparent) < 0)
        return -EDQUOT;
    FLOCK(name_stripe(ledger, &in->newparent->gfid, in->newname));
    AUTO(item) item = item_get(ledger, &in->inode->gfid, false);
    int ret = forward(request);
    item_refresh(ledger, item, ret >= 0 ? &gained : NULL, NULL);
    return ret;
}

static int serve_removal(const struct request *request, struct inode *parent, const char *name)
{
    struct ledger *ledger = request->ledger;
    const struct census_name lost = census_name_of(&parent->gfid, name);

    FLOCK(name_stripe(ledger, &parent->gfid, name));
    AUTO(item) item = item_named(ledger, parent, name);
    int ret = forward(request);
    if (ret >= 0 && request->op == FOP_UNLINK)
        item_unlinked(ledger, item, &lost);
    else
        item_refresh(ledger, item, NULL, NULL);
    if (ret >= 0 && request->op == FOP_RMDIR && request->args->rmdir.flags)
        ledger_doubt(ledger, false); /* it has removed a whole tree */
    return ret;
}

static int rename_locked(const struct request *request, const struct rename_args *in)
{
    struct ledger *ledger = request->ledger;
    const struct census_name from = census_name_of(&in->oldparent->gfid, in->oldname);
    const struct census_name to = census_name_of(&in->newparent->gfid, in->newname);
    AUTO(item) moved = item_named(ledger, in->oldparent, in->oldname);
    AUTO(item) replaced = item_named(ledger, in->newparent, in->newname);

    int ret = forward(request);
    bool has_moved = ret >= 0 && moved != replaced;
    bool has_swapped = has_moved && (rename_flags(in) & RENAME_EXCHANGE);
    item_refresh(ledger, replaced, has_swapped ? &from : NULL, has_moved ? &to : NULL);
    item_refresh(ledger, moved, has_moved ? &to : NULL, has_moved ? &from : NULL);
    return ret;
}

static int serve_rename(const struct request *request, const struct rename_args *in)
{
    struct fmutex *one = name_stripe(request->ledger, &in->oldparent->gfid, in->oldname);
    struct fmutex *other = name_stripe(request->ledger, &in->newparent->gfid, in->newname);
    ADMISSION admission = admission_of(request);

    if (admit_arrival(&admission, in->oldparent, in->oldname, in->newparent) < 0)
        return -EDQUOT;
    FLOCK(MIN(one, other));
    if (one == other)
        return rename_locked(request, in);
    FLOCK(MAX(one, other));
    return rename_locked(request, in);
}

/* What names no parent is the brick's to refuse. */
static int serve_entry(const struct request *request)
{
    const union fop_args *in = request->args;
    struct inode *parent = fop_subject(request->op, in);
    const char *name = fop_subject_name(request->op, in);

    if (request->op == FOP_RENAME && in->rename.oldparent && in->rename.newparent)
        return serve_rename(request, &in->rename);
    if (request->op == FOP_LINK && in->link.inode && in->link.newparent)
        return serve_link(request, &in->link);
    if (parent && quota_op_creates(request->op))
        return serve_creation(request, parent, name);
    if (parent && (request->op == FOP_UNLINK || request->op == FOP_RMDIR))
        return serve_removal(request, parent, name);
    return forward(request);
}

int ledger_serve(struct ledger *ledger, struct call *call, enum fop op, const void *args,
                 void *reply)
{
    const struct request request = { ledger, call, op, args, reply };
    const union fop_args *in = args;
    struct quota_extent extent;
    gfid_t gfid;

    if (op == FOP_GETXATTR || op == FOP_FGETXATTR)
        return ledger_getxattr(ledger, call, op, args, reply);
    if (fop_info[op].class_ == CLASS_ENTRY)
        return serve_entry(&request);
    if (quota_extent_of(ledger->xl->state, op, args, &extent))
        return serve_growth(&request, &extent);
    if (changes_charge(&request) && fop_subject(op, args))
        return serve_change(&request, &fop_subject(op, args)->gfid);
    if (op == FOP_IPC && (in->ipc.op == MIGRATION_SEAL || in->ipc.op == MIGRATION_UNSEAL) &&
        dict_get_gfid(in->ipc.xdata, MIGRATION_GFID_KEY, &gfid) == 0)
        return serve_change(&request, &gfid);
    return forward(&request);
}
