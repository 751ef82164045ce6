/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Reads what protects an inode. Without retention, which changes by itself as time passes, an inode
 * that has no flags is remembered, so that its writes cost no further system call. */
#include <errno.h>

#include "fop/fop_codec.h"
#include "fop/fragments.h"
#include "fop/keys.h"
#include "fop/migration.h"
#include "fop/path_xattrs.h"
#include "fop/shard_block_name.h"
#include "fop/shard_names.h"
#include "xlators/features/worm/worm.h"

static struct dict *question_new(void)
{
    static const char *const names[] = {
        FILE_FLAGS_XATTR,     WORM_STATE_XATTR,        WORM_START_XATTR, WORM_TERMS_XATTR,
        SHARD_BLOCK_SIZE_KEY, (FRAGMENT_CONFIG_XATTR), LINKTO_XATTR,     WORM_CARRIED_XATTR,
    };
    AUTO(dict) xdata = dict_new();

    for (size_t i = 0; xdata && i < ARRAY_SIZE(names); i++)
        if (dict_set_uint(xdata, names[i], 0) < 0)
            return NULL;
    return TAKE(xdata);
}

/* A linkto file may still have the xattrs of the file that has migrated away. */
static void answer_read(const struct worm_request *request, const struct dict *xattrs,
                        struct protection *protection)
{
    const char *letters = request->worm->has_flags ? dict_get_str(xattrs, FILE_FLAGS_XATTR) : NULL;

    protection->is_linkto = protection->stat.mode == LINKTO_MODE && dict_get(xattrs, LINKTO_XATTR);
    if (protection->is_linkto)
        return;
    protection->is_immutable = letters && strchr(letters, 'i');
    protection->is_append_only = letters && strchr(letters, 'a');
    if (!S_ISREG(protection->stat.mode))
        return;
    protection->is_sharded = dict_get(xattrs, SHARD_BLOCK_SIZE_KEY);
    protection->is_fragment = dict_get(xattrs, FRAGMENT_CONFIG_XATTR);
    if (request->worm->file_level)
        retention_derive(request, xattrs, protection);
}

static int protection_fetch(const struct worm_request *request, struct inode *inode,
                            const char *name, struct protection *protection)
{
    AUTO(dict) xdata = question_new();
    const struct lookup_args by_name = { .parent = inode, .name = name, .xdata = xdata };
    const struct stat_args by_inode = { .inode = inode, .xdata = xdata };
    const enum fop op = name ? FOP_LOOKUP : FOP_STAT;
    union fop_reply out;

    if (!xdata)
        return -ENOMEM;
    memset(&out, 0, sizeof(out));
    const int ret = fop_call(first_child(request->xl), &(struct call){ 0 }, op,
                             name ? (const void *)&by_name : &by_inode, &out);
    if (ret >= 0) {
        protection->stat = *fop_reply_stat(op, &out);
        answer_read(request, *fop_reply_xdata(op, &out), protection);
    }
    fop_reply_fini(op, &out);
    return ret == -ENOENT || ret == -ESTALE || ret == -ENODATA ? 0 : MIN(ret, 0);
}

/* A block is as immutable as its file, if that is on this brick. name: "GFID.NUMBER". */
static int block_inherit(const struct worm_request *request, const char *name,
                         struct protection *block)
{
    struct protection file = { 0 };
    uint64_t number;
    gfid_t gfid;

    if (!shard_block_name_parse(name, &gfid, &number))
        return 0;
    AUTO(inode) base = inode_get(request->xl->graph->inodes, &gfid);
    const int ret = base ? protection_fetch(request, base, NULL, &file) : -ENOMEM;
    block->is_immutable |= file.is_immutable;
    return ret;
}

static int block_resolve(const struct worm_request *request, struct inode *inode, const char *name,
                         struct protection *protection)
{
    static const char prefix[] = "/" SHARD_DIR_NAME "/";
    const struct getxattr_args in = { .inode = inode, .name = GFID_PATH_XATTR };
    struct getxattr_reply out = { 0 };

    if (name)
        return gfid_is(&inode->gfid, SHARD_DIR_GFID) ? block_inherit(request, name, protection) : 0;
    if (!S_ISREG(protection->stat.mode) || protection->is_sharded)
        return 0;
    const bool has_path = fop_getxattr(first_child(request->xl), &(struct call){ 0 }, &in, &out) >=
                          0;
    const char *path = has_path ? dict_get_str(out.dict, GFID_PATH_XATTR) : NULL;
    const bool is_block = path && strncmp(path, prefix, strlen(prefix)) == 0;
    const int ret = is_block ? block_inherit(request, path + strlen(prefix), protection) : 0;
    getxattr_reply_fini(&out);
    return ret;
}

static void plain_remember(struct xlator *xl, struct inode *inode, uint64_t generation)
{
    _Atomic uint64_t *fresh = calloc(1, sizeof(*fresh));
    _Atomic uint64_t *stored = fresh ? slot_add(&inode->slots, xl, (void *)fresh) : NULL;

    if (stored)
        *stored = generation;
    if (stored != fresh)
        free((void *)fresh);
}

int protection_read(const struct worm_request *request, struct inode *inode, const char *name,
                    struct protection *ret_protection)
{
    const uint64_t generation = request->worm->generation;
    const bool needs_details = request->op == FOP_SETXATTR || request->op == FOP_FSETXATTR;
    const bool may_cache = !name && !needs_details &&
                           (!request->worm->file_level || inode->type == S_IFDIR);
    const _Atomic uint64_t *plain_at = may_cache ? slot_get(&inode->slots, request->xl) : NULL;

    *ret_protection = (struct protection){ 0 };
    if (plain_at && *plain_at == generation)
        return 0;
    int ret = protection_fetch(request, inode, name, ret_protection);
    if (ret == 0 && !request->worm->file_level) /* which rules out shards */
        ret = block_resolve(request, inode, name, ret_protection);
    if (ret == 0 && may_cache && ret_protection->stat.mode && !ret_protection->is_linkto &&
        !ret_protection->is_immutable && !ret_protection->is_append_only)
        plain_remember(request->xl, inode, generation);
    return ret;
}
