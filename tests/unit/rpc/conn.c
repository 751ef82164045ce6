/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A connection by itself: threads that read for all, and messages that may wait. */
#include "../core/backends.h"

#include <errno.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#include "rpc/conn_flows.h"

enum { SMALL = 8, LARGE = 100000, LOOK_US = 300000 };

static struct {
    struct conn conn;
    uint8_t record[LARGE];
    _Atomic int delivered;
    _Atomic bool has_ended, reads, is_through;
} here;

/* The connection ends while a thread is between two calls of recvmsg. */
static int place(struct conn *conn, uint8_t *prefix, uint32_t bytes, uint32_t record_bytes,
                 struct conn_landing *landing)
{
    (void)prefix, (void)bytes;
    *landing = (struct conn_landing){ .body = here.record, .body_bytes = record_bytes };
    if (record_bytes == LARGE) {
        check(!fiber_self());
        conn_close(conn);
        usleep(LOOK_US);
        check(!here.has_ended); /* the descriptor's number would be another's */
    }
    return 0;
}

static void deliver(struct conn *conn, struct conn_landing *landing)
{
    (void)conn, (void)landing;
    here.delivered++;
}

static void abandon(struct conn *conn, struct conn_landing *landing)
{
    (void)conn, (void)landing;
}

static void ended(struct conn *conn)
{
    (void)conn;
    here.has_ended = true;
}

static void *thread_run(void *arg)
{
    (void)arg;
    while (!conn_read_begin(&here.conn))
        usleep(1000);
    here.reads = true;
    check_equal(conn_read(&here.conn), -ENOTCONN);
    check(!here.has_ended);
    conn_read_end(&here.conn);
    here.is_through = true;
    return NULL;
}

static void send_begin(int fd, uint32_t record_bytes, uint32_t bytes)
{
    struct writer w;
    uint8_t room[4096];

    w = writer_into(room, sizeof(room));
    writer_u32(&w, record_bytes | 0x80000000u);
    memset(writer_room(&w, bytes), 'x', bytes);
    check_equal(write(fd, w.data, w.used), w.used);
}

static void await(const _Atomic bool *is_so)
{
    for (int i = 0; i < 2000 && !*is_so; i++)
        env_sleep(10 * NS_PER_MS);
    check(*is_so);
}

static void a_descriptor_is_not_closed_under_a_thread_that_reads(void)
{
    static const struct conn_ops ops = { place, deliver, abandon, ended };
    pthread_t thread;
    int fds[2];

    check_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds), 0);
    check_equal(conn_init(&here.conn, transport_of_socket(fds[0]), &ops, NULL, "test"), 0);
    check_equal(conn_start(&here.conn, lane_self()), 0);
    check(conn_share(&here.conn));
    send_begin(fds[1], SMALL, SMALL); /* the reader's last turn alone */
    while (!here.delivered)
        env_sleep(NS_PER_MS);
    check_equal(pthread_create(&thread, NULL, thread_run, NULL), 0);
    await(&here.reads);
    send_begin(fds[1], LARGE, 2000);
    await(&here.is_through);
    await(&here.has_ended);
    check_equal(pthread_join(thread, NULL), 0);
    conn_fini(&here.conn);
    close(fds[1]);
}

static void sent(struct conn_message *message)
{
    conn_message_fini(message);
    here.delivered++;
}

static void send_one(struct conn_message *message, bool may_linger)
{
    conn_message_init(message, sent);
    message->may_linger = may_linger;
    check_equal(conn_send(&here.conn, message), 0);
}

static void a_lingering_message_goes_with_the_next_or_after_a_while(void)
{
    static const struct conn_ops ops = { place, deliver, abandon, ended };
    static struct conn_message messages[3];
    int fds[2];

    here.delivered = 0;
    here.has_ended = false;
    check_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds), 0);
    check_equal(conn_init(&here.conn, transport_of_socket(fds[0]), &ops, NULL, "test"), 0);
    check_equal(conn_start(&here.conn, lane_self()), 0);
    send_one(&messages[0], true);
    send_one(&messages[1], false);
    fiber_yield();
    check_equal(here.delivered, 2);

    uint64_t began_ns = env_now_ns();
    send_one(&messages[2], true);
    while (here.delivered < 3)
        env_sleep(NS_PER_MS);
    check(here.conn.sent_ns >= began_ns + CONN_LINGER_MS * NS_PER_MS);
    conn_close(&here.conn);
    await(&here.has_ended);
    conn_fini(&here.conn);
    close(fds[1]);
}

static uint32_t turn_at(struct conn *conn, uint64_t mbit)
{
    for (int ms = 0; ms < 300; ms++) {
        env_sleep(NS_PER_MS);
        HOLD(&conn->mutex);
        conn_fair_note_sent_locked(conn, mbit * 125);
    }
    return conn->turn_bytes;
}

static void turns_grow_and_shrink_with_the_rate(void)
{
    struct conn conn;

    check_equal(conn_init(&conn, (struct transport){ .fd = -1 }, NULL, NULL, "test"), 0);
    conn_make_fair(&conn);
    check_equal(conn.turn_bytes, 128 << 10);
    check_equal(turn_at(&conn, 1000), 128 << 10);
    check_equal(turn_at(&conn, 2500), 256 << 10);
    check_equal(turn_at(&conn, 10000), 1 << 20);
    check_equal(turn_at(&conn, 100000), 1 << 20);
    check_equal(turn_at(&conn, 200), 128 << 10);
    conn_fini(&conn);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(turns_grow_and_shrink_with_the_rate, SIM_ONLY),
    FIBER_CASE(a_descriptor_is_not_closed_under_a_thread_that_reads, PLAIN_ONLY),
    FIBER_CASE(a_lingering_message_goes_with_the_next_or_after_a_while, PLAIN_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
