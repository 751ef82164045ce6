/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The key pair by which the other servers of the pool know this one. */
#pragma once

#include "mgmt/config/members.h"

#define PEER_KEY_FILE "mortar/peer.pem" /* in the working directory */

/* Returns the key's fingerprint. Creates a key if there is none, or if must_renew. */
must_check int peer_key_load(int work_dir, bool must_renew, char ret_key[MEMBER_KEY_SIZE]);
