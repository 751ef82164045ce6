/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Lock counts that a request asks for in its xdata (spec/wire.md 4.3). Waiting locks count too:
 * a count above one is how the holder of an eager lock learns that it must let go. */
#include <errno.h>
#include <string.h>

#include "fop/fop_codec.h"
#include "fop/lock_keys.h"
#include "xlators/features/locks/locks.h"

#define INODELK_COUNT_KEY "glusterfs.inodelk-count"
#define DOMAIN_COUNT_KEY "glusterfs.inodelk-dom-count"
#define DOMAIN_PREFIX "glusterfs.inodelk-dom-prefix:" /* followed by a domain */
#define PARENT_ENTRYLK_KEY "glusterfs.parent-entrylk"

/* Selects the domains whose names begin with `length` bytes of `name`. */
struct domains {
    const char *name;
    size_t length;
};

static struct domains domains_from(const char *prefix)
{
    return (struct domains){ prefix ?: "", prefix ? strlen(prefix) : 0 };
}

static struct domains domain_named(const char *name)
{
    return (struct domains){ name, strlen(name) + 1 };
}

static int64_t count_list(const struct held_list *list, enum held_kind kind, struct domains domains)
{
    const struct held *held;
    int64_t count = 0;

    TAILQ_FOREACH(held, list, in_inode)
    count += held->kind == kind &&
             (!domains.length || strncmp(held->domain->name, domains.name, domains.length) == 0);
    return count;
}

static int64_t count_locks(struct xlator *xl, struct inode *inode, enum held_kind kind,
                           struct domains domains)
{
    struct locks *locks = xl->state;
    struct locks_inode *li = inode ? slot_get(&inode->slots, xl) : NULL;

    if (!li)
        return 0;
    HOLD(&locks->mutex);
    return count_list(&li->granted, kind, domains) + count_list(&li->waiting, kind, domains);
}

static bool name_is_locked(struct xlator *xl, struct inode *parent, const char *name)
{
    struct locks *locks = xl->state;
    struct locks_inode *li = parent ? slot_get(&parent->slots, xl) : NULL;
    const struct held *held;

    if (!li || !name)
        return false;
    HOLD(&locks->mutex);
    TAILQ_FOREACH(held, &li->granted, in_inode)
    if (held->kind == HELD_ENTRYLK && (!held->name || strcmp(held->name, name) == 0))
        return true;
    return false;
}

/* The operation has already taken effect, so a lack of memory only omits the count. */
static void reply_put(struct dict **xdata, const char *key, int64_t count)
{
    if (!*xdata)
        *xdata = dict_new();
    if (*xdata)
        (void)dict_set_int(*xdata, key, count);
}

static void reply_counts(struct xlator *xl, struct inode *inode, const struct dict *request,
                         struct dict **xdata)
{
    const char *domain = dict_get_str(request, DOMAIN_COUNT_KEY);
    const struct domains wanted = domains_from(dict_get_str(request, COUNTED_DOMAINS_KEY));
    const struct dict_pair *pair;

    for (uint32_t i = 0; (pair = dict_pair_at(request, i)) != NULL; i++) {
        const char *key = pair->key;
        if (dict_pair_is(pair, INODELK_COUNT_KEY) || dict_pair_is(pair, DOMAIN_COUNT_KEY))
            reply_put(xdata, INODELK_COUNT_KEY,
                      count_locks(xl, inode, HELD_INODELK, domain ? domain_named(domain) : wanted));
        else if (dict_pair_is(pair, "glusterfs.entrylk-count"))
            reply_put(xdata, key, count_locks(xl, inode, HELD_ENTRYLK, wanted));
        else if (dict_pair_is(pair, "glusterfs.posixlk-count"))
            reply_put(xdata, key, count_locks(xl, inode, HELD_POSIX, domains_from(NULL)));
        else if (dict_pair_is(pair, SUSPENDED_COUNT_KEY) ||
                 dict_pair_is(pair, SUSPENDED_METADATA_COUNT_KEY))
            reply_put(xdata, key, suspended_count(xl, inode, dict_get_str(request, key)));
        else if (dict_pair_begins(pair, DOMAIN_PREFIX))
            reply_put(xdata, key,
                      count_locks(xl, inode, HELD_INODELK,
                                  domain_named(key + strlen(DOMAIN_PREFIX))));
    }
}

int locks_lookup(struct xlator *xl, struct call *call, const struct lookup_args *in,
                 struct lookup_reply *out)
{
    int ret = fop_lookup(first_child(xl), call, in, out);

    if (dict_get(in->xdata, PARENT_ENTRYLK_KEY) && (ret >= 0 || ret == -ENOENT))
        reply_put(&out->xdata, PARENT_ENTRYLK_KEY, name_is_locked(xl, in->parent, in->name));
    if (ret < 0 || dict_count(in->xdata) == 0)
        return ret;
    AUTO(inode) inode = inode_find(xl->graph->inodes, &out->stat.gfid);
    reply_counts(xl, inode, in->xdata, &out->xdata);
    return ret;
}

int locks_forward(struct xlator *xl, struct call *call, enum fop op, const void *args, void *reply)
{
    const struct dict *request = *fop_args_xdata(op, args);
    int ret = request ? locks_check_fence(xl, call, request) : 0;

    if (ret == 0)
        ret = fop_call(first_child(xl), call, op, args, reply);
    if (op == FOP_FSYNC || op == FOP_WRITEV)
        ret = suspended_share_error(xl, call, op, args, ret);
    if (ret >= 0 && request)
        reply_counts(xl, fop_subject(op, args), request, fop_reply_xdata(op, reply));
    return ret;
}
