/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Turns a job into ordinary operations, stamped so that the bricks store the times that the
 * application has seen. */
#include <fcntl.h>

#include "fop/fop_codec.h"
#include "fop/write_flags.h"
#include "xlators/performance/delegation/state.h"

static int run(struct job *job, enum fop op, const void *args)
{
    union fop_reply reply;

    memset(&reply, 0, fop_info[op].reply_size);
    const int ret = fop_call(first_child(job->state->xl), &job->call, op, args, &reply);
    fop_reply_fini(op, &reply);
    return ret;
}

/* What is left to set after the creation and the write. */
static int32_t attributes_to_set(const struct job *job)
{
    const struct iatt *before = &job->before, *after = &job->after;
    const bool is_written = job->fd && job->data;
    const struct iatt_time mtime = is_written ? after->ctime : before->mtime;
    const int32_t valid = (after->mode != before->mode ? VALID_MODE : 0) |
                          (after->uid != before->uid ? VALID_UID : 0) |
                          (after->gid != before->gid ? VALID_GID : 0) |
                          (iatt_time_compare(after->atime, before->atime) ? VALID_ATIME : 0) |
                          (iatt_time_compare(after->mtime, mtime) ? VALID_MTIME : 0);

    if (valid || is_written || iatt_time_compare(after->ctime, before->ctime) == 0)
        return valid;
    return VALID_ATIME; /* only for the ctime */
}

/* Returns 1 if the request has carried the data and attributes. */
static int create_file(struct job *job, struct dict *xdata, const struct content *content)
{
    const struct create_args in = { .parent = job->dir->inode,
                                    .fd = job->fd,
                                    .flags = job->fd->flags | O_CREAT | O_EXCL,
                                    .mode = job->before.mode,
                                    .name = job->node->name,
                                    .xdata = xdata };
    struct create_reply out = { 0 };
    int ret = 0;

    if (job->state->carries_content && content->stat.size <= CONTENT_BYTES_MAX &&
        (content->data || content->valid))
        ret = content_put(xdata, content);
    ret = ret ?: fop_create(first_child(job->state->xl), &job->call, &in, &out);
    if (ret >= 0)
        ret = dict_get(out.xdata, CONTENT_KEY) != NULL;
    create_reply_fini(&out);
    return ret;
}

static int create_entry(struct job *job, const struct content *content)
{
    AUTO(dict) xdata = dict_new();
    struct inode *parent = job->dir->inode;
    const char *name = job->node->name;

    if (!xdata || dict_set_gfid(xdata, "gfid-req", &job->before.gfid) < 0)
        return -ENOMEM;
    call_stamp(&job->call, job->before.ctime, TIMES_OF_NEW);
    if (job->op == FOP_CREATE)
        return create_file(job, xdata, content);
    const struct mkdir_args dir = {
        .parent = parent, .mode = job->before.mode & 01777, .name = name, .xdata = xdata
    };
    const struct symlink_args link = {
        .parent = parent, .name = name, .target = job->data, .xdata = xdata
    };
    const int ret = job->op == FOP_MKDIR ? run(job, FOP_MKDIR, &dir) : run(job, FOP_SYMLINK, &link);
    return MIN(ret, 0);
}

/* Succeeds if an earlier attempt has created the entry. */
static int find_own_entry(struct job *job)
{
    const struct lookup_args in = { .parent = job->dir->inode, .name = job->node->name };
    struct lookup_reply out = { 0 };

    call_stamp(&job->call, (struct iatt_time){ 0 }, 0);
    int ret = fop_lookup(first_child(job->state->xl), &job->call, &in, &out);
    if (ret >= 0)
        ret = gfid_equal(&out.stat.gfid, &job->before.gfid) ? 0 : -EEXIST;
    lookup_reply_fini(&out);
    return ret;
}

static int write_data(struct job *job, struct fd *fd)
{
    call_stamp(&job->call, job->after.ctime, TIMES_CTIME | TIMES_MTIME);
    for (uint64_t done = 0; done < job->after.size;) {
        struct writev_args in = { .fd = fd, .offset = done, .flags = WRITE_THROUGH };
        payload_add_borrowed(&in.payload, job->data + done, (uint32_t)(job->after.size - done));
        const int ret = run(job, FOP_WRITEV, &in);
        if (ret <= 0)
            return ret ?: -EIO;
        done += (uint64_t)ret;
    }
    return 0;
}

/* The open was permitted by the mode that the file had then. */
static int open_reader(struct job *job)
{
    const struct open_args in = { .inode = job->node->inode,
                                  .fd = job->reader,
                                  .flags = job->reader->flags };
    struct call root = { .pid = job->call.pid, .delegation = job->call.delegation };
    struct open_reply out = { 0 };

    const int ret = fop_open(first_child(job->state->xl), &root, &in, &out);
    open_reply_fini(&out);
    return ret;
}

int job_send(struct job *job)
{
    const struct content content = { job->after, attributes_to_set(job), job->data };
    const struct setattr_args set = { .inode = job->node->inode,
                                      .stat = content.stat,
                                      .valid = content.valid };
    AUTO(fd) anonymous = NULL;
    int ret = job->dir ? create_entry(job, &content) : 0;

    if (ret == -EEXIST) { /* the file's mode may not allow opening it again */
        anonymous = fd_anonymous(job->node->inode);
        ret = anonymous ? find_own_entry(job) : -ENOMEM;
    }
    if (ret == 0 && job->fd)
        ret = write_data(job, anonymous ?: job->fd);
    call_stamp(&job->call, job->after.ctime, TIMES_CTIME);
    if (ret == 0 && set.valid)
        ret = run(job, FOP_SETATTR, &set);
    if (ret >= 0 && job->reader && job->reader->refs > 1)
        ret = open_reader(job);
    return MIN(ret, 0);
}
