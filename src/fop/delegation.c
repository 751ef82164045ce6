/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/delegation.h"

#include <stdio.h>
#include <stdlib.h>

#include "rpc/xdr.h"

int renewal_put(struct dict *xdata, const struct renewal *renewal)
{
    struct writer w = writer_into(NULL, 0);

    writer_u64(&w, renewal->lease);
    writer_u64(&w, renewal->serial);
    writer_u32(&w, renewal->flags);
    writer_u32(&w, renewal->queued_bytes);
    writer_u32(&w, renewal->failures);
    writer_str(&w, renewal->first_failure);
    writer_u32(&w, renewal->count);
    for (uint32_t i = 0; i < renewal->count; i++) {
        writer_gfid(&w, &renewal->dirs[i].gfid);
        writer_gfid(&w, &renewal->dirs[i].parent);
        writer_u32(&w, renewal->dirs[i].name_hash);
    }
    const int ret = writer_ok(&w)
                        ? dict_set_bytes(xdata, DELEGATION_RENEWAL_KEY, w.data, (uint32_t)w.used)
                        : -ENOMEM;
    writer_fini(&w);
    return ret;
}

int renewal_get(const struct dict *xdata, struct renewal *ret_renewal)
{
    const struct dict_value *value = dict_get(xdata, DELEGATION_RENEWAL_KEY);
    struct renewal *renewal = ret_renewal;
    char *text = NULL;

    if (!value || value->type != DICT_PTR || value->bytes == 0)
        return -EBADMSG;
    AUTO_FREE void *copy = malloc(value->bytes); /* the reader terminates strings in place */
    if (!copy)
        return -ENOMEM;
    struct reader r = reader_of(memcpy(copy, value->data, value->bytes), value->bytes);
    if (reader_u64(&r, &renewal->lease) < 0 || reader_u64(&r, &renewal->serial) < 0 ||
        reader_u32(&r, &renewal->flags) < 0 || reader_u32(&r, &renewal->queued_bytes) < 0 ||
        reader_u32(&r, &renewal->failures) < 0 ||
        reader_str(&r, DELEGATION_TEXT_SIZE - 1, &text) < 0 ||
        reader_u32(&r, &renewal->count) < 0 || renewal->count > DELEGATION_DIRS_MAX ||
        renewal->lease == 0)
        return -EBADMSG;
    snprintf(renewal->first_failure, sizeof(renewal->first_failure), "%s", text);
    for (struct delegated_dir *dir = renewal->dirs; dir < renewal->dirs + renewal->count; dir++)
        if (reader_gfid(&r, &dir->gfid) < 0 || reader_gfid(&r, &dir->parent) < 0 ||
            reader_u32(&r, &dir->name_hash) < 0)
            return -EBADMSG;
    return 0;
}
