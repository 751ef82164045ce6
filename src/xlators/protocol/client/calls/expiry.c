/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/calls/expiry.h"

#include "core/env.h"
#include "fop/fop_codec.h"
#include "fop/lock_keys.h"
#include "xlators/protocol/client/connection/exchange.h"

#define CLOCK_VALID_NS (30 * NS_PER_S)
#define TRANSIT_NS (3500 * NS_PER_MS)
#define TRANSIT_SHORT_NS (150 * NS_PER_MS)

enum {
    DRIFT_PARTS = 1000 /* NTP slews each clock by at most half of one part in so many */
};

static int64_t clock_ahead_ns(const struct brick_clock *clock, uint64_t now_ns)
{
    return clock->ahead_ns - (int64_t)((now_ns - clock->read_ns) / DRIFT_PARTS);
}

/* The brick has read its clock between asked_ns and now. A reply that was delayed gives a low
 * bound, so the earlier bound stays if it is higher and still possible. */
static void clock_note(struct remote *remote, const struct dict *reply, uint64_t asked_ns)
{
    int64_t brick_ns;

    if (dict_get_int(reply, CLOCK_KEY, &brick_ns) < 0 || brick_ns < 0 || brick_ns > INT64_MAX / 2)
        return;
    HOLD(&remote->mutex);
    const uint64_t now_ns = env_now_ns();
    const int64_t earlier_ns = clock_ahead_ns(&remote->clock, now_ns);
    int64_t ahead_ns = brick_ns - (int64_t)now_ns;
    if (remote->clock.read_ns && earlier_ns <= brick_ns - (int64_t)asked_ns)
        ahead_ns = MAX(ahead_ns, earlier_ns);
    remote->clock = (struct brick_clock){ ahead_ns, now_ns };
}

static struct brick_clock clock_of(struct remote *remote)
{
    HOLD(&remote->mutex);
    return remote->clock;
}

void remote_expiry_connected(struct remote *remote, const struct dict *answer)
{
    {
        HOLD(&remote->mutex);
        remote->clock = (struct brick_clock){ 0 };
    }
    clock_note(remote, answer, 0);
}

void remote_expiry_missed(struct remote *remote)
{
    remote->bounded_generation = 0;
}

/* Reads the brick's clock, with a request that changes no lock. */
static int bound_delay(struct remote *remote, struct inode *inode, uint32_t generation)
{
    const uint64_t read_ns = clock_of(remote).read_ns, now_ns = env_now_ns();
    const bool is_old = read_ns && now_ns > read_ns + CLOCK_VALID_NS;

    if (!remote->has_session || (remote->bounded_generation == generation && !is_old))
        return 0;
    AUTO(dict) xdata = dict_new();
    if (!xdata || dict_set_int(xdata, CLOCK_KEY, 1) < 0)
        return -ENOMEM;
    const struct inodelk_args args = { .inode = inode,
                                       .cmd = LK_SETLK,
                                       .type = RANGE_UNLOCK,
                                       .lock.type = RANGE_UNLOCK,
                                       .domain = SEND_BEFORE_KEY,
                                       .xdata = xdata };
    struct inodelk_reply reply = { 0 };
    struct call call = { .pid = PID_NO_ROOT_SQUASH };
    enum fate fate;

    remote_watch_closely(remote);
    int ret = remote_exchange(remote, &call, FOP_INODELK, &args, NULL, generation, &reply, &fate);
    clock_note(remote, reply.xdata, now_ns);
    inodelk_reply_fini(&reply);
    if (fate != ANSWERED || ret == -ENOMEM)
        return ret;
    remote->bounded_generation = generation;
    return 0;
}

/* A killed client's locks end after 1.2 s, while its kernel may still be sending. In a set of
 * bricks (fail_fast), the set's own lock puts such a change before the next holder's. A single
 * brick must refuse it, unless the caller has had to allow more time than that anyway. */
static int deadline_put(struct remote *remote, const struct call *call, const struct dict *xdata,
                        uint64_t before_ns, struct dict **ret_xdata)
{
    const struct brick_clock clock = clock_of(remote);
    const uint64_t now_ns = env_now_ns();

    if (now_ns >= before_ns)
        return -ETIME;
    if (!clock.read_ns)
        return 0;
    before_ns += call->fail_fast || before_ns > now_ns + NS_PER_S ? TRANSIT_NS : TRANSIT_SHORT_NS;
    *ret_xdata = dict_copy(xdata);
    if (!*ret_xdata)
        return -ENOMEM;
    return dict_set_int(*ret_xdata, ARRIVE_BEFORE_KEY,
                        (int64_t)before_ns + clock_ahead_ns(&clock, now_ns));
}

int remote_expiry_check(struct remote *remote, const struct call *call, enum fop op,
                        const void *args, uint32_t generation, struct dict **ret_xdata)
{
    struct dict **xdata = fop_args_xdata(op, args);
    int64_t before_ns, since_ns;

    if (xdata && *xdata && dict_get_int(*xdata, LOCKED_SINCE_KEY, &since_ns) == 0) {
        HOLD(&remote->mutex);
        if (remote->left_ns >= (uint64_t)since_ns)
            return -ETIME;
    }
    if (fop_info[op].modifies == MODIFIES_NOTHING || !xdata || !*xdata ||
        dict_get_int(*xdata, SEND_BEFORE_KEY, &before_ns) < 0)
        return 0;
    int ret = bound_delay(remote, fop_subject(op, args), generation);
    if (op == FOP_WRITEV && call->expiry)
        before_ns = MAX(before_ns, (int64_t)call->expiry->before_ns);
    return ret < 0 ? ret : deadline_put(remote, call, *xdata, (uint64_t)before_ns, ret_xdata);
}
