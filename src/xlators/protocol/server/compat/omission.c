/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/compat/omission.h"

#include <errno.h>
#include <jansson.h>

#include "fop/keys.h"
#include "xlators/protocol/server/session.h"

/* server->omissions is the sum of these over all connections. */
enum {
    SIDE_GLUSTERFS = -1,
    SIDE_OMITTING = 1,
};

static _Atomic int32_t *sum_of(const struct session *session)
{
    return &((struct server *)session->server->state)->omissions;
}

static bool side_join(struct session *session, int32_t side)
{
    int32_t sum = *sum_of(session);

    do {
        if (sum * side < 0)
            return false;
    } while (!atomic_compare_exchange_weak(sum_of(session), &sum, sum + side));
    *sum_of(session) -= atomic_exchange(&session->omission_side, side);
    return true;
}

void omission_leave(struct session *session)
{
    *sum_of(session) -= atomic_exchange(&session->omission_side, 0);
}

int omission_admit(struct session *session)
{
    return !client_is_glusterfs(session->client) || side_join(session, SIDE_GLUSTERFS) ? 0
                                                                                       : -EAGAIN;
}

int omission_serve(struct session *session, const struct ipc_args *in, struct ipc_reply *out)
{
    int64_t omits;

    if (client_is_glusterfs(session->client) || dict_get_int(in->xdata, OMIT_KEY, &omits) < 0)
        return -EINVAL;
    if (!out->xdata && !(out->xdata = dict_new()))
        return -ENOMEM;
    if (dict_set_int(out->xdata, OMIT_KEY, omits != 0) < 0)
        return -ENOMEM;
    if (omits && !side_join(session, SIDE_OMITTING))
        return -EBUSY;
    if (!omits || session->client->is_away) /* a request can outlast its connection */
        omission_leave(session);
    return 0;
}

void omission_report(const struct server *server, json_t *answer)
{
    const int32_t sum = server->omissions;

    if (sum < 0)
        json_object_set_new(answer, "older-clients", json_integer(-sum));
}
