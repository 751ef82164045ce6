/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/names/alias.h"

#include <errno.h>
#include <search.h>
#include <stdlib.h>

#include "xlators/mount/fuse/handover/parts.h"
#include "xlators/mount/fuse/names/replaced.h"
#include "xlators/mount/fuse/ops/attr.h"

enum {
    GFID_DIR_INO = 13, /* as genuine mounts show it */
    WAY_GFID_DIR = 1,  /* what .gfid itself has; 0: by names from the root */
};

struct alias { /* in the tree fuse->aliases, by inode and from */
    struct inode *inode;
    uint64_t from, way; /* by which it was found, and of what is found in it */
    uint64_t id, lookups;
};

/* --- numbers ---------------------------------------------------------------------------------- */
/* NULL: it is .gfid. */
static struct alias *alias_of(uint64_t nodeid)
{
    return id_object(nodeid & ~ALIAS_NODE);
}

static uint64_t alias_nodeid(const struct alias *alias)
{
    return alias->id | ALIAS_NODE;
}

static int alias_compare(const void *a, const void *b)
{
    const struct alias *one = a, *other = b;

    if (one->inode != other->inode)
        return one->inode < other->inode ? -1 : 1;
    return (one->from > other->from) - (one->from < other->from);
}

static struct alias *alias_new_locked(struct fuse *fuse, const struct alias *like)
{
    struct alias *alias = malloc(sizeof(*alias));
    if (!alias)
        return NULL;
    *alias = *like;
    alias->id = id_new(alias);
    if (!tsearch(alias, &fuse->aliases, alias_compare)) {
        free(alias);
        return NULL;
    }
    inode_ref(alias->inode);
    alias->way = WAY_GFID_DIR + ++fuse->alias_ways;
    return alias;
}

uint64_t alias_get(const struct request *req, struct inode *inode)
{
    const struct alias wanted = { .inode = inode, .from = req->way };
    struct fuse *fuse = req->fuse;

    HOLD(&fuse->aliases_mutex);
    struct alias **found = tfind(&wanted, &fuse->aliases, alias_compare);
    struct alias *alias = found ? *found : alias_new_locked(fuse, &wanted);
    if (!alias)
        return 0;
    alias->lookups++;
    return alias_nodeid(alias);
}

bool aliases_have(struct fuse *fuse, struct inode *inode, uint64_t way)
{
    const struct alias wanted = { .inode = inode, .from = way };

    HOLD(&fuse->aliases_mutex);
    return tfind(&wanted, &fuse->aliases, alias_compare) != NULL;
}

static void alias_free(void *arg)
{
    struct alias *alias = arg;

    inode_unref(alias->inode);
    free(alias);
}

void alias_forget(struct fuse *fuse, uint64_t nodeid, uint64_t count)
{
    struct alias *alias = alias_of(nodeid);

    if (!alias)
        return;
    {
        HOLD(&fuse->aliases_mutex);
        alias->lookups -= MIN(alias->lookups, count);
        if (alias->lookups > 0)
            return;
        tdelete(alias, &fuse->aliases, alias_compare);
    }
    alias_free(alias);
}

struct alias_visit {
    void (*fn)(uint64_t nodeid, void *arg);
    void *arg;
};

static void alias_visit(const void *node, VISIT which, void *arg)
{
    const struct alias *const *alias = node;
    const struct alias_visit *visit = arg;

    if (which == postorder || which == leaf)
        visit->fn(alias_nodeid(*alias), visit->arg);
}

void aliases_each(struct fuse *fuse, void (*fn)(uint64_t nodeid, void *arg), void *arg)
{
    struct alias_visit visit = { fn, arg };

    HOLD(&fuse->aliases_mutex);
    twalk_r(fuse->aliases, alias_visit, &visit);
}

static void alias_save(uint64_t nodeid, void *state)
{
    struct alias *alias = alias_of(nodeid);

    handover_number(state, alias->lookups);
    handover_number(state, alias->from);
    handover_gfid(state, &alias->inode->gfid);
    handover_number(state, alias->way);
    id_transfer(state, &alias->id, alias);
}

static void alias_load(struct handover *state, struct fuse *fuse, uint64_t lookups)
{
    struct alias like = { .lookups = lookups, .from = handover_number(state, 0) };
    gfid_t gfid = gfid_root;

    handover_gfid(state, &gfid);
    AUTO(inode) inode = like.inode = inode_get(fuse->xl->graph->inodes, &gfid);
    if (!handover_has(state, inode) ||
        !handover_require(state, !aliases_have(fuse, inode, like.from)))
        return;
    inode->type = S_IFDIR;
    HOLD(&fuse->aliases_mutex);
    struct alias *alias = alias_new_locked(fuse, &like);
    if (!handover_has(state, alias))
        return;
    alias->way = handover_number(state, 0);
    id_transfer(state, &alias->id, alias);
}

void aliases_transfer(struct handover *state, struct fuse *fuse)
{
    if (!state->is_loading)
        aliases_each(fuse, alias_save, state);
    for (uint64_t lookups; (lookups = handover_number(state, 0));)
        alias_load(state, fuse, lookups);
    HANDOVER(state, fuse->alias_ways);
}

void aliases_drop(struct fuse *fuse)
{
    tdestroy(TAKE(fuse->aliases), alias_free);
}

/* --- .gfid ------------------------------------------------------------------------------------ */
static int gfid_dir_lookup_run(struct request *req)
{
    struct iatt stat = iatt_virtual(GFID_DIR_INO, S_IFDIR | 0555);
    struct fuse_entry_out out;

    entry_out_fill(req, NULL, ALIAS_NODE, &stat, &out);
    return request_reply(req, &out, sizeof(out));
}

static int gfid_dir_getattr_run(struct request *req)
{
    struct iatt stat = iatt_virtual(GFID_DIR_INO, S_IFDIR | 0555);
    return attr_reply(req, &stat);
}

static int gfid_dir_statx_run(struct request *req)
{
    struct iatt stat = iatt_virtual(GFID_DIR_INO, S_IFDIR | 0555);
    return statx_reply(req, &stat);
}

static int file_lookup_run(struct request *req)
{
    gfid_t gfid;

    replaced_over(req);
    if (gfid_parse((const char *)req->body, &gfid) < 0 || gfid_is_null(&gfid))
        return -ENOENT;
    AUTO(inode) inode = inode_get(req->fuse->xl->graph->inodes, &gfid);
    if (!inode)
        return -ENOMEM;
    struct lookup_args args = { .inode = inode, .name = "" };
    struct lookup_reply out = {};
    int ret = fop_lookup(fuse_child(req->fuse), &req->call, &args, &out);
    struct iatt stat = out.stat;
    lookup_reply_fini(&out);
    if (ret == -ESTALE) /* of a name: the kernel would ask again */
        ret = -ENOENT;
    return ret < 0 ? ret : entry_reply(req, NULL, &stat);
}

/* Its gfids are the bricks' to know, and too many to list. */
static int unlisted_run(struct request *req)
{
    (void)req;
    return -EOPNOTSUPP;
}

static int allow_run(struct request *req)
{
    return request_reply(req, NULL, 0);
}

static int refuse_run(struct request *req)
{
    (void)req;
    return -EPERM;
}

#define IN(type) sizeof(struct fuse_##type)
static const struct operation refused = { "refused", refuse_run, 0, OP_EARLY };
/* By opcode; what is not here changes something, and is refused. */
static const struct operation operations[] = {
    [FUSE_LOOKUP] = { "LOOKUP", file_lookup_run, 2, OP_GROUPS },
    [FUSE_GETATTR] = { "GETATTR", gfid_dir_getattr_run, IN(getattr_in), OP_EARLY },
    [WIRE_STATX] = { "STATX", gfid_dir_statx_run, sizeof(struct wire_statx_in), OP_EARLY },
    [FUSE_ACCESS] = { "ACCESS", allow_run, IN(access_in), OP_EARLY },
    [FUSE_STATFS] = { "STATFS", statfs_run, 0, OP_INODE }, /* the root's */
    [FUSE_OPENDIR] = { "OPENDIR", unlisted_run, IN(open_in), OP_EARLY },
    [FUSE_GETXATTR] = { "GETXATTR", unlisted_run, 0, OP_EARLY },
    [FUSE_LISTXATTR] = { "LISTXATTR", unlisted_run, 0, OP_EARLY },
};

static const struct operation *gfid_dir_operation(uint32_t opcode)
{
    const struct operation *common = operation_of(opcode);

    if (common->flags & OP_EARLY)
        return common; /* it is about no file */
    return opcode < ARRAY_SIZE(operations) && operations[opcode].run ? &operations[opcode]
                                                                     : &refused;
}

/* --- requests --------------------------------------------------------------------------------- */
/* Where a RENAME leads, which is the first word of its body. false: into .gfid. */
static bool target_resolve(struct request *req)
{
    bool is_rename = req->in.opcode == FUSE_RENAME || req->in.opcode == FUSE_RENAME2;
    uint64_t newdir;

    if (!is_rename || req->body_bytes < sizeof(newdir))
        return true;
    memcpy(&newdir, req->body, sizeof(newdir));
    if (!nodeid_is_alias(newdir))
        return true;
    if (!alias_of(newdir))
        return false;
    newdir = inode_nodeid(alias_of(newdir)->inode);
    memcpy(req->body, &newdir, sizeof(newdir));
    return true;
}

const struct operation *alias_operation(struct request *req)
{
    static const struct operation found = { "LOOKUP", gfid_dir_lookup_run, 2, OP_EARLY };
    const struct operation *common = operation_of(req->in.opcode);

    if (!common || (common->flags & OP_INLINE) || req->in.opcode == FUSE_RELEASEDIR)
        return common; /* about the number itself, or an open file whose number may be gone */
    if (req->in.opcode == FUSE_LOOKUP &&
        name_is_gfid_dir(req->fuse, req->in.nodeid, (const char *)req->body))
        return &found;
    if (!target_resolve(req))
        return &refused;
    if (!nodeid_is_alias(req->in.nodeid))
        return NULL;
    const struct alias *alias = alias_of(req->in.nodeid);
    req->way = alias ? alias->way : WAY_GFID_DIR;
    req->in.nodeid = alias ? inode_nodeid(alias->inode) : FUSE_ROOT_ID;
    return alias ? NULL : gfid_dir_operation(req->in.opcode);
}
