/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Several small writes to one file in one WRITE (docs/spec/mortar-compounds.md). Its payload has
 * their data one after the other. */
#pragma once

#include "fop/call.h"
#include "fop/keys.h"

/* The offset of such a WRITE. A brick that does not know batches refuses it. */
#define BATCH_OFFSET UINT64_MAX

enum {
    BATCH_WRITES_MAX = 16,
    BATCH_WRITE_BYTES_MAX = 16 << 10,
    BATCH_BYTES_MAX = 64 << 10,
};

struct batch_write {
    uint64_t offset, bytes;
};

struct batch_result {
    int64_t ret;
    uint64_t size_before, blocks_before, size_after, blocks_after;
};

must_check int batch_writes_put(struct dict *xdata, const struct batch_write *writes,
                                unsigned count) nowait;
/* Returns their count, or -EINVAL. */
must_check int batch_writes_get(const struct dict *xdata,
                                struct batch_write ret_writes[BATCH_WRITES_MAX]) nowait;
must_check int batch_results_put(struct dict *xdata, const struct batch_result *results,
                                 unsigned count) nowait;
/* -EBADMSG unless there is a possible result for each of the writes. */
must_check int batch_results_get(const struct dict *xdata, const struct batch_write *writes,
                                 unsigned count, struct batch_result *ret_results) nowait;
