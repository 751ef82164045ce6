/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What LK has no field for goes among its extra data. A genuine brick passes over "mortar.". */
#pragma once

/* The lock is flock(2)'s, not fcntl(2)'s. */
#define FLOCK_KEY "mortar.flock"
/* Its client had it before the brick was started, and wants it only if nobody had it meanwhile. */
#define RECLAIM_KEY "mortar.reclaim"
/* To protocol/client, in FGETXATTR: forget the descriptor's lost locks and open it again. */
#define RENEW_KEY "mortar.renew"
/* To protocol/client, in FGETXATTR with PID_REBALANCE: the locks that were granted through the
 * descriptor, in the form of OWN_LOCKS_XATTR. With a range (first and last byte, in host order):
 * those in it, and also the fcntl locks of the file's other descriptors. No request is sent. If one
 * is lost, it fails with -EBADFD and lists only that one. */
#define KNOWN_LOCKS_XATTR "mortar.locks.known"
#define KNOWN_LOCKS_RANGE_KEY "range"
/* In FSTAT: fail with -EBADFD unless the descriptor's locks still hold. No cache answers it. */
#define CHECK_LOCKS_KEY "mortar.locks.check"
/* To protocol/client, in a change that depends on a lock of another file: fail with -ETIME instead
 * of sending it, or sending it again, after this time of env_now_ns. */
#define SEND_BEFORE_KEY "mortar.send-before"
/* To protocol/client, in a request that depends on an internal lock: fail with -ETIME if a
 * connection to the brick, and so perhaps the lock, has ended since this time of env_now_ns. */
#define LOCKED_SINCE_KEY "mortar.locked-since"
/* Beside a request for the count of inode or entry locks: only those whose domain begins so. */
#define COUNTED_DOMAINS_KEY "mortar.counted-domains"
/* 1: mandatory, on a brick with `mandatory-locking optimal` (seen on the wire). */
#define MANDATORY_KEY "glusterfs.lk.lkmode"

/* A GlusterFS client reads this from a descriptor and sets it on another, to move its locks. */
#define HANDOVER_XATTR "trusted.glusterfs.lockinfo"
