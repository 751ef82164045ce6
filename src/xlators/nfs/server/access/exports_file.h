/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* nfs.exports-auth-enable: a client needs an entry in the exports file, besides what the volume's
 * options ask of it. */
#pragma once

#include "xlators/nfs/server/request.h"

/* Reads the files if they have changed. After a mistake in them the previous rules stay. */
void nfs_exports_file_refresh(struct nfs_server *server);
/* Answers "exports-file" with "error" if the files were rejected. */
int nfs_exports_file_ask(struct xlator *xl, const char *what, const struct json_t *request,
                         struct json_t *answer);
/* For a mount of that directory of req->export: the length of the part of it that is exported. */
size_t nfs_exports_file_root(const struct nfs_request *req, const char *directory);
/* Whether the file admits req->handle. Sets req->terms, and *ret_scope to the scope that the
 * volume's options must admit. */
bool nfs_exports_file_allows(struct nfs_request *req, uint32_t *ret_scope);
