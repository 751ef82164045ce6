/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/bulk/transfer.h"

#include "core/offload.h"

enum {
    WHOLE_BYTES_MIN = 768 << 10 /* the receiver's buffer has 1 MiB */
};

static struct rpc_call *call_new(struct bulk_channel *channel, enum bulk_procedure procedure)
{
    static const struct rpc_cred nobody = { .flavor = RPC_AUTH_NONE };

    return rpc_call_new(channel->rpc, BULK_PROGRAM, BULK_VERSION, procedure, &nobody);
}

static int call_run(struct rpc_call *call)
{
    return rpc_call_run(call) ?: bulk_reply_decode(&call->body);
}

int bulk_join(struct bulk_channel *channel, const struct bulk_join *join, uint64_t until_ns)
{
    AUTO(rpc_call) call = call_new(channel, BULK_JOIN);

    if (!call)
        return -ENOMEM;
    call->until_ns = until_ns;
    bulk_join_encode(rpc_call_writer(call), join);
    const int ret = call_run(call);
    return MIN(ret, 0);
}

struct slice {
    struct bulk_channel *channel;
    const struct bulk_push *push;
    const struct payload *data;
    uint32_t skip, bytes;
    int result;
};

static void slice_send(void *arg)
{
    struct slice *slice = arg;
    struct bulk_push push = *slice->push;
    struct payload data = { 0 };
    AUTO(rpc_call) call = call_new(slice->channel, BULK_PUSH);

    if (!call)
        return;
    push.offset += slice->skip;
    payload_slice(&data, slice->data, slice->skip, slice->bytes);
    bulk_push_encode(rpc_call_writer(call), &push);
    rpc_call_add_payload(call, &data);
    rpc_call_set_flow(call, push.name.flow);
    slice->result = call_run(call);
    count_add(&slice->channel->done_bytes, data.bytes);
}

/* Slices let the next hop begin early, but each is a request. Where the processor is the limit,
 * and other payloads keep the hops busy, one request is better. */
static bool goes_whole(struct bulk_channel *channel, const struct bulk_push *push, uint32_t bytes)
{
    return bytes == push->name.bytes && bytes >= WHOLE_BYTES_MIN && bytes <= BUF_BYTES_MAX &&
           channel->pushes >= push->hops &&
           (offload_lane_is_busy() || rpc_client_is_fast(channel->rpc));
}

int bulk_push(struct bulk_channel *channel, const struct bulk_push *push,
              const struct payload *data)
{
    struct slice slices[BULK_SLICES_MAX];
    struct fgroup group;
    int ret = bulk_channel_begin(channel, push->hops);

    if (ret < 0)
        return ret;
    const uint32_t step = goes_whole(channel, push, data->bytes)
                              ? data->bytes
                              : bulk_slice_bytes(push->name.bytes);
    const unsigned count = (data->bytes + step - 1) / step;
    assert(count > 0 && count <= BULK_SLICES_MAX);
    channel->pushes++;
    fgroup_init(&group, 0);
    for (unsigned i = 0; i < count; i++) {
        slices[i] = (struct slice){ channel, push, data, i * step, step, -ENOMEM };
        if (count == 1 || fgroup_start(&group, "push", slice_send, &slices[i]) < 0)
            slice_send(&slices[i]);
    }
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    channel->pushes--;
    ret = (int)push->hops + 1;
    for (unsigned i = 0; i < count; i++)
        ret = MIN(ret, slices[i].result);
    bulk_channel_end(channel, ret);
    return ret;
}

int bulk_pull(struct bulk_channel *channel, const struct bulk_name *name,
              const struct payload *landing, struct payload *ret_data)
{
    AUTO(rpc_call) call = call_new(channel, BULK_PULL);
    int ret = call ? bulk_channel_begin(channel, 0) : -ENOMEM;

    if (ret < 0)
        return ret;
    bulk_name_encode(rpc_call_writer(call), name);
    call->bulk_fixed = BULK_REPLY_FIXED;
    call->bulk_size_at = BULK_REPLY_SIZE_AT;
    call->bulk_max = name->bytes;
    if (landing && landing->bytes >= name->bytes)
        rpc_call_land(call, landing);
    ret = call_run(call);
    if (ret >= 0 && call->bulk.bytes != name->bytes)
        ret = -EBADMSG;
    if (ret >= 0)
        payload_ref(ret_data, &call->bulk);
    bulk_channel_end(channel, ret);
    return ret;
}
