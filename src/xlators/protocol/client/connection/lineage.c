/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/connection/lineage.h"

#include <errno.h>
#include <string.h>
#include <xxhash.h>

#include "fop/keys.h"
#include "xlators/protocol/client/connection/link.h"

#define SETTLE_LIMIT_NS (4 * NS_PER_S)

int remote_lineage_describe(const struct remote *remote, struct dict *handshake)
{
    const struct lineage *lineage = &remote->xl->graph->lineage;
    char text[UUID_TEXT_SIZE];

    if (gfid_is_null(&lineage->secret))
        return 0;
    return dict_set_str(handshake, LINEAGE_KEY, gfid_format(&lineage->secret, text))
               ?: dict_set_uint(handshake, GENERATION_KEY, lineage->generation);
}

static void unsupported_set(struct remote *remote, bool is_unsupported)
{
    if (atomic_exchange(&remote->lineage.is_unsupported, is_unsupported) != is_unsupported)
        remote->xl->graph->lineage.unsupported_bricks += is_unsupported ? 1 : UINT32_MAX;
}

/* GlusterFS's brick names no boot. */
void remote_lineage_note(struct remote *remote)
{
    unsupported_set(remote,
                    !remote->boot_digest || gfid_is_null(&remote->xl->graph->lineage.secret));
}

/* Bricks of one host have the same boot, so the name tells them apart. */
void remote_lineage_count_locked(struct remote *remote, bool is_connected)
{
    const char *name = remote->xl->name;
    const uint64_t share = is_connected
                               ? XXH3_64bits_withSeed(name, strlen(name), remote->boot_digest)
                               : 0;

    assert(remote_is_locked(remote));
    if (share != remote->lineage.share)
        remote->xl->graph->lineage.boots += share - remote->lineage.share;
    remote->lineage.share = share;
}

void remote_lineage_leave(struct remote *remote)
{
    unsupported_set(remote, false);
    HOLD(&remote->mutex);
    remote_lineage_count_locked(remote, false);
}

bool remote_lineage_refuses(const struct remote *remote, const struct lk_args *in)
{
    return remote->lineage.is_unsupported && in->lock.type != RANGE_UNLOCK &&
           dict_get(in->xdata, INHERIT_KEY);
}

/* The connector sets `generation` before it calls, and lineage_settle clears is_inheriting. So one
 * of them tells the brick. */
void remote_lineage_settle(struct remote *remote)
{
    const struct lineage *lineage = &remote->xl->graph->lineage;
    const uint32_t generation = remote->generation;

    if (generation && lineage->generation && !lineage->is_inheriting &&
        !remote->lineage.is_unsupported)
        (void)remote_set_lock_version(remote, LINEAGE_SETTLED, env_now_ns() + SETTLE_LIMIT_NS,
                                      generation); /* the next connection repeats it */
}

int remote_lineage_ask(struct xlator *xl, const char *what, const struct json_t *request,
                       struct json_t *answer)
{
    (void)request, (void)answer;
    if (strcmp(what, LINEAGE_SETTLE_REQUEST) != 0)
        return -EOPNOTSUPP;
    remote_lineage_settle(xl->state);
    return 0;
}
