/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* File handles. A handle names a file by volume ID and gfid, so it survives renames and restarts
 * and is valid on every server of the pool. It is signed, so a client cannot make one for a file
 * outside its export. See docs/spec/mortar-nfs.md. */
#pragma once

#include <openssl/types.h>

#include "core/uuid.h"

struct nfs_handle { /* as on the wire */
    uint8_t magic[4];
    gfid_t volume_id;
    gfid_t gfid;
    gfid_t root;    /* of the export: ".." stops here */
    uint32_t scope; /* the nfs.export-dir entry that grants access; 0: the whole volume */
    uint8_t signature[8];
};

/* Free it with EVP_MAC_CTX_free. NULL: no memory. */
EVP_MAC_CTX *nfs_handle_key(const char *secret) nowait;
must_check int nfs_handle_sign(struct nfs_handle *handle, const EVP_MAC_CTX *key) nowait;
/* Both fail with -EBADMSG for a handle that no server of ours issued. */
must_check int nfs_handle_parse(const void *data, size_t bytes, struct nfs_handle *ret_handle)
    nowait;
must_check int nfs_handle_verify(const struct nfs_handle *handle, const EVP_MAC_CTX *key) nowait;
