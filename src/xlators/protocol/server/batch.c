/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Promises: the later stages and the translators see ordinary writes. The reply's attributes are
 *           those after all of them, because the client caches these. */
#include "xlators/protocol/server/batch.h"

#include <errno.h>
#include <stdlib.h>

#include "core/sync.h"
#include "fop/batch.h"
#include "xlators/protocol/server/session.h"

struct part {
    struct session *session;
    struct call call;
    struct writev_args in;
    struct writev_reply out;
    int ret;
};

static void part_run(void *arg)
{
    struct part *part = arg;

    part->ret = stage_next(STAGE_BATCH, part->session, &part->call, FOP_WRITEV, &part->in,
                           &part->out);
}

static void parts_run(struct part *parts, unsigned count)
{
    struct fgroup group;

    fgroup_init(&group, 0);
    for (unsigned i = 1; i < count; i++)
        if (fgroup_start(&group, "batched write", part_run, &parts[i]) < 0)
            part_run(&parts[i]);
    part_run(&parts[0]);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
}

static bool is_same_state(const struct iatt *a, const struct iatt *b)
{
    return a->size == b->size && a->blocks == b->blocks && a->mode == b->mode &&
           iatt_time_compare(a->mtime, b->mtime) == 0 && iatt_time_compare(a->ctime, b->ctime) == 0;
}

static int stat_fetch(const struct part *part, struct iatt *ret_stat)
{
    struct call call = part->call;
    struct fstat_reply out = { 0 };

    call.times = 0;
    const int ret = stage_next(STAGE_BATCH, part->session, &call, FOP_FSTAT,
                               &(struct fstat_args){ .fd = part->in.fd }, &out);
    *ret_stat = out.stat;
    fstat_reply_fini(&out);
    return ret;
}

/* After a write has run, no error of the whole request may pass for a refusal. */
static int reply_fill(struct part *parts, unsigned count, struct writev_reply *out)
{
    struct batch_result results[BATCH_WRITES_MAX];
    const struct part *first = NULL;
    bool is_settled = true, have_one_result = true;

    for (unsigned i = 0; i < count; i++) {
        const struct writev_reply *own = &parts[i].out;
        results[i] = (struct batch_result){ parts[i].ret, own->prestat.size, own->prestat.blocks,
                                            own->poststat.size, own->poststat.blocks };
        first = first ?: parts[i].ret >= 0 ? &parts[i] : NULL;
        is_settled &= parts[i].ret >= 0 && is_same_state(&own->poststat, &first->out.poststat);
        have_one_result &= parts[i].ret == parts[0].ret;
    }
    if (!first && have_one_result)
        return parts[0].ret;
    if (first) {
        out->prestat = first->out.prestat;
        out->poststat = first->out.poststat;
    }
    if (!is_settled && stat_fetch(&parts[0], &out->poststat) < 0)
        return -EIO;
    out->xdata = dict_copy(first ? first->out.xdata : NULL);
    return out->xdata && batch_results_put(out->xdata, results, count) == 0 ? 0 : -ENOMEM;
}

static int batch_run(struct session *session, struct call *call, const struct writev_args *in,
                     struct writev_reply *out)
{
    struct batch_write writes[BATCH_WRITES_MAX];
    const int count = batch_writes_get(in->xdata, writes);
    const bool has_no_data = in->payload.bytes == 1; /* an arbiter gets only the first byte */
    uint64_t bytes = 0;

    for (int i = 0; i < count; i++)
        bytes += writes[i].bytes;
    if (count < 2 || (bytes != in->payload.bytes && !has_no_data))
        return -EINVAL;
    AUTO_FREE struct part *parts = malloc(count * sizeof(*parts));
    if (!parts)
        return -ENOMEM;
    dict_remove(in->xdata, BATCH_KEY);
    bytes = 0;
    for (int i = 0; i < count; bytes += writes[i++].bytes) {
        parts[i] = (struct part){ .session = session, .call = *call };
        parts[i].in = (struct writev_args){
            .fd = in->fd, .offset = writes[i].offset, .flags = in->flags, .xdata = in->xdata
        };
        payload_slice(&parts[i].in.payload, &in->payload, has_no_data ? 0 : bytes,
                      has_no_data ? 1 : writes[i].bytes);
    }
    parts_run(parts, count);
    const int ret = reply_fill(parts, count, out);
    for (int i = 0; i < count; i++)
        writev_reply_fini(&parts[i].out);
    return ret;
}

int batch_stage(struct session *session, struct call *call, enum fop op, const void *args,
                void *reply)
{
    const struct writev_args *in = args;

    assert(op == FOP_WRITEV);
    return in->offset == BATCH_OFFSET ? batch_run(session, call, in, reply)
                                      : stage_next(STAGE_BATCH, session, call, op, args, reply);
}
