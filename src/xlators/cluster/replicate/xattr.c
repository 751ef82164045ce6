/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Extended attributes: the changelog is hidden and protected, and some virtual attributes combine
 * the values of all bricks. */

#include "fop/cluster_keys.h"
#include "xlators/cluster/replicate/heal/heal.h"
#include "xlators/cluster/replicate/operations.h"

#define CHOICE_KEY SPLIT_BRAIN_PREFIX "choice"
#define CHOICE_TIMEOUT_KEY SPLIT_BRAIN_PREFIX "choice-timeout"
static bool is_changelog(const char *name)
{
    return name && strncmp(name, MARKS_PREFIX, strlen(MARKS_PREFIX)) == 0;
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
        return heal_finalize(rep->cluster.heal, call, fop_subject(op, args),
                             dict_get_str(set, HEAL_FINALIZE_KEY));
    if (dict_get(set, CHOICE_KEY))
        return choice_set(rep, call, fop_subject(op, args), dict_get_str(set, CHOICE_KEY));
    if (dict_get(set, CHOICE_TIMEOUT_KEY))
        return choice_set_timeout(rep, call, dict_get_str(set, CHOICE_TIMEOUT_KEY));
    return replicate_change(rep, call, op, args, reply);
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
        return heal_get_status(rep->cluster.heal, fop_subject(op, args), dict);
    if (cluster_xattr_is_combined(name))
        return cluster_get_combined(&rep->cluster, call, fop_subject(op, args), name, "REPLICATE",
                                    dict);
    int ret = replicate_read(rep, call, op, args, reply);
    for (const char *key; (key = find_changelog(*dict));)
        dict_remove(*dict, key);
    return ret;
}
