/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Operations on open files. Each records what it was told, and fails the seed if the history rules
 * that out. They return -errno on failure. */
#pragma once

#include "clients.h"
#include "objects.h"

struct file {
    struct app *app;
    unsigned object, mount;
    struct fd *fd;
    struct file *next;
    bool is_locked; /* from the grant until the unlock begins */
    bool is_fenced; /* another application got the lock meanwhile */
    bool has_fenced_write;
    bool outlasts_mount;   /* its application relies on the lock after a crash of its client */
    uint64_t granted;      /* tick */
    unsigned disturbances; /* when it asked for the lock */
};

/* The distance between cells; they lie in different shards if it is the shard size. */
extern uint64_t cell_distance;

/* While a disturbance lasts, bricks may take a client for dead and give its locks away. */
void disturbance_begin(void);
void disturbance_end(void *unused);

/* NULL: it failed. */
struct file *file_open(struct app *app, unsigned object);
struct file *file_create(struct app *app, unsigned dir, unsigned name);
/* Without an OPEN, as NFS uses a file. */
struct file *file_by_handle(struct app *app, unsigned object);
/* false after a crash of its client. */
bool file_is_open(const struct file *file);
/* Accepts NULL. */
int file_close(struct file *file);

/* Writes a new value to a cell, or to OWNER by chown. */
int file_write(struct file *file, unsigned cell);
/* Cuts the file off before the cell. */
int file_truncate(struct file *file, unsigned cell);
/* Punches a hole over the cell. */
int file_discard(struct file *file, unsigned cell);
/* Allocates the cell, which may extend the file. */
int file_reserve(struct file *file, unsigned cell);
int file_read(struct file *file, unsigned cell);
int file_sync(struct file *file);
/* An exclusive fcntl lock on the whole file; does not wait. */
int file_lock(struct file *file);
int file_unlock(struct file *file);
/* Requests the first `length` bytes, or with 0 all, of the lock that `former` had in a crash. */
int file_inherit(struct file *file, struct file *former, uint64_t length);
