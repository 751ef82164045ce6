/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Cuts the NFS server's volfile into the server's own part and one part for each volume. */
#pragma once

#include "graph/volfile.h"

/* A new volfile with the volume at index `top` and everything below it. */
must_check int nfs_subgraph(const struct volfile *volfile, unsigned top,
                            struct volfile **ret_volfile) nowait;
