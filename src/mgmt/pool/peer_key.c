/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/pool/peer_key.h"

#include <errno.h>
#include <openssl/pem.h>
#include <stdlib.h>

#include "core/env.h"
#include "mgmt/base/store_dir.h"
#include "rpc/tls.h"

static_assert((int)MEMBER_KEY_SIZE == (int)TLS_FINGERPRINT_SIZE, "a member's key is a fingerprint");

struct loading {
    int work_dir;
    bool must_renew;
    char *key;
    int ret;
};

/* Peers compare the key alone, so the certificate never expires and clocks do not matter. */
static bool certificate_fill(X509 *certificate, EVP_PKEY *key)
{
    X509_NAME *name = X509_get_subject_name(certificate);

    return X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC,
                                      (const unsigned char *)"Mortar pool member", -1, -1, 0) &&
           X509_set_issuer_name(certificate, name) &&
           ASN1_INTEGER_set(X509_get_serialNumber(certificate), 1) &&
           ASN1_TIME_set_string_X509(X509_getm_notBefore(certificate), "19700101000000Z") &&
           ASN1_TIME_set_string_X509(X509_getm_notAfter(certificate), "99991231235959Z") &&
           X509_set_pubkey(certificate, key) && X509_sign(certificate, key, EVP_sha256());
}

/* The fingerprint on a line of its own, then certificate and key. Owned; NULL: failure. */
static char *file_text_make(void)
{
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    X509 *certificate = X509_new();
    BIO *out = BIO_new(BIO_s_mem());
    char fingerprint[TLS_FINGERPRINT_SIZE], *bytes, *text = NULL;

    if (key && certificate && out && certificate_fill(certificate, key) &&
        tls_fingerprint(certificate, fingerprint) && BIO_printf(out, "%s\n", fingerprint) > 0 &&
        PEM_write_bio_X509(out, certificate) &&
        PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL)) {
        long count = BIO_get_mem_data(out, &bytes);
        text = strndup(bytes, (size_t)count);
    }
    BIO_free(out);
    X509_free(certificate);
    EVP_PKEY_free(key);
    return text;
}

static int file_create(int work_dir, char **ret_text)
{
    AUTO_FD own = dir_open(work_dir, "mortar", 0);

    OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL); /* workers outlive main */
    *ret_text = file_text_make();
    if (!*ret_text)
        return -ENOMEM;
    int ret = own < 0 ? own : dir_replace(work_dir, PEER_KEY_FILE, *ret_text);
    return ret < 0 ? ret : dir_sync(own);
}

static void load_job(void *arg)
{
    struct loading *job = arg;
    AUTO_FREE char *text = NULL;

    job->ret = job->must_renew ? -ENOENT : dir_read(job->work_dir, PEER_KEY_FILE, &text);
    if (job->ret == 0 && strspn(text, "0123456789abcdef") != MEMBER_KEY_SIZE - 1) {
        free(TAKE(text));
        job->ret = -EBADMSG;
    }
    if (job->ret == -ENOENT || job->ret == -EBADMSG)
        job->ret = file_create(job->work_dir, &text);
    if (job->ret == 0)
        snprintf(job->key, MEMBER_KEY_SIZE, "%.*s", MEMBER_KEY_SIZE - 1, text);
}

int peer_key_load(int work_dir, bool must_renew, char ret_key[MEMBER_KEY_SIZE])
{
    char key[MEMBER_KEY_SIZE];
    struct loading job = { work_dir, must_renew, key, 0 };

    hop(pool_default(), load_job, &job);
    if (job.ret == 0)
        memcpy(ret_key, key, sizeof(key));
    return job.ret;
}
