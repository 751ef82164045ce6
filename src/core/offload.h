/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Work on the bytes of large payloads, done by other threads while the lane goes on.
 *
 *     offload(OFFLOAD_HASH, payload->bytes, hash_job, &job);      // on a worker, or in place
 *
 * The fiber parks meanwhile, so a job may use its stack and its buffers. A job touches no state
 * that belongs to a lane. Threads start on demand and end when they are idle. */
#pragma once

#include <stdatomic.h>

#include "core/fiber.h"

enum {
    OFFLOAD_BYTES_MIN = 64 << 10 /* `offload` runs a smaller job in place */
};

enum offload_kind {
    OFFLOAD_SEND,
    OFFLOAD_RECEIVE,
    OFFLOAD_FUSE_REQUEST,
    OFFLOAD_FUSE_REPLY,
    OFFLOAD_FILE_READ,
    OFFLOAD_COPY,
    OFFLOAD_HASH,
    OFFLOAD_CODE,
    OFFLOAD_KINDS,
};

/* A hand-off pays only if the lane has other work. So each layer that carries payloads counts its
 * transfers, and nothing is offloaded unless large ones have recently overlapped. */
struct offload_transfers {
    _Atomic unsigned count;
    unsigned deep_count; /* so many make a deep queue: more than a plain copy of a file has */
    bool is_server;
};
void offload_transfer_begin(struct offload_transfers *transfers, uint64_t bytes) nowait;
void offload_transfer_end(struct offload_transfers *transfers, uint64_t bytes) nowait;

/* Whether work that costs as much as copying so many bytes should leave the calling lane. */
bool offload_is_due(uint64_t bytes) nowait;
/* Runs a job that never waits: on a worker if that is due, else in place. */
void offload(enum offload_kind kind, uint64_t bytes, hop_fn *fn, void *arg);

/* Runs the next job of a sequence, such as one direction of a connection, on the thread that ran
 * the previous one. The job may wait for a descriptor through env.h. It runs in place if all
 * threads are taken, so a stalled peer holds up nobody else. stream: any address that names it. */
void offload_stream(enum offload_kind kind, const void *stream, hop_fn *fn, void *arg);
/* Whether this thread runs such a job. */
bool offload_is_stream_thread(void) nowait;

/* Whether the process has processors for more than a lane and its workers. */
bool offload_has_spare_processors(void) nowait;
/* Whether the calling lane is busy, and processors are spare for its small work too. */
bool offload_lane_is_busy(void) nowait;
/* Where a frontend starts a read or write while it has so many requests in flight: lane 0, or
 * another one while that is busy. From any thread. */
struct lane *offload_choose_lane(unsigned in_flight) nowait;

/* For dumps: the jobs that other threads have run, and the requests that other lanes have. */
const char *offload_kind_name(enum offload_kind kind) nowait;
uint64_t offload_job_count(enum offload_kind kind) nowait;
uint64_t offload_request_count(void) nowait;
