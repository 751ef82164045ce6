/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Repairs the blocks of fragments that do not match their checksums. */
#include "xlators/cluster/disperse/heal_data.h"
#include "xlators/cluster/disperse/stripes.h"

static int span_repair(struct heal *heal, const struct disperse_burst *burst, uint64_t offset)
{
    const uint64_t length = fragment_length(burst->size, burst->disperse->data_count);
    struct cluster_view view = burst_view(burst, NULL);
    AUTO(dict) xdata = stripes_request(burst->disperse);
    SETTLEMENT span = { .read = { .fd = heal->fd, .offset = offset, .xdata = xdata } };

    if (!xdata || offset >= length)
        return xdata ? -EAGAIN : -ENOMEM;
    span.read.size = (uint32_t)MIN(length - offset, SPAN_BYTES);
    stripes_rank(burst, &view, &span);
    span.is_clean = span.current == heal->cluster->all && !burst->has_recovered;
    return heal_span(heal, &span);
}

/* A stale fragment is left to the heal that replaces all of it. It may be in no index. */
int heal_fragment_block(struct heal *heal, uint64_t offset, unsigned sink)
{
    struct claim claim = { .inode = heal->inode, .end = UINT64_MAX };

    int ret = claim_join(disperse_of(heal->cluster), &claim, ACCESS_READ);
    if (ret < 0)
        return ret;
    struct disperse_burst *burst = claim_burst(&claim);
    const bool is_current = burst->type == S_IFREG && (burst->current & BRICK_BIT(sink)) &&
                            burst->view.link[sink].connection == heal->connection[sink];
    ret = is_current ? span_repair(heal, burst, offset) : -EAGAIN;
    if (!is_current && heal_inspect(heal, NULL) == 0 && (heal->present & BRICK_BIT(sink)) &&
        !heal->healer->ops->is_dirty(heal, sink))
        (void)marks_request_heal(&burst->view, BRICK_BIT(sink), heal->inode, S_IFREG); /* later */
    claim_finish(&claim);
    return ret;
}
