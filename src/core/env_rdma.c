/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A connection waits on one epoll descriptor, which combines the connection manager's events, the
 * completion channel and an eventfd for env_rdma_shutdown. */
#include "core/env_rdma.h"

#include <errno.h>
#include <infiniband/verbs.h>
#include <poll.h>
#include <rdma/rdma_cma.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>

enum {
    BACKLOG = 1024,
    LOW_PORT_MAX = 1023,
    RESOLVE_MS = 4000,
    RETRIES = 7,     /* of an unacknowledged packet: the maximum */
    RNR_RETRIES = 3, /* a peer that follows the protocol always has a receive posted */
};
#define CANCEL_CHECK_NS (50 * NS_PER_MS)

struct env_rdma {
    struct rdma_event_channel *events;
    struct rdma_cm_id *id;
    struct ibv_pd *pd;
    struct ibv_comp_channel *channel;
    struct ibv_cq *cq;
    int epoll, wakeup;
    uint8_t reads_in, reads_out;
    bool is_armed, has_ended;
    _Atomic bool is_shut_down;
};

/* A copy of a connection manager event, which is acknowledged at once. */
struct event {
    enum rdma_cm_event_type type;
    struct rdma_cm_id *id;
    uint8_t reads_in, reads_out;
    uint8_t hello[ENV_RDMA_HELLO_BYTES];
};

static int last_error(void)
{
    return errno > 0 ? -errno : -EIO;
}

/* With a memlock limit of 0 the kernel says EPERM. */
static int pin_error(void)
{
    return errno == EPERM ? -ENOMEM : last_error();
}

/* --- the host --------------------------------------------------------------------------------- */

/* The protocol is written for InfiniBand's rules, which RoCE shares and iWARP does not. */
static bool is_iwarp(const struct ibv_device *device)
{
    return device->transport_type == IBV_TRANSPORT_IWARP;
}

static void check_job(void *arg)
{
    int *ret = arg, count = 0;
    struct ibv_device **devices = ibv_get_device_list(&count);
    int iwarp_count = 0;

    for (int i = 0; devices && i < count; i++)
        iwarp_count += is_iwarp(devices[i]);
    if (devices)
        ibv_free_device_list(devices);
    if (iwarp_count > 0 && iwarp_count == count) {
        *ret = -EMEDIUMTYPE;
        return;
    }
    struct rdma_event_channel *events = devices && count ? rdma_create_event_channel() : NULL;
    *ret = events ? 0 : errno == EMFILE ? -EMFILE : -ENODEV;
    if (events)
        rdma_destroy_event_channel(events);
}

int env_rdma_check(void)
{
    int ret = -ENODEV;

    if (env_kind() != ENV_SIM)
        hop(pool_default(), check_job, &ret); /* loads the drivers, on a large stack */
    return ret;
}

uint64_t env_rdma_memlock_limit(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_MEMLOCK, &limit) < 0 || limit.rlim_cur == RLIM_INFINITY)
        return UINT64_MAX;
    return limit.rlim_cur;
}

/* --- life ------------------------------------------------------------------------------------- */

static int watch(struct env_rdma *rdma, int fd)
{
    struct epoll_event event = { .events = EPOLLIN };

    if (fcntl(fd, F_SETFL, O_NONBLOCK) < 0 || epoll_ctl(rdma->epoll, EPOLL_CTL_ADD, fd, &event) < 0)
        return last_error();
    return 0;
}

/* Without an id yet. */
static int endpoint_new(struct env_rdma **ret_rdma)
{
    AUTO(env_rdma) rdma = calloc(1, sizeof(*rdma));

    if (!rdma)
        return -ENOMEM;
    rdma->reads_in = rdma->reads_out = ENV_RDMA_READS_MAX;
    rdma->epoll = epoll_create1(EPOLL_CLOEXEC);
    rdma->wakeup = eventfd(0, EFD_CLOEXEC);
    if (rdma->epoll < 0 || rdma->wakeup < 0 || !(rdma->events = rdma_create_event_channel()))
        return last_error();
    int ret = watch(rdma, rdma->wakeup);
    if (ret == 0)
        ret = watch(rdma, rdma->events->fd);
    if (ret == 0)
        *ret_rdma = TAKE(rdma);
    return ret;
}

static int endpoint_open(struct env_rdma **ret_rdma)
{
    AUTO(env_rdma) rdma = NULL;
    int ret = env_rdma_check();

    if (ret == 0)
        ret = endpoint_new(&rdma);
    if (ret < 0)
        return ret;
    if (rdma_create_id(rdma->events, &rdma->id, NULL, RDMA_PS_TCP) < 0)
        return last_error();
    *ret_rdma = TAKE(rdma);
    return 0;
}

int env_rdma_create_queues(struct env_rdma *rdma, unsigned sends, unsigned receives)
{
    struct ibv_context *device = rdma->id->verbs;

    if (is_iwarp(device->device)) /* the host has other devices too */
        return -EMEDIUMTYPE;
    if (!(rdma->pd = ibv_alloc_pd(device)) || !(rdma->channel = ibv_create_comp_channel(device)))
        return last_error();
    rdma->cq = ibv_create_cq(device, (int)(sends + receives), NULL, rdma->channel, 0);
    if (!rdma->cq)
        return pin_error();
    struct ibv_qp_init_attr attr = {
        .send_cq = rdma->cq,
        .recv_cq = rdma->cq,
        .cap.max_send_wr = sends,
        .cap.max_recv_wr = receives,
        .cap.max_send_sge = 1,
        .cap.max_recv_sge = 1,
        .qp_type = IBV_QPT_RC,
        .sq_sig_all = 1,
    };
    if (rdma_create_qp(rdma->id, rdma->pd, &attr) < 0)
        return pin_error();
    return watch(rdma, rdma->channel->fd);
}

void env_rdma_shutdown(struct env_rdma *rdma)
{
    rdma->is_shut_down = true;
    if (rdma->id->qp)
        (void)rdma_disconnect(rdma->id); /* fails if it never connected, but stops the queues */
    (void)eventfd_write(rdma->wakeup, 1);
}

void env_rdma_close(struct env_rdma *rdma)
{
    if (!rdma)
        return;
    if (rdma->id && rdma->id->qp)
        rdma_destroy_qp(rdma->id);
    if (rdma->cq)
        ibv_destroy_cq(rdma->cq);
    if (rdma->channel)
        ibv_destroy_comp_channel(rdma->channel);
    if (rdma->pd)
        ibv_dealloc_pd(rdma->pd);
    if (rdma->id)
        rdma_destroy_id(rdma->id);
    if (rdma->events)
        rdma_destroy_event_channel(rdma->events);
    if (rdma->epoll >= 0)
        close(rdma->epoll);
    if (rdma->wakeup >= 0)
        close(rdma->wakeup);
    free(rdma);
}

/* --- the connection manager ------------------------------------------------------------------- */

/* -EAGAIN: there is none. */
static int event_take(struct env_rdma *rdma, struct event *ret_event)
{
    struct rdma_cm_event *event;

    if (rdma_get_cm_event(rdma->events, &event) < 0)
        return last_error();
    const struct rdma_conn_param *param = &event->param.conn;
    *ret_event = (struct event){ .type = event->event,
                                 .id = event->id,
                                 .reads_in = param->responder_resources,
                                 .reads_out = param->initiator_depth };
    if (param->private_data && param->private_data_len >= ENV_RDMA_HELLO_BYTES)
        memcpy(ret_event->hello, param->private_data, ENV_RDMA_HELLO_BYTES);
    rdma_ack_cm_event(event);
    return 0;
}

/* deadline NULL: until env_rdma_shutdown. */
static int event_wait(struct env_rdma *rdma, const struct env_rdma_deadline *deadline,
                      struct event *ret_event)
{
    for (;;) {
        if (rdma->is_shut_down || (deadline && deadline->is_given_up && *deadline->is_given_up))
            return -ECANCELED;
        int ret = event_take(rdma, ret_event);
        if (ret != -EAGAIN)
            return ret;
        if (deadline && env_now_ns() >= deadline->until_ns)
            return -ETIMEDOUT;
        ret = env_poll(rdma->epoll, POLLIN, deadline ? env_now_ns() + CANCEL_CHECK_NS : 0);
        if (ret < 0 && ret != -ETIMEDOUT)
            return ret;
    }
}

static int event_expect(struct env_rdma *rdma, enum rdma_cm_event_type type,
                        const struct env_rdma_deadline *deadline, struct event *ret_event)
{
    int ret = event_wait(rdma, deadline, ret_event);

    if (ret < 0 || ret_event->type == type)
        return ret;
    switch (ret_event->type) {
    case RDMA_CM_EVENT_ADDR_ERROR:
    case RDMA_CM_EVENT_ROUTE_ERROR:
        return -ENETUNREACH;
    case RDMA_CM_EVENT_UNREACHABLE:
        return -EHOSTUNREACH;
    case RDMA_CM_EVENT_REJECTED:
        return -ECONNREFUSED;
    default:
        return -ECONNRESET;
    }
}

static struct rdma_conn_param parameters(const struct env_rdma *rdma, const uint8_t *hello)
{
    return (struct rdma_conn_param){ .private_data = hello,
                                     .private_data_len = ENV_RDMA_HELLO_BYTES,
                                     .responder_resources = rdma->reads_in,
                                     .initiator_depth = rdma->reads_out,
                                     .retry_count = RETRIES,
                                     .rnr_retry_count = RNR_RETRIES };
}

/* The library says ENODEV also for an address that is not on an RDMA device. */
static int address_error(void)
{
    return errno == ENODEV || errno == EADDRNOTAVAIL ? -ENETUNREACH : last_error();
}

int env_rdma_listen(const struct env_address *address, struct env_rdma **ret_listener)
{
    struct sockaddr_storage own = address->sockaddr;
    AUTO(env_rdma) rdma = NULL;
    int ret = endpoint_open(&rdma);

    if (ret < 0)
        return ret;
    if (rdma_bind_addr(rdma->id, (struct sockaddr *)&own) < 0 || rdma_listen(rdma->id, BACKLOG) < 0)
        return address_error();
    *ret_listener = TAKE(rdma);
    return 0;
}

/* Moves the request's id to an event channel of its own. */
static int request_adopt(const struct event *event, struct env_rdma **ret_rdma)
{
    AUTO(env_rdma) rdma = NULL;
    int ret = endpoint_new(&rdma);

    if (ret < 0) {
        rdma_destroy_id(event->id); /* rejects it */
        return ret;
    }
    rdma->id = event->id;
    rdma->reads_in = MIN(rdma->reads_in, event->reads_in);
    rdma->reads_out = MIN(rdma->reads_out, event->reads_out);
    if (rdma_migrate_id(rdma->id, rdma->events) < 0)
        return last_error();
    *ret_rdma = TAKE(rdma);
    return 0;
}

int env_rdma_next_request(struct env_rdma *listener, struct env_address *ret_peer,
                          uint8_t hello[ENV_RDMA_HELLO_BYTES], struct env_rdma **ret_rdma)
{
    struct event event;

    do {
        int ret = event_wait(listener, NULL, &event);
        if (ret < 0)
            return ret;
        if (event.type == RDMA_CM_EVENT_DEVICE_REMOVAL)
            return -ENODEV;
    } while (event.type != RDMA_CM_EVENT_CONNECT_REQUEST);
    ret_peer->sockaddr = event.id->route.addr.dst_storage;
    ret_peer->bytes = ret_peer->sockaddr.ss_family == AF_INET ? sizeof(struct sockaddr_in)
                                                              : sizeof(struct sockaddr_in6);
    memcpy(hello, event.hello, ENV_RDMA_HELLO_BYTES);
    return request_adopt(&event, ret_rdma);
}

int env_rdma_accept(struct env_rdma *rdma, const uint8_t hello[ENV_RDMA_HELLO_BYTES])
{
    struct rdma_conn_param param = parameters(rdma, hello);

    return rdma_accept(rdma->id, &param) < 0 ? last_error() : 0;
}

void env_rdma_reject(struct env_rdma *rdma, const uint8_t hello[ENV_RDMA_HELLO_BYTES])
{
    (void)rdma_reject(rdma->id, hello, ENV_RDMA_HELLO_BYTES); /* closing rejects it too */
}

/* Leaves the id unbound if no such port is free or allowed. */
static void bind_low_port(struct env_rdma *rdma, sa_family_t family)
{
    for (uint16_t port = LOW_PORT_MAX; port > 0; port--) {
        struct sockaddr_in in = { .sin_family = AF_INET, .sin_port = htons(port) };
        struct sockaddr_in6 in6 = { .sin6_family = AF_INET6, .sin6_port = htons(port) };
        struct sockaddr *own = family == AF_INET ? (struct sockaddr *)&in : (struct sockaddr *)&in6;
        if (rdma_bind_addr(rdma->id, own) == 0 || (errno != EADDRINUSE && errno != EADDRNOTAVAIL))
            return;
    }
}

struct route_job {
    struct rdma_cm_id *id;
    int ret;
};

static void route_job(void *arg)
{
    struct route_job *job = arg;

    job->ret = rdma_resolve_route(job->id, RESOLVE_MS) < 0 ? address_error() : 0;
}

int env_rdma_resolve(const struct env_address *address, bool from_low_port,
                     const struct env_rdma_deadline *deadline, struct env_rdma **ret_rdma)
{
    struct sockaddr_storage peer = address->sockaddr;
    struct event event;
    AUTO(env_rdma) rdma = NULL;
    int ret = endpoint_open(&rdma);

    if (ret < 0)
        return ret;
    if (from_low_port)
        bind_low_port(rdma, peer.ss_family);
    if (rdma_resolve_addr(rdma->id, NULL, (struct sockaddr *)&peer, RESOLVE_MS) < 0)
        return address_error();
    ret = event_expect(rdma, RDMA_CM_EVENT_ADDR_RESOLVED, deadline, &event);
    if (ret < 0)
        return ret;
    struct route_job job = { .id = rdma->id };
    hop(pool_names(), route_job, &job); /* may ask the InfiniBand address cache daemon */
    ret = job.ret;
    if (ret == 0)
        ret = event_expect(rdma, RDMA_CM_EVENT_ROUTE_RESOLVED, deadline, &event);
    if (ret == 0)
        *ret_rdma = TAKE(rdma);
    return ret;
}

int env_rdma_connect(struct env_rdma *rdma, uint8_t hello[ENV_RDMA_HELLO_BYTES],
                     const struct env_rdma_deadline *deadline)
{
    struct rdma_conn_param param = parameters(rdma, hello);
    struct event event = { 0 };

    if (rdma_connect(rdma->id, &param) < 0)
        return last_error();
    int ret = event_expect(rdma, RDMA_CM_EVENT_ESTABLISHED, deadline, &event);
    memcpy(hello, event.hello, ENV_RDMA_HELLO_BYTES);
    return ret;
}

/* --- transfers -------------------------------------------------------------------------------- */

int env_rdma_register(struct env_rdma *rdma, void *data, size_t bytes, enum env_rdma_access access,
                      struct env_rdma_region *ret_region)
{
    bool is_local = access == ENV_RDMA_LOCAL;
    uint64_t address = is_local ? (uintptr_t)data : (uintptr_t)data % (uintptr_t)getpagesize();
    struct ibv_mr *mr = ibv_reg_mr_iova2(rdma->pd, data, bytes, address,
                                         is_local ? IBV_ACCESS_LOCAL_WRITE
                                                  : IBV_ACCESS_REMOTE_READ);

    if (!mr)
        return pin_error();
    *ret_region = (struct env_rdma_region){ mr, is_local ? mr->lkey : mr->rkey, address };
    return 0;
}

void env_rdma_deregister(struct env_rdma_region *region)
{
    if (region->handle)
        (void)ibv_dereg_mr(TAKE(region->handle)); /* fails only if the device is gone */
}

int env_rdma_post(struct env_rdma *rdma, const struct env_rdma_work *work)
{
    static const enum ibv_wr_opcode opcodes[] = {
        [ENV_RDMA_SEND] = IBV_WR_SEND,
        [ENV_RDMA_READ] = IBV_WR_RDMA_READ,
        [ENV_RDMA_WRITE] = IBV_WR_RDMA_WRITE,
    };
    struct ibv_sge sge = { (uintptr_t)work->data, work->bytes, work->key };

    if (work->op == ENV_RDMA_RECEIVE) {
        struct ibv_recv_wr *bad, receive = { .wr_id = work->id, .sg_list = &sge, .num_sge = 1 };
        return ibv_post_recv(rdma->id->qp, &receive, &bad) ? -EIO : 0;
    }
    struct ibv_send_wr *bad;
    struct ibv_send_wr request = {
        .wr_id = work->id,
        .sg_list = &sge,
        .num_sge = work->bytes > 0,
        .opcode = opcodes[work->op],
        .wr.rdma = { work->remote_address, work->remote_key },
    };
    return ibv_post_send(rdma->id->qp, &request, &bad) ? -EIO : 0;
}

static int status_error(enum ibv_wc_status status)
{
    switch (status) {
    case IBV_WC_SUCCESS:
        return 0;
    case IBV_WC_WR_FLUSH_ERR:
        return -ENOTCONN;
    case IBV_WC_RETRY_EXC_ERR:
        return -ETIMEDOUT;
    case IBV_WC_REM_ACCESS_ERR:
        return -EACCES;
    default:
        return -ECONNRESET;
    }
}

static int completions_take(struct env_rdma *rdma, struct env_rdma_completion *completions)
{
    struct ibv_wc wc[ENV_RDMA_COMPLETIONS_MAX];
    int count = ibv_poll_cq(rdma->cq, ENV_RDMA_COMPLETIONS_MAX, wc);

    for (int i = 0; i < count; i++)
        completions[i] = (struct env_rdma_completion){ .id = wc[i].wr_id,
                                                       .bytes = wc[i].byte_len,
                                                       .ret = status_error(wc[i].status) };
    return count < 0 ? -EIO : count;
}

/* Consumes one of the events that made the epoll descriptor readable. */
static void notification_take(struct env_rdma *rdma)
{
    struct event event = { 0 };
    struct ibv_cq *cq;
    void *context;

    if (ibv_get_cq_event(rdma->channel, &cq, &context) == 0) {
        ibv_ack_cq_events(cq, 1);
        rdma->is_armed = false;
        return;
    }
    int ret = errno == EAGAIN ? event_take(rdma, &event) : last_error();
    if (ret == 0)
        rdma->has_ended = event.type != RDMA_CM_EVENT_ESTABLISHED &&
                          event.type != RDMA_CM_EVENT_ADDR_CHANGE;
    else
        rdma->has_ended = ret != -EAGAIN;
}

int env_rdma_wait(struct env_rdma *rdma, uint64_t until_ns,
                  struct env_rdma_completion completions[ENV_RDMA_COMPLETIONS_MAX])
{
    for (;;) {
        /* Arm before polling, or a completion between the two would raise no event. */
        if (!rdma->is_armed && ibv_req_notify_cq(rdma->cq, 0) != 0)
            return -EIO;
        rdma->is_armed = true;
        int ret = completions_take(rdma, completions);
        if (ret != 0)
            return ret;
        if (rdma->has_ended || rdma->is_shut_down)
            return -ENOTCONN;
        ret = env_poll(rdma->epoll, POLLIN, until_ns);
        if (ret < 0)
            return ret;
        notification_take(rdma);
    }
}
