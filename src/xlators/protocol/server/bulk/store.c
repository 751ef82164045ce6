/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/bulk/store.h"

enum {
    CHARGE_MIN = 64 << 10 /* bounds the number of payloads */
};

struct inbox {
    const struct rpc_conn *main;
    struct rpc_conn *bulk; /* referenced, or NULL */
    LIST_HEAD(, held_payload) payloads;
    uint64_t bytes, received, sent;
};

struct held_payload {
    LIST_ENTRY(held_payload) in_inbox;
    TAILQ_ENTRY(held_payload) by_age;
    struct inbox *inbox;
    uint64_t number, used_ns;
    uint32_t charge;
    uint32_t missing; /* a bit for each segment that has not arrived */
    struct payload data;
};

static struct inbox *inbox_find_locked(struct bulk_store *store, const gfid_t *ticket)
{
    return map_get(&store->inboxes, ticket, sizeof(*ticket));
}

static struct held_payload *held_find_locked(const struct inbox *inbox, uint64_t number)
{
    struct held_payload *held = inbox ? LIST_FIRST(&inbox->payloads) : NULL;

    while (held && held->number != number)
        held = LIST_NEXT(held, in_inbox);
    return held;
}

static void held_free_locked(struct bulk_store *store, struct held_payload *held)
{
    assert(held->charge <= held->inbox->bytes && held->inbox->bytes <= store->bytes);
    LIST_REMOVE(held, in_inbox);
    TAILQ_REMOVE(&store->by_age, held, by_age);
    held->inbox->bytes -= held->charge;
    store->bytes -= held->charge;
    payload_fini(&held->data);
    free(held);
}

static void expire_locked(struct bulk_store *store)
{
    const uint64_t now_ns = env_now_ns();

    for (struct held_payload *held = TAILQ_FIRST(&store->by_age), *next;
         held && now_ns > held->used_ns + BULK_EXPIRY_NS; held = next) {
        next = TAILQ_NEXT(held, by_age);
        held_free_locked(store, held);
    }
}

static int held_new_locked(struct bulk_store *store, struct inbox *inbox, uint64_t number,
                           uint64_t memory, struct held_payload **ret_held)
{
    const uint32_t charge = (uint32_t)MAX(memory, (uint64_t)CHARGE_MIN);

    if (!inbox)
        return -ESTALE;
    expire_locked(store);
    if (inbox->bytes + charge > BULK_INBOX_BYTES_MAX ||
        store->bytes + charge > BULK_STORE_BYTES_MAX)
        return -ENOBUFS;
    struct held_payload *held = *ret_held = malloc(sizeof(*held));
    if (!held)
        return -ENOMEM;
    *held = (struct held_payload){
        .inbox = inbox, .number = number, .used_ns = env_now_ns(), .charge = charge
    };
    LIST_INSERT_HEAD(&inbox->payloads, held, in_inbox);
    TAILQ_INSERT_TAIL(&store->by_age, held, by_age);
    inbox->bytes += charge;
    store->bytes += charge;
    return 0;
}

void bulk_store_init(struct bulk_store *store)
{
    *store = (struct bulk_store){ .inboxes = map_of(sizeof(struct inbox)) };
    pthread_mutex_init(&store->mutex, NULL);
    TAILQ_INIT(&store->by_age);
}

void bulk_store_fini(struct bulk_store *store)
{
    assert(store->inboxes.count == 0 && store->bytes == 0);
    map_clear(&store->inboxes, NULL);
}

uint64_t bulk_store_bytes(struct bulk_store *store)
{
    HOLD(&store->mutex);
    expire_locked(store);
    return store->bytes;
}

/* --- inboxes ---------------------------------------------------------------------------------- */

int bulk_inbox_open(struct bulk_store *store, const gfid_t *ticket, const struct rpc_conn *conn)
{
    HOLD(&store->mutex);
    struct inbox *inbox = map_put(&store->inboxes, ticket, sizeof(*ticket));

    if (!inbox)
        return -ENOMEM;
    assert(!inbox->main);
    inbox->main = conn;
    return 0;
}

static void disconnect_locked(struct inbox *inbox)
{
    if (inbox->bulk)
        rpc_conn_close(inbox->bulk);
    rpc_conn_unref(TAKE(inbox->bulk));
}

void bulk_inbox_close(struct bulk_store *store, const gfid_t *ticket)
{
    HOLD(&store->mutex);
    struct inbox *inbox = inbox_find_locked(store, ticket);

    if (!inbox)
        return;
    for (struct held_payload *held = LIST_FIRST(&inbox->payloads), *next; held; held = next) {
        next = LIST_NEXT(held, in_inbox);
        held_free_locked(store, held);
    }
    disconnect_locked(inbox);
    map_remove(&store->inboxes, inbox);
}

int bulk_inbox_join(struct bulk_store *store, const gfid_t *ticket, struct rpc_conn *conn)
{
    HOLD(&store->mutex);
    struct inbox *inbox = inbox_find_locked(store, ticket);

    if (!inbox || !rpc_conn_is_same_peer(inbox->main, conn))
        return -EACCES;
    disconnect_locked(inbox);
    inbox->bulk = rpc_conn_ref(conn);
    return 0;
}

bool bulk_inbox_is_joined_by(struct bulk_store *store, const gfid_t *ticket,
                             const struct rpc_conn *conn)
{
    HOLD(&store->mutex);
    const struct inbox *inbox = inbox_find_locked(store, ticket);

    return inbox && inbox->bulk == conn;
}

void bulk_inbox_count(struct bulk_store *store, const gfid_t *ticket, uint64_t *received,
                      uint64_t *sent)
{
    HOLD(&store->mutex);
    const struct inbox *inbox = inbox_find_locked(store, ticket);

    *received += inbox ? inbox->received : 0;
    *sent += inbox ? inbox->sent : 0;
}

/* --- payloads --------------------------------------------------------------------------------- */

/* The first slice reserves memory for all, so the store cannot fill up with partial payloads. */
int bulk_store_put_slice(struct bulk_store *store, const struct bulk_push *push,
                         const struct payload *data)
{
    const uint32_t bytes = push->name.bytes, step = bulk_push_step(push, data->bytes);
    const uint32_t index = push->offset / step, segs = (bytes + step - 1) / step;

    assert(data->segs == 1 && index < BULK_SLICES_MAX);
    HOLD(&store->mutex);
    struct inbox *inbox = inbox_find_locked(store, &push->name.ticket);
    struct held_payload *held = held_find_locked(inbox, push->name.number);
    if (!held) {
        const int ret = held_new_locked(store, inbox, push->name.number,
                                        bytes - bytes % step + buf_room(bytes % step), &held);
        if (ret < 0)
            return ret;
        held->data.bytes = bytes;
        held->data.segs = segs;
        held->missing = (1u << held->data.segs) - 1;
    }
    if (held->data.bytes != bytes || held->data.segs != segs || !(held->missing >> index & 1))
        return -EEXIST;
    held->missing &= ~(1u << index);
    held->data.iov[index] = data->iov[0];
    held->data.buf[index] = buf_ref(data->buf[0]);
    held->used_ns = env_now_ns();
    TAILQ_REMOVE(&store->by_age, held, by_age);
    TAILQ_INSERT_TAIL(&store->by_age, held, by_age);
    inbox->received += data->bytes;
    return 0;
}

int bulk_store_put(struct bulk_store *store, const gfid_t *ticket, uint64_t number,
                   const struct payload *data)
{
    struct held_payload *held = NULL;

    HOLD(&store->mutex);
    struct inbox *inbox = inbox_find_locked(store, ticket);
    if (held_find_locked(inbox, number))
        return -EEXIST;
    const int ret = held_new_locked(store, inbox, number, payload_room(data), &held);
    if (ret < 0)
        return ret;
    payload_ref(&held->data, data);
    inbox->sent += data->bytes;
    return 0;
}

int bulk_store_take(struct bulk_store *store, const gfid_t *ticket, uint64_t number,
                    struct payload *ret_data)
{
    int ret = -ENOMSG;

    assert(ret_data->segs == 0);
    HOLD(&store->mutex);
    struct held_payload *held = held_find_locked(inbox_find_locked(store, ticket), number);
    if (!held)
        return ret;
    if (!held->missing) {
        payload_ref(ret_data, &held->data);
        store->bytes += held->charge;
        ret = (int)held->charge;
    }
    held_free_locked(store, held);
    return ret;
}

void bulk_store_release(struct bulk_store *store, int charge)
{
    HOLD(&store->mutex);
    assert(charge > 0 && (uint64_t)charge <= store->bytes);
    store->bytes -= (uint64_t)charge;
}
