/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The holder: a child of the mount's process, shown as fuse-sync, that makes the system calls which
 * sync/bell.h needs. A process that waited for its own mount could not be killed.
 *
 * It gets commands on a socket, and replies with an int32_t: 0 or -errno. It asks the mount by
 * looking up the names below in its hidden directory, which reaches a successor too. */
#pragma once

#include <limits.h>
#include <stdatomic.h>
#include <stdint.h>

#include "core/auto.h"

#define HOLDER_VERB "--hold-sync"

/* These pass between releases after a hand-over. */
#define ASK_SYNC "sync"   /* makes all changes durable */
#define ASK_LEAVE "leave" /* waits until the asker's bells are not needed */
/* These do not. */
#define ASK_WRITE_HELD "held" /* waits until the mount holds the arming's WRITE */
#define ASK_ADVANCE "advance" /* ends its READ of page 1 */
#define ASK_RELEASE "release" /* ends all of its requests */
#define ASK_TESTED "tested-"  /* and the errno of the test's syncfs */

enum {
    HOLDER_NAME_SIZE = 32,
    BELL_PAGES = 2,
};

struct holder_start { /* the first message */
    char mountpoint[PATH_MAX];
    char directory[HOLDER_NAME_SIZE]; /* below .meta */
    uint64_t dev;
    bool has_write_back_cache;
    bool keeps_writer; /* closing it would ring the bell */
};

enum holder_verb {
    HOLDER_BLOCK, /* before each arming: starts the file system of holder_block.c, if necessary */
    HOLDER_ARM,
    HOLDER_ALARM,
    HOLDER_TEST, /* calls syncfs after its reply */
    HOLDER_DROP, /* has no reply */
    HOLDER_WRITE_BACK,
};

struct holder_command {
    uint32_t verb;
    uint32_t number; /* the file's name; or for a write-back, the generation of the next */
    uint64_t nodeid;
};

/* Returns its process ID. It blocks. */
must_check int holder_spawn(int channel);
int holder_main(void);

/* --- among the holder's files ----------------------------------------------------------------- */

struct holder {
    struct holder_start start;
    int directory, mount_process;
    uint64_t mount_id; /* the unique one of the mount at start.mountpoint; 0: unknown */
    _Atomic unsigned bell_count;
    bool has_block;
    _Atomic bool is_syncing; /* for a sync(2) */
};

/* The answer is the lookup's -errno. */
int holder_ask(const struct holder *holder, const char *name);
must_check int holder_thread_start(void *(*fn)(void *), void *arg);
must_check int holder_block_start(struct holder *holder);
void holder_block_stop(struct holder *holder);
must_check int holder_watch_start(struct holder *holder, int channel);
