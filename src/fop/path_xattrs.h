/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The virtual xattrs with which a brick finds the path of an inode. */
#pragma once

#define GFID_PATH_XATTR "glusterfs.gfid2path"
#define ANCESTRY_PATH_XATTR "glusterfs.ancestry.path"
