/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Capabilities, user namespaces, id mappings and overlayfs's credentials do not reach a brick, so
 * it refuses some requests that the kernel has rightly permitted. A mount made by root then vouches
 * for the kernel's check (call->vouched) and repeats the request.
 *
 *     ret = run(req);
 *     if (ret == -EACCES && vouch_for(req) == 0)
 *         ret = run(req);
 *
 * The kernel checks cached attributes, which another client may have changed. So each inode records
 * what the kernel was given (inode->kernel_view), and the mount vouches only if that is still true.
 * Bricks that squash or look up groups ignore the flag. */
#pragma once

#include "xlators/mount/fuse/kernel/request.h"

/* The least that any brick has offered, ignoring those never reached. */
enum vouching vouching_of_bricks(const struct fuse *fuse) nowait;

/* Whether a first attempt as the caller would be pointless, or succeed with a wrong result. */
bool vouch_comes_first(const struct request *req) nowait;
/* Sets req->call.vouched. -ESTALE: the kernel has checked outdated attributes and must check again.
 * Any other error: the brick's decision stands. */
must_check int vouch_for(struct request *req);

/* Before a reply gives the kernel these attributes. */
void vouch_note_stat(const struct request *req, struct inode *inode, const struct iatt *stat)
    nowait;
/* For a recovery: the reverse of view_is_in_doubt. */
void vouch_restore(struct inode *inode, uint64_t owner, uint32_t mode, bool is_in_doubt) nowait;
/* Before a reply gives it the access ACL in xattrs, which may be NULL or have none. */
void vouch_note_acl(struct inode *inode, const struct dict *xattrs) nowait;
/* The kernel drops its copy of an ACL that it changes. */
void vouch_forget_acl(struct inode *inode) nowait;

void permissions_transfer(struct handover *state, struct inode *inode) nowait;
