/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A model of GlusterFS's client on one replica set (docs/spec/disk.md, 3.2). It has no session,
 * records no ranges, and does not ask for durable marks. It uses the second client's links. */
#pragma once

#include "sectors.h"

/* One transaction: lock, pre-op, write, sync, post-op and unlock. */
sectors_writer_fn glusterfs_client_write;
/* Tries the data bricks in turn, from a random one on. It cannot settle anything. */
sectors_reader_fn glusterfs_client_read;
