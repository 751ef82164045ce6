/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "georep/link.h"

#include "core/env.h"

enum {
    HEADER_BYTES = 12,
    BUFFER_BYTES = 64 << 10,
    PIECE_BYTES = 32 << 10, /* under a limit */
    ERRNO_MAX = 4000,
};

void budget_init(struct budget *budget, uint64_t amount)
{
    pthread_mutex_init(&budget->mutex, NULL);
    fcond_init(&budget->freed);
    budget->left = amount;
}

void budget_take(struct budget *budget, uint64_t amount)
{
    HOLD(&budget->mutex);

    while (budget->left < amount)
        fcond_wait(&budget->freed, &budget->mutex, "a budget");
    budget->left -= amount;
    if (budget->left > 0)
        fcond_wake_one(&budget->freed);
}

void budget_give(struct budget *budget, uint64_t amount)
{
    HOLD(&budget->mutex);

    budget->left += amount;
    fcond_wake_one(&budget->freed);
}

/* --- frames ----------------------------------------------------------------------------------- */

struct pending {
    struct fiber *fiber;
    struct geo_message *reply;
    bool is_done;
    int ret;
};

void link_init(struct link *link, int in, int out)
{
    *link = (struct link){
        .in = in, .out = out, .heard_ns = env_now_ns(), .calls = map_of(sizeof(struct pending))
    };
    fmutex_init(&link->sending);
    budget_init(&link->places, GEO_REQUESTS_MAX);
    fgroup_init(&link->reader, 0);
}

void link_fini(struct link *link)
{
    fgroup_wait(&link->reader, NULL, NULL);
    fgroup_fini(&link->reader);
    fmutex_fini(&link->sending);
    map_clear(&link->calls, NULL);
    free(TAKE(link->buffer));
}

static void limit_pay(struct link *link, size_t bytes)
{
    const uint64_t now_ns = env_now_ns();

    link->paid_ns = MAX(link->paid_ns, now_ns - MIN(now_ns, NS_PER_S / 10)) +
                    bytes * NS_PER_S / link->bytes_per_s;
    if (link->paid_ns > now_ns)
        env_sleep(link->paid_ns - now_ns);
}

static int bytes_send(struct link *link, uint8_t *data, size_t bytes)
{
    FLOCK(&link->sending);

    while (bytes > 0 && !link->is_broken) {
        const struct iovec iov = { data, link->bytes_per_s ? MIN(bytes, PIECE_BYTES) : bytes };
        const ssize_t sent = link->in == link->out ? env_send(link->out, &iov, 1)
                                                   : env_writev(link->out, &iov, 1);
        link->is_broken |= sent <= 0;
        if (sent <= 0)
            break;
        data += sent;
        bytes -= (size_t)sent;
        link->sent += (size_t)sent;
        if (link->bytes_per_s)
            limit_pay(link, (size_t)sent);
    }
    return bytes > 0 ? -ECONNRESET : 0;
}

int link_send(struct link *link, uint32_t id, uint32_t word, const struct geo_message *message)
{
    uint8_t room[512];
    struct writer w = writer_into(room, sizeof(room));

    writer_u32(&w, 0);
    writer_u32(&w, id);
    writer_u32(&w, word);
    geo_message_encode(&w, message);
    int ret = !writer_ok(&w) ? -ENOMEM : message->bytes > GEO_CHUNK_BYTES ? -E2BIG : 0;
    if (ret == 0) {
        writer_patch_u32(&w, 0, (uint32_t)w.used - HEADER_BYTES);
        ret = bytes_send(link, w.data, w.used);
    }
    writer_fini(&w);
    return ret;
}

static bool bytes_receive(struct link *link, uint8_t *data, size_t bytes)
{
    link->buffer = link->buffer ?: malloc(BUFFER_BYTES);
    while (link->buffer && bytes > 0) {
        if (link->taken == link->buffered) {
            const ssize_t got = link->in == link->out
                                    ? env_recv(link->in, link->buffer, BUFFER_BYTES)
                                    : env_read(link->in, link->buffer, BUFFER_BYTES);
            if (got <= 0)
                return false;
            link->buffered = (size_t)got;
            link->taken = 0;
            link->heard_ns = env_now_ns();
        }
        const size_t count = MIN(bytes, link->buffered - link->taken);
        memcpy(data, link->buffer + link->taken, count);
        link->taken += count;
        data += count;
        bytes -= count;
    }
    return bytes == 0;
}

int link_receive(struct link *link, uint32_t *ret_id, uint32_t *ret_word,
                 struct geo_message *ret_message)
{
    uint8_t header[HEADER_BYTES];
    struct reader r = reader_of(header, sizeof(header));
    uint32_t bytes = 0;

    if (!bytes_receive(link, header, sizeof(header)))
        return -ECONNRESET;
    if (reader_u32(&r, &bytes) < 0 || reader_u32(&r, ret_id) < 0 || reader_u32(&r, ret_word) < 0 ||
        bytes > GEO_BODY_BYTES_MAX)
        return -EBADMSG;
    AUTO_FREE void *body = malloc(bytes + 1);
    if (!body || !bytes_receive(link, body, bytes))
        return body ? -ECONNRESET : -ENOMEM;
    return geo_message_decode(TAKE(body), bytes, ret_message);
}

/* --- calls ------------------------------------------------------------------------------------ */

static void pending_finish(struct pending *pending, int ret)
{
    pending->ret = ret;
    pending->is_done = true;
    if (pending->fiber)
        fiber_wake(pending->fiber);
}

static void replies_take(void *arg)
{
    struct link *link = arg;
    struct pending *pending;
    uint32_t id, error;

    for (;;) {
        GEO_MESSAGE reply = { 0 };
        if (link_receive(link, &id, &error, &reply) < 0 || error > ERRNO_MAX ||
            !(pending = map_get(&link->calls, &id, sizeof(id))) || pending->is_done)
            break;
        if (pending->reply) {
            *pending->reply = reply;
            reply.body = NULL;
        }
        pending_finish(pending, -(int)error);
    }
    link->is_broken = true;
    map_each(&link->calls, pending)
        if (!pending->is_done)
            pending_finish(pending, -ECONNRESET);
}

int link_start(struct link *link)
{
    return fgroup_start(&link->reader, "replies", replies_take, link);
}

static int call_on(struct link *link, enum geo_op op, const struct geo_message *request,
                   struct geo_message *reply)
{
    const uint32_t id = ++link->last_id;

    if (reply)
        geo_message_fini(reply);
    budget_take(&link->places, 1);
    struct pending *pending = link->is_broken ? NULL : map_put(&link->calls, &id, sizeof(id));
    int ret = link->is_broken ? -ECONNRESET : -ENOMEM;
    if (pending) {
        pending->reply = reply;
        ret = link_send(link, id, op, request);
        pending->fiber = fiber_here();
        if (ret == 0 && !pending->is_done)
            fiber_park("the secondary's reply");
        ret = ret ?: pending->ret;
        map_remove(&link->calls, pending);
    }
    budget_give(&link->places, 1);
    return ret;
}

static struct link *least_busy(struct link *link)
{
    struct link *best = link;

    for (unsigned i = 0; i < LINK_SIDES_MAX && !link->is_broken; i++)
        if (link->sides[i] && link->sides[i]->calling_bytes < best->calling_bytes)
            best = link->sides[i];
    return best;
}

int link_call(struct link *link, enum geo_op op, const struct geo_message *request,
              struct geo_message *reply)
{
    struct link *chosen = op == GEO_WRITE ? least_busy(link) : link;
    const uint64_t began_ns = env_now_ns();

    chosen->calling_bytes += request->bytes;
    chosen->callers++;
    const int ret = call_on(chosen, op, request, reply);
    chosen->callers--;
    chosen->calling_bytes -= request->bytes;
    link->is_broken |= chosen->is_broken;
    if (ret == 0)
        link->round_trip_ns = MIN(link->round_trip_ns ?: UINT64_MAX, env_now_ns() - began_ns);
    return ret;
}
