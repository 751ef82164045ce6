/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The NFS server as glusterd sees it: when it runs, on which port, and its volfile. */
#pragma once

#include "mgmt/config/config.h"

#define NFS_VOLFILE_ID "gluster/nfs"

bool nfs_service_is_enabled(const struct volume *volume) nowait; /* also if it is not started */
bool nfs_service_is_wanted(const struct config *config, const struct volume *volume) nowait;
uint16_t nfs_service_port(const struct config *config, const struct volume *volume) nowait;
/* One graph for each volume with nfs.disable off, below nfs/server. The caller frees the text. */
must_check int nfs_service_volfile(const struct config *config, char **ret_text);
