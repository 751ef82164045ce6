/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Clients of protocol/server that come back: what they find, what ends first, and who gets nothing
 * of another's. */
#include "../features/fixture.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <unistd.h>

#include "core/version.h"
#include "fop/fop_codec.h"
#include "rpc/client.h"
#include "rpc/dict_wire.h"
#include "xlators/protocol/server/session.h"

extern const struct xlator_type xlator_protocol_server;
extern const struct xlator_type xlator_features_locks;

enum { FOPS = 1298437, HANDSHAKE = 14398633, SETVOLUME = 1, SET_LK_VER = 4, FILE_NODE = 21 };
enum { LK_SET = 1, LK_WAIT = 2 };
#define ANNE "6a1c6d0e-5f1e-4d6e-9d4e-0d3c1f7a0001"
#define BEN "6a1c6d0e-5f1e-4d6e-9d4e-0d3c1f7a0002"

/* --- what the translators below the server hear ----------------------------------------------- */

static struct {
    unsigned gone, silent, back, reclaimed;
    char session[UUID_TEXT_SIZE]; /* of the latest */
} heard;

static void hear(struct client *client, unsigned *count)
{
    check(client->session != NULL);
    snprintf(heard.session, sizeof(heard.session), "%s", client->session);
    ++*count;
}

static void hear_gone(struct xlator *xl, struct client *client)
{
    (void)xl;
    hear(client, &heard.gone);
}

static void hear_silent(struct xlator *xl, struct client *client)
{
    (void)xl;
    hear(client, &heard.silent);
}

static void hear_back(struct xlator *xl, struct client *client)
{
    (void)xl;
    hear(client, &heard.back);
}

static void hear_reclaimed(struct xlator *xl, struct client *client)
{
    (void)xl;
    hear(client, &heard.reclaimed);
}

static const struct xlator_type listener = {
    .name = "test/listener", .client_gone = hear_gone, .client_silent = hear_silent,
    .client_back = hear_back, .client_reclaimed = hear_reclaimed,
};

/* --- a brick, and who comes ------------------------------------------------------------------- */

static struct fixture *fx;
static char path[64];
static int generation; /* of the lineage in the next handshake; -1: it has none */

static void brick_start(void)
{
    static unsigned number;
    snprintf(path, sizeof(path), "/tmp/mortar-sessions-%d-%u", getpid(), number++);
    memset(&heard, 0, sizeof(heard));
    generation = -1;
    fx = fixture_new(&xlator_features_locks, NULL);
    fixture_push(fx, &listener, NULL);
    fixture_push(fx, &xlator_protocol_server, (const char *[]){
        "transport-type", "unix", "transport.socket.listen-path", path,
        "auth.addr.tested.allow", "*", NULL });
    xlator_notify(fx->child, EVENT_CHILD_UP, NULL);
}

static void brick_stop(void)
{
    fixture_free(fx); /* no lock, no file, no inode is left: it looks */
    unlink(path);
}

static struct rpc_client *come(void)
{
    struct env_address address;
    struct rpc_client *client = NULL;
    check_equal(env_address_unix(path, &address), 0);
    check_equal(rpc_client_new(&(struct rpc_client_config){ .name = "test" }, &client), 0);
    check_equal(rpc_client_connect(client, &address, RPC_BIND_ANY, 0), 0);
    return client;
}

static struct rpc_call *new_call(struct rpc_client *client, uint32_t program, uint32_t procedure)
{
    static const struct rpc_cred cred = { .flavor = RPC_AUTH_V3, .pid = 1 };
    uint32_t version = program == FOPS ? 400 : 2;
    struct rpc_call *call = rpc_call_new(client, program, version, procedure, &cred);
    check(call != NULL);
    return call;
}

static const char *release = "0.9"; /* that say_who names; NULL: none, as before 0.3 */
static bool is_probing;
static char said_error[512], said_release[16];

/* files: a bit for each that it wants to find; -1: none of it. "new", "resumed"; or the errno. */
static const char *say_who(struct rpc_client *client, const char *uuid, unsigned turn,
                           unsigned life, int files)
{
    static char answer[16];
    uint8_t bits = (uint8_t)files, *bytes = NULL;
    uint32_t op_ret = 1, op_errno = 0, count = 0;
    AUTO(rpc_call) call = new_call(client, HANDSHAKE, SETVOLUME);
    AUTO(dict) in = dict_new();
    AUTO(dict) out = NULL;
    check_equal(dict_set_str(in, "remote-subvolume", "tested"), 0);
    check_equal(dict_set_str(in, "process-uuid", uuid), 0);
    check_equal(dict_set_str(in, "fops-version", "1298437"), 0);
    check_equal(dict_set_str(in, "mortar.session", uuid), 0);
    check_equal(dict_set_uint(in, "mortar.turn", turn), 0);
    if (release)
        check_equal(dict_set_str(in, "mortar.version", release), 0);
    if (is_probing)
        check_equal(dict_set_str(in, "mortar.probe", "1"), 0);
    if (generation >= 0) {
        check_equal(dict_set_str(in, "mortar.lineage", ANNE), 0);
        check_equal(dict_set_int(in, "mortar.generation", generation), 0);
    }
    if (files >= 0) {
        check_equal(dict_set_uint(in, "mortar.life", life), 0);
        check_equal(dict_set_bytes(in, "mortar.files", &bits, 1), 0);
    }
    dict_encode_legacy(rpc_call_writer(call), in);
    check_equal(rpc_call_run(call), 0);
    check_equal(reader_u32(&call->body, &op_ret), 0);
    check_equal(reader_u32(&call->body, &op_errno), 0);
    check_equal(reader_opaque(&call->body, 1 << 16, &bytes, &count), 0);
    check_equal(dict_decode_legacy(bytes, count, &out), 0);
    snprintf(said_error, sizeof(said_error), "%s", dict_get_str(out, "ERROR") ?: "");
    snprintf(said_release, sizeof(said_release), "%s", dict_get_str(out, "mortar.version") ?: "");
    snprintf(answer, sizeof(answer), "%u", op_errno);
    if (op_ret == 0)
        snprintf(answer, sizeof(answer), "%s", dict_get_str(out, "mortar.session"));
    return answer;
}

#define check_text(text, expected) check(strcmp(text, expected) == 0)

/* Its result; of OPEN the file's number. */
static int call_fop(struct rpc_client *client, enum fop op, const union fop_args *args,
                    int64_t number)
{
    union fop_reply reply = { 0 };
    AUTO(rpc_call) call = new_call(client, FOPS, fop_info[op].procedure);
    const int64_t numbers[2] = { number, -1 };
    int result = 0;
    fop_encode_args(op, args, numbers, rpc_call_writer(call));
    int ret = rpc_call_run(call);
    if (ret < 0)
        return ret;
    check_equal(fop_decode_reply(op, &call->body, &call->bulk, &reply, &result), 0);
    if (op == FOP_OPEN && result == 0)
        result = (int)reply.open.fd;
    fop_reply_fini(op, &reply);
    return result;
}

static int open_file(struct rpc_client *client)
{
    AUTO(inode) inode = fixture_inode(fx, FILE_NODE);
    return call_fop(client, FOP_OPEN, &(union fop_args){ .open = { .inode = inode } }, 0);
}

static int lock(struct rpc_client *client, int number, uint32_t cmd, uint32_t type)
{
    AUTO(inode) inode = fixture_inode(fx, FILE_NODE);
    AUTO(fd) fd = fd_new(inode, 0, 0);
    const union fop_args args = {
        .lk = { .fd = fd, .cmd = cmd, .type = type, .lock.type = type }
    };
    return call_fop(client, FOP_LK, &args, number);
}

static int flush(struct rpc_client *client, int number)
{
    AUTO(inode) inode = fixture_inode(fx, FILE_NODE);
    AUTO(fd) fd = fd_new(inode, 0, 0);
    return call_fop(client, FOP_FLUSH, &(union fop_args){ .flush = { .fd = fd } }, number);
}

/* Somebody who keeps asking: the lock is had as soon as it can be. */
static struct rpc_client *ben_comes(void)
{
    struct rpc_client *ben = come();
    check_text(say_who(ben, BEN, 1, 0, -1), "new");
    check_equal(open_file(ben), 0);
    return ben;
}

/* --- coming back ------------------------------------------------------------------------------ */

static void who_comes_back_finds_files_and_locks(void)
{
    brick_start();
    struct rpc_client *anne = come(), *ben = ben_comes();
    check_text(say_who(anne, ANNE, 1, 0, -1), "new");
    check_equal(open_file(anne), 0);
    check_equal(open_file(anne), 1);
    check_equal(open_file(anne), 2);
    check_equal(lock(anne, 1, LK_SET, RANGE_WRITE), 0);
    rpc_client_free(anne);
    check_equal(lock(ben, 0, LK_SET, RANGE_WRITE), -EAGAIN);

    anne = come();
    check_text(say_who(anne, ANNE, 2, 1, 6), "resumed");
    check_equal(flush(anne, 0), -EBADF); /* she did not know of it any more */
    check_equal(flush(anne, 2), 0);
    check_equal(lock(ben, 0, LK_SET, RANGE_WRITE), 0); /* flush gave hers back */
    check_equal(lock(anne, 1, LK_SET, RANGE_WRITE), -EAGAIN);
    check_equal(heard.gone, 0);
    rpc_client_free(anne);
    rpc_client_free(ben);
    brick_stop();
    check_equal(heard.gone, 2);
}

static void who_asks_for_more_than_there_is_begins_anew(void)
{
    brick_start();
    struct rpc_client *anne = come();
    check_text(say_who(anne, ANNE, 1, 0, -1), "new");
    check_equal(open_file(anne), 0);
    check_equal(lock(anne, 0, LK_SET, RANGE_WRITE), 0);
    static const struct { unsigned life; int files; } wrong[] = { { 1, 3 }, { 9, 1 }, { 0, -1 } };
    for (unsigned i = 0; i < ARRAY_SIZE(wrong); i++) {
        rpc_client_free(anne);
        anne = come();
        check_text(say_who(anne, ANNE, 2 + i, wrong[i].life, wrong[i].files), "new");
        check_equal(flush(anne, 0), -EBADF);
        check_equal(open_file(anne), 0);
    }
    struct rpc_client *ben = ben_comes();
    check_equal(lock(ben, 0, LK_SET, RANGE_WRITE), 0);
    rpc_client_free(ben);
    rpc_client_free(anne);
    brick_stop();
}

static void who_stays_away_loses_its_locks_within_two_seconds(void)
{
    brick_start();
    struct rpc_client *anne = come(), *ben = ben_comes();
    check_text(say_who(anne, ANNE, 1, 0, -1), "new");
    check_equal(open_file(anne), 0);
    check_equal(lock(anne, 0, LK_SET, RANGE_WRITE), 0);
    uint64_t begin_ns = env_now_ns();
    rpc_client_free(anne);
    check_equal(lock(ben, 0, LK_WAIT, RANGE_WRITE), 0);
    if (env_kind() == ENV_SIM)
        check_timed(env_now_ns() - begin_ns < 2 * NS_PER_S);
    check_equal(heard.gone, 1);
    check_text(heard.session, ANNE);
    rpc_client_free(ben);
    brick_stop();
}

static void an_older_connection_does_not_take_over(void)
{
    brick_start();
    struct rpc_client *late = come(), *anne = come();
    check_text(say_who(anne, ANNE, 2, 0, -1), "new");
    check_equal(atoi(say_who(late, ANNE, 1, 0, -1)), ESTALE);
    check_equal(open_file(anne), 0);
    rpc_client_free(late);
    rpc_client_free(anne);
    brick_stop();
}

/* --- the former connection -------------------------------------------------------------------- */

static bool is_working;
static unsigned ended;

static int work_slowly(struct fixture *fixture, struct call *call, enum fop op, const void *args,
                       void *reply)
{
    (void)fixture, (void)call, (void)args, (void)reply;
    if (op != FOP_STATFS)
        return 0;
    is_working = true;
    env_sleep(300 * NS_PER_MS);
    is_working = false;
    return 0;
}

static void asks_statfs(void *client)
{
    AUTO(inode) inode = fixture_inode(fx, FILE_NODE);
    check_equal(call_fop(client, FOP_STATFS, &(union fop_args){ .statfs = { .inode = inode } }, 0),
                -ENOTCONN);
    ended++;
}

static void asks_for_the_lock(void *client)
{
    check_equal(lock(client, 0, LK_WAIT, RANGE_WRITE), -ENOTCONN);
    ended++;
}

static void what_was_in_flight_ends_first(void)
{
    brick_start();
    fx->answer = work_slowly;
    struct rpc_client *former = come(), *anne = come(), *ben = ben_comes();
    check_text(say_who(former, ANNE, 1, 0, -1), "new");
    check_equal(open_file(former), 0);
    check_equal(lock(ben, 0, LK_SET, RANGE_WRITE), 0);
    ended = 0;
    check_equal(fiber_start("statfs", asks_statfs, former), 0);
    check_equal(fiber_start("lock", asks_for_the_lock, former), 0);
    while (!is_working)
        env_sleep(NS_PER_MS);
    check_text(say_who(anne, ANNE, 2, 1, 1), "resumed"); /* a wait for a lock does not hold it up */
    check(!is_working);
    await_count(&ended, 2);
    check_equal(lock(ben, 0, LK_SET, RANGE_UNLOCK), 0);
    check_equal(lock(ben, 0, LK_SET, RANGE_WRITE), 0); /* the dead have not got it */
    rpc_client_free(former);
    rpc_client_free(anne);
    rpc_client_free(ben);
    brick_stop();
}

static void a_successor_follows_its_predecessors_requests(void)
{
    brick_start();
    fx->answer = work_slowly;
    struct rpc_client *former = come(), *heir = come(), *late = come();
    generation = 0;
    check_text(say_who(former, ANNE, 1, 0, -1), "new");
    ended = 0;
    check_equal(fiber_start("statfs", asks_statfs, former), 0);
    while (!is_working)
        env_sleep(NS_PER_MS);
    generation = 1;
    check_text(say_who(heir, BEN, 1, 0, -1), "new");
    check(!is_working);
    await_count(&ended, 1);
    generation = 0;
    check_equal(atoi(say_who(late, ANNE, 2, 1, 0)), ESTALE);
    rpc_client_free(former);
    rpc_client_free(heir);
    rpc_client_free(late);
    brick_stop();
}

static void a_client_before_the_previous_release_is_refused(void)
{
    static const char *const too_old[] = { NULL, "0.3", "0.8" };

    brick_start();
    struct rpc_client *anne = come(), *ben = come();
    for (size_t i = 0; i < ARRAY_SIZE(too_old); i++) {
        release = too_old[i];
        check_equal(atoi(say_who(anne, ANNE, 1, 0, -1)), EPROTONOSUPPORT);
        check(strstr(said_error, "upgrade it") && strstr(said_error, "guide/upgrade.md"));
    }
    release = "0.10";
    check_text(say_who(anne, ANNE, 1, 0, -1), "new");
    check_text(said_release, MORTAR_VERSION);
    release = "0.9";
    check_text(say_who(ben, BEN, 1, 0, -1), "new");
    rpc_client_free(anne);
    rpc_client_free(ben);
    brick_stop();
}

static void a_made_up_lineage_is_none(void)
{
    brick_start();
    struct rpc_client *anne = come(), *ben = come();
    is_probing = true;
    generation = 1;
    check_text(say_who(anne, ANNE, 1, 0, -1), "new");
    is_probing = false;
    generation = 0; /* as her predecessor, he would be refused */
    check_text(say_who(ben, BEN, 1, 0, -1), "new");
    rpc_client_free(anne);
    rpc_client_free(ben);
    brick_stop();
}

/* --- silence ---------------------------------------------------------------------------------- */

static void who_is_silent_with_a_lock_is_told_of(void)
{
    brick_start();
    struct rpc_client *anne = come(), *ben = ben_comes();
    check_text(say_who(anne, ANNE, 1, 0, -1), "new");
    check_equal(open_file(anne), 0);
    check_equal(lock(anne, 0, LK_SET, RANGE_WRITE), 0);
    check_equal(lock(ben, 0, LK_SET, RANGE_UNLOCK), 0);
    env_sleep(7 * NS_PER_S);
    check(rpc_client_is_connected(anne));
    env_sleep(2 * NS_PER_S);
    check(!rpc_client_is_connected(anne));
    check(rpc_client_is_connected(ben)); /* he has no lock, and may say nothing for ever */
    check_equal(heard.silent, 1);
    env_sleep(300 * NS_PER_S);
    check_equal(heard.gone, 0);
    rpc_client_free(anne);
    anne = come();
    check_text(say_who(anne, ANNE, 2, 1, 1), "resumed");
    check_equal(heard.back, 1);
    rpc_client_free(anne);
    rpc_client_free(ben);
    brick_stop();
}

/* Cut off, she gave the connection up; that is heard when the cut is mended. She is coming. */
static void who_was_silent_before_it_closed_was_cut_off(void)
{
    brick_start();
    struct rpc_client *anne = come(), *ben = ben_comes();
    check_text(say_who(anne, ANNE, 1, 0, -1), "new");
    check_equal(open_file(anne), 0);
    check_equal(lock(anne, 0, LK_SET, RANGE_WRITE), 0);
    env_sleep(5 * NS_PER_S);
    rpc_client_free(anne);
    env_sleep(10 * NS_PER_S);
    check_equal(heard.silent, 1);
    check_equal(heard.gone, 0);
    anne = come();
    check_text(say_who(anne, ANNE, 2, 1, 1), "resumed");
    rpc_client_free(anne);
    rpc_client_free(ben);
    brick_stop();
}

static void who_is_heard_keeps_its_connection(void)
{
    brick_start();
    struct rpc_client *anne = come();
    rpc_client_set_heartbeat(anne, 2 * NS_PER_S, 4 * NS_PER_S);
    rpc_client_stay_heard(anne);
    check_text(say_who(anne, ANNE, 1, 0, -1), "new");
    check_equal(open_file(anne), 0);
    check_equal(lock(anne, 0, LK_SET, RANGE_WRITE), 0);
    env_sleep(60 * NS_PER_S);
    check(rpc_client_is_connected(anne));
    check_equal(heard.silent, 0);
    rpc_client_free(anne);
    brick_stop();
}

static void the_end_of_reclaiming_is_passed_on(void)
{
    brick_start();
    struct rpc_client *anne = come();
    check_text(say_who(anne, ANNE, 1, 0, -1), "new");
    AUTO(rpc_call) call = new_call(anne, HANDSHAKE, SET_LK_VER);
    writer_str(rpc_call_writer(call), "anne");
    writer_u32(rpc_call_writer(call), 1);
    check_equal(rpc_call_run(call), 0);
    check_equal(heard.reclaimed, 1);
    rpc_client_free(anne);
    brick_stop();
}

/* --- others ----------------------------------------------------------------------------------- */

static struct session *session_from(const char *uuid, const char *host, uint64_t turn)
{
    struct sockaddr_in in = { .sin_family = AF_INET, .sin_port = (uint16_t)turn };
    struct client *client = client_new(uuid, host);
    struct session *session = session_new(fx->top, fx->top->children[0], client, NULL);
    check_equal(inet_pton(AF_INET, host, &in.sin_addr), 1);
    session->identity = (struct identity){ .host.bytes = sizeof(in), .turn = turn };
    memcpy(&session->identity.host.sockaddr, &in, sizeof(in));
    snprintf(session->identity.uuid, sizeof(session->identity.uuid), "%s", uuid);
    snprintf(client->session_text, sizeof(client->session_text), "%s", uuid);
    client->session = client->session_text;
    return session;
}

static void nobody_gets_the_session_of_another_host(void)
{
    brick_start();
    struct session *anne = session_from(ANNE, "10.0.0.1", 1);
    struct session *thief = session_from(ANNE, "10.0.0.2", 2);
    struct session *back = session_from(ANNE, "10.0.0.1", 3);
    check(sessions_claim(fx->top, anne) == anne);
    sessions_settle(fx->top, anne, NULL);
    check(sessions_claim(fx->top, thief) == thief);
    check_text(anne->client->session, ANNE);
    check(strcmp(thief->client->session, ANNE) != 0); /* nor her name, by which locks are kept */
    sessions_settle(fx->top, thief, NULL);
    check(sessions_claim(fx->top, back) == anne);
    sessions_settle(fx->top, anne, NULL);
    session_unref(back);
    brick_stop();
}

static void a_token_moves_a_session_once(void)
{
    brick_start();
    struct session *anne = session_from(ANNE, "10.0.0.1", 1);
    struct session *guess = session_from(ANNE, "10.0.0.9", 2);
    struct session *moved = session_from(ANNE, "10.0.0.2", 2);
    struct session *clone = session_from(ANNE, "10.0.0.1", 3);
    check(sessions_claim(fx->top, anne) == anne);
    sessions_settle(fx->top, anne, NULL);
    gfid_generate(&guess->identity.token);
    moved->identity.token = clone->identity.token = anne->identity.token;
    check(sessions_claim(fx->top, guess) == guess);
    sessions_settle(fx->top, guess, NULL);
    check(sessions_claim(fx->top, moved) == anne);
    sessions_settle(fx->top, anne, NULL);
    check(sessions_claim(fx->top, clone) == clone);
    check(strcmp(clone->client->session, ANNE) != 0);
    sessions_settle(fx->top, clone, NULL);
    session_unref(moved);
    brick_stop();
}

static void await_away(unsigned count)
{
    while (sessions_away(fx->top) != count)
        env_sleep(NS_PER_MS);
}

static void leave(struct rpc_client *client)
{
    rpc_client_free(client);
    await_away(1);
}

/* By an edit of the graph: also who is away must not find the translator that has left. */
static void who_used_a_brick_that_has_left_is_gone(void)
{
    brick_start();
    struct rpc_client *anne = come(), *ben = ben_comes();
    struct xlator **export_ = &fx->top->children[0], *brick = *export_, successor = *brick, other;
    check_text(say_who(anne, ANNE, 1, 0, -1), "new");
    check_equal(open_file(anne), 0);
    check_equal(lock(anne, 0, LK_SET, RANGE_WRITE), 0);
    leave(anne);

    *export_ = &successor; /* of the same name */
    xlator_protocol_server.resume(fx->top);
    anne = come();
    check_text(say_who(anne, ANNE, 2, 1, 1), "resumed");
    check_equal(lock(ben, 0, LK_SET, RANGE_WRITE), -EAGAIN);
    leave(anne);

    other = successor;
    other.name = "other";
    *export_ = &other;
    xlator_protocol_server.resume(fx->top);
    check_equal(heard.gone, 2);
    check_equal(lock(ben, 0, LK_SET, RANGE_WRITE), -ENOTCONN);
    await_away(0);
    check_equal(heard.gone, 2);
    *export_ = brick;
    rpc_client_free(ben);
    brick_stop();
}

static void who_is_away_longest_goes_when_there_are_too_many(void)
{
    enum { MANY = SESSIONS_AWAY_MAX + 50 };
    char uuid[UUID_TEXT_SIZE];
    brick_start();
    for (unsigned i = 0; i < MANY; i++) {
        snprintf(uuid, sizeof(uuid), "6a1c6d0e-5f1e-4d6e-9d4e-0d3c1f7%05u", i);
        struct session *session = session_from(uuid, "10.0.0.1", 1);
        check(sessions_claim(fx->top, session) == session);
        sessions_settle(fx->top, session, NULL);
    }
    await_count(&heard.gone, MANY - SESSIONS_AWAY_MAX);
    check_text(heard.session, "6a1c6d0e-5f1e-4d6e-9d4e-0d3c1f700049");
    check_equal(sessions_away(fx->top), SESSIONS_AWAY_MAX);
    brick_stop();
    check_equal(heard.gone, MANY);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(who_comes_back_finds_files_and_locks, ALL),
    FIBER_CASE(who_asks_for_more_than_there_is_begins_anew, ALL),
    FIBER_CASE(who_stays_away_loses_its_locks_within_two_seconds, ALL),
    FIBER_CASE(an_older_connection_does_not_take_over, ALL),
    FIBER_CASE(what_was_in_flight_ends_first, ALL),
    FIBER_CASE(a_successor_follows_its_predecessors_requests, ALL),
    FIBER_CASE(a_client_before_the_previous_release_is_refused, ALL),
    FIBER_CASE(a_made_up_lineage_is_none, ALL),
    FIBER_CASE(who_is_silent_with_a_lock_is_told_of, SIM_ONLY),
    FIBER_CASE(who_was_silent_before_it_closed_was_cut_off, SIM_ONLY),
    FIBER_CASE(who_is_heard_keeps_its_connection, SIM_ONLY),
    FIBER_CASE(the_end_of_reclaiming_is_passed_on, ALL),
    FIBER_CASE(nobody_gets_the_session_of_another_host, ALL),
    FIBER_CASE(a_token_moves_a_session_once, ALL),
    FIBER_CASE(who_used_a_brick_that_has_left_is_gone, ALL),
    FIBER_CASE(who_is_away_longest_goes_when_there_are_too_many, SIM_ONLY),
};

int main(void)
{
    return on_backends(cases, ARRAY_SIZE(cases));
}
