/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* host/holder.c shows the steps of an arming. */
#include "xlators/mount/fuse/sync/bell_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "core/env.h"
#include "xlators/mount/fuse/pages/notify.h"
#include "xlators/mount/fuse/sync/bell.h"

enum {
    CACHED_S = 1 << 30, /* a GETATTR must not change the size during an arming */
    OPEN_NO_FLUSH = 1 << 5,
};

uint64_t bell_directory_new(void)
{
    uint32_t random;

    env_random(&random, sizeof(random));
    return BELL_NODE | (uint64_t)random << 32;
}

void bell_directory_name(uint64_t nodeid, char ret_name[HOLDER_NAME_SIZE])
{
    snprintf(ret_name, HOLDER_NAME_SIZE, ".sync-%x", (uint32_t)(nodeid >> 32));
}

static struct fuse_attr attr_of(uint64_t nodeid)
{
    return (struct fuse_attr){ .ino = nodeid,
                               .size = BELL_PAGES * (uint64_t)getpagesize(),
                               .nlink = 1,
                               .mode = (uint32_t)nodeid ? S_IFREG | 0600 : S_IFDIR | 0700 };
}

/* Returns at once if the file is not being armed. */
static void step_pass(struct fuse *fuse, uint64_t nodeid, enum arming_step reached,
                      enum arming_step awaited)
{
    struct bell *bell = &fuse->bell;

    HOLD(&fuse->mutex);
    if (!nodeid || nodeid != bell->subject)
        return;
    bell->step = MAX(bell->step, reached);
    fcond_wake_all(&fuse->changed);
    while (nodeid == bell->subject && bell->step < awaited)
        fcond_wait(&fuse->changed, &fuse->mutex, "fuse: arming");
}

static bool has_reached(struct fuse *fuse, enum arming_step step)
{
    HOLD(&fuse->mutex);
    return fuse->bell.step >= step;
}

/* --- names ------------------------------------------------------------------------------------ */

static int node_reply(struct request *req, uint64_t nodeid)
{
    const struct fuse_entry_out out = { .nodeid = nodeid,
                                        .attr_valid = CACHED_S,
                                        .attr = attr_of(nodeid) };

    return request_reply(req, &out, sizeof(out));
}

static int directory_lookup_run(struct request *req)
{
    return node_reply(req, req->fuse->bell.directory);
}

static int lookup_below_run(struct request *req)
{
    struct fuse *fuse = req->fuse;
    const uint64_t subject = fuse->bell.subject;
    const char *name = request_in(req);

    if (strcmp(name, ASK_SYNC) == 0)
        bell_sync(fuse); /* sync(2) cannot fail */
    else if (strcmp(name, ASK_LEAVE) == 0 && !bell_node_is_own(&fuse->bell, req->in.nodeid))
        bell_await_start(fuse);
    else if (!bell_node_is_own(&fuse->bell, req->in.nodeid))
        return -ESTALE;
    else if (strcmp(name, ASK_WRITE_HELD) == 0)
        step_pass(fuse, subject, ARMING_BEGUN, ARMING_HOLDS_WRITE);
    else if (strcmp(name, ASK_ADVANCE) == 0)
        step_pass(fuse, subject, ARMING_ADVANCED, ARMING_ADVANCED);
    else if (strcmp(name, ASK_RELEASE) == 0)
        step_pass(fuse, subject, ARMING_OVER, ARMING_OVER);
    else if (strncmp(name, ASK_TESTED, strlen(ASK_TESTED)) == 0)
        bell_test_end(fuse, -(int)strtol(name + strlen(ASK_TESTED), NULL, 10));
    else if (subject && strtoul(name, NULL, 10) == (uint32_t)subject)
        return node_reply(req, subject);
    return -ENOENT;
}

/* --- files ------------------------------------------------------------------------------------ */

static int getattr_below_run(struct request *req)
{
    const struct fuse_attr_out out = { .attr_valid = CACHED_S, .attr = attr_of(req->in.nodeid) };

    return request_reply(req, &out, sizeof(out));
}

static int setattr_below_run(struct request *req)
{
    if (!(uint32_t)req->in.nodeid || (req->in.nodeid & NODE_ALARM))
        return getattr_below_run(req);
    bell_ring(req);
    const int ret = getattr_below_run(req);
    bell_drop(req->fuse, req->in.nodeid);
    return ret;
}

static int open_below_run(struct request *req)
{
    const struct fuse_open_in *in = request_in(req);
    const struct fuse_open_out out = {
        .open_flags = (in->flags & O_ACCMODE) == O_WRONLY ? OPEN_NO_FLUSH : 0,
    };

    return request_reply(req, &out, sizeof(out));
}

static int read_below_run(struct request *req)
{
    const struct fuse_read_in *in = request_in(req);
    const size_t page = (size_t)getpagesize(), bytes = MIN((size_t)in->size, BELL_PAGES * page);

    if (in->offset >= BELL_PAGES * page)
        return request_reply(req, NULL, 0);
    if (in->offset > 0)
        step_pass(req->fuse, req->in.nodeid, ARMING_HOLDS_READ, ARMING_ADVANCED);
    else if (has_reached(req->fuse, ARMING_HOLDS_READ))
        step_pass(req->fuse, req->in.nodeid, ARMING_HOLDS_READ, ARMING_OVER);
    AUTO_FREE void *zeros = calloc(1, bytes + 1);
    return zeros ? request_reply(req, zeros, bytes) : -ENOMEM;
}

static int write_below_run(struct request *req)
{
    const struct fuse_write_in *in = request_in(req);
    const struct fuse_write_out out = { .size = in->size };

    if (req->in.nodeid & NODE_ALARM)
        return req->fuse->bell.alarm_error ?: -EIO;
    step_pass(req->fuse, req->in.nodeid, ARMING_HOLDS_WRITE, ARMING_HOLDS_READ);
    return request_reply(req, &out, sizeof(out));
}

static const struct operation operations[] = {
    [FUSE_LOOKUP] = { "LOOKUP", lookup_below_run, 2, .flags = OP_EARLY },
    [FUSE_GETATTR] = { "GETATTR", getattr_below_run, 0, .flags = OP_EARLY },
    [FUSE_SETATTR] = { "SYNC", setattr_below_run, 0, .flags = OP_EARLY },
    [FUSE_OPEN] = { "OPEN", open_below_run, IN(open_in), .flags = OP_EARLY },
    [FUSE_OPENDIR] = { "OPENDIR", open_below_run, IN(open_in), .flags = OP_EARLY },
    [FUSE_READ] = { "READ", read_below_run, IN(read_in), .flags = OP_EARLY },
    [FUSE_WRITE] = { "WRITE", write_below_run, IN(write_in), .flags = OP_EARLY },
    [FUSE_FLUSH] = { "FLUSH", .flags = OP_EARLY },
    [FUSE_FSYNC] = { "FSYNC", .flags = OP_EARLY },
    [FUSE_RELEASE] = { "RELEASE", .flags = OP_EARLY },
    [FUSE_RELEASEDIR] = { "RELEASEDIR", .flags = OP_EARLY },
    [FUSE_GETXATTR] = { "GETXATTR", .flags = OP_EARLY, .result = -ENODATA },
};

static bool looks_up_directory(const struct request *req)
{
    const uint64_t directory = req->fuse->bell.directory;
    char name[HOLDER_NAME_SIZE];

    if (req->in.opcode != FUSE_LOOKUP || !nodeid_is_tree(req->in.nodeid) || !directory)
        return false;
    bell_directory_name(directory, name);
    return strcmp(request_in(req), name) == 0;
}

/* The holder opens a file of the volume only to write its pages back, and gets no handle. */
static int open_for_write_back_run(struct request *req)
{
    const struct fuse_open_out out = { .open_flags = FOPEN_KEEP_CACHE | OPEN_NO_FLUSH };

    return request_reply(req, &out, sizeof(out));
}

/* For that open's permission check. Linux would drop the pages for a new mtime, but it stores no
 * reply that an invalidation has overtaken. */
static int getattr_for_write_back_run(struct request *req)
{
    const struct fuse_attr_out out = { .attr = { .mode = S_IFREG, .nlink = 1 } };
    AUTO(inode) inode = inode_ref(request_inode(req));

    return kernel_forget_attributes(req->fuse, inode) ? request_reply(req, &out, sizeof(out))
                                                      : -ESTALE;
}

static bool is_holders_file(const struct request *req)
{
    if (!req->in.pid || req->in.pid != (uint32_t)req->fuse->bell.holder ||
        nodeid_is_tree(req->in.nodeid) || nodeid_is_alias(req->in.nodeid))
        return false;
    const struct inode *inode = request_inode(req);
    return inode && S_ISREG(inode->type);
}

static const struct operation *write_back_operation(const struct request *req)
{
    static const struct operation open = { "OPEN", open_for_write_back_run, 0, .flags = OP_EARLY },
                                  getattr = { "GETATTR", getattr_for_write_back_run, 0,
                                              .flags = OP_EARLY };
    const uint32_t opcode = req->in.opcode;
    const uint64_t *fh = request_in(req);

    if ((opcode == FUSE_OPEN || opcode == FUSE_GETATTR) && is_holders_file(req))
        return opcode == FUSE_OPEN ? &open : &getattr;
    return (opcode == FUSE_FLUSH || opcode == FUSE_RELEASE) &&
                   req->body_bytes >= req->kind->body_min && *fh == 0
               ? &operations[opcode]
               : NULL;
}

const struct operation *bell_operation(const struct request *req)
{
    static const struct operation lookup = { "LOOKUP", directory_lookup_run, 2, .flags = OP_EARLY };
    static const struct operation refused = { "refused", .flags = OP_EARLY, .result = -EPERM };
    const uint32_t opcode = req->in.opcode;

    if (!nodeid_is_bell(req->in.nodeid))
        return looks_up_directory(req) ? &lookup : write_back_operation(req);
    if (request_is(req, OP_INLINE))
        return req->kind;
    return opcode < ARRAY_SIZE(operations) && operations[opcode].name ? &operations[opcode]
                                                                      : &refused;
}
