/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Runs the functions that rpcgen makes of protocol.x on our readers and writers.
 *
 *     ret = nfs_decode(&body, CODEC(nfs_name), &name);
 *     ENCODE(w, nfs_read_result, .count = bytes, .eof = true);
 */
#pragma once

#include "rpc/xdr.h"
#include "xlators/nfs/server/protocol.h"

#define CODEC(type) ((xdrproc_t)(void (*)(void))xdr_##type)
#define ENCODE(w, type, ...) nfs_encode(w, CODEC(type), &(type){ __VA_ARGS__ })
/* Initialises a structure that holds one opaque item, which it borrows. */
#define OPAQUE(pointer, bytes) .data = { (u_int)(bytes), (char *)(pointer) }

/* `value` starts zeroed and needs xdr_free, also after -EBADMSG. */
must_check int nfs_decode(struct reader *r, xdrproc_t codec, void *value) nowait;
/* A failure shows in writer_ok. */
void nfs_encode(struct writer *w, xdrproc_t codec, const void *value) nowait;
/* Copies it as a C string. -ENAMETOOLONG; -EINVAL: it contains a NUL. */
must_check int nfs_text_copy(const nfs_text *text, char *to, size_t size) nowait;
