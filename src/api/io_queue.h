/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Asynchronous calls for a program of ours that has an event loop. They take the same two paths as
 * glfs_preadv_async, but the program's thread submits leased I/O and collects all results itself.
 * Another process may change the memory of a write meanwhile: all bricks still get the same data.
 *
 *     io_queue_start(&queue, fd, &job);
 *     if (io_queue_run(&queue) == 0 && io_queue_prepare_wait(&queue))
 *         env_events_wait(events, 0); */
#pragma once

#include "api/leased.h"

struct io_job {
    struct deed deed;
    void (*done)(struct io_job *job); /* called by io_queue_run; may start jobs */
    long result;                      /* bytes, 0 or -errno */

    /* Private. */
    struct io_queue *queue;
    struct file *file;
    struct call call;
    struct held_lease *lease;
    struct lease_query query;
    struct env_ring_io io;
    struct io_job *next;
};

struct io_queue {
    unsigned in_flight, leased; /* all jobs, and those in the ring */

    /* Private. */
    struct env_ring *ring; /* NULL: there is no io_uring */
    int wake_fd;
    struct io_job *_Atomic finished;
    _Atomic bool is_waiting;
};

/* Completions end a wait on `events`. `kept_fd` stays open until all I/O has ended, even if the
 * process is killed. */
must_check int io_queue_init(struct io_queue *queue, int events, int kept_fd);
void io_queue_fini(struct io_queue *queue); /* after glfs_fini */
/* The file must stay open until the job is done. */
void io_queue_start(struct io_queue *queue, glfs_fd_t *fd, struct io_job *job);
/* Submits and collects without waiting. Returns 0 if no job has completed. */
unsigned io_queue_run(struct io_queue *queue);
/* false: do not wait, because a job has finished. */
must_check bool io_queue_prepare_wait(struct io_queue *queue);
/* Runs until no job is left. */
void io_queue_drain(struct io_queue *queue);
