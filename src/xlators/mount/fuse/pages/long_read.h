/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* With FOPEN_DIRECT_IO, Linux sends the requests of a long read(2) one after another. The first
 * of them therefore reads the following ones too, in parallel. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* In place of fop_readv, for a READ. */
must_check int long_read_run(struct request *req, const struct readv_args *args,
                             struct readv_reply *out);
/* When the handle is freed. */
void long_reads_drop(struct handle *handle) nowait;
