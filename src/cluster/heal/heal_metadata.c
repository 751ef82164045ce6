/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Copies owner, mode, times and extended attributes from one replica to others. */
#include <errno.h>

#include "cluster/heal/heal_daemon.h"
#include "fop/keys.h"
#include "fop/retention_left.h"
#include "fop/xattr_rules.h"

/* Replicas with a vote record a loss one by one, so heals in between could erase every record. The
 * agent of geo-replication asks each of them. */
static bool is_own_record(const struct heal *heal, const char *key, brick_set bricks)
{
    return heal->xl->type->children_hold == CHILDREN_HOLD_COPIES &&
           !(bricks & heal->cluster->unfilled) && strcmp(key, GEO_VOID_XATTR) == 0;
}

/* bricks: those that would be changed or compared. */
static bool is_replicated(const struct heal *heal, const char *key, brick_set bricks)
{
    static const char *const namespaces[] = { "user.", "trusted.", "security.",
                                              "system.posix_acl" };
    bool is_xattr = false;

    for (unsigned i = 0; i < ARRAY_SIZE(namespaces); i++)
        is_xattr |= strncmp(key, namespaces[i], strlen(namespaces[i])) == 0;
    return is_xattr && !xattr_is_excluded(key, COPIER_HEAL) &&
           !heal->healer->ops->is_mark(heal, key) && !is_own_record(heal, key, bricks);
}

static bool has_xattrs_of(const struct heal *heal, unsigned brick, unsigned other)
{
    const struct dict_value *wanted;
    const char *key;

    for (uint32_t i = 0; (key = dict_at(heal_xattrs(heal, other), i, &wanted)); i++) {
        if (!wanted->data || !is_replicated(heal, key, BRICK_BIT(brick) | BRICK_BIT(other)))
            continue;
        const struct dict_value *found = dict_get(heal_xattrs(heal, brick), key);
        if (!found || !found->data || found->bytes != wanted->bytes ||
            memcmp(found->data, wanted->data, found->bytes) != 0)
            return false;
    }
    return true;
}

bool heal_xattrs_match(const struct heal *heal, unsigned a, unsigned b)
{
    return has_xattrs_of(heal, a, b) && has_xattrs_of(heal, b, a);
}

bool heal_metadata_matches(const struct heal *heal, unsigned a, unsigned b)
{
    const struct iatt *of_a = heal_stat(heal, a), *of_b = heal_stat(heal, b);

    return a == b || (of_a->mode == of_b->mode && of_a->uid == of_b->uid &&
                      of_a->gid == of_b->gid && heal_xattrs_match(heal, a, b));
}

static int attributes_set(struct heal *heal, unsigned source, brick_set sinks, int32_t valid)
{
    AUTO(dict) xdata = NULL;

    return retention_left_pass(heal_xattrs(heal, source), &xdata)
               ?: heal_send(heal, sinks, FOP_SETATTR, setattr, .inode = heal->inode,
                            .stat = *heal_stat(heal, source), .valid = valid, .xdata = xdata);
}

int heal_times(struct heal *heal, unsigned source, brick_set sinks)
{
    const struct iatt *stat = heal_stat(heal, source);

    if (S_ISREG(stat->mode) && !(heal->cluster->data_bricks & BRICK_BIT(source)))
        return 0; /* writes do not update an arbiter's times */
    return attributes_set(heal, source, sinks, VALID_ATIME | VALID_MTIME | VALID_CTIME);
}

static int xattrs_remove_extra(struct heal *heal, unsigned source, unsigned sink)
{
    const struct dict_value *value;
    const char *key;

    for (uint32_t i = 0; (key = dict_at(heal_xattrs(heal, sink), i, &value)); i++) {
        if (!is_replicated(heal, key, BRICK_BIT(sink)) || dict_get(heal_xattrs(heal, source), key))
            continue;
        int ret = heal_send(heal, BRICK_BIT(sink), FOP_REMOVEXATTR, removexattr,
                            .inode = heal->inode, .name = key);
        if (ret < 0 && ret != -ENODATA)
            return ret;
    }
    return 0;
}

static int xattrs_copy(struct heal *heal, unsigned source, unsigned sink)
{
    AUTO(dict) xattrs = dict_new();
    const struct dict_value *value;
    const char *key;
    int ret = xattrs ? 0 : -ENOMEM;

    for (uint32_t i = 0; ret == 0 && (key = dict_at(heal_xattrs(heal, source), i, &value)); i++)
        if (value->data && is_replicated(heal, key, BRICK_BIT(sink)))
            ret = dict_set_bytes(xattrs, key, value->data, value->bytes);
    if (ret < 0 || dict_count(xattrs) == 0)
        return ret;
    return heal_send(heal, BRICK_BIT(sink), FOP_SETXATTR, setxattr, .inode = heal->inode,
                     .dict = xattrs);
}

int heal_metadata(struct heal *heal, unsigned source, brick_set sinks)
{
    const struct iatt *stat = heal_stat(heal, source);
    int32_t valid = VALID_UID | VALID_GID | (S_ISLNK(stat->mode) ? 0 : VALID_MODE);

    for_each_brick(sink, sinks) {
        if (heal_metadata_matches(heal, source, sink))
            continue;
        int ret = xattrs_remove_extra(heal, source, sink);
        if (ret == 0) /* before the xattrs: a change of owner clears security.capability */
            ret = attributes_set(heal, source, BRICK_BIT(sink), valid);
        if (ret == 0)
            ret = xattrs_copy(heal, source, sink);
        if (ret < 0)
            return ret;
    }
    return 0;
}

int heal_attributes(struct heal *heal, unsigned source, brick_set sinks)
{
    for_each_brick(i, sinks)
        if (!heal_xattrs_match(heal, source, i))
            return heal_metadata(heal, source, sinks) ?: heal_times(heal, source, sinks);
    return attributes_set(heal, source, sinks,
                          VALID_UID | VALID_GID | VALID_MODE | VALID_ATIME | VALID_MTIME |
                              VALID_CTIME);
}
