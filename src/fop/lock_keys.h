/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What LK has no field for goes among its extra data. A genuine brick passes over "mortar.". */
#pragma once

#include "fop/keys.h"

/* The lock is flock(2)'s, not fcntl(2)'s. */
#define FLOCK_KEY "mortar.flock"
/* Its client had it before the brick was started, and wants it only if nobody had it meanwhile. */
#define RECLAIM_KEY "mortar.reclaim"
/* 1: mandatory, on a brick with `mandatory-locking optimal` (seen on the wire). */
#define MANDATORY_KEY "glusterfs.lk.lkmode"

/* Reading the xattr "<key><whence>,<start>-<len>" ends the caller's wait for that range. */
#define INTERRUPT_KEY "glusterfs.intrlk.tposix.kblocked."
/* A GlusterFS client reads this from a descriptor and sets it on another, to move its locks. */
#define HANDOVER_XATTR "trusted.glusterfs.lockinfo"
