/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Joins a WRITE with its pushed payload, and parts a READ from its data. This happens outside the
 * stages, which therefore see ordinary requests, and never one whose payload is missing. */
#include "fop/bulk_payload.h"
#include "fop/fragments.h"
#include "fop/keys.h"
#include "xlators/protocol/server/session.h"

static struct server_bulk *bulk_of(const struct session *session)
{
    return &((struct server *)session->server->state)->bulk;
}

int server_bulk_write(struct session *session, struct call *call, struct writev_args *in,
                      struct writev_reply *out)
{
    struct server_bulk *bulk = bulk_of(session);
    struct payload_label label;
    int ret = words_get(in->xdata, BULK_PAYLOAD_KEY, &label, sizeof(label));

    if (ret == -ENODATA)
        return busy_time_call(session, call, FOP_WRITEV, in, out);
    if (ret < 0 || in->payload.bytes > 0 || label.bytes > INT64_MAX - in->offset)
        return -EINVAL;
    dict_remove(in->xdata, BULK_PAYLOAD_KEY);
    payload_fini(&in->payload);
    const int charge = bulk_store_take(&bulk->store, &session->ticket, label.number, &in->payload);
    const bool is_whole = charge > 0 && payload_matches(&in->payload, &label);
    ret = is_whole ? busy_time_call(session, call, FOP_WRITEV, in, out) : -ENOMSG;
    count_add(&bulk->missing_payloads, !is_whole);
    if (charge > 0)
        bulk_store_release(&bulk->store, charge);
    return ret;
}

/* If the data cannot be held, it goes with the reply. Returns the READ's result. */
static int hold(struct session *session, uint64_t number, struct readv_reply *out)
{
    const struct payload_label label = payload_label_of(&out->payload, number);

    if (bulk_store_put(&bulk_of(session)->store, &session->ticket, number, &out->payload) == 0 &&
        words_put(&out->xdata, BULK_PAYLOAD_KEY, &label, sizeof(label)) == 0)
        payload_fini(&out->payload);
    return (int)out->payload.bytes;
}

int server_bulk_read(struct session *session, struct rpc_conn *conn, struct call *call,
                     struct readv_args *in, struct readv_reply *out)
{
    const uint64_t yes = 1;
    int64_t number = 0;

    if (dict_get_int(in->xdata, BULK_HOLD_KEY, &number) == 0) {
        dict_remove(in->xdata, BULK_HOLD_KEY);
        if (dict_count(in->xdata) == 0)
            dict_unref(TAKE(in->xdata));
    }
    const int ret = busy_time_call(session, call, FOP_READV, in, out);
    if (ret <= 0 || gfid_is_null(&session->ticket))
        return ret;
    if (rpc_conn_take_full(conn)) /* a later reply says it again */
        (void)words_put(&out->xdata, LINK_FULL_KEY, &yes, sizeof(yes));
    return number ? hold(session, (uint64_t)number, out) : ret;
}
