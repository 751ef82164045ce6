/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/later.h"

enum { ANSWERS_PER_TURN = 64, BACKLOG_SHARE = 4 };

void later_lanes_init(struct later_lane lanes[LANES_MAX])
{
    for (unsigned i = 0; i < LANES_MAX; i++) {
        pthread_mutex_init(&lanes[i].begun_mutex, NULL);
        pthread_mutex_init(&lanes[i].answered_mutex, NULL);
        TAILQ_INIT(&lanes[i].begun);
        STAILQ_INIT(&lanes[i].answered);
        fcond_init(&lanes[i].changed);
    }
}

void later_lanes_fini(struct later_lane lanes[LANES_MAX])
{
    for (unsigned i = 0; i < LANES_MAX; i++) {
        assert(TAILQ_EMPTY(&lanes[i].begun));
        pthread_mutex_destroy(&lanes[i].begun_mutex);
        pthread_mutex_destroy(&lanes[i].answered_mutex);
    }
}

/* --- one request ------------------------------------------------------------------------------ */
static void answer(struct call_later *call, int ret)
{
    struct later *later = container_of(call, struct later, call);
    struct later_lane *lane = later->lane;

    later->result = ret;
    HOLD(&lane->answered_mutex);
    STAILQ_INSERT_TAIL(&lane->answered, later, next);
    lane->answered_count++;
    fcond_wake_one(&lane->changed);
}

void later_begin(struct later *later, struct later_lane lanes[LANES_MAX], struct rpc_request *req,
                 later_fn *done)
{
    struct later_lane *lane = &lanes[lane_index(lane_self())];

    *later = (struct later){
        .call = { answer }, .lane = lane, .req = req, .done = done, .is_running = true
    };
    call_cancel_init(&later->cancel);
    {
        HOLD(&lane->begun_mutex);
        TAILQ_INSERT_TAIL(&lane->begun, later, link);
    }
    if (!rpc_conn_is_open(req->conn)) /* later_take_back was perhaps here before us */
        call_cancel_fire(&later->cancel);
}

void later_end(struct later *later)
{
    {
        HOLD(&later->lane->begun_mutex);
        TAILQ_REMOVE(&later->lane->begun, later, link);
    }
    call_cancel_fini(&later->cancel);
}

void later_take_back(struct later_lane lanes[LANES_MAX], const struct rpc_conn *conn)
{
    struct later *later;

    for (unsigned i = 0; i < lanes_count(); i++) {
        HOLD(&lanes[i].begun_mutex);
        TAILQ_FOREACH (later, &lanes[i].begun, link)
            if (later->req->conn == conn)
                call_cancel_fire(&later->cancel);
    }
}

void later_each(struct later_lane lanes[LANES_MAX], void (*fn)(struct later *later))
{
    struct later *later;

    for (unsigned i = 0; i < lanes_count(); i++) {
        HOLD(&lanes[i].begun_mutex);
        TAILQ_FOREACH (later, &lanes[i].begun, link)
            fn(later);
    }
}

/* --- the fiber that serves those who were answered -------------------------------------------- */
static struct later *next_answered(struct later_lane *lane)
{
    HOLD(&lane->answered_mutex);
    while (STAILQ_EMPTY(&lane->answered))
        fcond_wait(&lane->changed, &lane->answered_mutex, "unlocks");
    struct later *later = STAILQ_FIRST(&lane->answered);
    STAILQ_REMOVE_HEAD(&lane->answered, next);
    lane->answered_count--;
    return later;
}

/* An answer's end may be the next one's begin, without a wait: so others run in between. But what
 * they let in must not be more than what goes out: a longer backlog gets a longer turn. */
static uint32_t take_turn(struct later_lane *lane)
{
    fiber_yield();
    HOLD(&lane->answered_mutex);
    return MAX(lane->answered_count / BACKLOG_SHARE, (uint32_t)ANSWERS_PER_TURN);
}

static void lane_serve(void *arg)
{
    struct later_lane *lane = arg;
    uint32_t turn = ANSWERS_PER_TURN;
    bool is_last = false;

    while (!is_last) {
        turn = turn ? turn - 1 : take_turn(lane);
        struct later *later = next_answered(lane);
        if (later->is_running) { /* somebody above the lock waits: he finishes it himself */
            later->is_due = true;
            continue;
        }
        is_last = --lane->kept == 0;
        if (is_last)
            lane->is_served = false;
        later->done(later, later->result); /* after the last one the server may be gone */
    }
}

bool later_keeps(struct later *later, int *ret)
{
    struct later_lane *lane = later->lane;

    later->is_running = false;
    if (*ret != -FOP_LATER)
        return false;
    if (later->is_due) {
        *ret = later->result;
        return false;
    }
    lane->kept++;
    if (lane->is_served)
        return true;
    lane->is_served = true;
    if (fiber_start("lock-answers", lane_serve, lane) < 0)
        lane_serve(lane); /* no stack is left: this one will do */
    return true;
}
