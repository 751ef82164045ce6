/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The memory behind a buffer of core/buf.h. */
#pragma once

#include "core/buf.h"

/* Makes all pages of a buffer of BUF_BYTES_MAX present, so that the kernel can fill it without a
 * page fault. Its contents are undefined afterwards. A second call costs nothing. */
void buf_populate(struct buf *buf) nowait;
