/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A script is both a program and the server of its mount. It writes down every request and every
 * result, and that record must be the same on the model and on the running kernel. */
#pragma once

#include <stdatomic.h>
#include <stdio.h>

#include "../linux.h"
#include "core/auto.h"

enum {
    SLOTS = 3,
    DATA_BYTES = 8 * LINUX_PAGE,
};

enum action {
    DO_OPEN,
    DO_CLOSE,
    DO_READ,
    DO_SPLICE,
    DO_WRITE,
    DO_PUNCH,
    DO_FSYNC,
    DO_TRUNCATE,
    DO_CHMOD,
    DO_FSTAT,
    DO_FLOCK,
    DO_LOCKF,
    DO_FCNTL, /* flags is the command */
    DO_STAT,
    DO_LINK,
    DO_UNLINK,
    DO_RENAME,
    DO_DROP, /* this and the rest are notifications */
    DO_RAISE,
    DO_FORGET_NAME,
};

struct step { /* it runs on a thread of its own */
    enum action action;
    unsigned slot; /* of the open file */
    int64_t offset;
    uint32_t count;
    int flags;
    const char *name, *other;
    uint8_t *data; /* of DATA_BYTES; a write's are all `flags` */
    struct fuse_attr attr;
    struct flock range;
    int ret;
    _Atomic bool is_done;
};

struct system {
    void (*mount)(void);
    void (*start)(struct step *step);
    /* Waits for a moment at most. 0: there is no request. */
    size_t (*receive)(void *buffer, size_t bytes);
    int (*send)(const struct iovec *iov, int count);
    int (*backing_open)(int fd);
    void (*end)(int status); /* of the process */
};
extern const struct system real_system, modelled_system;
extern struct linux_config model_config;

/* --- server.c --------------------------------------------------------------------------------- */

struct served { /* the one file; all names lead to it */
    uint8_t data[DATA_BYTES];
    uint64_t size, mtime;
    uint32_t mode;
    char names[2][8];
    uint64_t attr_timeout_s, name_timeout_s;
    uint32_t open_flags;
    int32_t backing_id;
    bool has_capability; /* which cannot be removed */
    int write_error, lock_error;
    struct fuse_file_lock conflict; /* the reply to GETLK */
};
extern struct served served;

void server_begin(const struct system *chosen, FILE *record);
/* Later opens get passthrough, to a copy of the data. */
void server_use_passthrough(void);
/* Starts the step and serves until it has ended. */
void run(struct step step);
/* The same until a request with this opcode has come, whose reply is prepared but not sent. */
void run_until(uint32_t opcode, struct step step);
/* Starts a step that has to wait for that reply, and records whether it does. */
void run_blocked(struct step step);
/* Sends the reply, and serves until both steps have ended. */
void resume(void);
/* As after a crash: has the held request sent again, and holds its new reply instead. */
void resend(void);
/* For the systems: sends a notification. */
int notification_send(const struct step *step, int (*send)(const struct iovec *iov, int count));

/* --- scripts.c -------------------------------------------------------------------------------- */

struct script {
    const char *name; /* NULL ends the table */
    void (*run)(void);
};
extern const struct script scripts[];
