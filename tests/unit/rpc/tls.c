/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* TLS under connections: what is said arrives, on a fiber's small stack; who says nonsense, or
 * nothing, is sent away and nobody else notices. */
#include "../core/backends.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include "core/sync.h"
#include "rpc/client.h"
#include "rpc/server.h"

enum {
    PROGRAM = 400101,
    VERSION = 1,
    ECHO = 0,
    STACK_PAINTED = 40 * 1024,
    STACK_ENOUGH = 24 * 1024, /* of 64 KiB, under the RPC layer's own */
    BULK = 3 << 20,
};

static char folder[] = "/tmp/unit-tls-XXXXXX";
static struct tls_config *config;

/* --- a certificate that is its own authority -------------------------------------------------- */

static void certificate_write(const char *pem, const char *key)
{
    EVP_PKEY *pair = EVP_RSA_gen(2048);
    X509 *certificate = X509_new();
    X509_set_version(certificate, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(certificate), 1);
    X509_gmtime_adj(X509_getm_notBefore(certificate), -3600);
    X509_gmtime_adj(X509_getm_notAfter(certificate), 3600);
    X509_set_pubkey(certificate, pair);
    X509_NAME *name = X509_get_subject_name(certificate);
    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const uint8_t *)"tester", -1, -1, 0);
    X509_set_issuer_name(certificate, name);
    check(X509_sign(certificate, pair, EVP_sha256()) > 0);
    FILE *file = fopen(pem, "w");
    check(file && PEM_write_X509(file, certificate) == 1 && fclose(file) == 0);
    file = fopen(key, "w");
    check(file && PEM_write_PrivateKey(file, pair, NULL, NULL, 0, NULL, NULL) == 1 &&
          fclose(file) == 0);
    X509_free(certificate);
    EVP_PKEY_free(pair);
}

static void config_make(void)
{
    struct option_set options = { 0 };
    char pem[64], key[64];
    snprintf(pem, sizeof(pem), "%s/pem", folder);
    snprintf(key, sizeof(key), "%s/key", folder);
    certificate_write(pem, key);
    check_equal(option_set_put(&options, "transport.socket.ssl-own-cert", pem), 0);
    check_equal(option_set_put(&options, "ssl-private-key", key), 0);
    check_equal(option_set_put(&options, "transport.socket.ssl-ca-list", pem), 0);
    check_equal(tls_config_new(&options, &config), 0);
    check_equal(option_set_put(&options, "transport.socket.ssl-cert-depth", "deep"), 0);
    struct tls_config *wrong;
    check_equal(tls_config_new(&options, &wrong), -EINVAL);
    option_set_fini(&options);
}

/* --- a server --------------------------------------------------------------------------------- */

static void serve_echo(struct rpc_request *req)
{
    uint8_t *bytes;
    uint32_t count;
    check(strcmp(rpc_conn_tls_name(req->conn), "tester") == 0);
    check_equal(reader_opaque(&req->body, 4 << 20, &bytes, &count), 0);
    writer_opaque(rpc_reply_begin(req), bytes, count);
    rpc_reply_send(req, NULL);
}

static const struct rpc_procedure procedures[] = { [ECHO] = { "ECHO", serve_echo } };
static const struct rpc_program program = { PROGRAM, VERSION, "Test", procedures, 1 };

static void on_connect(struct rpc_conn *conn)
{
    rpc_conn_set_user(conn, "known");
}

static struct env_address loopback(void)
{
    struct sockaddr_in in = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    struct env_address address = { .bytes = sizeof(in) };
    memcpy(&address.sockaddr, &in, sizeof(in));
    return address;
}

static struct rpc_server *server_start(struct env_address *ret_address)
{
    struct rpc_server_config server_config = { .name = "server", .connected = on_connect };
    struct env_address any = loopback();
    struct rpc_server *server;
    check_equal(rpc_server_new(&server_config, &server), 0);
    check_equal(rpc_server_register(server, &program), 0);
    rpc_server_set_tls(server, config);
    check_equal(rpc_server_listen(server, &any), 0);
    check_equal(rpc_server_address(server, ret_address), 0);
    return server;
}

static void server_end(struct rpc_server *server)
{
    rpc_server_stop(server);
    rpc_server_free(server);
}

static struct rpc_client *client_start(const struct env_address *address, struct tls_config *tls)
{
    struct rpc_client_config client_config = { .name = "client" };
    struct rpc_client *client;
    check_equal(rpc_client_new(&client_config, &client), 0);
    rpc_client_set_tls(client, tls);
    check_equal(rpc_client_connect(client, address, RPC_BIND_ANY, 0), 0);
    return client;
}

static int echo(struct rpc_client *client, const uint8_t *data, uint32_t bytes)
{
    static const struct rpc_cred cred = { .flavor = RPC_AUTH_V2 };
    AUTO(rpc_call) call = rpc_call_new(client, PROGRAM, VERSION, ECHO, &cred);
    uint8_t *back;
    uint32_t count;
    writer_opaque(rpc_call_writer(call), data, bytes);
    int ret = rpc_call_run(call);
    if (ret < 0)
        return ret;
    check_equal(reader_opaque(&call->body, 4 << 20, &back, &count), 0);
    check_equal(count, bytes);
    check(memcmp(back, data, bytes) == 0);
    return 0;
}

/* --- what is said arrives --------------------------------------------------------------------- */

static uint8_t bulk[BULK];

static void messages_of_every_size_pass(void)
{
    struct env_address address;
    struct rpc_server *server = server_start(&address);
    struct rpc_client *client = client_start(&address, config);
    for (uint32_t bytes = 0; bytes <= BULK; bytes = bytes * 2 + 1)
        check_equal(echo(client, bulk, bytes), 0);
    for (uint32_t bytes = 16384 - 80; bytes < 16384 + 20; bytes++) /* where a record ends */
        check_equal(echo(client, bulk, bytes), 0);
    rpc_client_free(client);
    server_end(server);
}

struct talkers {
    struct rpc_client *client;
    unsigned left;
    struct fiber *waiter;
};

static void talk(void *arg)
{
    struct talkers *talkers = arg;
    for (uint32_t i = 0; i < 40; i++)
        check_equal(echo(talkers->client, bulk + i, i * 997), 0);
    if (--talkers->left == 0)
        fiber_wake(talkers->waiter);
}

static void many_fibers_share_a_connection(void)
{
    struct env_address address;
    struct rpc_server *server = server_start(&address);
    struct talkers talkers = { client_start(&address, config), 20, fiber_self() };
    for (unsigned i = talkers.left; i > 0; i--)
        check_equal(fiber_start("talk", talk, &talkers), 0);
    fiber_park("talkers");
    rpc_client_free(talkers.client);
    server_end(server);
}

/* --- the stack -------------------------------------------------------------------------------- */

static uintptr_t painted;

__attribute__((noinline)) static void stack_paint(void)
{
    volatile uint8_t area[STACK_PAINTED];
    for (size_t i = 0; i < sizeof(area); i++)
        area[i] = 0xa5;
    painted = (uintptr_t)area;
}

__attribute__((noinline)) static size_t stack_used(void)
{
    const volatile uint8_t *at = (const volatile uint8_t *)painted;
    size_t untouched = 0;
    while (untouched < STACK_PAINTED && at[untouched] == 0xa5)
        untouched++;
    return STACK_PAINTED - untouched;
}

struct other_end {
    int listener;
    struct fiber *waiter;
};

static void other_end(void *arg)
{
    struct other_end *end = arg;
    static uint8_t heard[BULK];
    char why[TLS_WHY_SIZE];
    struct tls *tls;
    struct iovec all = { heard, BULK };
    int fd = env_accept(end->listener, NULL);
    check_equal(tls_open(config, fd, TLS_SERVER, why, &tls), 0);
    check_equal(tls_recv_all(tls, &all, 1), BULK);
    check(memcmp(heard, bulk, BULK) == 0);
    check_equal(tls_write(tls, &all, 1), 0);
    check_equal(tls_flush(tls), 0);
    tls_free(tls);
    check_equal(env_close(fd), 0);
    fiber_wake(end->waiter);
}

static void it_fits_a_fiber(void)
{
    struct env_address address = loopback();
    struct other_end end = { .listener = env_listen(&address, 1), .waiter = fiber_self() };
    static uint8_t heard[BULK];
    char why[TLS_WHY_SIZE];
    struct iovec out = { bulk, BULK }, in = { heard, BULK };
    struct tls *tls;
    check_equal(env_local_address(end.listener, &address), 0);
    check_equal(fiber_start("other end", other_end, &end), 0);
    int fd = env_connect(&address, NULL, 0);
    check_equal(tls_open(config, fd, TLS_CLIENT, why, &tls), 0);
    stack_paint();
    check_equal(tls_write(tls, &out, 1), 0);
    check_equal(tls_flush(tls), 0);
    check_equal(tls_recv_all(tls, &in, 1), BULK);
    size_t used = stack_used();
    printf("stack: %zu bytes\n", used);
    check(UNDER_SANITIZER || used < STACK_ENOUGH);
    check(memcmp(heard, bulk, BULK) == 0);
    fiber_park("the other end");
    tls_free(tls);
    check_equal(env_close(fd), 0);
    check_equal(env_close(end.listener), 0);
}

/* --- strangers -------------------------------------------------------------------------------- */

static void say(const struct env_address *address, const void *data, size_t bytes, size_t piece)
{
    int fd = env_connect(address, NULL, 0);
    uint8_t heard[256];
    check(fd >= 0);
    for (size_t at = 0; at < bytes; at += piece) {
        struct iovec iov = { (uint8_t *)(uintptr_t)data + at, MIN(piece, bytes - at) };
        if (env_send(fd, &iov, 1) < 0)
            break;
    }
    while (env_recv(fd, heard, sizeof(heard)) > 0)
        ; /* until the server has had enough */
    check_equal(env_close(fd), 0);
}

static void nonsense_ends_its_connection_only(void)
{
    static const uint8_t plain[] = { 0x80, 0, 0, 40, 0, 0, 0, 2 },
                         cut[] = { 0x16, 3, 1, 0, 5, 1, 0, 0, 1, 0 },
                         wrong[] = { 0x16, 3, 1, 0xff, 0xff, 1, 2, 3, 4, 5, 6, 7, 8, 9 };
    struct env_address address;
    struct rpc_server *server = server_start(&address);
    struct rpc_client *client = client_start(&address, config);
    say(&address, plain, sizeof(plain), sizeof(plain));
    say(&address, cut, sizeof(cut), 1);
    say(&address, wrong, sizeof(wrong), sizeof(wrong));
    check_equal(echo(client, bulk, 1000), 0);
    rpc_client_free(client);
    server_end(server);
}

static void who_speaks_in_the_clear_is_told(void)
{
    struct env_address address;
    char why[TLS_WHY_SIZE];
    struct rpc_server *server = server_start(&address);
    struct rpc_client *client = client_start(&address, NULL);
    check_equal(echo(client, bulk, 10), -ENOTCONN);
    rpc_client_why(client, why);
    check(strstr(why, "the peer requests TLS") != NULL);
    rpc_client_free(client);
    server_end(server);
}

/* Somebody who says nothing does not keep the server from ending. */
static void a_server_stops_in_the_middle_of_a_handshake(void)
{
    struct env_address address;
    struct rpc_server *server = server_start(&address);
    int fd = env_connect(&address, NULL, 0);
    check(fd >= 0);
    env_sleep(20 * NS_PER_MS);
    uint64_t began_ns = env_now_ns();
    server_end(server);
    check_timed(UNDER_SANITIZER || env_now_ns() - began_ns < 8 * NS_PER_S);
    check_equal(env_close(fd), 0);
}

/* --- keys ------------------------------------------------------------------------------------- */

static struct tls *accepted;

static void accept_one(void *fd)
{
    char why[TLS_WHY_SIZE];
    check_equal(tls_open(config, *(int *)fd, TLS_SERVER, why, &accepted), 0);
}

/* The sizes are RFC 8446's: header, content, its type, and the tag. */
static void a_key_is_replaced_after_65536_records(void)
{
    enum { BATCH = 1024, RECORD = 5 + 1 + 1 + 16, KEY_UPDATE = 5 + 5 + 1 + 16 };
    char why[TLS_WHY_SIZE], heard[BATCH];
    struct env_transfer transfer;
    struct tls *tls;
    int fds[2];

    check_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    check_equal(fiber_start("accept", accept_one, &fds[1]), 0);
    check_equal(tls_open(config, fds[0], TLS_CLIENT, why, &tls), 0);
    while (!accepted)
        env_sleep(NS_PER_MS);
    for (unsigned batch = 0; batch < 66; batch++) {
        for (unsigned i = 0; i < BATCH; i++)
            check_equal(tls_write(tls, &(struct iovec){ &bulk[i], 1 }, 1), 0);
        check_equal(tls_flush(tls), 0);
        check_equal(env_transfer(fds[1], &transfer), 0);
        check_equal(transfer.unread_bytes, BATCH * RECORD + (batch == 64 ? KEY_UPDATE : 0));
        check_equal(tls_recv_all(accepted, &(struct iovec){ heard, BATCH }, 1), BATCH);
        check(memcmp(heard, bulk, BATCH) == 0);
    }
    tls_free(tls);
    tls_free(TAKE(accepted));
    check_equal(env_close(fds[0]) ?: env_close(fds[1]), 0);
}

static const struct fiber_case cases[] = {
    FIBER_CASE(messages_of_every_size_pass, REAL),
    FIBER_CASE(many_fibers_share_a_connection, REAL),
    FIBER_CASE(it_fits_a_fiber, REAL),
    FIBER_CASE(a_key_is_replaced_after_65536_records, REAL),
    FIBER_CASE(nonsense_ends_its_connection_only, REAL),
    FIBER_CASE(who_speaks_in_the_clear_is_told, REAL),
    FIBER_CASE(a_server_stops_in_the_middle_of_a_handshake, REAL),
};

int main(void)
{
    check(mkdtemp(folder) != NULL);
    for (size_t i = 0; i < BULK; i++)
        bulk[i] = (uint8_t)(i * 31 + (i >> 9));
    config_make();
    int ret = on_backends(cases, ARRAY_SIZE(cases));
    tls_config_unref(config);
    char path[64];
    snprintf(path, sizeof(path), "%s/pem", folder);
    unlink(path);
    snprintf(path, sizeof(path), "%s/key", folder);
    unlink(path);
    rmdir(folder);
    return ret;
}
