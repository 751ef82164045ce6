/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/xattr.h"

#include <endian.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/xattr.h>

#include "fop/keys.h"
#include "fop/shard_names.h"
#include "graph/xattr.h"
#include "xlators/storage/posix/ancestry.h"
#include "xlators/storage/posix/compat/hooks.h"
#include "xlators/storage/posix/fdstate.h"
#include "xlators/storage/posix/handle.h"
#include "xlators/storage/posix/mdata.h"
#include "xlators/storage/posix/migration/seal.h"
#include "xlators/storage/posix/quarantine/quarantine.h"
#include "xlators/storage/posix/selinux.h"
#include "xlators/storage/posix/xattr_room.h"

static bool begins(const char *text, const char *with)
{
    return strncmp(text, with, strlen(with)) == 0;
}

/* --- who may see what (spec/disk.md 1.4) ------------------------------------------------------ */
static bool is_geo_replication(const char *name)
{
    return fnmatch("*.glusterfs.*.xtime", name, 0) == 0 ||
           fnmatch("*.glusterfs.*stime", name, 0) == 0 ||
           fnmatch("*.glusterfs.*.entry_stime", name, 0) == 0 ||
           fnmatch("*.glusterfs.lockinfo", name, 0) == 0 ||
           fnmatch("*.glusterfs.volume-mark.*", name, 0) == 0;
}

static bool is_identity(const char *name)
{
    return strcmp(name, XATTR_GFID) == 0 || strcmp(name, XATTR_VOLUME_ID) == 0;
}

static bool is_brick_only(const char *name)
{
    return is_identity(name) || begins(name, XATTR_GFID2PATH) || begins(name, XATTR_PGFID) ||
           begins(name, "trusted.glusterfs.quota.") || strcmp(name, XATTR_ORIGIN) == 0 ||
           strcmp(name, "trusted.bit-rot.bad-file") == 0 ||
           strcmp(name, SUMS_XATTR) == 0 || strcmp(name, REGIONS_XATTR) == 0;
}

bool xattr_is_visible(const char *name, const struct call *call)
{
    if (is_brick_only(name))
        return false;
    if (strcmp(name, XATTR_MDATA) == 0)
        return call->pid < 0; /* heal and rebalance carry it over */
    return call->pid == PID_GSYNCD || !is_geo_replication(name);
}

/* By name, a pending-index entry of replicate or a layout is what its owner asks for: those
 * pass. */
static bool may_get(const char *name, const struct call *call)
{
    if (call->pid < 0 && (begins(name, "trusted.glusterfs.quota.") || begins(name, XATTR_PGFID)))
        return true;
    return xattr_is_visible(name, call);
}

bool xattr_is_storable(const char *key)
{
    static const char *const spaces[] = { "user.", "trusted.", "security.", "system.posix_acl_" };

    for (size_t i = 0; i < ARRAY_SIZE(spaces); i++)
        if (key[0] == spaces[i][0] && begins(key, spaces[i]))
            return !is_identity(key) && !begins(key, XATTR_GFID2PATH) &&
                   strcmp(key, XATTR_MDATA) != 0 && !begins(key, XATTR_PGFID) &&
                   strcmp(key, "trusted.io-stats-dump") != 0 && strcmp(key, REGIONS_XATTR) != 0;
    return false;
}

bool xattr_may_set(const char *key, const struct call *call)
{
    return call->uid == 0 || call->pid < 0 || call->vouched ||
           strcmp(key, "security.capability") != 0;
}

/* The pool's daemons share their pid with mounts that are exempt from root squashing. */
static bool is_from_application(const struct call *call, const char *key)
{
    if (call->pid == PID_NO_ROOT_SQUASH)
        return !begins(key, "trusted.");
    return call->pid >= 0 && !begins(key, "trusted.g");
}

/* --- creation's dict -------------------------------------------------------------------------- */
static const void *bytes_of(const struct dict_value *value, size_t *ret_bytes)
{
    if (value->type == DICT_INT || value->type == DICT_UINT || value->type == DICT_DOUBLE)
        return NULL;
    *ret_bytes = value->bytes;
    return value->data;
}

int xattr_store_dict(const struct call *call, const struct object *object, struct dict *xdata,
                     mode_t type)
{
    const char *layout = dict_get_str(xdata, "glusterfs.preop.parent.key");
    const struct dict_value *value;
    size_t names_bytes = 0;
    const char *key;

    for (uint32_t i = 0; (key = dict_at(xdata, i, &value)); i++) {
        size_t bytes = 0;
        const void *data = bytes_of(value, &bytes);
        if (!data || !xattr_is_storable(key) || (layout && strcmp(key, layout) == 0))
            continue; /* the last: the parent's layout, checked before */
        if (!xattr_may_set(key, call))
            return -EPERM;
        if (S_ISLNK(type) && (begins(key, "user.") || begins(key, "system.posix_acl_")))
            continue;
        names_bytes += strlen(key) + 1;
        if (names_bytes > XATTR_NAMES_BYTES_MAX)
            return -ENOSPC;
        int ret = object_setxattr(object, selinux_stored_name(key), data, bytes, 0);
        if (ret == -EOPNOTSUPP && begins(key, "system.posix_acl_"))
            continue; /* a brick mounted without ACLs keeps none */
        if (ret < 0)
            return ret;
    }
    return 0;
}

/* --- requests by key or pattern (spec/wire.md 4.3) -------------------------------------------- */
enum { PATTERNS_MAX = 8 }; /* each is compared with all names; more are not answered */

struct answer {
    struct posix *posix;
    struct call *call;
    struct node *node;
    const struct object *object;
    struct dict **dict;
    char *names;              /* of the object's xattrs, read once */
    size_t names_bytes;
    bool is_listed, has_too_many; /* to be listed: each is then asked for by name */
    bool may_search;              /* the brick, to repair that */
    unsigned patterns;
};

static int answer_room(struct answer *answer)
{
    if (!*answer->dict)
        *answer->dict = dict_new();
    return *answer->dict ? 0 : -ENOMEM;
}

static int answer_times(struct answer *answer)
{
    uint8_t bytes[MDATA_BYTES];

    if (answer->node && mdata_is_known(answer->posix, answer->node)) {
        if (!mdata_value(answer->posix, answer->node, bytes))
            return 0;
    } else if (object_getxattr(answer->object, XATTR_MDATA, bytes, sizeof(bytes)) !=
               sizeof(bytes)) {
        return 0;
    }
    int ret = answer_room(answer);
    return ret < 0 ? ret : dict_set_bytes(*answer->dict, XATTR_MDATA, bytes, sizeof(bytes));
}

/* A failure must not look like an absent xattr: that means "not sharded" or "nothing pending". */
static int answer_error(int ret)
{
    if (ret == -ENODATA || ret == -EOPNOTSUPP || ret == -ERANGE)
        return 0;
    return ret == -ENOENT ? -ESTALE : ret;
}

/* Stores one xattr in the answer; one that is not there is not an error. */
static int answer_one(struct answer *answer, const char *name)
{
    AUTO_FREE char *value = NULL;
    size_t bytes;

    if (dict_get(*answer->dict, name)) /* by another pattern */
        return 0;
    if (strcmp(name, XATTR_MDATA) == 0)
        return answer_times(answer);
    int ret = selinux_getxattr_all(answer->object, name, &value, &bytes);
    if (ret < 0)
        return answer_error(ret);
    ret = answer_room(answer);
    return ret < 0 ? ret : dict_set_bytes(*answer->dict, name, value, (uint32_t)bytes);
}

static int answer_list(struct answer *answer)
{
    if (answer->is_listed)
        return 0;
    int ret = answer->may_search
                  ? object_listxattr_for_copy(answer->object, &answer->names, &answer->names_bytes)
                  : object_listxattr_all(answer->object, &answer->names, &answer->names_bytes);
    answer->is_listed = true;
    answer->has_too_many = ret == -E2BIG;
    return answer->has_too_many ? 0 : answer_error(ret);
}

#define FOR_EACH_NAME(name, names, bytes)                                                          \
    for (const char *name = (names); name && name < (names) + (bytes); name += strlen(name) + 1)

/* list-xattr: everything but identity, labels and bookkeeping. */
static bool is_for_replicate(const char *name)
{
    return !is_identity(name) && !begins(name, XATTR_GFID2PATH) && !is_geo_replication(name) &&
           strcmp(name, "security.selinux") != 0 && !begins(name, "trusted.glusterfs.quota.") &&
           strcmp(name, REGIONS_XATTR) != 0;
}

/* Self-heal copies a label only under its stored name, also one of an earlier release. */
static const char *listed_name(const struct call *call, const char *name)
{
    if (call->pid == PID_SELF_HEAL)
        return selinux_stored_name(name);
    return call->pid >= 0 && strcmp(name, SELINUX_STORED_XATTR) == 0 ? SELINUX_XATTR : name;
}

static int answer_all(struct answer *answer)
{
    int ret = answer_list(answer);
    if (answer->has_too_many && answer->call->pid == PID_SELF_HEAL)
        return -E2BIG; /* it would make a copy without them */
    FOR_EACH_NAME(name, answer->names, answer->names_bytes) {
        const char *listed = answer->call->pid < 0 ? listed_name(answer->call, name) : name;
        if (ret == 0 && is_for_replicate(listed))
            ret = answer_one(answer, listed);
    }
    return ret;
}

static int answer_pattern(struct answer *answer, const char *pattern)
{
    int ret = 0;
    if (++answer->patterns > PATTERNS_MAX)
        return 0;
    FOR_EACH_NAME(name, answer->names, answer->names_bytes)
        if (ret == 0 && fnmatch(pattern, name, 0) == 0 && !is_identity(name) &&
            !begins(name, XATTR_GFID2PATH))
            ret = answer_one(answer, name);
    return ret;
}

static bool is_present(const struct answer *answer, const char *key)
{
    const char *stored = selinux_stored_name(key);

    FOR_EACH_NAME(name, answer->names, answer->names_bytes)
        if (strcmp(name, key) == 0 || (stored != key && strcmp(name, stored) == 0))
            return true;
    return false;
}

static int answer_opens(struct answer *answer, const char *key)
{
    int ret = answer_room(answer);
    if (ret < 0)
        return ret;
    return dict_set_uint(*answer->dict, key, answer->node ? answer->node->opens : 0);
}

static int answer_attribute(struct answer *answer, const char *key)
{
    struct stat st;

    if (object_stat(answer->object, &st) < 0)
        return 0; /* gone meanwhile */
    if (strcmp(key, "get-size") == 0)
        return dict_set_uint(*answer->dict, key, (uint64_t)st.st_size);
    return dict_set_int(*answer->dict, key, st.st_mode);
}

static int answer_is_block(struct answer *answer, const char *key)
{
    gfid_t dir;
    const int ret = gfid_parse(SHARD_DIR_GFID, &dir)
                        ?: ancestry_has_parent(answer->posix, answer->object, &dir);

    return ret <= 0 ? ret : dict_set_uint(*answer->dict, key, 1);
}

static int answer_key(struct answer *answer, const struct dict_pair *pair)
{
    const char *key = pair->key;

    if (!answer->call->client && dict_pair_is(pair, SHARD_IS_BLOCK_KEY))
        return answer_is_block(answer, key);
    if (dict_pair_is(pair, MIGRATION_SUPPORT_KEY))
        return answer_room(answer) < 0 ? -ENOMEM : dict_set_uint(*answer->dict, key, 1);
    if (dict_pair_is(pair, "list-xattr"))
        return answer_all(answer);
    if (dict_pair_is(pair, "glusterfs.open-fd-count") ||
        dict_pair_is(pair, "glusterfs.open-active-fd-count"))
        return answer_opens(answer, key);
    if (dict_pair_is(pair, "get-size") || dict_pair_is(pair, "dht-get-mode-in-xattr"))
        return answer_attribute(answer, key);
    if (!xattr_is_storable(key) && !dict_pair_is(pair, XATTR_MDATA) && !strpbrk(key, "*?["))
        return 0;
    int ret = answer_list(answer);
    if (ret < 0)
        return ret;
    if (strpbrk(key, "*?["))
        return answer_pattern(answer, key);
    if (strcmp(key, XATTR_MDATA) != 0 && !answer->has_too_many && !is_present(answer, key))
        return 0;
    return answer_one(answer, key);
}

int xattr_answer(struct posix *posix, struct call *call, struct node *node,
                 const struct object *object, const struct dict *asked, struct dict **ret_dict)
{
    struct answer answer = {
        .posix = posix, .call = call, .node = node, .object = object, .dict = ret_dict,
        .may_search = call->pid == PID_SELF_HEAL && dict_get(asked, "list-xattr"),
    };
    const struct dict_pair *pair;
    int ret = asked ? answer_room(&answer) : 0; /* disperse needs a dict, even an empty one */

    compat_note_xattr_read(call, node, asked);
    for (uint32_t i = 0; ret == 0 && (pair = dict_pair_at(asked, i)); i++)
        ret = answer_key(&answer, pair);
    free(answer.names);
    return ret;
}

/* --- gfid2path, pgfid ------------------------------------------------------------------------- */
void gfid2path_add_first(struct posix *posix, const struct object *object, const gfid_t *parent,
                         const char *name)
{
    char xattr[GFID2PATH_NAME_SIZE], value[GFID2PATH_VALUE_SIZE];

    if (!posix->gfid2path)
        return;
    gfid2path_format(parent, name, xattr, value);
    int ret = object_setxattr(object, xattr, value, strlen(value), 0);
    if (ret < 0 && ret != -ENOSPC && ret != -ERANGE && ret != -E2BIG)
        log_warn(posix->xl, ret,
                 "cannot record the name %s: it will be missing from gfid-to-path lookups", value);
}

void gfid2path_add(struct posix *posix, const struct object *object, const gfid_t *parent,
                   const char *name)
{
    if (posix->gfid2path && xattr_record_fits(object, XATTR_GFID2PATH))
        gfid2path_add_first(posix, object, parent, name);
}

void gfid2path_remove(struct posix *posix, const struct object *object, const gfid_t *parent,
                      const char *name)
{
    char xattr[GFID2PATH_NAME_SIZE], value[GFID2PATH_VALUE_SIZE];

    if (!posix->gfid2path)
        return;
    gfid2path_format(parent, name, xattr, value);
    best_effort(object_removexattr(object, xattr)); /* may never have been there */
}

void pgfid_add(struct posix *posix, const struct object *object, const gfid_t *parent, int delta)
{
    char name[sizeof(XATTR_PGFID) + UUID_TEXT_SIZE], gfid[UUID_TEXT_SIZE];
    uint32_t count = 0;

    if (!posix->update_link_count_parent)
        return;
    snprintf(name, sizeof(name), XATTR_PGFID "%s", gfid_format(parent, gfid));
    if (object_getxattr(object, name, &count, sizeof(count)) != sizeof(count))
        count = 0;
    uint32_t now = be32toh(count);
    if (now == 0 && !xattr_record_fits(object, XATTR_PGFID))
        return;
    now = delta < 0 && now == 0 ? 0 : now + (uint32_t)delta;
    count = htobe32(now);
    if (now == 0)
        best_effort(object_removexattr(object, name)); /* was not there */
    else if (object_setxattr(object, name, &count, sizeof(count), 0) < 0)
        log_debug(posix->xl, 0, "cannot store %s", name);
}

void parents_forget(const struct object *object)
{
    AUTO_FREE char *names = NULL;
    size_t bytes = 0;

    if (object_listxattr_all(object, &names, &bytes) < 0)
        return; /* they are hints */
    for (const char *name = names; name < names + bytes; name += strlen(name) + 1)
        if (strncmp(name, XATTR_GFID2PATH, strlen(XATTR_GFID2PATH)) == 0 ||
            strncmp(name, XATTR_PGFID, strlen(XATTR_PGFID)) == 0)
            best_effort(object_removexattr(object, name)); /* likewise */
}

/* --- SETXATTR --------------------------------------------------------------------------------- */
struct setting {
    struct posix *posix;
    struct call *call;
    struct node *node;
    const struct object *object;
    struct dict *dict, *xdata;
    int flags;
};

static uint32_t be32_at(const uint8_t *bytes)
{
    uint32_t value;
    memcpy(&value, bytes, sizeof(value));
    return be32toh(value);
}

static int64_t be64_at(const uint8_t *bytes)
{
    uint64_t value;
    memcpy(&value, bytes, sizeof(value));
    return (int64_t)be64toh(value);
}

/* set-ctime-mdata: atime, mtime, ctime; their nanoseconds (spec/wire.md 3.2). */
static int set_first_times(const struct setting *setting, const struct dict_value *value)
{
    const uint8_t *bytes = value->data;
    if (value->type != DICT_MDATA || value->bytes != 36)
        return -EINVAL;
    struct mdata mdata = {
        .atime = { be64_at(bytes), be32_at(bytes + 24) },
        .mtime = { be64_at(bytes + 8), be32_at(bytes + 28) },
        .ctime = { be64_at(bytes + 16), be32_at(bytes + 32) },
    };
    mdata_merge(setting->posix, setting->node, &mdata, true);
    mdata_store(setting->posix, setting->node);
    return 0;
}

static int set_times(const struct setting *setting, const struct dict_value *value)
{
    struct mdata mdata;
    int ret = value->data ? mdata_decode(value->data, value->bytes, &mdata) : -EINVAL;
    if (ret == 0 && setting->call->pid == PID_REBALANCE && setting->posix->ctime) /* for space */
        best_effort(migrator_setxattr(setting->object, XATTR_MDATA, value->data, value->bytes,
                                      XATTR_CREATE));
    if (ret < 0)
        return ret;
    mdata_merge(setting->posix, setting->node, &mdata, false);
    mdata_store(setting->posix, setting->node);
    return 0;
}

/* No client's kernel has judged the name, and features/access-control may be off. */
static int check_owner(const struct setting *setting)
{
    struct iatt iatt;

    if (setting->call->uid == 0 || setting->call->pid < 0)
        return 0;
    int ret = stat_iatt(setting->posix, setting->node, setting->object, &iatt);
    return ret < 0 ? ret : iatt.uid == setting->call->uid ? 0 : -EPERM;
}

static int set_virtual(const struct setting *setting, const char *key,
                       const struct dict_value *value)
{
    struct virtual_acl acl;
    size_t bytes = 0;
    const void *text = bytes_of(value, &bytes);
    int ret = text ? virtual_acl(key, text, bytes, &acl) : -EINVAL;

    if (ret < 0)
        return ret;
    ret = check_owner(setting);
    if (ret == 0)
        ret = object_setxattr(setting->object, acl.name, acl.value, acl.bytes, setting->flags);
    free(acl.value);
    return ret;
}

static int set_one(const struct setting *setting, const char *key, const struct dict_value *value)
{
    size_t bytes = 0;

    if (is_identity(key) || strcmp(key, "trusted.io-stats-dump") == 0)
        return 0; /* dropped without a word, as genuine bricks do */
    if (strcmp(key, REGIONS_XATTR) == 0)
        return 0; /* GlusterFS's healer has found it on a brick that has gone back */
    if (strcmp(key, "set-ctime-mdata") == 0)
        return set_first_times(setting, value);
    if (strcmp(key, XATTR_MDATA) == 0)
        return set_times(setting, value);
    if (begins(key, "glusterfs."))
        return set_virtual(setting, key, value);
    if (begins(key, XATTR_GFID2PATH))
        return -EOPNOTSUPP;
    if (!xattr_is_storable(key) && !begins(key, XATTR_PGFID))
        return -EOPNOTSUPP;
    const void *data = bytes_of(value, &bytes);
    struct xattr_value number;
    if (!data) { /* a number is stored as decimal text with its NUL */
        if (!xattr_value_get(setting->dict, key, &number))
            return -EINVAL;
        data = number.data;
        bytes = number.bytes + 1;
    }
    if (!xattr_may_set(key, setting->call))
        return -EPERM;
    const char *name = selinux_stored_name(key);
    const int flags = selinux_set_flags(setting->object, key, setting->flags);
    if (flags < 0)
        return flags;
    if (setting->call->pid == PID_REBALANCE)
        return migrator_setxattr(setting->object, name, data, bytes, flags);
    if (is_from_application(setting->call, key))
        return xattr_set_leaving_room(setting->object, name, data, bytes, flags);
    return object_setxattr(setting->object, name, data, bytes, flags);
}

static int answer_iatt(const struct setting *setting, const char *key, struct dict **ret_xdata)
{
    uint8_t wire[IATT_WIRE_BYTES];
    struct iatt iatt;

    int ret = stat_iatt(setting->posix, setting->node, setting->object, &iatt);
    if (ret < 0)
        return ret;
    if (!*ret_xdata && !(*ret_xdata = dict_new()))
        return -ENOMEM;
    iatt_to_wire(&iatt, wire);
    return dict_set(*ret_xdata, key, DICT_IATT, wire, sizeof(wire));
}

/* The stats before and after let the caches of genuine clients stay warm. */
static int setting_begin(const struct setting *setting, struct dict **ret_xdata)
{
    return answer_iatt(setting, "virt-gf-prestat", ret_xdata);
}

static int setting_end(const struct setting *setting, struct dict **ret_xdata)
{
    mdata_touch(setting->posix, setting->node, setting->call, setting->xdata, TIMES_CTIME);
    node_changed(setting->node);
    int ret = answer_iatt(setting, "virt-gf-poststat", ret_xdata);
    if (ret == 0 && dict_get(setting->xdata, "dht-get-iatt-in-xattr"))
        ret = answer_iatt(setting, "dht-get-iatt-in-xattr", ret_xdata);
    return ret < 0 ? ret
                   : xattr_answer(setting->posix, setting->call, setting->node, setting->object,
                                  setting->xdata, ret_xdata);
}

/* Distribute repairs a directory's user xattrs by sending the complete set. */
static int remove_other_user_xattrs(const struct setting *setting)
{
    AUTO_FREE char *names = NULL;
    size_t bytes = 0;

    int ret = object_listxattr_all(setting->object, &names, &bytes);
    FOR_EACH_NAME(name, names, bytes)
        if (ret == 0 && begins(name, "user.") && !dict_get(setting->dict, name))
            ret = object_removexattr(setting->object, name);
    return ret;
}

static int set_all(const struct setting *setting, struct dict **ret_xdata)
{
    const struct dict_value *value;
    const char *key;

    STRIPES_HELD held = inodes_lock(setting->posix, &setting->node->inode->gfid, NULL);
    int ret = setting_begin(setting, ret_xdata);
    for (uint32_t i = 0; ret == 0 && (key = dict_at(setting->dict, i, &value)); i++)
        ret = set_one(setting, key, value);
    if (ret == 0 && dict_get(setting->xdata, "sync_backend_xattrs"))
        ret = remove_other_user_xattrs(setting);
    return ret < 0 ? ret : setting_end(setting, ret_xdata);
}

static int setxattr_work(struct posix *posix, struct call *call, const struct setxattr_args *in,
                         struct setxattr_reply *out)
{
    LOCATED located = {};

    int ret = posix_room(posix, call, in->xdata);
    if (ret == 0)
        ret = locate_for(posix, call, in->inode, &located);
    if (ret < 0)
        return ret;
    struct setting setting = {
        .posix = posix, .call = call, .node = located.node, .object = &located.object,
        .dict = in->dict, .xdata = in->xdata, .flags = (int)in->flags,
    };
    return set_all(&setting, &out->xdata);
}
POSIX_HOP(setxattr)

static int fsetxattr_work(struct posix *posix, struct call *call, const struct fsetxattr_args *in,
                          struct fsetxattr_reply *out)
{
    IO io = {};

    int ret = posix_room(posix, call, in->xdata);
    if (ret == 0)
        ret = io_begin(posix, in->fd, 0, &io);
    if (ret < 0)
        return ret;
    struct object object = object_fd(io.fd);
    struct setting setting = {
        .posix = posix, .call = call, .node = io.node, .object = &object, .dict = in->dict,
        .xdata = in->xdata, .flags = (int)in->flags,
    };
    return set_all(&setting, &out->xdata);
}
POSIX_HOP(fsetxattr)

/* --- REMOVEXATTR ------------------------------------------------------------------------------ */
static int remove_one(const struct setting *setting, const char *key)
{
    if (is_identity(key) || begins(key, XATTR_GFID2PATH))
        return -EPERM;
    if (strcmp(key, XATTR_MDATA) == 0)
        mdata_born(setting->node, NULL); /* from now on the inode's own times show */
    return selinux_removexattr(setting->object, key);
}

/* Without a name: every key of the dict; what is not there is no error then. */
static int remove_all(const struct setting *setting, const char *name, struct dict **ret_xdata)
{
    const struct dict_value *value;
    const char *key;

    STRIPES_HELD held = inodes_lock(setting->posix, &setting->node->inode->gfid, NULL);
    int ret = setting_begin(setting, ret_xdata);
    if (ret < 0)
        return ret;
    if (name && name[0])
        ret = remove_one(setting, name);
    else
        for (uint32_t i = 0; ret == 0 && (key = dict_at(setting->dict, i, &value)); i++) {
            if (!xattr_is_storable(key))
                continue;
            ret = remove_one(setting, key);
            if (ret == -ENODATA)
                ret = 0;
        }
    return ret < 0 ? ret : setting_end(setting, ret_xdata);
}

static int removexattr_work(struct posix *posix, struct call *call,
                            const struct removexattr_args *in, struct removexattr_reply *out)
{
    LOCATED located = {};

    int ret = locate_for(posix, call, in->inode, &located);
    if (ret < 0)
        return ret;
    struct setting setting = {
        .posix = posix, .call = call, .node = located.node, .object = &located.object,
        .dict = in->xdata, .xdata = in->xdata,
    };
    return remove_all(&setting, in->name, &out->xdata);
}
POSIX_HOP(removexattr)

static int fremovexattr_work(struct posix *posix, struct call *call,
                             const struct fremovexattr_args *in, struct fremovexattr_reply *out)
{
    IO io = {};

    int ret = io_begin(posix, in->fd, 0, &io);
    if (ret < 0)
        return ret;
    struct object object = object_fd(io.fd);
    struct setting setting = {
        .posix = posix, .call = call, .node = io.node, .object = &object, .dict = in->xdata,
        .xdata = in->xdata,
    };
    return remove_all(&setting, in->name, &out->xdata);
}
POSIX_HOP(fremovexattr)

/* --- GETXATTR --------------------------------------------------------------------------------- */
struct getting {
    struct posix *posix;
    struct call *call;
    struct node *node;
    const struct object *object;
    const struct stat *st;
    bool by_fd;               /* genuine bricks show gfid2path then */
};

static int get_listed(const struct getting *getting, const char *name, struct dict *dict)
{
    AUTO_FREE char *value = NULL;
    size_t bytes;

    uint8_t times[MDATA_BYTES];
    bool is_shown = xattr_is_visible(name, getting->call) ||
                    (getting->by_fd && begins(name, XATTR_GFID2PATH));
    if (!is_shown)
        return 0;
    name = listed_name(getting->call, name);
    if (strcmp(name, XATTR_MDATA) == 0 && mdata_value(getting->posix, getting->node, times))
        return dict_set_bytes(dict, name, times, sizeof(times)); /* the disk's may lag */
    int ret = selinux_getxattr_all(getting->object, name, &value, &bytes);
    if (ret < 0)
        return ret == -ENOMEM ? ret : 0; /* removed since it was listed */
    return dict_set_bytes(dict, name, value, (uint32_t)bytes);
}

static int get_all(const struct getting *getting, struct dict *dict)
{
    AUTO_FREE char *names = NULL;
    size_t bytes;

    int ret = object_listxattr_for_copy(getting->object, &names, &bytes);
    FOR_EACH_NAME(name, names, ret < 0 ? 0 : bytes)
        if (ret == 0)
            ret = get_listed(getting, name, dict);
    return ret;
}

static int get_named(const struct getting *getting, const char *name, struct dict *dict)
{
    AUTO_FREE char *value = NULL;
    uint8_t times[MDATA_BYTES];
    size_t bytes;

    int ret = virtual_getxattr(getting->posix, getting->call, getting->node, getting->object,
                               getting->st, name, dict);
    if (ret != -ENOENT)
        return ret;
    if (!may_get(name, getting->call))
        return -ENODATA;
    if (strcmp(name, XATTR_MDATA) == 0) {
        if (!mdata_value(getting->posix, getting->node, times))
            return -ENODATA;
        ret = dict_set_bytes(dict, name, times, sizeof(times));
        return ret < 0 ? ret : (int)sizeof(times);
    }
    ret = selinux_getxattr_all(getting->object, name, &value, &bytes);
    if (ret < 0)
        return ret;
    ret = dict_set_bytes(dict, name, value, (uint32_t)bytes);
    return ret < 0 ? ret : (int)bytes;
}

static int get_any(const struct getting *getting, const char *name, struct dict **ret_dict)
{
    *ret_dict = dict_new();
    if (!*ret_dict)
        return -ENOMEM;
    int ret = name && name[0] ? get_named(getting, name, *ret_dict) : get_all(getting, *ret_dict);
    if (ret < 0)
        dict_unref(TAKE(*ret_dict));
    return ret;
}

static int getxattr_work(struct posix *posix, struct call *call, const struct getxattr_args *in,
                         struct getxattr_reply *out)
{
    LOCATED located = {};

    int ret = locate_for(posix, call, in->inode, &located);
    if (ret < 0)
        return ret;
    struct getting getting = {
        .posix = posix, .call = call, .node = located.node, .object = &located.object,
        .st = &located.st,
    };
    ret = xattr_answer(posix, call, located.node, &located.object, in->xdata, &out->xdata);
    return ret < 0 ? ret : get_any(&getting, in->name, &out->dict);
}
POSIX_HOPPED(getxattr)

/* features/access-control reads a directory's ACL for each operation of anybody but its owner. The
 * kernel keeps it with the open directory, so only the first read needs a worker. */
int brick_getxattr(struct xlator *xl, struct call *call, const struct getxattr_args *in,
                   struct getxattr_reply *out)
{
    struct posix *posix = xl->state;
    const bool is_acl = in->name && !in->xdata && posix->fs_kind != ENV_FS_ZFS &&
                        strcmp(in->name, "system.posix_acl_access") == 0;
    AUTO(desc) dir = is_acl ? dir_get_cached(posix, in->inode) : NULL;

    if (dir && dir->has_read_acl)
        return getxattr_work(posix, call, in, out);
    const int ret = getxattr_hopped(posix, call, in, out);
    if (dir)
        dir->has_read_acl = true;
    return ret;
}

static int fgetxattr_work(struct posix *posix, struct call *call, const struct fgetxattr_args *in,
                          struct fgetxattr_reply *out)
{
    IO io = {};
    struct stat st;

    int ret = io_begin(posix, in->fd, 0, &io);
    if (ret == 0)
        ret = env_fstat(io.fd, &st);
    if (ret < 0)
        return ret;
    struct object object = object_fd(io.fd);
    struct getting getting = {
        .posix = posix, .call = call, .node = io.node, .object = &object, .st = &st,
        .by_fd = true,
    };
    ret = xattr_answer(posix, call, io.node, &object, in->xdata, &out->xdata);
    return ret < 0 ? ret : get_any(&getting, in->name, &out->dict);
}
POSIX_HOP(fgetxattr)
