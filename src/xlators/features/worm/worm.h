/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the parts of features/worm share. */
#pragma once

#include <stdlib.h>

#include "graph/fop_call.h"

#define WORM_STATE_XATTR "trusted.reten_state"
#define WORM_START_XATTR "trusted.start_time"
#define WORM_FILE_XATTR "trusted.worm_file"

enum {
    RETENTION_SKEW_S_MAX = 30, /* clocks that are this close count as equal */
};

struct worm {
    /* Live options. */
    _Atomic bool on, file_level, has_flags, is_deletable, is_enterprise;
    _Atomic int64_t retention_s, auto_commit_s;

    _Atomic uint64_t generation; /* grows when any inode may have got a flag */
};

struct worm_request {
    struct xlator *xl;
    struct worm *worm;
    struct call *call;
    enum fop op;
    const union fop_args *args;
    void *reply;
    int64_t now_s;
};

struct retention_terms { /* "FLAGS/PERIOD/AUTO-COMMIT" on disk */
    int64_t flags, period_s, auto_commit_s;
};

struct protection { /* of one inode; all zero: none */
    struct iatt stat;
    bool is_immutable, is_append_only;
    bool is_sharded, is_fragment, is_linkto;
    bool is_committed; /* it never changes again */
    int64_t until_s;   /* and cannot be removed before this date, */
    int64_t counted_s; /* nor before this one, when the brick has counted the whole period */
    bool was_carried;  /* it has WORM_CARRIED_XATTR */
    bool has_start;    /* it is committed when idle */
    struct retention_terms terms;
};

static inline int worm_forward(const struct worm_request *request, const void *args)
{
    return fop_call(first_child(request->xl), request->call, request->op, args, request->reply);
}

/* For the brick's own changes on behalf of the request. */
static inline struct call worm_own_call(const struct worm_request *request)
{
    return (struct call){ .is_admitted = request->call->is_admitted,
                          .ctime_sec = request->call->ctime_sec,
                          .ctime_nsec = request->call->ctime_nsec };
}

/* copies.c: RETENTION_LEFT_KEY */
/* Runs a LOOKUP that has it. */
must_check int copies_report(const struct worm_request *request);
/* Before a SETATTR of one of the pool's own clients. */
must_check int copies_receive(const struct worm_request *request);
/* When the brick will have counted the time that came with the file, or 0. */
int64_t copies_counted_until(struct xlator *xl, const struct dict *xattrs) nowait;
must_check int copies_forget(const struct worm_request *request, struct inode *inode);

/* protection.c. Of an entry of `inode`, or with a NULL name of the inode itself. What does not
 * exist has no protection. */
must_check int protection_read(const struct worm_request *request, struct inode *inode,
                               const char *name, struct protection *ret_protection);

/* rules.c: runs the request if the protection of the inodes that it changes allows it. */
must_check int rules_apply(const struct worm_request *request);
/* Whether it only makes or removes one of cluster/distribute's pointers. */
bool rules_is_linkto_work(enum fop op, const union fop_args *args) nowait;

/* flags.c */
must_check int flags_query(const struct worm_request *request);
/* Whether the inode can get this value of its flags. May wait. */
must_check int flags_check(struct inode *inode, const struct protection *protection,
                           const char *letters);

/* retention.c */
int64_t retention_time_add(int64_t time_s, int64_t span_s) nowait; /* it saturates */
must_check int worm_store_xattrs(const struct worm_request *request, struct inode *inode,
                                 struct dict *xattrs);
int64_t retention_now(const struct call *call) nowait;
bool retention_holds(const struct worm_request *request, const struct protection *protection)
    nowait;
bool retention_owns_xattr(const char *name) nowait;
/* Fills in the retention of a file whose `stat` is set. */
void retention_derive(const struct worm_request *request, const struct dict *xattrs,
                      struct protection *protection) nowait;
/* These run the request: the creation of a regular file, and SETATTR or FSETATTR. */
must_check int retention_create(const struct worm_request *request);
must_check int retention_setattr(const struct worm_request *request, struct inode *inode,
                                 const struct protection *protection);
