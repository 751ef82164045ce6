/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/secure/certificate.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "core/env.h"

enum {
    YEAR_S = 365 * 86400,
    LIFE_S = 2 * YEAR_S,
    SERIAL_BITS = 127,
};

struct job {
    void (*work)(struct job *job);
    time_t now;
    const struct certificate_order *order;
    const char *in;
    char *out;
    struct certificate_facts facts;
};

static void job_hop(void *arg)
{
    struct job *job = arg;

    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL); /* workers outlive main */
    job->work(job);
    ERR_clear_error();
}

static struct job job_run(struct job job)
{
    job.now = env_wallclock().tv_sec;
    hop(pool_default(), job_hop, &job);
    return job;
}

/* Without it, OpenSSL would ask the terminal about an encrypted text. */
static char no_password[] = "";

static X509 *certificate_read(const char *text)
{
    BIO *bio = text ? BIO_new_mem_buf(text, -1) : NULL;
    X509 *certificate = bio ? PEM_read_bio_X509(bio, NULL, NULL, no_password) : NULL;

    BIO_free(bio);
    return certificate;
}

static EVP_PKEY *key_read(const char *text)
{
    BIO *bio = text ? BIO_new_mem_buf(text, -1) : NULL;
    EVP_PKEY *key = bio ? PEM_read_bio_PrivateKey(bio, NULL, NULL, no_password) : NULL;

    BIO_free(bio);
    return key;
}

static char *text_of(BIO *bio)
{
    char *bytes;
    const long count = BIO_get_mem_data(bio, &bytes);

    return strndup(bytes, (size_t)count);
}

static void generate(struct job *job)
{
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    BIO *bio = BIO_new(BIO_s_mem());

    if (key && bio && PEM_write_bio_PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL))
        job->out = text_of(bio);
    BIO_free(bio);
    EVP_PKEY_free(key);
}

char *private_key_generate(void)
{
    return job_run((struct job){ .work = generate }).out;
}

static bool extension_add(X509 *certificate, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX context = { 0 };

    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    const bool is_added = extension && X509_add_ext(certificate, extension, -1);
    X509_EXTENSION_free(extension);
    return is_added;
}

static bool purpose_set(X509 *certificate, X509 *issuer, const struct job *job)
{
    const enum certificate_kind kind = job->order->kind;

    if (kind == CERTIFICATE_AUTHORITY)
        return ASN1_TIME_set_string_X509(X509_getm_notAfter(certificate), "99991231235959Z") &&
               extension_add(certificate, issuer, NID_basic_constraints,
                             "critical,CA:TRUE,pathlen:0") &&
               extension_add(certificate, issuer, NID_key_usage, "critical,keyCertSign");
    return ASN1_TIME_set(X509_getm_notAfter(certificate), job->now + LIFE_S) &&
           extension_add(certificate, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
           extension_add(certificate, issuer, NID_authority_key_identifier, "keyid") &&
           extension_add(certificate, issuer, NID_ext_key_usage,
                         kind == CERTIFICATE_SERVER ? "serverAuth,clientAuth" : "clientAuth");
}

static bool serial_set(X509 *certificate)
{
    BIGNUM *number = BN_new();
    const bool is_set = number &&
                        BN_rand(number, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) &&
                        BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate));

    BN_free(number);
    return is_set;
}

static bool certificate_fill(X509 *certificate, X509 *issuer, EVP_PKEY *key, const struct job *job)
{
    return key && X509_set_version(certificate, X509_VERSION_3) && serial_set(certificate) &&
           X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "CN", MBSTRING_ASC,
                                      (const unsigned char *)job->order->name, -1, -1, 0) &&
           X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) &&
           ASN1_TIME_set(X509_getm_notBefore(certificate), 0) &&
           X509_set_pubkey(certificate, key) &&
           extension_add(certificate, issuer, NID_subject_key_identifier, "hash") &&
           purpose_set(certificate, issuer, job);
}

static void issue(struct job *job)
{
    const struct certificate_order *order = job->order;
    X509 *issuer = certificate_read(order->issuer), *subject = certificate_read(order->subject);
    X509 *made = X509_new();
    EVP_PKEY *key = key_read(order->signing_key);
    BIO *bio = BIO_new(BIO_s_mem());

    if (made && key && bio && ((issuer && subject) || (!order->issuer && !order->subject)) &&
        certificate_fill(made, issuer ?: made, subject ? X509_get0_pubkey(subject) : key, job) &&
        X509_sign(made, key, EVP_sha256()) && PEM_write_bio_X509(bio, made))
        job->out = text_of(bio);
    BIO_free(bio);
    EVP_PKEY_free(key);
    X509_free(made);
    X509_free(subject);
    X509_free(issuer);
}

char *certificate_issue(const struct certificate_order *order)
{
    return job_run((struct job){ .work = issue, .order = order }).out;
}

/* Writes it out again, so that the caller sees whether the text has anything else. */
static void inspect(struct job *job)
{
    X509 *certificate = certificate_read(job->in);
    BIO *bio = BIO_new(BIO_s_mem());

    if (bio && tls_fingerprint(certificate, job->facts.key) &&
        PEM_write_bio_X509(bio, certificate)) {
        job->facts.is_due = ASN1_TIME_cmp_time_t(X509_get0_notAfter(certificate),
                                                 job->now + YEAR_S) < 0;
        job->out = text_of(bio);
    }
    BIO_free(bio);
    X509_free(certificate);
}

int certificate_inspect(const char *text, struct certificate_facts *ret_facts)
{
    const struct job job = job_run((struct job){ .work = inspect, .in = text });
    AUTO_FREE char *canonical = job.out;

    if (!text || !canonical || strcmp(canonical, text) != 0)
        return -EBADMSG;
    *ret_facts = job.facts;
    return 0;
}
