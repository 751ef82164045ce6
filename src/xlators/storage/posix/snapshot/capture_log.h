/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The log from which the brick's next process resumes a copy. It is not synced, so it counts only
 * after a clean stop, or while the disk has stayed mounted. All but the codec runs inside hop. */
#pragma once

#include "fop/codec_parts.h"
#include "xlators/storage/posix/posix.h"

/* In unlink/, so that a release that would not extend it removes it. */
#define CAPTURE_LOG_FILE "mortar-served.snapshot"

enum copy_event_kind {
    COPY_PREPARED = 1, /* gfid: the snapshot; name: the target; flag: it is a full copy */
    COPY_INODE_SAVED,  /* gfid; flag: it is a directory */
    COPY_NAME_SAVED,   /* parent and name meant gfid; flag: that is a directory */
    COPY_DIR_QUEUED,   /* gfid, parent, name */
    COPY_DIR_BEGUN,    /* the next one of the queue: times, names_done */
    COPY_WALKED,
    COPY_FINISHED,
    COPY_FILE_BEGUN,   /* as COPY_INODE_SAVED, but only its first region: size, times */
    COPY_REGION_SAVED, /* gfid, region; flag: so are all before it */
};

struct copy_event {
    enum copy_event_kind kind;
    bool flag;
    gfid_t gfid, parent;
    const char *name;
    union {
        uint64_t names_done, size, region;
    };
    struct timespec times[2];
};

void copy_event_encode(const struct copy_event *event, struct writer *w) nowait;
/* The name points into the reader's bytes. -ENODATA: they end within the event. -EBADMSG. */
must_check int copy_event_decode(struct reader *r, struct copy_event *ret_event) nowait;

struct capture_log {
    struct posix *posix;
    pthread_mutex_t mutex;
    int fd, error; /* after an error nothing is appended */
    uint64_t bytes;
    _Atomic bool is_void;
};

void capture_log_init(struct capture_log *log, struct posix *posix) nowait;
void capture_log_fini(struct capture_log *log);
must_check int capture_log_create(struct capture_log *log);
must_check int capture_log_append(struct capture_log *log, const struct copy_event *event);
/* Must precede the first change to the brick whose old state is not saved. */
void capture_log_void(struct capture_log *log);
/* At a clean stop: makes the log and the copy outlast a reboot. Later appends fail. */
void capture_log_suspend(struct capture_log *log);

typedef int copy_event_fn(const struct copy_event *event, void *arg);
/* At the start. -ESTALE: it cannot be trusted. After any error the log must be removed. */
must_check int capture_log_replay(struct capture_log *log, copy_event_fn *fn, void *arg);
