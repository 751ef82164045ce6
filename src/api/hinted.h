/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* For programs that contain this library. GlusterFS's interface has no such call. */
#pragma once

#include "api/glfs.h"
#include "fop/same_as.h"

struct json_t;

/* As glfs_pwrite, of at most BUF_BYTES_MAX. It is not delayed. */
ssize_t file_write_hinted(glfs_fd_t *fd, const void *data, uint32_t bytes, uint64_t offset,
                          const struct same_as *hint);
/* graph_ask for this client's graph. It takes the request. */
int volume_ask(glfs_t *fs, const char *what, struct json_t *request);
