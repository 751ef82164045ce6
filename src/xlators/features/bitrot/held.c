/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* GlusterFS's clients cannot settle a block that a crash has left in doubt. So their reads wait
 * here, while this server's heal daemon reads the same bytes as a client of Mortar does. */
#include "fop/bitrot_held.h"
#include "xlators/features/bitrot/bitrot.h"

constexpr uint64_t HOLD_NS = 15 *
                             NS_PER_S; /* it takes a restarted daemon some seconds to connect */

enum {
    WAIT_MS_MAX = 1000
};

struct held {
    LIST_ENTRY(held) link;
    struct held_read read;
    uint8_t *data;
    enum {
        HELD_NEW,
        HELD_TAKEN,
        HELD_ANSWERED,
        HELD_FAILED,
    } state;
};

int held_read_await(struct bitrot *bitrot, struct call *call, const gfid_t *gfid, uint64_t offset,
                    size_t bytes, uint8_t *data)
{
    struct held held = { .read = { *gfid, 0, htobe64(offset), htobe64(bytes) }, .data = data };
    const uint64_t until_ns = env_now_ns() + HOLD_NS;
    int ret = 0;

    assert(offset % SPAN_BYTES + bytes <= SPAN_BYTES);
    call_step_aside(call);
    HOLD(&bitrot->mutex);
    if (bitrot->lacks_answers)
        return -EIO;
    held.read.ticket = htobe64(++bitrot->held_count);
    LIST_INSERT_HEAD(&bitrot->held, &held, link);
    fcond_wake_all(&bitrot->held_changed);
    while (ret == 0 && held.state < HELD_ANSWERED && !bitrot->is_stopping)
        ret = fcond_wait_until(&bitrot->held_changed, &bitrot->mutex, "the heal daemon", until_ns);
    LIST_REMOVE(&held, link);
    bitrot->lacks_answers |= held.state == HELD_NEW;
    return held.state == HELD_ANSWERED ? 0 : -EIO;
}

/* Where the answer ends early, no other copy has the bytes, and they stay as they are. */
static void answer_take_locked(struct bitrot *bitrot, const struct dict *request)
{
    const struct dict_value *data = dict_get(request, BITROT_DATA_KEY);
    struct held_read read;
    struct held *held;

    if (held_read_get(request, &read) < 0)
        return;
    LIST_FOREACH(held, &bitrot->held, link)
    {
        if (held->state != HELD_TAKEN || memcmp(&held->read, &read, sizeof(read)) != 0)
            continue;
        const bool is_valid = data && data->data && data->bytes <= be64toh(read.bytes);
        if (is_valid)
            memcpy(held->data, data->data, data->bytes);
        held->state = is_valid ? HELD_ANSWERED : HELD_FAILED;
        fcond_wake_all(&bitrot->held_changed);
    }
}

static struct held *oldest_new_locked(struct bitrot *bitrot)
{
    struct held *held, *oldest = NULL;

    LIST_FOREACH(held, &bitrot->held, link)
    {
        oldest = held->state == HELD_NEW ? held : oldest;
    }
    return oldest;
}

int held_reads_serve(struct bitrot *bitrot, const struct ipc_args *in, struct ipc_reply *out)
{
    int64_t wait_ms;
    int ret = dict_get_int(in->xdata, BITROT_HELD_WAIT_KEY, &wait_ms);

    if (ret < 0 || wait_ms < 0 || wait_ms > WAIT_MS_MAX)
        return -EINVAL;
    const uint64_t until_ns = env_now_ns() + (uint64_t)wait_ms * NS_PER_MS;
    HOLD(&bitrot->mutex);
    bitrot->lacks_answers = false;
    answer_take_locked(bitrot, in->xdata);
    while (ret == 0 && wait_ms > 0 && !oldest_new_locked(bitrot) && !bitrot->is_stopping)
        ret = fcond_wait_until(&bitrot->held_changed, &bitrot->mutex, "a held read", until_ns);
    struct held *held = oldest_new_locked(bitrot);
    if (!held)
        return 0;
    out->xdata = dict_new();
    ret = out->xdata ? dict_set_bytes(out->xdata, BITROT_HELD_KEY, &held->read, sizeof(held->read))
                     : -ENOMEM;
    held->state = ret == 0 ? HELD_TAKEN : HELD_NEW;
    return ret;
}
