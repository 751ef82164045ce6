/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/codec.h"

int nfs_decode(struct reader *r, xdrproc_t codec, void *value)
{
    XDR stream;

    xdrmem_create(&stream, (char *)r->pos, (u_int)reader_left(r), XDR_DECODE);
    if (!codec(&stream, value))
        return -EBADMSG;
    r->pos += xdr_getpos(&stream);
    return 0;
}

static bool_t put_word(XDR *stream, const long *word)
{
    writer_u32(stream->x_private, (uint32_t)*word);
    return TRUE;
}

static bool_t put_bytes(XDR *stream, const char *bytes, u_int count)
{
    writer_raw(stream->x_private, bytes, count);
    return TRUE;
}

void nfs_encode(struct writer *w, xdrproc_t codec, const void *value)
{
    static const struct xdr_ops ops = { .x_putlong = put_word, .x_putbytes = put_bytes };
    XDR stream = { .x_op = XDR_ENCODE, .x_ops = &ops, .x_private = w };

    if (!codec(&stream, (void *)value))
        w->failed = true;
}

int nfs_text_copy(const nfs_text *text, char *to, size_t size)
{
    size_t bytes = text->data.data_len;

    if (bytes >= size)
        return -ENAMETOOLONG;
    if (bytes > 0)
        memcpy(to, text->data.data_val, bytes);
    to[bytes] = '\0';
    return strlen(to) == bytes ? 0 : -EINVAL;
}
