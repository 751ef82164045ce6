/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Extended attributes: hiding and protecting distribute's own, and answering the virtual ones. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "fop/cluster_keys.h"
#include "fop/xattr_rules.h"
#include "xlators/cluster/distribute/directory.h"

#define HASHED_SUBVOL_PREFIX "dht.file.hashed-subvol."
#define REAL_NAME_PREFIX "glusterfs.get_real_filename:"

static bool starts_with(const char *text, const char *prefix)
{
    return text && strncmp(text, prefix, strlen(prefix)) == 0;
}

static bool is_ours(const char *name)
{
    return starts_with(name, LAYOUT_XATTR) || starts_with(name, MIGRATION_XATTR);
}

bool dht_xattr_is_local(const char *name)
{
    return xattr_is_excluded(name, COPIER_MIGRATE) ||
           !(starts_with(name, "user.") || starts_with(name, "trusted.") ||
             starts_with(name, "security.") || starts_with(name, "system.posix_acl_"));
}

int dht_xattrs_diff(const struct dict *want, const struct dict *have, struct dict *set,
                    struct dict *remove)
{
    const struct dict_value *value;
    const char *name;
    int ret = 0;

    for (uint32_t i = 0; ret == 0 && (name = dict_at(want, i, &value)); i++)
        if (!dht_xattr_is_local(name) && value->data)
            ret = dict_set_bytes(set, name, value->data, value->bytes);
    for (uint32_t i = 0; ret == 0 && (name = dict_at(have, i, &value)); i++)
        if (!dht_xattr_is_local(name) && !dict_get(want, name) &&
            strcmp(name, "security.selinux") != 0)
            ret = dict_set_int(remove, name, 0);
    return ret;
}

static int reply_text(struct dict **dict, const char *name, const char *text)
{
    dict_unref(*dict);
    *dict = dict_new();
    int ret = *dict ? dict_set_str(*dict, name, text) : -ENOMEM;
    return ret < 0 ? ret : (int)strlen(text);
}

static const char *only_text(const struct dict *dict)
{
    const struct dict_value *value;
    const char *key = dict_at(dict, 0, &value);
    const char *text = key ? dict_get_str(dict, key) : NULL;

    return text ? text : "";
}

static int print_dir_pathinfo(struct dht *dht, struct call *call, const struct getxattr_args *in,
                              FILE *out)
{
    AUTO(fanout) fan = dht_broadcast(dht, call, FOP_GETXATTR, in);
    AUTO(layout) layout = NULL;

    int ret = fan ? dht_layout_get(dht, in->inode, true, &layout) : -ENOMEM;
    if (ret < 0)
        return ret;
    fprintf(out, "((<DISTRIBUTE:%s>", dht->xl->name);
    for (uint32_t i = 0; i < dht->count; i++)
        if (fan->leg[i].ret >= 0)
            fprintf(out, " %s", only_text(fan->leg[i].reply.getxattr.dict));
    fprintf(out, ") (%s-layout", dht->xl->name);
    for (uint32_t i = 0; i < dht->count; i++)
        fprintf(out, " (%s %u %u)", dht->subvol[i]->xl->name, layout->range[i].start,
                layout->range[i].stop);
    fputs("))", out);
    return 0;
}

static int get_pathinfo(struct dht *dht, struct call *call, const struct getxattr_args *in,
                        struct dict **ret_dict)
{
    DHT_REPLY(getxattr) reply = { 0 };
    AUTO_FREE char *text = NULL;
    size_t bytes;

    int ret = dht_inode_call(dht, call, FOP_GETXATTR, in, &reply);
    if (ret < 0)
        return ret;
    FILE *out = open_memstream(&text, &bytes);
    if (!out)
        return -ENOMEM;
    if (S_ISDIR(in->inode->type))
        ret = print_dir_pathinfo(dht, call, in, out);
    else
        fprintf(out, "(<DISTRIBUTE:%s> %s)", dht->xl->name, only_text(reply.dict));
    if (fclose(out) != 0)
        return -ENOMEM;
    return ret < 0 ? ret : reply_text(ret_dict, in->name, text);
}

static int get_hashed_subvol(struct dht *dht, const struct getxattr_args *in,
                             struct dict **ret_dict)
{
    DHT_ENTRY entry = { .parent = in->inode, .name = in->name + strlen(HASHED_SUBVOL_PREFIX) };

    int ret = dht_entry_hash(dht, &entry, true);
    if (ret < 0)
        return ret;
    return entry.hashed ? reply_text(ret_dict, in->name, entry.hashed->xl->name) : -ENODATA;
}

int dht_ask(struct xlator *xl, const char *what, const json_t *request, json_t *answer)
{
    const char *dir, *name;
    gfid_t gfid;

    if (strcmp(what, HASHED_SUBVOLUME_REQUEST) != 0)
        return -EOPNOTSUPP;
    if (xl->child_count == 1) /* it may keep no layouts */
        return json_object_set_new(answer, "index", json_integer(0)) ? -ENOMEM : 0;
    if (json_unpack((json_t *)request, "{s:s, s:s}", "parent", &dir, "name", &name) < 0 ||
        gfid_parse(dir, &gfid) < 0)
        return -EINVAL;
    AUTO(inode) parent = inode_get(xl->graph->inodes, &gfid);
    DHT_ENTRY entry = { .parent = parent, .name = name };
    const int ret = parent ? dht_entry_hash(xl->state, &entry, false) : -ENOMEM;
    if (ret < 0 || !entry.hashed)
        return ret ?: -ENODATA;
    return json_object_set_new(answer, "index", json_integer(entry.hashed->index)) ? -ENOMEM : 0;
}

/* Samba's case-insensitive search: the name may be on any subvolume. */
static int get_real_name(struct dht *dht, struct call *call, const struct getxattr_args *in,
                         struct dict **ret_dict)
{
    AUTO(fanout) fan = dht_broadcast(dht, call, FOP_GETXATTR, in);

    for (uint32_t i = 0; fan && i < dht->count; i++) {
        if (fan->leg[i].ret >= 0) {
            *ret_dict = TAKE(fan->leg[i].reply.getxattr.dict);
            return fan->leg[i].ret;
        }
    }
    return dht_first_error(fan);
}

/* A directory is in split-brain if it is so in any replica set. A set's status ends with its
 * choices, after the last colon. */
static int get_split_brain(struct dht *dht, struct call *call, const struct getxattr_args *in,
                           struct dict **ret_dict)
{
    AUTO(fanout) fan = dht_broadcast(dht, call, FOP_GETXATTR, in);
    AUTO_FREE char *status = NULL;
    int error = fan ? 0 : -ENOMEM;

    for (uint32_t i = 0; fan && i < dht->count; i++) {
        const struct fanout_leg *leg = &fan->leg[i];
        const char *text = leg->ret < 0 ? "" : only_text(leg->reply.getxattr.dict);
        const char *choices = strrchr(text, ':');
        char *longer;
        error = MIN(error, leg->ret);
        if (!choices)
            continue;
        if ((status ? asprintf(&longer, "%s,%s", status, choices + 1)
                    : asprintf(&longer, "%s", text)) < 0)
            return -ENOMEM;
        free(status);
        status = longer;
    }
    return error < 0 && !status ? error
                                : reply_text(ret_dict, in->name, status ?: NO_SPLIT_BRAIN_TEXT);
}

/* The other sets say -EINVAL, since the value names none of their bricks. */
static int set_split_brain(struct dht *dht, struct call *call, const struct setxattr_args *in)
{
    AUTO(fanout) fan = dht_broadcast(dht, call, FOP_SETXATTR, in);
    int error = fan ? -EINVAL : -ENOMEM;

    for (uint32_t i = 0; fan && i < dht->count; i++) {
        if (fan->leg[i].ret >= 0)
            return 0;
        error = error == -EINVAL ? fan->leg[i].ret : error;
    }
    return error;
}

int dht_getxattr(struct dht *dht, struct call *call, enum fop op, const void *args, void *reply)
{
    static const char *const hidden[] = { LAYOUT_XATTR, LINKTO_XATTR, MDS_XATTR, COMMIT_HASH_XATTR,
                                          MIGRATION_XATTR };
    const struct getxattr_args in = { .inode = fop_subject(op, args),
                                      .name = fop_subject_name(op, args) };
    struct dict **dict = op == FOP_GETXATTR ? &((struct getxattr_reply *)reply)->dict
                                            : &((struct fgetxattr_reply *)reply)->dict;

    if (is_ours(in.name))
        return -ENODATA;
    if (starts_with(in.name, "trusted.glusterfs.pathinfo") ||
        starts_with(in.name, "glusterfs.pathinfo"))
        return get_pathinfo(dht, call, &in, dict);
    if (starts_with(in.name, HASHED_SUBVOL_PREFIX))
        return get_hashed_subvol(dht, &in, dict);
    if (starts_with(in.name, REAL_NAME_PREFIX))
        return get_real_name(dht, call, &in, dict);
    if (starts_with(in.name, SPLIT_BRAIN_PREFIX) && S_ISDIR(in.inode->type))
        return get_split_brain(dht, call, &in, dict);
    int ret = dht_inode_call(dht, call, op, args, reply);
    for (size_t i = 0; *dict && i < ARRAY_SIZE(hidden); i++)
        dict_remove(*dict, hidden[i]);
    return ret;
}

int dht_setxattr(struct dht *dht, struct call *call, enum fop op, const void *args, void *reply)
{
    const struct dict *names = *fop_args_xdata(op, args); /* those of a bulk removal */
    const struct dict_value *value;
    const char *name;

    if (op == FOP_SETXATTR)
        names = ((const struct setxattr_args *)args)->dict;
    else if (op == FOP_FSETXATTR)
        names = ((const struct fsetxattr_args *)args)->dict;
    else if (is_ours(fop_subject_name(op, args)))
        return -EPERM;
    for (uint32_t i = 0; (name = dict_at(names, i, &value)); i++)
        if (is_ours(name))
            return -EPERM;
    if (op == FOP_SETXATTR && S_ISDIR(fop_subject(op, args)->type) &&
        starts_with(dict_at(names, 0, &value), SPLIT_BRAIN_PREFIX))
        return set_split_brain(dht, call, args);
    return dht_inode_call(dht, call, op, args, reply);
}
