/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/handle.h"

#include <errno.h>
#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/sha.h>

static_assert(sizeof(struct nfs_handle) == 64, "the largest handle of NFS 3, without padding");

enum {
    KEY_BYTES = 16,
    SIGNATURE_BYTES = 8
};

static const uint8_t magic[4] = { 'M', 'N', 'F', 1 };

EVP_MAC_CTX *nfs_handle_key(const char *secret)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    size_t size = SIGNATURE_BYTES;
    const OSSL_PARAM params[] = { OSSL_PARAM_size_t(OSSL_MAC_PARAM_SIZE, &size), OSSL_PARAM_END };
    EVP_MAC *siphash = EVP_MAC_fetch(NULL, OSSL_MAC_NAME_SIPHASH, NULL);
    EVP_MAC_CTX *key = siphash ? EVP_MAC_CTX_new(siphash) : NULL;

    EVP_MAC_free(siphash);
    if (key && SHA256((const uint8_t *)secret, strlen(secret), digest) &&
        EVP_MAC_init(key, digest, KEY_BYTES, params))
        return key;
    EVP_MAC_CTX_free(key);
    return NULL;
}

int nfs_handle_sign(struct nfs_handle *handle, const EVP_MAC_CTX *key)
{
    EVP_MAC_CTX *mac = EVP_MAC_CTX_dup(key);
    size_t bytes;

    memcpy(handle->magic, magic, sizeof(magic));
    bool is_signed = mac &&
                     EVP_MAC_update(mac, (const void *)handle,
                                    offsetof(struct nfs_handle, signature)) &&
                     EVP_MAC_final(mac, handle->signature, &bytes, SIGNATURE_BYTES);
    EVP_MAC_CTX_free(mac);
    return is_signed ? 0 : -ENOMEM;
}

int nfs_handle_parse(const void *data, size_t bytes, struct nfs_handle *ret_handle)
{
    if (bytes != sizeof(*ret_handle) || memcmp(data, magic, sizeof(magic)) != 0)
        return -EBADMSG;
    memcpy(ret_handle, data, bytes);
    return 0;
}

int nfs_handle_verify(const struct nfs_handle *handle, const EVP_MAC_CTX *key)
{
    struct nfs_handle expected = *handle;
    int ret = nfs_handle_sign(&expected, key);
    if (ret < 0)
        return ret;
    return CRYPTO_memcmp(expected.signature, handle->signature, SIGNATURE_BYTES) ? -EBADMSG : 0;
}
