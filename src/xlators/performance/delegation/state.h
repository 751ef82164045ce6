/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the files of performance/delegation share. See delegation.c. */
#pragma once

#include "core/map.h"
#include "core/sync.h"
#include "fop/content.h"
#include "fop/delegation.h"
#include "graph/fop_call.h"

enum {
    NOT_ANSWERED = INT32_MIN, /* the operation has to go to the bricks */
    FILE_BYTES_MAX = 1 << 20, /* that are queued for one file */
    LOSSES_KEPT = 1024,
    NAME_BITS = 1 << 23,
};

/* A delegated directory, with all that this mount has deferred below it. */
struct grant {
    TAILQ_ENTRY(grant) link;
    struct delegated_dir id;
    struct inode *inode;
    bool is_pending; /* its MKDIR is running */
    bool is_recalled, was_used;
    unsigned jobs;
    uint64_t used_ns; /* of the latest answer */
};

/* An inode whose attributes are known here: a directory until its grant is returned, anything else
 * until it has been sent. */
struct known {
    struct inode *inode;
    struct grant *grant;
    struct iatt stat;
    gfid_t parent;
    char *path;
    const char *name;    /* the end of the path */
    unsigned jobs;       /* on it and on its entries */
    struct job *latest;  /* of those, if it is on the inode itself and has not started */
    uint64_t changed_by; /* the number of the latest job on the inode itself */
    bool is_closed;      /* nothing more is answered; it is dropped with its last job */
};

/* A deferred CREATE, MKDIR, SYMLINK or SETATTR, with the later changes that were merged into it. */
struct job {
    TAILQ_ENTRY(job) link;
    struct delegation *state;
    enum fop op;
    uint64_t number, queued_ns, due_ns;
    struct known *node, *dir; /* dir: of a new entry, else NULL */
    unsigned blockers;        /* earlier jobs that must end first */
    bool is_flushed, is_awaited, is_started;
    uint32_t bytes;            /* its share of the queue */
    struct iatt before, after; /* the merged changes */
    struct fd *fd, *reader;    /* of the CREATE, and of one later OPEN */
    char *data;                /* of a file, or the target of a link */
    struct call call;
    uint32_t groups[];
};

enum pause {
    PAUSE_NONE,
    PAUSE_JOBS,
    PAUSE_ALL, /* the graph may be changing, so nothing uses the child */
};

struct delegation {
    struct xlator *xl;
    struct fmutex renewing, tracing;
    pthread_mutex_t mutex; /* all that follows */
    struct fcond job_ended, has_room, has_work, must_renew;
    enum pause pause;
    bool is_stopping;
    _Atomic bool blocks_edit; /* the new graph lacks this translator, so no job can wait for it */

    /* lease.c */
    _Atomic uint64_t lease; /* 0: none, and then there is no grant, node or job */
    uint64_t serial, valid_until_ns, connections, used_ns, refused_until_ns;
    bool is_ending, is_renewal_due;
    _Atomic bool carries_content;
    TAILQ_HEAD(, grant) grants;
    unsigned grant_count;

    /* nodes.c */
    struct map nodes, names; /* struct known by gfid; a pointer to it by directory and name */
    uint8_t *other_names;    /* NAME_BITS: the hashes of names that may exist without a node */
    unsigned other_count;
    /* The latest directory that was removed. The kernel has kept its attributes only briefly, and
     * needs them if it is somebody's working directory. */
    struct iatt removed;

    /* queue.c */
    TAILQ_HEAD(, job) jobs;
    unsigned job_count, running, stalled, outdated;
    uint32_t bytes, peak_bytes;
    uint64_t jobs_queued, waits;
    _Atomic uint64_t passed; /* operations that were not answered during a lease */
    bool has_dispatcher;

    /* losses.c */
    struct map untraced; /* by gfid: directories with a loss whose ancestors are not marked yet */
    uint64_t failures;
    uint32_t lease_failures;
    char first_failure[DELEGATION_TEXT_SIZE];
    struct inode *lost[LOSSES_KEPT]; /* keeps their records */
    unsigned lost_next;
};

static inline struct iatt_time delegation_now(void)
{
    const struct timespec now = env_wallclock();

    return (struct iatt_time){ now.tv_sec, (uint32_t)now.tv_nsec };
}

/* answer.c: serves the operation from memory, or returns NOT_ANSWERED. */
must_check int delegation_answer(struct delegation *state, struct call *call, enum fop op,
                                 const void *args, void *reply);

/* pass.c: sends the operation after the jobs that it depends on. */
must_check int delegation_pass(struct delegation *state, struct call *call, enum fop op,
                               const void *args, void *reply);

/* lease.c */
/* A MKDIR that goes to the bricks, and asks them for the new directory. */
must_check int grant_mkdir(struct delegation *state, struct call *call, const struct mkdir_args *in,
                           struct mkdir_reply *out);
void grant_recall_locked(struct delegation *state, const gfid_t *dir) nowait;
bool grant_is_valid_locked(const struct delegation *state, const struct grant *grant) nowait;
/* An answer relies on the grant, and the kernel may keep it for a moment. */
void grant_use_locked(struct grant *grant, const struct call *call) nowait;
/* Stops answering. The lease ends when the queue is empty. */
void grants_recall_all_locked(struct delegation *state) nowait;

/* nodes.c */
/* Accepts NULL. */
struct known *known_find_locked(struct delegation *state, const struct inode *inode) nowait;
struct known *known_by_name_locked(struct delegation *state, const gfid_t *dir, const char *name)
    nowait;
/* NULL: no memory. */
struct known *known_add_locked(struct delegation *state, struct grant *grant, const gfid_t *dir,
                               const char *dir_path, const char *name, const struct iatt *stat)
    nowait;
must_check int known_rename_locked(struct delegation *state, struct known *node,
                                   const char *dir_path, const char *name) nowait;
/* May free the node. Accepts NULL. */
void known_close_locked(struct delegation *state, struct known *node) nowait;
void known_drop_grant_locked(struct delegation *state, const struct grant *grant) nowait;
/* The name may exist from now on. */
void known_note_name_locked(struct delegation *state, const gfid_t *dir, const char *name) nowait;
bool known_is_absent_locked(struct delegation *state, const gfid_t *dir, const char *name) nowait;

/* queue.c. The waits return -EINTR if the caller is killed, or -FOP_OUTDATED. */
must_check int jobs_await_room_locked(struct delegation *state, const struct call *call);
/* For the jobs that are queued now on the inode itself, or on any for NULL. */
must_check int jobs_await_locked(struct delegation *state, const struct call *call,
                                 const gfid_t *gfid);
/* NULL: no memory. */
struct job *job_add_locked(struct delegation *state, const struct call *call, enum fop op,
                           struct known *node, struct known *dir) nowait;
/* A change was merged into it, and more may follow. */
void job_touch_locked(struct job *job, uint32_t added_bytes) nowait;
/* Sends what can be sent, and returns when no job uses the child. */
void jobs_pause_locked(struct delegation *state);

/* losses.c */
void losses_note(const struct job *job, int error) nowait;
/* Before the fsync of a directory: asks the bricks which directories lie above the losses. */
must_check int losses_trace(struct delegation *state);

/* send.c: one attempt, which may be repeated. */
must_check int job_send(struct job *job);
