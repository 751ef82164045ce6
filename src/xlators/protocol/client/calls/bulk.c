/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/calls/bulk.h"

#include "fop/batch.h"
#include "fop/fragments.h"
#include "fop/keys.h"
#include "rpc/bulk/transfer.h"

enum {
    LARGE_BYTES = 16 << 10,     /* a smaller payload always goes with its request */
    STREAM_BYTES = 64 << 10,    /* from this size on, it does not pass the bulk transfers */
    MAIN_BYTES_MAX = 128 << 10, /* of large payloads on the main connection of a full link */
    FULL_BYTES = 64 << 20,      /* of bulk transfers: pauses and light use prove nothing */
};

static_assert((int)PUSH_BRICKS_MAX == (int)BULK_SET_MAX, "a route can name a whole set");

/* --- the connection --------------------------------------------------------------------------- */

static gfid_t ticket_of(struct remote *remote)
{
    HOLD(&remote->mutex);
    return remote->bulk.ticket;
}

static int channel_connect(struct bulk_channel *channel, uint64_t until_ns)
{
    struct remote *remote = container_of(channel, struct remote, bulk.channel);
    struct env_address address;
    struct bulk_join join = { 0 };
    enum rpc_bind bind;

    {
        HOLD(&remote->mutex);
        address = rpc_client_address(remote->rpc);
        if (!remote->generation || rpc_client_generation(remote->rpc) != remote->bulk.generation)
            return -ENOTCONN;
        join.ticket = remote->bulk.ticket;
        bind = remote->target.bind == RPC_BIND_LOW ? RPC_BIND_LOW : RPC_BIND_ANY;
        AUTO(tls_config) tls = rpc_client_tls(remote->rpc);
        rpc_client_set_tls(channel->rpc, tls);
    }
    const int ret = rpc_client_connect(channel->rpc, &address, bind, until_ns);
    return ret ?: bulk_join(channel, &join, until_ns);
}

void remote_bulk_configure(struct remote *remote, const struct option_set *set)
{
    remote->bulk.mode = bulk_mode_of(option_set_get(set, "bulk-connection"));
}

int remote_bulk_init(struct remote *remote)
{
    flow_window_init(&remote->bulk.writes.window);
    flow_window_init(&remote->bulk.reads.window);
    remote_bulk_configure(remote, &remote->xl->options);
    return bulk_channel_init(&remote->bulk.channel, &remote->xl->log, channel_connect);
}

void remote_bulk_connected(struct remote *remote, const struct dict *answer, uint32_t generation)
{
    const char *text = dict_get_str(answer, BULK_TICKET_KEY);

    HOLD(&remote->mutex);
    const bool is_tcp = !remote->is_same_host && !remote->is_rdma && !remote->target.path;
    const bool has_ticket = is_tcp && text && gfid_parse(text, &remote->bulk.ticket) == 0;
    remote->bulk.generation = has_ticket ? generation : 0;
    bulk_channel_reset(&remote->bulk.channel);
}

void remote_bulk_dump(struct remote *remote, struct dump *dump)
{
    const struct remote_bulk *bulk = &remote->bulk;

    dump_value(dump, "link-limits-writes", "%d", bulk->writes.full_bytes > 0);
    dump_value(dump, "link-limits-reads", "%d", bulk->reads.full_bytes > 0);
    dump_value(dump, "bulk-pushed-bytes", "%lu", (unsigned long)bulk->writes.total_bytes);
    dump_value(dump, "bulk-pulled-bytes", "%lu", (unsigned long)bulk->reads.total_bytes);
    dump_value(dump, "bulk-failures", "%lu", (unsigned long)bulk->channel.failures);
}

/* --- which connection a payload takes --------------------------------------------------------- */

static void writes_update(struct remote *remote)
{
    if (rpc_client_take_full(remote->rpc) || rpc_client_take_full(remote->bulk.channel.rpc))
        remote->bulk.writes.full_bytes = FULL_BYTES;
}

static bool is_in_use(struct remote_bulk *bulk, const struct bulk_direction *direction)
{
    return (bulk->mode == BULK_ALWAYS || (bulk->mode == BULK_AUTO && direction->full_bytes > 0)) &&
           bulk_channel_is_usable(&bulk->channel);
}

/* A payload that delays little saves the additional round trip. */
static bool takes_bulk(struct remote_bulk *bulk, const struct bulk_direction *direction,
                       uint32_t bytes)
{
    const bool fits_main = direction->main_bytes + bytes <= MAIN_BYTES_MAX &&
                           (bytes < STREAM_BYTES || direction->transfers == 0);

    return (!fits_main || bulk->mode == BULK_ALWAYS) && is_in_use(bulk, direction);
}

static bool may_take_bulk(const struct attempt *attempt, uint32_t bytes)
{
    const struct remote_bulk *bulk = &attempt->remote->bulk;

    return bytes >= (bulk->mode == BULK_ALWAYS ? 1 : LARGE_BYTES) && bytes <= PAYLOAD_BYTES_MAX &&
           attempt->visit->generation == bulk->generation && !attempt->call->deadline_ns;
}

static int send_whole(struct attempt *attempt, struct bulk_direction *direction, const void *args,
                      uint32_t bytes)
{
    direction->main_bytes += bytes;
    const int ret = attempt_send(attempt, args);
    direction->main_bytes -= bytes;
    return ret;
}

static void transfer_begin(struct bulk_direction *direction, uint64_t flow, uint32_t bytes)
{
    direction->transfers++;
    flow_window_enter(&direction->window, flow, bytes);
}

static void transfer_end(struct bulk_direction *direction, uint64_t flow, uint32_t bytes)
{
    flow_window_leave(&direction->window, flow, bytes);
    direction->transfers--;
    direction->full_bytes -= bytes;
}

/* --- writes ----------------------------------------------------------------------------------- */

bool remote_push_ticket(struct xlator *xl, gfid_t *ret_ticket)
{
    struct remote *remote = xl->state;

    if (!remote->generation || remote->generation != remote->bulk.generation)
        return false;
    writes_update(remote);
    if (!is_in_use(&remote->bulk, &remote->bulk.writes))
        return false;
    *ret_ticket = ticket_of(remote);
    return true;
}

void remote_push(struct xlator *xl, struct push *push, unsigned first, unsigned count)
{
    struct remote_bulk *bulk = &((struct remote *)xl->state)->bulk;
    struct push_target *targets = push->targets + first;
    const uint32_t bytes = push->payload->bytes;
    struct bulk_push message = {
        .name = { targets->ticket, push->label.number, push->flow, bytes },
        .hops = count - 1,
    };

    assert(count > 0 && first + count <= push->count);
    for (unsigned i = 1; i < count; i++)
        message.route[i - 1] = (struct bulk_hop){ targets[i].index, targets[i].ticket };
    transfer_begin(&bulk->writes, push->flow, bytes);
    const int holders = bulk_push(&bulk->channel, &message, push->payload);
    transfer_end(&bulk->writes, push->flow, bytes);
    count_add(&bulk->writes.total_bytes, holders > 0 ? bytes : 0);
    for (int i = 0; i < holders; i++)
        targets[i].has_payload = true;
}

/* A translator in between may have replaced the payload. */
static bool is_pushed(struct remote *remote, const struct push *push, const struct payload *payload)
{
    if (!push || push->payload->segs != payload->segs ||
        memcmp(push->payload->iov, payload->iov, payload->segs * sizeof(payload->iov[0])) != 0)
        return false;
    const gfid_t ticket = ticket_of(remote);
    for (unsigned i = 0; i < push->count; i++)
        if (gfid_equal(&push->targets[i].ticket, &ticket))
            return push->targets[i].has_payload;
    return false;
}

/* -ENOMSG: the brick has done nothing, and needs the payload. */
static int write_pushed(struct attempt *attempt, const struct writev_args *args,
                        const struct payload_label *label)
{
    struct writev_args in = *args;
    AUTO(dict) xdata = in.xdata = dict_copy(args->xdata);

    if (!xdata || words_put(&xdata, BULK_PAYLOAD_KEY, label, sizeof(*label)) < 0)
        return -ENOMSG;
    const int ret = attempt_send(attempt, &in);
    if (ret == -ENOMSG)
        writev_reply_fini(attempt->reply);
    return ret;
}

static int push_and_write(struct attempt *attempt, const struct writev_args *in)
{
    const struct call *call = attempt->call;
    struct push push = {
        .payload = &in->payload,
        .label = payload_label_of(&in->payload, payload_number_next()),
        .flow = call->flow ?: gfid_key(fd_gfid(in->fd)),
        .count = 1,
        .targets[0].ticket = ticket_of(attempt->remote),
    };

    if (call->expiry)
        call->expiry->extend(call->expiry);
    remote_push(attempt->remote->xl, &push, 0, 1);
    return push.targets[0].has_payload ? write_pushed(attempt, in, &push.label) : -ENOMSG;
}

static int attempt_write(struct attempt *attempt, const struct writev_args *in)
{
    struct remote *remote = attempt->remote;
    struct bulk_direction *writes = &remote->bulk.writes;
    int ret = -ENOMSG;

    if (in->offset == BATCH_OFFSET) /* small writes, which must not wait behind large ones */
        return attempt_send(attempt, in);
    if (!may_take_bulk(attempt, in->payload.bytes))
        return attempt_send(attempt, in);
    writes_update(remote);
    if (is_pushed(remote, attempt->call->push, &in->payload))
        ret = write_pushed(attempt, in, &attempt->call->push->label);
    if (ret == -ENOMSG && takes_bulk(&remote->bulk, writes, in->payload.bytes))
        ret = push_and_write(attempt, in);
    return ret == -ENOMSG ? send_whole(attempt, writes, in, in->payload.bytes) : ret;
}

/* --- reads ------------------------------------------------------------------------------------ */

/* Completes a reply whose data the brick may have held back. */
static int pull(struct attempt *attempt, struct bulk_name *name)
{
    struct remote_bulk *bulk = &attempt->remote->bulk;
    struct readv_reply *out = attempt->reply;
    struct payload_label label;
    int ret = words_get(out->xdata, BULK_PAYLOAD_KEY, &label, sizeof(label));

    if (ret == -ENODATA)
        return 0;
    if (ret < 0 || label.bytes > name->bytes)
        return -ENOMSG;
    dict_remove(out->xdata, BULK_PAYLOAD_KEY);
    payload_fini(&out->payload);
    name->bytes = (uint32_t)label.bytes;
    ret = bulk_pull(&bulk->channel, name, attempt->call->landing, &out->payload);
    if (ret < 0 || !payload_matches(&out->payload, &label))
        return -ENOMSG;
    if (ret > 0)
        bulk->reads.full_bytes = FULL_BYTES;
    count_add(&bulk->reads.total_bytes, label.bytes);
    return (int)label.bytes;
}

/* -ENOMSG: the data has not arrived, and must be read again. */
static int read_and_pull(struct attempt *attempt, const struct readv_args *args)
{
    struct remote_bulk *bulk = &attempt->remote->bulk;
    struct bulk_name name = {
        .ticket = ticket_of(attempt->remote),
        .number = payload_number_next(),
        .flow = attempt->call->flow ?: gfid_key(fd_gfid(args->fd)),
        .bytes = args->size,
    };
    struct readv_args in = *args;
    AUTO(dict) xdata = in.xdata = dict_copy(args->xdata);

    if (!xdata || dict_set_uint(xdata, BULK_HOLD_KEY, name.number) < 0)
        return -ENOMSG;
    transfer_begin(&bulk->reads, name.flow, in.size);
    int ret = bulk_channel_open(&bulk->channel) < 0 ? -ENOMSG : attempt_send(attempt, &in);
    if (ret == 0)
        ret = pull(attempt, &name);
    transfer_end(&bulk->reads, name.flow, in.size);
    if (ret == -ENOMSG)
        readv_reply_fini(attempt->reply);
    return ret;
}

static int attempt_read(struct attempt *attempt, const struct readv_args *in)
{
    struct remote_bulk *bulk = &attempt->remote->bulk;
    const struct readv_reply *out = attempt->reply;
    int ret = -ENOMSG;

    if (!may_take_bulk(attempt, in->size))
        ret = attempt_send(attempt, in);
    else if (takes_bulk(bulk, &bulk->reads, in->size))
        ret = read_and_pull(attempt, in);
    if (ret == -ENOMSG)
        ret = send_whole(attempt, &bulk->reads, in, in->size);
    if (ret > 0 && dict_get(out->xdata, LINK_FULL_KEY))
        bulk->reads.full_bytes = FULL_BYTES;
    return ret;
}

int remote_attempt(struct remote *remote, struct call *call, enum fop op, const void *args,
                   void *reply, struct visit *visit, enum fate *ret_fate)
{
    struct attempt attempt = { remote, call, op, reply, visit, ret_fate };
    if (op == FOP_READV)
        return attempt_read(&attempt, args);
    return op == FOP_WRITEV ? attempt_write(&attempt, args) : attempt_send(&attempt, args);
}
