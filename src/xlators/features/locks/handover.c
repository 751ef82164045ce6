/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Moves fcntl and flock locks between two connections of one GlusterFS client.
 *
 * When its graph changes, that client connects again and reopens its files. It reads HANDOVER_XATTR
 * from each old descriptor and sets it on the new one. The value is a dict in the legacy encoding,
 * because the client merges the values of several bricks. Our entry's key is a token that only this
 * process can compute, so the merged value need not be parsed: it contains the token or does not.
 */
#include <endian.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "fop/lock_keys.h"
#include "graph/client_search.h"
#include "xlators/features/locks/locks.h"

enum {
    TOKEN_BYTES = 32
};

struct handover_value {
    uint32_t count, key_bytes, value_bytes;
    char key[TOKEN_BYTES + 1], value[2];
} __attribute__((packed));

static void token_make(const struct locks *locks, const struct locks_client *owner,
                       const struct fd *fd, char token[TOKEN_BYTES + 1])
{
    XXH128_hash_t hash = XXH3_128bits_withSeed(owner->uid, strlen(owner->uid),
                                               locks->handover_secret ^ (uintptr_t)fd);

    snprintf(token, TOKEN_BYTES + 1, "%016" PRIx64 "%016" PRIx64, hash.high64, hash.low64);
}

int handover_offer(struct xlator *xl, const struct call *call, const struct fgetxattr_args *in,
                   struct fgetxattr_reply *out)
{
    const struct locks_client *owner = locks_client_of(xl, call->client);
    struct handover_value value = { .count = htobe32(1),
                                    .key_bytes = htobe32(TOKEN_BYTES),
                                    .value_bytes = htobe32(sizeof(value.value)),
                                    .value = "1" };

    if (!owner || !(out->dict = dict_new()))
        return -ENOMEM;
    token_make(xl->state, owner, in->fd, value.key);
    return dict_set_bytes(out->dict, HANDOVER_XATTR, &value, sizeof(value));
}

static bool is_offered(const struct locks *locks, const struct held *held,
                       const struct dict_value *offer)
{
    char token[TOKEN_BYTES + 1];

    if (!held_is_range(held) || !held->client->is_vague)
        return false;
    token_make(locks, held->client, held->fd, token);
    return memmem(offer->data, offer->bytes, token, sizeof(token));
}

static int locks_move(struct locks *locks, struct locks_inode *li, const struct dict_value *offer,
                      struct locks_client *heir, struct fd *fd)
{
    struct held_list *lists[] = { &li->granted, &li->waiting };
    LOCKS_HOLD(locks);

    if (heir->gone)
        return -ENOTCONN;
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
        for (struct held *held = TAILQ_FIRST(lists[i]); held; held = TAILQ_NEXT(held, in_inode))
            if (is_offered(locks, held, offer))
                held_move_locked(held, heir, fd);
    /* A waiter that moved earlier may have been blocked by what are now its owner's locks. */
    locks_grant_locked(locks, li, (struct room){ .kind = HELD_POSIX, .end = UINT64_MAX });
    return 0;
}

int handover_accept(struct xlator *xl, const struct call *call, const struct fsetxattr_args *in)
{
    const struct dict_value *offer = dict_get(in->dict, HANDOVER_XATTR);
    struct locks_inode *li = slot_get(&in->fd->inode->slots, xl);
    struct locks_client *heir = locks_client_of(xl, call->client);
    if (!heir)
        return -ENOMEM;
    if (!heir->is_vague) /* Mortar's clients keep their connections */
        return -EOPNOTSUPP;
    if (!offer->data || in->fd->anonymous)
        return -EINVAL;
    if (!li)
        return 0;
    int ret = locks_mark_fd(xl, in->fd, call->client);
    return ret < 0 ? ret : locks_move(xl->state, li, offer, heir, in->fd);
}

/* A GlusterFS client's ID is "CTX_ID:<process>-GRAPH_ID:<number>-...". */
static bool has_later_graph(const struct client *client, const void *arg)
{
    static const char label[] = "-GRAPH_ID:";
    const char *uid = arg, *graph = strstr(uid, label);

    if (!graph || client->gone)
        return false;
    size_t prefix = (size_t)(graph - uid) + strlen(label);
    return strncmp(client->uid, uid, prefix) == 0 &&
           strtoul(client->uid + prefix, NULL, 10) > strtoul(uid + prefix, NULL, 10);
}

bool handover_is_missed(const struct held *want)
{
    return held_is_range(want) && want->client->is_vague &&
           client_exists(has_later_graph, want->client->uid);
}
