/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps the copies (copies.h) equal to what the kernel puts into its pages by itself. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* The data of a WRITE. */
const uint8_t *filling_data(const struct request *req) nowait;
/* Before the reply to a READ. */
void filling_note_read(const struct request *req, const struct payload *data) nowait;
/* Before the reply to a WRITE that went through the pages. ret is its count or its error. */
void filling_note_write(const struct request *req, int ret) nowait;
/* After a truncation or a punch: the kernel drops whole pages, and clears parts of others. */
void filling_note_zeros(struct pages *pages, uint64_t start, uint64_t end) nowait;
