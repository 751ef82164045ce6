/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The files in peers/ of the working directory: one for each other server of the pool, as GlusterFS
 * keeps them. They hold no keys and no epoch. All but the parser blocks: use it inside hop. */
#pragma once

#include "mgmt/store/store.h"

must_check int store_peers_write(int root, const struct config *config);
/* Adds this server and its peers to members, or nothing if there are no peers. */
must_check int store_peers_read(int root, const gfid_t *self, struct members *members,
                                char error[STORE_ERROR_SIZE]);
/* -EBADMSG: the files list other servers than config does. */
must_check int store_peers_compare(int root, const struct config *config);
/* Modifies text. The UUID is null for a probe that never got a reply. -EBADMSG. */
must_check int store_peer_parse(char *text, struct member *ret_member) nowait;
