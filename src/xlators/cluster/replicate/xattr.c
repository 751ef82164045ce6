/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Extended attributes: the changelog is hidden and protected, and some virtual attributes combine
 * the values of all bricks. */
#include <stdlib.h>

#include "xlators/cluster/replicate/heal.h"
#include "xlators/cluster/replicate/operations.h"

#define CHANGELOG_PREFIX "trusted.afr."
#define CHOICE_KEY SPLIT_BRAIN_PREFIX "choice"
#define CHOICE_TIMEOUT_KEY SPLIT_BRAIN_PREFIX "choice-timeout"
#define NODE_UUID_KEY "trusted.glusterfs.node-uuid"
#define NODE_UUIDS_KEY "trusted.glusterfs.list-node-uuids"
#define NULL_UUID "00000000-0000-0000-0000-000000000000"

static bool is_changelog(const char *name)
{
    return name && strncmp(name, CHANGELOG_PREFIX, strlen(CHANGELOG_PREFIX)) == 0;
}

static const char *find_changelog(const struct dict *dict)
{
    const struct dict_value *value;
    const char *key;

    for (uint32_t i = 0; (key = dict_at(dict, i, &value)); i++)
        if (is_changelog(key))
            return key;
    return NULL;
}

int replicate_change_xattr(struct replicate *rep, struct call *call, enum fop op, const void *args,
                           void *reply)
{
    if ((op == FOP_SETXATTR && find_changelog(((const struct setxattr_args *)args)->dict)) ||
        (op == FOP_FSETXATTR && find_changelog(((const struct fsetxattr_args *)args)->dict)) ||
        is_changelog(fop_subject_name(op, args)))
        return -EPERM;
    const struct dict *set = op == FOP_SETXATTR ? ((const struct setxattr_args *)args)->dict : NULL;
    if (dict_get(set, HEAL_FINALIZE_KEY))
        return heal_finalize(rep->heal, call, fop_subject(op, args),
                             dict_get_str(set, HEAL_FINALIZE_KEY));
    if (dict_get(set, CHOICE_KEY))
        return choice_set(rep, call, fop_subject(op, args), dict_get_str(set, CHOICE_KEY));
    if (dict_get(set, CHOICE_TIMEOUT_KEY))
        return choice_set_timeout(rep, call, dict_get_str(set, CHOICE_TIMEOUT_KEY));
    return replicate_change(rep, call, op, args, reply);
}

static bool is_pathinfo(const char *name)
{
    return strcmp(name, "trusted.glusterfs.pathinfo") == 0 ||
           strcmp(name, "glusterfs.pathinfo") == 0;
}

static const char *text_of(const struct fanout *fan, unsigned child, const char *name,
                           const char *fallback)
{
    const char *text = dict_get_str(fan->leg[child].reply.getxattr.dict, name);

    return text ? text : fallback;
}

static void print_combined(FILE *stream, const struct replicate *rep, const struct fanout *fan,
                           const char *name)
{
    if (is_pathinfo(name)) {
        fprintf(stream, "(<REPLICATE:%s>", rep->xl->name);
        for_each_replica(i, replica_succeeded(fan))
            fprintf(stream, " %s", text_of(fan, i, name, ""));
        fputc(')', stream);
    } else if (strcmp(name, NODE_UUIDS_KEY) == 0) {
        for_each_replica(i, rep->all)
            fprintf(stream, "%s%s", i ? " " : "", text_of(fan, i, NODE_UUID_KEY, NULL_UUID));
    } else { /* all clients must name the same server */
        fputs(text_of(fan, replica_first(replica_succeeded(fan)), name, NULL_UUID), stream);
    }
}

static int get_combined(struct replicate *rep, struct call *call, struct inode *inode,
                        const char *name, struct dict **ret_dict)
{
    const struct getxattr_args in = {
        .inode = inode,
        .name = is_pathinfo(name) ? name : NODE_UUID_KEY,
    };
    struct replica_view view = replica_view_of(rep, call);
    AUTO(fanout) fan = replica_fanout(&view, view.members, FOP_GETXATTR, &in);
    AUTO_FREE char *text = NULL;
    size_t bytes = 0;

    if (!replica_succeeded(fan))
        return replica_error(fan, rep->all);
    FILE *stream = open_memstream(&text, &bytes);
    if (!stream)
        return -ENOMEM;
    print_combined(stream, rep, fan, name);
    if (fclose(stream) != 0)
        return -ENOMEM;
    *ret_dict = dict_new();
    return *ret_dict ? dict_set_str(*ret_dict, name, text) : -ENOMEM;
}

int replicate_getxattr(struct replicate *rep, struct call *call, enum fop op, const void *args,
                       void *reply)
{
    const char *name = fop_subject_name(op, args);
    struct dict **dict = op == FOP_GETXATTR ? &((struct getxattr_reply *)reply)->dict
                                            : &((struct fgetxattr_reply *)reply)->dict;

    if (is_changelog(name))
        return -ENODATA;
    if (name && strcmp(name, HEAL_STATUS_KEY) == 0)
        return heal_get_status(rep->heal, fop_subject(op, args), dict);
    if (name && (is_pathinfo(name) || strcmp(name, NODE_UUID_KEY) == 0 ||
                 strcmp(name, NODE_UUIDS_KEY) == 0))
        return get_combined(rep, call, fop_subject(op, args), name, dict);
    int ret = replicate_read(rep, call, op, args, reply);
    for (const char *key; (key = find_changelog(*dict));)
        dict_remove(*dict, key);
    return ret;
}
