/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* OpenSSL reads from `in` and writes to `out`, which are memory: it never waits, so the mutex of
 * `ssl` and `out` is held for one record at a time. Only the sender takes from `out`, so records
 * leave in the order in which they were made.
 *
 *   socket -> in -> SSL_read  -> the record's place
 *   socket <- sending <- out <- SSL_write <- plain, or the payload's buffers
 */
#include "rpc/tls.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/env_link.h"
#include "core/fiber.h"
#include "core/log.h"

enum {
    IN_BYTES = 64 * 1024,
    RECORD_BYTES = SSL3_RT_MAX_PLAIN_LENGTH,
    /* So much is encrypted before it is sent. With their headers, four records would just exceed
     * one of TCP's 64 KiB packets, and the rest would be a second. */
    OUT_BYTES = 3 * RECORD_BYTES,
    CACHE_LINE_BYTES = 64,
    OUT_BYTES_MAX = 1 << 20,
    TURN_BYTES = 1 << 20,          /* then other fibers run */
    HANDSHAKE_THREADS = 2,         /* of the process: strangers get no more of its time */
    HANDSHAKE_S = 10,
    HANDSHAKE_STEPS_MAX = 64,      /* who sends his part byte by byte is no friend */
    LINGER_MS = 500,
    LINGER_READS_MAX = 16,
    HELLO = 0x16,                  /* the first byte of who speaks TLS */
    DEPTH_DEFAULT = 1,
    DEPTH_MAX = 100,
    CERTIFICATE_BYTES_MAX = 64 * 1024,
    PATH_BYTES = TLS_PATH_SIZE,
    SUBJECT_BYTES = 200,
    SUITES_BYTES = 512,
    KEY_RECORDS = 1 << 16,         /* 1 GiB at most; RFC 8446, 5.5, allows 2^24.5 */
};
#define FASTEST_SUITE "TLS_AES_128_GCM_SHA256"
#define DIRECTORY "/etc/ssl"
#define OTHER_DIRECTORY "/usr/lib/ssl" /* where Debian's packages look */
#define ACCESS_FILE "/var/lib/glusterd/secure-access"

struct tls_config {
    _Atomic unsigned refs;
    char *own_cert, *private_key, *ca_list; /* NULL: where hosts keep them */
    char *crl_path, *ciphers, *dh_param, *curves;
    int depth;
    bool is_pinned, is_pool;
};

struct flow {
    uint8_t *data;
    uint32_t start, end, room;
};

struct tls {
    pthread_mutex_t mutex;
    SSL *ssl;
    struct tls_config *config;
    char own_cert[PATH_BYTES], private_key[PATH_BYTES], ca_list[PATH_BYTES];
    int fd;
    enum tls_role role;
    struct flow in, out, sending;
    uint8_t *plain;              /* small pieces, until they fill a record */
    uint32_t plain_bytes, turn_bytes;
    uint64_t key_records;        /* sent with the present key */
    bool has_pending;            /* OpenSSL may have more for the receiver */
    int result;                  /* of a step of the handshake: 1, 0: not yet, -errno */
    char peer_name[TLS_NAME_SIZE], why[TLS_WHY_SIZE];
};

/* --- configuration ---------------------------------------------------------------------------- */

static const char *setting(const struct option_set *options, const char *name)
{
    char key[64];
    snprintf(key, sizeof(key), "transport.socket.ssl-%s", name);
    const char *value = option_set_get(options, key);
    if (!value)
        value = option_set_get(options, key + strlen("transport.socket."));
    return value && *value && strcmp(value, "NULL") != 0 ? value : NULL;
}

static int text_copy(const char *text, char **ret_text)
{
    *ret_text = text ? strdup(text) : NULL;
    return text && !*ret_text ? -ENOMEM : 0;
}

static int depth_parse(const char *text, int *ret_depth)
{
    int64_t depth = DEPTH_DEFAULT;
    if (text && (option_parse_int(text, &depth) < 0 || depth < 0 || depth > DEPTH_MAX)) {
        log_error("tls", 0, "ssl-cert-depth %s is not a number from 0 to %d", text, DEPTH_MAX);
        return -EINVAL;
    }
    *ret_depth = (int)depth;
    return 0;
}

int tls_config_new(const struct option_set *options, struct tls_config **ret_config)
{
    AUTO(tls_config) config = calloc(1, sizeof(*config));
    if (!config)
        return -ENOMEM;
    config->refs = 1;
    const struct {
        const char *name;
        char **text;
    } rows[] = {
        { "own-cert", &config->own_cert },   { "private-key", &config->private_key },
        { "ca-list", &config->ca_list },     { "crl-path", &config->crl_path },
        { "cipher-list", &config->ciphers }, { "dh-param", &config->dh_param },
        { "ec-curve", &config->curves },
    };
    int ret = 0;
    for (unsigned i = 0; i < ARRAY_SIZE(rows) && ret == 0; i++)
        ret = text_copy(setting(options, rows[i].name), rows[i].text);
    if (ret == 0)
        ret = depth_parse(setting(options, "cert-depth"), &config->depth);
    if (ret == 0)
        *ret_config = TAKE(config);
    return ret;
}

int tls_config_new_pinned(const char *path, struct tls_config **ret_config)
{
    AUTO(tls_config) config = NULL;

    if (tls_config_new(&(struct option_set){ 0 }, &config) < 0 ||
        text_copy(path, &config->own_cert) < 0 || text_copy(path, &config->private_key) < 0)
        return -ENOMEM;
    config->is_pinned = true;
    *ret_config = TAKE(config);
    return 0;
}

struct tls_config *tls_config_new_pool(const char *certificate, const char *key,
                                       const char *authority)
{
    AUTO(tls_config) config = NULL;

    if (tls_config_new(&(struct option_set){ 0 }, &config) < 0 ||
        text_copy(certificate, &config->own_cert) < 0 || text_copy(key, &config->private_key) < 0 ||
        text_copy(authority, &config->ca_list) < 0)
        return NULL;
    config->is_pool = true;
    config->is_pinned = !authority;
    return TAKE(config);
}

bool tls_config_is_pool(const struct tls_config *config)
{
    return config && config->is_pool;
}

static bool accepts_any_key(const struct tls *tls)
{
    return tls->config->is_pinned || (tls->config->is_pool && tls->role == TLS_SERVER);
}

bool tls_fingerprint(const X509 *certificate, char text[TLS_FINGERPRINT_SIZE])
{
    unsigned char digest[TLS_FINGERPRINT_SIZE / 2], *key = NULL;
    /* With algorithm and parameters: the same point on another curve is another key. */
    int bytes = certificate ? i2d_X509_PUBKEY(X509_get_X509_PUBKEY(certificate), &key) : 0;
    bool is_made = bytes > 0 && EVP_Digest(key, (size_t)bytes, digest, NULL, EVP_sha256(), NULL);

    OPENSSL_free(key);
    for (size_t i = 0; is_made && i < sizeof(digest); i++)
        snprintf(text + 2 * i, 3, "%02x", digest[i]);
    return is_made;
}

struct tls_config *tls_config_ref(struct tls_config *config)
{
    if (config)
        config->refs++;
    return config;
}

void tls_config_unref(struct tls_config *config)
{
    if (!config || --config->refs > 0)
        return;
    char *const texts[] = { config->own_cert, config->private_key, config->ca_list,
                            config->crl_path, config->ciphers, config->dh_param, config->curves };
    for (unsigned i = 0; i < ARRAY_SIZE(texts); i++)
        free(texts[i]);
    free(config);
}

/* --- the management connection ---------------------------------------------------------------- */

static _Atomic enum tls_management management;

void tls_management_set(enum tls_management wanted)
{
    management = wanted;
}

/* Lines "option KEY VALUE"; most such files are empty. */
static int access_file_read(struct option_set *options)
{
    char text[4096], key[128], value[256];
    struct iovec iov = { text, sizeof(text) - 1 };
    AUTO_FD fd = env_openat(AT_FDCWD, ACCESS_FILE, O_RDONLY | O_CLOEXEC, 0);
    ssize_t bytes = fd < 0 ? fd : env_preadv(fd, &iov, 1, 0);
    if (bytes < 0)
        return (int)bytes;
    text[bytes] = '\0';
    char *rest = text, *line;
    int ret = 0;
    while (ret == 0 && (line = strsep(&rest, "\n")) != NULL)
        if (sscanf(line, " option %127s %255s", key, value) == 2)
            ret = option_set_put(options, key, value);
    return ret;
}

int tls_management_config(struct tls_config **ret_config)
{
    struct option_set options = { 0 };
    *ret_config = NULL;
    if (management == TLS_NEVER)
        return 0;
    int ret = access_file_read(&options);
    bool is_on = ret == 0 || management == TLS_ALWAYS;
    if (ret == -ENOENT || ret == -ENOTDIR || ret == -EACCES) /* not ours to read: a user's mount */
        ret = 0;
    if (ret == 0 && is_on)
        ret = tls_config_new(&options, ret_config);
    option_set_fini(&options);
    return ret;
}

/* --- memory that OpenSSL takes for a socket --------------------------------------------------- */

static int flow_add(struct flow *flow, const void *data, uint32_t bytes)
{
    if (bytes > OUT_BYTES_MAX - flow->end)
        return -ENOBUFS;
    if (flow->end + bytes > flow->room) {
        uint32_t room = MAX(flow->end + bytes, MIN(2 * flow->room, (uint32_t)OUT_BYTES_MAX));
        uint8_t *larger = realloc(flow->data, room);
        if (!larger)
            return -ENOMEM;
        flow->data = larger;
        flow->room = room;
    }
    memcpy(flow->data + flow->end, data, bytes);
    flow->end += bytes;
    return 0;
}

static int memory_read(BIO *bio, char *to, int bytes)
{
    struct flow *in = &((struct tls *)BIO_get_data(bio))->in;
    uint32_t taken = MIN((uint32_t)MAX(bytes, 0), in->end - in->start);
    BIO_clear_retry_flags(bio);
    if (taken == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    memcpy(to, in->data + in->start, taken);
    in->start += taken;
    return (int)taken;
}

static int memory_write(BIO *bio, const char *from, int bytes)
{
    struct tls *tls = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    return bytes > 0 && flow_add(&tls->out, from, (uint32_t)bytes) == 0 ? bytes : -1;
}

static long memory_control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

static BIO_METHOD *memory_method;
static struct pool *workers;
static pthread_once_t once = PTHREAD_ONCE_INIT;

static void prepare(void)
{
    /* Threads may be in it when the process exits: what it would tidy then goes anyway. */
    OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, NULL);
    if (pool_new("tls", HANDSHAKE_THREADS, &workers) < 0)
        workers = pool_default();
    memory_method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "connection");
    if (!memory_method)
        return; /* tls_begin says that there is no memory */
    BIO_meth_set_read(memory_method, memory_read);
    BIO_meth_set_write(memory_method, memory_write);
    BIO_meth_set_ctrl(memory_method, memory_control);
}

/* --- what was wrong, in words ----------------------------------------------------------------- */

static int explain(struct tls *tls, int ret, const char *format, ...) printf_like(3, 4);

/* The first reason counts. */
static int explain(struct tls *tls, int ret, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    if (!tls->why[0])
        vsnprintf(tls->why, sizeof(tls->why), format, args);
    va_end(args);
    return ret;
}

/* For people to read: "CN=brick1,O=Lab", whatever bytes were in it. */
static void subject_format(const X509 *certificate, char text[SUBJECT_BYTES])
{
    AUTO_FREE char *line = calloc(1, SUBJECT_BYTES);
    BIO *bio = BIO_new(BIO_s_mem());
    text[0] = '\0';
    if (bio && line && certificate &&
        X509_NAME_print_ex(bio, X509_get_subject_name(certificate), 0, XN_FLAG_RFC2253) >= 0 &&
        BIO_read(bio, line, SUBJECT_BYTES - 1) > 0)
        snprintf(text, SUBJECT_BYTES, "%s", line);
    BIO_free(bio);
}

/* OpenSSL asks about each certificate of the peer's chain that it does not like. */
static int certificate_refused(int is_good, X509_STORE_CTX *store)
{
    SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct tls *tls = SSL_get_app_data(ssl);
    char subject[SUBJECT_BYTES];
    if (is_good || accepts_any_key(tls))
        return 1;
    int error = X509_STORE_CTX_get_error(store);
    subject_format(X509_STORE_CTX_get_current_cert(store), subject);
    return explain(tls, 0, "its certificate %s is not accepted: %s (checked against %s%s%s)",
                   subject, X509_verify_cert_error_string(error), tls->ca_list,
                   tls->config->crl_path ? " and " : "",
                   tls->config->crl_path ? tls->config->crl_path : "");
}

static bool is_about_certificates(int alert)
{
    return (alert >= SSL3_AD_NO_CERTIFICATE && alert <= SSL3_AD_CERTIFICATE_UNKNOWN) ||
           alert == TLS1_AD_UNKNOWN_CA || alert == TLS1_AD_ACCESS_DENIED ||
           alert == TLS13_AD_CERTIFICATE_REQUIRED;
}

/* The peer's last words are in OpenSSL's error, as its number and a thousand. */
static int explain_ssl(struct tls *tls)
{
    unsigned long error = ERR_peek_last_error();
    int reason = ERR_GET_REASON(error), alert = reason - SSL_AD_REASON_OFFSET;
    const char *text = ERR_reason_error_string(error);
    char subject[SUBJECT_BYTES];
    if (tls->why[0])
        return -EKEYREJECTED; /* certificate_refused */
    if (ERR_GET_LIB(error) != ERR_LIB_SSL || alert < 0 || alert > UINT8_MAX)
        return explain(tls, reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE ? -EKEYREJECTED
                                                                              : -EPROTO,
                       "%s", text ? text : "the peer sent invalid TLS data");
    if (alert == TLS1_AD_INTERNAL_ERROR)
        return explain(tls, -EPROTO,
                       "the peer cannot use TLS at the moment; see its log. Is its certificate "
                       "missing?");
    if (!is_about_certificates(alert))
        return explain(tls, -EPROTO, "the peer reports: %s", SSL_alert_desc_string_long(alert));
    subject_format(SSL_get_certificate(tls->ssl), subject);
    return explain(tls, -EKEYREJECTED, "it does not accept our certificate %s (%s): %s",
                   tls->own_cert, subject, SSL_alert_desc_string_long(alert));
}

/* --- the handshake's preparations, on a worker ------------------------------------------------ */

static int no_password(char *buffer, int size, int is_writing, void *arg)
{
    (void)buffer;
    (void)size;
    (void)is_writing;
    (void)arg;
    return -1; /* there is nobody to ask */
}

static int file_unusable(struct tls *tls, const char *what, const char *path)
{
    unsigned long error = ERR_peek_error();
    const char *reason = ERR_SYSTEM_ERROR(error) ? strerror(ERR_GET_REASON(error))
                                                 : ERR_reason_error_string(error);
    return explain(tls, -EKEYREJECTED, "%s %s cannot be used: %s", what, path,
                   reason ? reason : "no reason given");
}

/* One that is not named is where hosts keep such files. */
void tls_file_find(const char *path, const char *extension, char ret_path[PATH_BYTES])
{
    char other[PATH_BYTES];
    snprintf(ret_path, PATH_BYTES, "%s", path ? path : "");
    if (path)
        return;
    snprintf(ret_path, PATH_BYTES, DIRECTORY "/glusterfs.%s", extension);
    snprintf(other, sizeof(other), OTHER_DIRECTORY "/glusterfs.%s", extension);
    if (access(ret_path, F_OK) < 0 && access(other, F_OK) == 0)
        memcpy(ret_path, other, PATH_BYTES);
}

static void files_find(struct tls *tls)
{
    const struct tls_config *config = tls->config;
    tls_file_find(config->own_cert, "pem", tls->own_cert);
    tls_file_find(config->private_key, "key", tls->private_key);
    tls_file_find(config->ca_list, "ca", tls->ca_list);
}

static int keys_load(struct tls *tls, SSL_CTX *context)
{
    const struct tls_config *config = tls->config;
    files_find(tls);
    if (SSL_CTX_use_certificate_chain_file(context, tls->own_cert) != 1)
        return file_unusable(tls, "our certificate", tls->own_cert);
    if (SSL_CTX_use_PrivateKey_file(context, tls->private_key, SSL_FILETYPE_PEM) != 1)
        return file_unusable(tls, "our private key", tls->private_key);
    if (config->is_pinned)
        return SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) == 1 ? 0 : -EINVAL;
    if (accepts_any_key(tls))
        return 0;
    if (SSL_CTX_load_verify_file(context, tls->ca_list) != 1)
        return file_unusable(tls, "the CA list", tls->ca_list);
    if (!config->crl_path)
        return 0;
    if (SSL_CTX_load_verify_dir(context, config->crl_path) != 1)
        return file_unusable(tls, "the directory of revocation lists", config->crl_path);
    X509_STORE_set_flags(SSL_CTX_get_cert_store(context),
                         X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
    return 0;
}

static int dh_load(struct tls *tls, SSL_CTX *context)
{
    const char *path = tls->config->dh_param;
    if (!path)
        return SSL_CTX_set_dh_auto(context, 1) == 1 ? 0 : -ENOMEM;
    BIO *bio = BIO_new_file(path, "r");
    EVP_PKEY *parameters = bio ? PEM_read_bio_Parameters(bio, NULL) : NULL;
    BIO_free(bio);
    if (parameters && SSL_CTX_set0_tmp_dh_pkey(context, parameters) == 1)
        return 0;
    EVP_PKEY_free(parameters);
    return file_unusable(tls, "ssl.dh-param", path);
}

/* Puts the fastest suite of TLS 1.3 first, if the host's policy allows it. */
static void suites_reorder(SSL_CTX *context)
{
    const STACK_OF(SSL_CIPHER) *allowed = SSL_CTX_get_ciphers(context);
    char suites[SUITES_BYTES] = FASTEST_SUITE;
    bool is_allowed = false;

    for (int i = 0; i < sk_SSL_CIPHER_num(allowed); i++) {
        const SSL_CIPHER *suite = sk_SSL_CIPHER_value(allowed, i);
        const size_t used = strlen(suites);
        if (strcmp(SSL_CIPHER_get_name(suite), FASTEST_SUITE) == 0)
            is_allowed = true;
        else if (SSL_CIPHER_get_kx_nid(suite) == NID_kx_any)
            snprintf(suites + used, sizeof(suites) - used, ":%s", SSL_CIPHER_get_name(suite));
    }
    if (is_allowed)
        SSL_CTX_set_ciphersuites(context, suites);
}

static int rules_set(struct tls *tls, SSL_CTX *context)
{
    const struct tls_config *config = tls->config;
    if (SSL_CTX_get_min_proto_version(context) < TLS1_2_VERSION) /* the host may demand more */
        SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                     SSL_OP_NO_TICKET);
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_max_cert_list(context, CERTIFICATE_BYTES_MAX);
    SSL_CTX_set_default_passwd_cb(context, no_password);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
                       certificate_refused);
    SSL_CTX_set_verify_depth(context, config->depth);
    if (config->is_pool) {
        X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_NO_CHECK_TIME);
        suites_reorder(context);
    }
    if (config->ciphers && SSL_CTX_set_cipher_list(context, config->ciphers) != 1)
        return explain(tls, -EINVAL, "ssl.cipher-list %s names no known cipher", config->ciphers);
    if (config->curves && SSL_CTX_set1_groups_list(context, config->curves) != 1)
        return explain(tls, -EINVAL, "ssl.ec-curve %s is not known", config->curves);
    return dh_load(tls, context);
}

/* The files are read each time: new ones count from the next connection on. */
static int context_make(struct tls *tls, SSL_CTX **ret_context)
{
    SSL_CTX *context = SSL_CTX_new(tls->role == TLS_SERVER ? TLS_server_method()
                                                           : TLS_client_method());
    int ret = context ? rules_set(tls, context) : -ENOMEM;
    if (ret == 0)
        ret = keys_load(tls, context);
    *ret_context = context;
    return ret;
}

/* Making a context costs more than a handshake, and in a secured pool every connection has one. So
 * the latest of each role is kept while its files stay the same. */
static int pool_context_get(struct tls *tls, SSL_CTX **ret_context)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    static struct kept {
        SSL_CTX *context;
        uint64_t stamps[3][3];
    } all[TLS_SERVER + 1];
    const char *const paths[] = { tls->own_cert, tls->private_key, tls->ca_list };
    struct kept *kept = &all[tls->role], now = { 0 };
    struct stat st;

    files_find(tls);
    for (size_t i = 0; i < ARRAY_SIZE(paths); i++) {
        if (env_fstatat(AT_FDCWD, paths[i], &st, 0) < 0)
            return context_make(tls, ret_context);
        now.stamps[i][0] = st.st_dev;
        now.stamps[i][1] = st.st_ino;
        now.stamps[i][2] = (uint64_t)st.st_ctim.tv_sec * NS_PER_S + (uint64_t)st.st_ctim.tv_nsec;
    }
    HOLD(&mutex);
    if (!kept->context || memcmp(kept->stamps, now.stamps, sizeof(now.stamps)) != 0) {
        const int ret = context_make(tls, ret_context);
        if (ret < 0)
            return ret;
        SSL_CTX_free(kept->context);
        now.context = *ret_context;
        *kept = now;
    }
    *ret_context = SSL_CTX_up_ref(kept->context) ? kept->context : NULL;
    return *ret_context ? 0 : -ENOMEM;
}

static int ssl_make(struct tls *tls)
{
    SSL_CTX *context;
    BIO *bio = memory_method ? BIO_new(memory_method) : NULL;
    int ret = tls->config->is_pool && !tls->config->is_pinned ? pool_context_get(tls, &context)
                                                              : context_make(tls, &context);
    if (ret == 0 && (!bio || !(tls->ssl = SSL_new(context))))
        ret = -ENOMEM;
    SSL_CTX_free(context);
    if (ret < 0) {
        BIO_free(bio);
        return ret;
    }
    BIO_set_data(bio, tls);
    BIO_set_init(bio, 1);
    SSL_set_bio(tls->ssl, bio, bio);
    SSL_set_app_data(tls->ssl, tls);
    if (tls->role == TLS_SERVER)
        SSL_set_accept_state(tls->ssl);
    else
        SSL_set_connect_state(tls->ssl);
    return 0;
}

static void check_job(void *arg)
{
    struct tls *tls = arg;
    SSL_CTX *context;
    ERR_clear_error();
    tls->result = context_make(tls, &context);
    SSL_CTX_free(context);
    if (tls->result != -EKEYREJECTED)
        return;
    size_t bytes = strlen(tls->why);
    if (access(tls->own_cert, F_OK) < 0 || access(tls->private_key, F_OK) < 0)
        snprintf(tls->why + bytes, sizeof(tls->why) - bytes,
                 ". To create one, with its key: openssl req -x509 -newkey rsa:3072 -nodes -days "
                 "3650 -extensions usr_cert -subj /CN=$(hostname) -keyout %s -out %s",
                 tls->private_key, tls->own_cert);
    else if (access(tls->ca_list, F_OK) < 0)
        snprintf(tls->why + bytes, sizeof(tls->why) - bytes,
                 ". It must hold the certificates of all servers and clients, or of the authority "
                 "that signed them");
}

int tls_server_check(struct tls_config *config, char why[TLS_WHY_SIZE])
{
    pthread_once(&once, prepare);
    struct tls *tls = calloc(1, sizeof(*tls));
    if (!tls)
        return -ENOMEM;
    tls->config = tls_config_ref(config);
    tls->role = TLS_SERVER;
    hop(workers, check_job, tls);
    int ret = tls->result;
    snprintf(why, TLS_WHY_SIZE, "%s", tls->why[0] ? tls->why : strerror(-ret));
    tls_free(tls);
    return ret;
}

/* --- the handshake ---------------------------------------------------------------------------- */

static void note_peer(struct tls *tls)
{
    X509 *certificate = SSL_get1_peer_certificate(tls->ssl);
    int bytes = certificate ? X509_NAME_get_text_by_NID(X509_get_subject_name(certificate),
                                                        NID_commonName, tls->peer_name,
                                                        sizeof(tls->peer_name))
                            : -1;
    if (bytes < 0 || bytes >= TLS_NAME_SIZE - 1 || strlen(tls->peer_name) != (size_t)bytes)
        tls->peer_name[0] = '\0'; /* a name that was cut, by us or by a 0 in it, is another's */
    X509_free(certificate);
}

/* In the clear, where there is no session to say it. */
static void alert_add(struct tls *tls, uint8_t description)
{
    const uint8_t alert[] = { SSL3_RT_ALERT, 3, 1, 0, 2, SSL3_AL_FATAL, description };
    (void)flow_add(&tls->out, alert, sizeof(alert)); /* a courtesy */
}

static void step_job(void *arg)
{
    struct tls *tls = arg;
    ERR_clear_error();
    tls->result = tls->ssl ? 0 : ssl_make(tls);
    if (tls->result < 0 && tls->role == TLS_SERVER)
        alert_add(tls, TLS1_AD_INTERNAL_ERROR);
    if (tls->result < 0)
        return;
    int ret = SSL_do_handshake(tls->ssl);
    if (ret == 1) {
        if (accepts_any_key(tls))
            tls_fingerprint(SSL_get0_peer_certificate(tls->ssl), tls->peer_name);
        else
            note_peer(tls);
        tls->result = 1;
    } else if (SSL_get_error(tls->ssl, ret) != SSL_ERROR_WANT_READ) {
        tls->result = explain_ssl(tls);
    }
}

static int flow_receive(struct tls *tls)
{
    struct flow *in = &tls->in;
    assert(in->start == in->end); /* OpenSSL took all before it asked for more */
    in->start = in->end = 0;
    ssize_t ret = env_recv(tls->fd, in->data, IN_BYTES);
    if (ret > 0)
        in->end = (uint32_t)ret;
    return (int)ret;
}

static bool flow_swap(struct tls *tls)
{
    HOLD(&tls->mutex);
    const struct flow full = tls->out;
    if (full.end == 0)
        return false;
    tls->out = tls->sending;
    tls->sending = full;
    return true;
}

/* What OpenSSL wrote. The reader may write more meanwhile, into the other buffer. */
static int flow_send(struct tls *tls)
{
    if (!flow_swap(tls))
        return 0;
    struct iovec iov = { tls->sending.data, tls->sending.end };
    ssize_t ret = env_send(tls->fd, &iov, 1);
    tls->sending.end = 0;
    return ret < 0 ? (int)ret : 0;
}

static int wait_ready(struct tls *tls, short events, uint64_t until_ns)
{
    int ret = env_poll(tls->fd, events, until_ns);
    if (ret == -ETIMEDOUT)
        return explain(tls, ret,
                       "no reply to the TLS handshake within %d s: does the peer use TLS?",
                       HANDSHAKE_S);
    return MIN(ret, 0);
}

static int peer_hear(struct tls *tls, uint64_t until_ns)
{
    int ret = wait_ready(tls, POLLIN, until_ns);
    if (ret == 0)
        ret = flow_receive(tls);
    if (ret == 0 || ret == -ECONNRESET)
        return explain(tls, -EPROTO,
                       "the peer closed the connection during the handshake: does it use TLS?");
    return MIN(ret, 0);
}

static int peer_tell(struct tls *tls, uint64_t until_ns)
{
    int ret = tls->out.end ? wait_ready(tls, POLLOUT, until_ns) : 0;
    return ret < 0 ? ret : flow_send(tls);
}

/* Strangers cost nothing before they have said that they speak TLS. Who does not hears, in its
 * words, that we do. Who only looks whether the port answers (-ENOTCONN) is not worth a line. */
static int greeting_check(struct tls *tls, uint64_t until_ns)
{
    int ret = wait_ready(tls, POLLIN, until_ns);
    if (ret == 0)
        ret = flow_receive(tls);
    if (ret <= 0)
        return ret < 0 ? ret : -ENOTCONN;
    if (tls->in.data[0] == HELLO)
        return 0;
    alert_add(tls, TLS1_AD_PROTOCOL_VERSION);
    (void)peer_tell(tls, until_ns); /* a courtesy */
    return explain(tls, -EPROTO, "the peer does not use TLS, which is required here");
}

static int shake_hands(struct tls *tls)
{
    uint64_t until_ns = env_now_ns() + HANDSHAKE_S * NS_PER_S;
    int ret = tls->role == TLS_SERVER ? greeting_check(tls, until_ns) : 0;
    for (unsigned i = 0; ret == 0 && i < HANDSHAKE_STEPS_MAX; i++) {
        hop(workers, step_job, tls);
        ret = peer_tell(tls, until_ns); /* also why we refuse */
        if (tls->result != 0)
            return tls->result < 0 ? tls->result : ret;
        if (ret == 0)
            ret = peer_hear(tls, until_ns);
    }
    return ret < 0 ? ret : explain(tls, -EPROTO, "the handshake takes too many steps");
}

/* It may have sent more before it hears that we refuse. If that were unread when we close, the
 * kernel would take back our last words. */
static void peer_listens(struct tls *tls)
{
    uint64_t until_ns = env_now_ns() + LINGER_MS * NS_PER_MS;
    for (unsigned i = 0; i < LINGER_READS_MAX; i++) {
        tls->in.start = tls->in.end = 0;
        if (env_poll(tls->fd, POLLIN, until_ns) < 0 || flow_receive(tls) <= 0)
            return;
    }
}

/* Leaves the peer's first byte in the socket. */
static bool is_plain_peer(int fd)
{
    int first = -EAGAIN;

    while (first == -EAGAIN && env_poll(fd, POLLIN, 0) >= 0) /* the reaper ends a silent one */
        first = env_link_peek(fd);
    return first != HELLO;
}

int tls_open(struct tls_config *config, int fd, enum tls_role role, char why[TLS_WHY_SIZE],
             struct tls **ret_tls)
{
    why[0] = '\0';
    if (config->is_pool && role == TLS_SERVER && is_plain_peer(fd))
        return 0;
    pthread_once(&once, prepare);
    struct tls *tls = calloc(1, sizeof(*tls));
    if (!tls)
        return -ENOMEM;
    tls->config = tls_config_ref(config);
    pthread_mutex_init(&tls->mutex, NULL);
    tls->has_pending = true;
    tls->fd = fd;
    tls->role = role;
    tls->in.data = malloc(IN_BYTES);
    tls->plain = malloc(RECORD_BYTES);
    int ret = tls->in.data && tls->plain ? shake_hands(tls) : -ENOMEM;
    if (ret == 0) {
        *ret_tls = tls;
        return 0;
    }
    if (tls->in.data && (ret == -EKEYREJECTED || ret == -EPROTO))
        peer_listens(tls);
    snprintf(why, TLS_WHY_SIZE, "%s", tls->why[0] ? tls->why : strerror(-ret));
    tls_free(tls);
    return ret;
}

void tls_free(struct tls *tls)
{
    if (!tls)
        return;
    SSL_free(tls->ssl);
    tls_config_unref(tls->config);
    free(tls->in.data);
    free(tls->out.data);
    free(tls->sending.data);
    free(tls->plain);
    free(tls);
}

const char *tls_peer_name(const struct tls *tls)
{
    return tls->peer_name;
}

const char *tls_why(const struct tls *tls)
{
    return tls->why[0] ? tls->why : NULL;
}

/* --- sending ---------------------------------------------------------------------------------- */

/* Clearing visits every slot of the queue, even if it is empty. */
static void errors_clear(void)
{
    if (ERR_peek_error())
        ERR_clear_error();
}

/* A peer that keeps up would otherwise keep the lane. */
static void lane_share(void)
{
    if (fiber_self())
        fiber_yield();
}

/* OpenSSL leaves this to the program. An update that it refuses is tried with the next record. */
static void key_use_locked(struct tls *tls)
{
    if (++tls->key_records > KEY_RECORDS && SSL_version(tls->ssl) >= TLS1_3_VERSION &&
        SSL_key_update(tls->ssl, SSL_KEY_UPDATE_NOT_REQUESTED) == 1)
        tls->key_records = 1;
}

/* Returns how many bytes wait to be sent. */
static int record_write(struct tls *tls, const void *data, size_t bytes)
{
    size_t written;
    errors_clear();
    HOLD(&tls->mutex);
    key_use_locked(tls);
    if (SSL_write_ex(tls->ssl, data, bytes, &written) != 1)
        return -EPROTO; /* the reader has ended the session, or there is no memory */
    assert(written == bytes);
    return (int)tls->out.end;
}

static int encrypt(struct tls *tls, const void *data, size_t bytes)
{
    int ret = record_write(tls, data, bytes);
    if (ret < OUT_BYTES)
        return MIN(ret, 0);
    ret = flow_send(tls);
    lane_share();
    return ret;
}

static int plain_flush(struct tls *tls)
{
    uint32_t bytes = tls->plain_bytes;
    tls->plain_bytes = 0;
    return bytes ? encrypt(tls, tls->plain, bytes) : 0;
}

/* A payload is usually in another processor's cache, and OpenSSL begins by copying it. */
static void record_prefetch(const uint8_t *data, size_t bytes)
{
    for (size_t at = 0; at < MIN(bytes, (size_t)RECORD_BYTES); at += CACHE_LINE_BYTES)
        __builtin_prefetch(data + at, 0, 2);
}

/* Small pieces share a record, because each has its cost. A large one begins a new record, or its
 * first and last bytes would be copied to fill those of its neighbours. */
static int send_piece(struct tls *tls, const uint8_t *data, size_t bytes)
{
    int ret = bytes >= RECORD_BYTES ? plain_flush(tls) : 0;
    while (bytes && ret == 0) {
        size_t part = MIN(bytes, (size_t)(RECORD_BYTES - tls->plain_bytes));
        if (part == RECORD_BYTES) {
            record_prefetch(data + part, bytes - part);
            ret = encrypt(tls, data, part);
        } else {
            memcpy(tls->plain + tls->plain_bytes, data, part); /* copy: to fill a record */
            tls->plain_bytes += (uint32_t)part;
            if (tls->plain_bytes == RECORD_BYTES)
                ret = plain_flush(tls);
        }
        data += part;
        bytes -= part;
    }
    return ret;
}

/* No record has parts of two messages: GlusterFS 10 reads one message when the socket has something
 * for it, and would find the other one, which OpenSSL has by then, only when more comes. */
int tls_write(struct tls *tls, const struct iovec *iov, int count)
{
    int ret = 0;
    for (int i = 0; i < count && ret == 0; i++)
        ret = send_piece(tls, iov[i].iov_base, iov[i].iov_len);
    return ret < 0 ? ret : plain_flush(tls);
}

int tls_flush(struct tls *tls)
{
    return flow_send(tls);
}

/* --- receiving -------------------------------------------------------------------------------- */

bool tls_has_input(const struct tls *tls)
{
    return tls->in.start < tls->in.end || tls->has_pending;
}

/* -EAGAIN: OpenSSL needs more from the socket. */
static ssize_t record_read(struct tls *tls, void *buffer, size_t bytes)
{
    size_t got;
    errors_clear();
    HOLD(&tls->mutex);
    if (SSL_read_ex(tls->ssl, buffer, bytes, &got) == 1) {
        tls->has_pending = SSL_has_pending(tls->ssl) || SSL_get_shutdown(tls->ssl);
        return (ssize_t)got;
    }
    const int error = SSL_get_error(tls->ssl, 0);
    tls->has_pending = error != SSL_ERROR_WANT_READ;
    if (error == SSL_ERROR_WANT_READ)
        return -EAGAIN;
    return error == SSL_ERROR_ZERO_RETURN ? 0 : explain_ssl(tls);
}

ssize_t tls_recv(struct tls *tls, void *buffer, size_t bytes)
{
    for (;;) {
        const ssize_t got = tls_has_input(tls) ? record_read(tls, buffer, bytes) : -EAGAIN;
        if (got != -EAGAIN)
            return got;
        int ret = flow_receive(tls);
        if (ret <= 0)
            return ret;
        tls->turn_bytes += (uint32_t)ret;
        if (tls->turn_bytes >= TURN_BYTES) {
            tls->turn_bytes = 0;
            lane_share();
        }
    }
}

ssize_t tls_recv_all(struct tls *tls, const struct iovec *iov, int count)
{
    ssize_t bytes = 0;
    for (int i = 0; i < count; i++) {
        for (size_t at = 0; at < iov[i].iov_len;) {
            ssize_t ret = tls_recv(tls, (uint8_t *)iov[i].iov_base + at, iov[i].iov_len - at);
            if (ret <= 0)
                return ret < 0 ? ret : bytes;
            at += (size_t)ret;
            bytes += ret;
        }
    }
    return bytes;
}
