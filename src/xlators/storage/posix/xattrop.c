/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* XATTROP, FXATTROP: arithmetic on arrays in extended attributes, one operation at a time per inode
 * (spec/disk.md 1.8, wire.md 4.1). */
#include "xlators/storage/posix/xattrop.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#include "fop/call_mark.h"
#include "fop/cluster_keys.h"
#include "fop/fragments.h"
#include "fop/shard_names.h"
#include "xlators/storage/posix/compat/hooks.h"
#include "xlators/storage/posix/fdstate.h"
#include "xlators/storage/posix/handle.h"
#include "xlators/storage/posix/mdata.h"
#include "xlators/storage/posix/ranges/regions.h"
#include "xlators/storage/posix/writeback.h"
#include "xlators/storage/posix/xattr.h"
#include "xlators/storage/posix/xattr_room.h"

enum xattrop_type {
    ADD_ARRAY, ADD_ARRAY64, OR_ARRAY, AND_ARRAY, GET_AND_SET, ADD_ARRAY_WITH_DEFAULT,
    ADD_ARRAY64_WITH_DEFAULT, XATTROP_TYPES, RAISE_AND_ADD = XATTROP_RAISE_AND_ADD,
};

enum { LISTED_KEYS_MIN = 3, LIST_BYTES = 1024 };

struct operation {
    struct posix *posix;
    struct call *call;
    struct node *node;
    const struct object *object;
    enum xattrop_type type;
    struct dict *dict, *xdata, *ret_dict;
    const struct stat *before; /* or NULL */
    const char *names;         /* of the object's xattrs, under the inode's lock; NULL: not known */
    size_t names_bytes;
    bool may_have_grown;       /* an xattr was added or resized, which can take a block */
    struct marks_seen seen;
};

static bool is_64(enum xattrop_type type)
{
    return type == ADD_ARRAY64 || type == ADD_ARRAY64_WITH_DEFAULT;
}

static bool has_default(enum xattrop_type type)
{
    return type == ADD_ARRAY_WITH_DEFAULT || type == ADD_ARRAY64_WITH_DEFAULT;
}

static void add_32(uint8_t *stored, const uint8_t *delta, const uint8_t *fallback, size_t bytes)
{
    for (size_t i = 0; i + 4 <= bytes; i += 4) {
        uint32_t a, b, c = 0;
        memcpy(&a, stored + i, 4);
        memcpy(&b, delta + i, 4);
        if (fallback && a == 0)
            memcpy(&c, fallback + i, 4);
        a = htobe32(be32toh(a) + be32toh(b) + be32toh(c));
        memcpy(stored + i, &a, 4);
    }
}

static void add_64(uint8_t *stored, const uint8_t *delta, const uint8_t *fallback, size_t bytes)
{
    for (size_t i = 0; i + 8 <= bytes; i += 8) {
        uint64_t a, b, c = 0;
        memcpy(&a, stored + i, 8);
        memcpy(&b, delta + i, 8);
        if (fallback && a == 0)
            memcpy(&c, fallback + i, 8);
        a = htobe64(be64toh(a) + be64toh(b) + be64toh(c));
        memcpy(stored + i, &a, 8);
    }
}

static void raise_and_add(uint8_t *stored, const uint8_t *asked, size_t bytes)
{
    if (bytes < 8)
        return;
    if (memcmp(asked, stored, 8) > 0) /* big-endian numbers compare as bytes */
        memcpy(stored, asked, 8);
    add_64(stored + 8, asked + 8, NULL, bytes - 8);
}

static void combine(enum xattrop_type type, uint8_t *stored, const uint8_t *asked, size_t bytes)
{
    const uint8_t *fallback = has_default(type) ? asked + bytes : NULL;

    if (type == OR_ARRAY || type == AND_ARRAY)
        for (size_t i = 0; i < bytes; i++)
            stored[i] = type == OR_ARRAY ? stored[i] | asked[i] : stored[i] & asked[i];
    else if (type == RAISE_AND_ADD)
        raise_and_add(stored, asked, bytes);
    else if (is_64(type))
        add_64(stored, asked, fallback, bytes);
    else
        add_32(stored, asked, fallback, bytes);
}

static bool may_exist(const struct operation *operation, const char *key)
{
    for (size_t at = 0; at < operation->names_bytes; at += strlen(operation->names + at) + 1)
        if (strcmp(operation->names + at, key) == 0)
            return true;
    return !operation->names;
}

/* The stored value in a buffer of the request's size: what is missing is zero. */
static int read_stored(const struct operation *operation, const char *key, uint8_t *stored,
                       size_t bytes, bool *ret_fits)
{
    AUTO_FREE char *value = NULL;
    size_t count;

    memset(stored, 0, bytes);
    int ret = may_exist(operation, key)
                  ? object_getxattr_all(operation->object, key, &value, &count)
                  : -ENODATA;
    *ret_fits = ret == 0 && count == bytes;
    if (ret == -ENODATA)
        return 0;
    if (ret < 0)
        return ret;
    memcpy(stored, value, MIN(count, bytes));
    return 0;
}

static int store_result(const struct operation *operation, const char *key, const uint8_t *value,
                        size_t bytes)
{
    int ret = xattr_set_making_room(operation->object, key, value, bytes);
    if (ret < 0)
        log_error(operation->posix->xl, ret, "cannot store %s: the operation fails", key);
    return ret;
}

static bool is_guarded(const struct operation *operation, const uint8_t *stored, size_t bytes)
{
    static const uint8_t zero[8];

    return operation->type == RAISE_AND_ADD && dict_get(operation->xdata, RAISE_GUARD_KEY) &&
           bytes >= 16 && memcmp(stored + 8, zero, 8) != 0;
}

static bool is_size(const char *key, size_t bytes)
{
    return bytes == SHARD_WORDS * sizeof(uint64_t) && strcmp(key, SHARD_FILE_SIZE_KEY) == 0;
}

/* A linkto file can be removed and created again with its gfid while a client has its lock. That
 * client then subtracts what it has added to the earlier one. */
static void undo_underflow(const char *key, const uint8_t *before, uint8_t *after, size_t bytes)
{
    if (strcmp(key, FRAGMENT_DIRTY_XATTR) != 0 && strcmp(key, FRAGMENT_VERSION_XATTR) != 0)
        return;
    for (size_t i = 0; i + 8 <= bytes; i += 8)
        if ((int8_t)after[i] < 0 && (int8_t)before[i] >= 0)
            memcpy(after + i, before + i, 8);
}

static int operate(struct operation *operation, const char *key, const uint8_t *asked,
                   size_t asked_bytes)
{
    size_t bytes = has_default(operation->type) ? asked_bytes / 2 : asked_bytes;
    AUTO_FREE uint8_t *stored = malloc(MAX(bytes, (size_t)1) * 2);
    bool fits;

    if (!stored)
        return -ENOMEM;
    int ret = read_stored(operation, key, stored, bytes, &fits);
    if (ret < 0)
        return ret;
    uint8_t *before = stored + bytes;
    memcpy(before, stored, bytes);
    if (operation->type == GET_AND_SET)
        memcpy(stored, asked, bytes);
    else
        combine(operation->type, stored, asked, bytes);
    if (operation->type == ADD_ARRAY64)
        undo_underflow(key, before, stored, bytes);
    if (is_guarded(operation, before, bytes))
        memcpy(stored, before, 8);
    if (is_size(key, bytes))
        ret = compat_check_size(operation->posix, operation->call, operation->node, operation->type,
                                operation->xdata, before, stored);
    if (ret == 0 && (operation->type == GET_AND_SET || memcmp(before, stored, bytes) != 0)) {
        operation->may_have_grown |= !fits;
        ret = store_result(operation, key, stored, bytes);
    }
    if (ret < 0)
        return ret;
    ranges_see_mark(&operation->seen, key, before, stored, bytes);
    if (is_size(key, bytes))
        compat_after_size_change(operation->call, operation->node, before, stored);
    return dict_set_bytes(operation->ret_dict, key,
                          operation->type == GET_AND_SET ? before : stored, (uint32_t)bytes);
}

/* A replica's request names the marks for all bricks, and a healthy file has none of those. */
static void list_names(struct operation *operation, char names[LIST_BYTES])
{
    if (dict_count(operation->dict) < LISTED_KEYS_MIN ||
        !dict_get(operation->dict, MARKS_DIRTY_XATTR))
        return;
    const ssize_t bytes = object_listxattr(operation->object, names, LIST_BYTES);
    operation->names = bytes > 0 ? names : NULL;
    operation->names_bytes = (size_t)MAX(bytes, 0);
}

static int operate_all(struct operation *operation, struct dict **ret_dict)
{
    const struct dict_value *value;
    char names[LIST_BYTES];
    const char *key;
    int ret = 0;

    if (operation->type >= XATTROP_TYPES && operation->type != RAISE_AND_ADD)
        return -EINVAL;
    operation->ret_dict = *ret_dict = dict_new();
    if (!*ret_dict)
        return -ENOMEM;
    STRIPES_HELD held = inodes_lock(operation->posix, &operation->node->inode->gfid, NULL);
    list_names(operation, names);
    if (!operation->node->knows_regions && !may_exist(operation, REGIONS_XATTR))
        regions_note_none(operation->node);
    for (uint32_t i = 0; ret == 0 && (key = dict_at(operation->dict, i, &value)); i++) {
        if (!value->data || !xattr_is_storable(key) || value->bytes > XATTR_VALUE_BYTES_MAX)
            continue;
        if (strncmp(key, "trusted.afr.", 12) == 0 || strncmp(key, "trusted.ec.", 11) == 0)
            operation->posix->has_peers = true;
        ret = xattr_may_set(key, operation->call)
                  ? operate(operation, key, value->data, value->bytes)
                  : -EPERM;
    }
    operation->names = NULL;
    return ret;
}

static struct marked_file marked_file_of(const struct operation *operation, const struct iatt *stat)
{
    return (struct marked_file){ operation->node, &operation->seen, operation->xdata,
                                 operation->before, stat };
}

/* Returns ret. After a failure, some of the marks may have changed. */
static int marks_changed(const struct operation *operation, const struct iatt *stat, int ret)
{
    const struct marked_file file = marked_file_of(operation, stat);

    if (ret < 0)
        ranges_forget(operation->posix, &operation->node->inode->gfid);
    const enum record_event event = ret < 0 ? RECORD_ENDED
                                            : ranges_follow_marks(operation->posix, &file);
    const int followed = regions_follow_marks(operation->posix, &file, operation->object, event);
    return ret < 0 ? ret : followed;
}

static int store_carried(struct call_mark *mark, void *operation)
{
    return marks_changed(operation, NULL, operate_all(operation, &mark->sums));
}

bool xattrop_run_carried(struct posix *posix, struct call *call, struct node *node,
                         const struct object *object)
{
    struct call_mark *mark = call->mark;

    if (!mark || mark->inode != node->inode)
        return true;
    struct operation operation = {
        .posix = posix, .call = call, .node = node, .object = object, .type = ADD_ARRAY,
        .dict = mark->deltas,
    };
    if (mark->run && !mark->has_run) {
        mark->run(mark, store_carried, &operation);
        count_add(&posix->carried_marks, mark->has_run);
    }
    return mark->has_run && mark->ret == 0 && call_mark_was_clear(mark);
}

void xattrop_follow_new_block(struct posix *posix, struct node *node, int fd, struct dict *xdata,
                              const struct iatt *stat)
{
    const uint32_t clean = 0, dirty = htobe32(1);
    const struct object object = object_fd(fd);
    struct stat st;
    struct operation operation = {
        .posix = posix, .node = node, .object = &object, .xdata = xdata, .before = &st,
    };

    ranges_see_mark(&operation.seen, MARKS_DIRTY_XATTR, (const uint8_t *)&clean,
                    (const uint8_t *)&dirty, sizeof(dirty));
    (void)marks_changed(&operation, stat, env_fstat(fd, &st)); /* a failure leaves no record */
}

/* Rewriting a mark changes only the object's own ctime, which stored times hide. */
static int stat_afterwards(const struct operation *operation, struct iatt *ret_stat)
{
    struct mdata times;

    if (!operation->before || operation->may_have_grown || operation->node->write_leases ||
        !dict_get(operation->dict, MARKS_DIRTY_XATTR) ||
        !mdata_get(operation->posix, operation->node, &times))
        return stat_iatt(operation->posix, operation->node, operation->object, ret_stat);
    iatt_fill(operation->posix, operation->node, operation->before, ret_stat);
    return 0;
}

/* Symlinks and devices cannot be opened for an fsync. */
static int sync_values(const struct posix *posix, struct node *node, const struct object *object,
                       mode_t mode)
{
    if (!S_ISREG(mode) && !S_ISDIR(mode))
        return env_commit_metadata(posix->mortar_fd);
    if (S_ISREG(mode) && object->form == OBJECT_FD)
        return writeback_sync_metadata(node, object->at);
    AUTO_FD fd = object_open(object, O_RDONLY);
    if (fd < 0)
        return fd;
    return S_ISREG(mode) ? writeback_sync_metadata(node, fd) : env_fsync(fd, false);
}

static int operate_and_reply(struct operation *operation, struct dict **ret_dict,
                             struct dict **ret_xdata, struct iatt *ret_stat)
{
    uint8_t wire[IATT_WIRE_BYTES];

    int ret = operate_all(operation, ret_dict);
    if (ret == 0)
        mdata_align(operation->posix, operation->node, operation->xdata);
    if (ret == 0)
        ret = stat_afterwards(operation, ret_stat);
    ret = marks_changed(operation, ret_stat, ret);
    if (ret == 0 && dict_get(operation->xdata, DURABLE_KEY))
        ret = sync_values(operation->posix, operation->node, operation->object, ret_stat->mode);
    if (ret == 0)
        ret = xattr_answer(operation->posix, operation->call, operation->node, operation->object,
                           operation->xdata, ret_xdata);
    if (ret == 0) {
        const struct marked_file file = marked_file_of(operation, ret_stat);
        ret = ranges_answer(operation->posix, &file, *ret_xdata)
                  ?: regions_answer(operation->posix, &file, *ret_xdata);
    }
    if (ret < 0 || !dict_get(operation->xdata, "dht-get-iatt-in-xattr"))
        return ret;
    iatt_to_wire(ret_stat, wire);
    return dict_set(*ret_xdata, "dht-get-iatt-in-xattr", DICT_IATT, wire, sizeof(wire));
}

static int xattrop_work(struct posix *posix, struct call *call, const struct xattrop_args *in,
                        struct xattrop_reply *out)
{
    LOCATED located = {};

    int ret = locate_for(posix, call, in->inode, &located);
    if (ret < 0)
        return ret;
    struct operation operation = {
        .posix = posix, .call = call, .node = located.node, .object = &located.object,
        .type = in->op, .dict = in->dict, .xdata = in->xdata, .before = &located.st,
    };
    return operate_and_reply(&operation, &out->dict, &out->xdata, &out->poststat);
}
POSIX_HOPPED(xattrop)

int brick_xattrop(struct xlator *xl, struct call *call, const struct xattrop_args *in,
                  struct xattrop_reply *out)
{
    return compat_before_xattrop(xl->state, call, in->inode, NULL, in->op, in->dict)
               ?: xattrop_hopped(xl->state, call, in, out);
}

static int fxattrop_work(struct posix *posix, struct call *call, const struct fxattrop_args *in,
                         struct fxattrop_reply *out)
{
    IO io = {};

    int ret = io_begin(posix, in->fd, 0, &io);
    if (ret < 0)
        return ret;
    struct object object = object_fd(io.fd);
    struct operation operation = {
        .posix = posix, .call = call, .node = io.node, .object = &object, .type = in->op,
        .dict = in->dict, .xdata = in->xdata,
    };
    return operate_and_reply(&operation, &out->dict, &out->xdata, &out->poststat);
}
POSIX_HOPPED(fxattrop)

int brick_fxattrop(struct xlator *xl, struct call *call, const struct fxattrop_args *in,
                   struct fxattrop_reply *out)
{
    return compat_before_xattrop(xl->state, call, in->fd->inode, in->fd, in->op, in->dict)
               ?: fxattrop_hopped(xl->state, call, in, out);
}
