/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conformance.h"

enum {
    FILE_ID = 2,
    LONG_S = 3600,
    BLOCKED_MOMENTS = 30,
    HANG_MOMENTS = 30000,
};

struct reply {
    struct fuse_out_header header;
    union {
        struct wire_init_out init;
        struct fuse_attr_out attr;
        struct fuse_open_out open;
        struct fuse_write_out write;
        struct fuse_lk_out lock;
        struct fuse_getxattr_out xattr;
        struct {
            struct fuse_entry_out entry;
            struct fuse_open_out created;
        };
        uint8_t data[DATA_BYTES];
    };
};

struct served served;
static const struct system *kernel;
static FILE *out;
static struct reply held;
static uint32_t paused_opcode;
static struct step paused, blocked;

/* --- requests --------------------------------------------------------------------------------- */

static struct fuse_attr attr_of(uint64_t id)
{
    if (id == FUSE_ROOT_ID)
        return (struct fuse_attr){ .ino = id, .mode = S_IFDIR | 0755, .nlink = 2 };
    return (struct fuse_attr){ .ino = id,
                               .size = served.size,
                               .mtime = served.mtime,
                               .mode = S_IFREG | served.mode,
                               .blksize = 128 * 1024,
                               .nlink = !!served.names[0][0] + !!served.names[1][0] };
}

static int attr_fill(uint64_t id, struct reply *reply)
{
    reply->attr = (struct fuse_attr_out){ .attr_valid = id == FUSE_ROOT_ID ? LONG_S
                                                                           : served.attr_timeout_s,
                                          .attr = attr_of(id) };
    return sizeof(reply->attr);
}

static char *name_find(const char *name)
{
    for (unsigned i = 0; i < ARRAY_SIZE(served.names); i++)
        if (strcmp(served.names[i], name) == 0)
            return served.names[i];
    return NULL;
}

static int entry_fill(const char *name, struct reply *reply)
{
    reply->entry = (struct fuse_entry_out){ .nodeid = name_find(name) ? FILE_ID : 0,
                                            .entry_valid = served.name_timeout_s,
                                            .attr_valid = served.attr_timeout_s,
                                            .attr = attr_of(FILE_ID) };
    return sizeof(reply->entry);
}

static void name_replace(const char *old, const char *new)
{
    snprintf(name_find(old), sizeof(served.names[0]), "%s", new);
}

static void resize(uint64_t size)
{
    memset(served.data + size, 0, DATA_BYTES - size);
    served.size = size;
    served.mtime++;
}

static int serve_read(const struct fuse_read_in *in, struct reply *reply)
{
    const uint64_t bytes = MIN(served.size - MIN(served.size, in->offset), (uint64_t)in->size);

    fprintf(out, "  READ %u at %lu, flags %#x\n", in->size, in->offset, in->read_flags);
    memcpy(reply->data, served.data + in->offset, bytes);
    return (int)bytes;
}

static int serve_write(const struct fuse_write_in *in, struct reply *reply)
{
    fprintf(out, "  WRITE %u at %lu\n", in->size, in->offset);
    if (served.write_error)
        return served.write_error;
    memcpy(served.data + in->offset, in + 1, in->size);
    resize(MAX(served.size, in->offset + in->size));
    reply->write.size = in->size;
    return sizeof(reply->write);
}

static int serve_punch(const struct fuse_fallocate_in *in)
{
    fprintf(out, "  FALLOCATE %#x, %lu at %lu\n", in->mode, in->length, in->offset);
    memset(served.data + in->offset, 0, in->length);
    return 0;
}

static int serve_setattr(const struct fuse_setattr_in *in, struct reply *reply)
{
    fprintf(out, "  SETATTR %#x\n", in->valid & (FATTR_SIZE | FATTR_MODE | FATTR_FH));
    if (in->valid & FATTR_SIZE)
        resize(in->size);
    if (in->valid & FATTR_MODE)
        served.mode = in->mode & ACCESSPERMS;
    return attr_fill(FILE_ID, reply);
}

static int serve_lock(uint32_t opcode, const struct fuse_lk_in *in, struct reply *reply)
{
    fprintf(out, "  request %u: type %u, %lu to %lu, flags %#x\n", opcode, in->lk.type,
            in->lk.start, in->lk.end, in->lk_flags);
    reply->lock.lk = served.conflict;
    return opcode == FUSE_GETLK ? (int)sizeof(reply->lock) : served.lock_error;
}

static int serve_capability(uint32_t opcode, struct reply *reply)
{
    fprintf(out, "  request %u\n", opcode);
    reply->xattr.size = 1;
    if (opcode == FUSE_REMOVEXATTR)
        return -EIO;
    return served.has_capability ? (int)sizeof(reply->xattr) : -ENODATA;
}

static int serve_names(uint32_t opcode, const char *body, struct reply *reply)
{
    const char *name = body + (opcode == FUSE_CREATE   ? sizeof(struct fuse_create_in)
                               : opcode == FUSE_LINK   ? sizeof(struct fuse_link_in)
                               : opcode == FUSE_RENAME ? sizeof(struct fuse_rename_in)
                                                       : 0);

    fprintf(out, "  request %u for %s\n", opcode, name);
    if (opcode == FUSE_UNLINK || opcode == FUSE_RENAME) {
        name_replace(name, opcode == FUSE_UNLINK ? "" : name + strlen(name) + 1);
        return 0;
    }
    if (opcode != FUSE_LOOKUP)
        name_replace("", name);
    reply->created.open_flags = served.open_flags;
    return entry_fill(name, reply) + (opcode == FUSE_CREATE ? (int)sizeof(reply->created) : 0);
}

/* The root's attributes and what Linux sends in the background are left out of the record. */
static int serve(const struct fuse_in_header *in, struct reply *reply)
{
    const void *body = in + 1;

    if (in->unique & WIRE_UNIQUE_RESENT)
        fprintf(out, "  again, %s number:\n",
                in->unique == (held.header.unique | WIRE_UNIQUE_RESENT) ? "the same" : "another");
    switch (in->opcode) {
    case FUSE_INIT:
        reply->init = (struct wire_init_out){
            .major = 7,
            .minor = MIN(((const struct wire_init_in *)body)->minor, (uint32_t)WIRE_MINOR),
            .max_readahead = DATA_BYTES,
            .flags = FUSE_ASYNC_READ | FUSE_AUTO_INVAL_DATA | FUSE_ATOMIC_O_TRUNC |
                     FUSE_BIG_WRITES | FUSE_POSIX_LOCKS | FUSE_FLOCK_LOCKS | FUSE_PARALLEL_DIROPS |
                     FUSE_HANDLE_KILLPRIV_V2 | WIRE_INIT_EXT,
            .flags2 = WIRE_INIT_PASSTHROUGH >> 32,
            .max_stack_depth = 1,
            .max_write = DATA_BYTES,
        };
        return sizeof(reply->init);
    case FUSE_GETATTR:
        if (in->nodeid != FUSE_ROOT_ID)
            fprintf(out, "  GETATTR %#x\n", ((const struct fuse_getattr_in *)body)->getattr_flags);
        return attr_fill(in->nodeid, reply);
    case FUSE_OPEN:
        fprintf(out, "  OPEN\n");
        if (((const struct fuse_open_in *)body)->flags & O_TRUNC)
            resize(0);
        reply->open.open_flags = served.open_flags;
        memcpy(reply->data + LINUX_BACKING_ID_OFFSET, &served.backing_id, sizeof(int32_t));
        return sizeof(reply->open);
    case FUSE_GETXATTR:
    case FUSE_REMOVEXATTR:
        return served.backing_id ? serve_capability(in->opcode, reply) : -ENOSYS;
    case FUSE_READ:
        return serve_read(body, reply);
    case FUSE_WRITE:
        return serve_write(body, reply);
    case FUSE_FALLOCATE:
        return serve_punch(body);
    case FUSE_SETATTR:
        return serve_setattr(body, reply);
    case FUSE_LOOKUP:
    case FUSE_CREATE:
    case FUSE_LINK:
    case FUSE_UNLINK:
    case FUSE_RENAME:
        return serve_names(in->opcode, body, reply);
    case FUSE_GETLK:
    case FUSE_SETLK:
    case FUSE_SETLKW:
        return serve_lock(in->opcode, body, reply);
    case FUSE_FSYNC:
    case FUSE_FLUSH:
        fprintf(out, "  request %u\n", in->opcode);
        return 0;
    case FUSE_RELEASE:
        return 0;
    default:
        return -ENOSYS;
    }
}

static void reply_send(struct reply *reply)
{
    const int ret = kernel->send(&(struct iovec){ reply, reply->header.len }, 1);

    assert(ret == 0);
}

/* Returns whether a request with that opcode has come. Its reply is then held. */
static bool serve_next(uint32_t held_opcode)
{
    static struct fuse_in_header buffer[DATA_BYTES / sizeof(struct fuse_in_header) * 2];
    static struct reply reply;

    if (kernel->receive(buffer, sizeof(buffer)) == 0 || buffer->opcode == FUSE_FORGET ||
        buffer->opcode == FUSE_BATCH_FORGET)
        return false;
    memset(&reply, 0, sizeof(reply));
    const int ret = serve(buffer, &reply);
    reply.header = (struct fuse_out_header){ (uint32_t)(sizeof(reply.header) + (size_t)MAX(ret, 0)),
                                             MIN(ret, 0), buffer->unique };
    if (buffer->opcode == held_opcode)
        held = reply;
    else
        reply_send(&reply);
    return buffer->opcode == held_opcode;
}

int notification_send(const struct step *step, int (*send)(const struct iovec *iov, int count))
{
    struct fuse_notify_inval_inode_out range = { FILE_ID, step->offset, step->count };
    struct fuse_notify_store_out store = { FILE_ID, (uint64_t)step->offset - 1, .size = 1 };
    struct fuse_notify_inval_entry_out entry = { FUSE_ROOT_ID, .namelen = 1 };
    struct fuse_out_header header = { .error = FUSE_NOTIFY_INVAL_INODE };
    struct iovec iov[] = { { &header, sizeof(header) }, { &range, sizeof(range) }, { NULL, 0 } };

    if (step->action == DO_RAISE) {
        header.error = FUSE_NOTIFY_STORE;
        iov[1] = (struct iovec){ &store, sizeof(store) };
        iov[2].iov_len = 1;
    } else if (step->action == DO_FORGET_NAME) {
        header.error = FUSE_NOTIFY_INVAL_ENTRY;
        iov[1] = (struct iovec){ &entry, sizeof(entry) };
        iov[2] = (struct iovec){ (void *)(uintptr_t)step->name, 2 };
    }
    header.len = (uint32_t)(iov[0].iov_len + iov[1].iov_len + iov[2].iov_len);
    return send(iov, ARRAY_SIZE(iov));
}

/* --- steps ------------------------------------------------------------------------------------ */

static void record(const struct step *step)
{
    const bool has_data = step->action == DO_READ || step->action == DO_SPLICE;

    fprintf(out, "action %d: %d", step->action, step->ret);
    for (int at = 0, end = 0; has_data && at < step->ret; at = end) {
        while (end < step->ret && step->data[end] == step->data[at])
            end++;
        fprintf(out, ", %d of %c", end - at, step->data[at] ?: '0');
    }
    if (step->attr.mode)
        fprintf(out, ", size %lu, mtime %lu, mode %o", step->attr.size, step->attr.mtime,
                step->attr.mode);
    if (step->action == DO_FCNTL)
        fprintf(out, ", type %d, %ld at %ld", step->range.l_type, step->range.l_len,
                step->range.l_start);
    fputc('\n', out);
}

static void serve_until(const struct step *step, uint32_t opcode)
{
    for (unsigned moments = 0; !step->is_done && !serve_next(opcode); moments++) {
        if (moments == HANG_MOMENTS) {
            fprintf(out, "action %d hangs\n", step->action);
            kernel->end(1);
        }
    }
}

static void start(struct step *step)
{
    step->data = aligned_alloc(LINUX_PAGE, DATA_BYTES);
    assert(step->data);
    memset(step->data, step->flags, DATA_BYTES);
    kernel->start(step);
}

void run(struct step step)
{
    start(&step);
    serve_until(&step, 0);
    record(&step);
}

void run_until(uint32_t opcode, struct step step)
{
    paused = step;
    paused_opcode = opcode;
    blocked = (struct step){ .is_done = true };
    start(&paused);
    serve_until(&paused, opcode);
    assert(!paused.is_done);
}

void run_blocked(struct step step)
{
    blocked = step;
    start(&blocked);
    for (unsigned i = 0; i < BLOCKED_MOMENTS; i++)
        serve_next(0);
    fprintf(out, "action %d %s\n", step.action, blocked.is_done ? "does not wait" : "waits");
}

void resend(void)
{
    struct fuse_out_header notice = { .len = sizeof(notice), .error = WIRE_NOTIFY_RESEND };
    const bool was_resent = held.header.unique & WIRE_UNIQUE_RESENT;

    fprintf(out, "resend: %d\n", kernel->send(&(struct iovec){ &notice, sizeof(notice) }, 1));
    if (!was_resent)
        fprintf(out, "old reply: %d\n", kernel->send(&(struct iovec){ &held, held.header.len }, 1));
    serve_until(&paused, paused_opcode);
}

void resume(void)
{
    reply_send(&held);
    serve_until(&paused, 0);
    serve_until(&blocked, 0);
    record(&paused);
}

void server_use_passthrough(void)
{
    const int fd = memfd_create("backing", MFD_CLOEXEC);

    if (write(fd, served.data, served.size) < 0)
        abort();
    served.backing_id = kernel->backing_open(fd);
    served.open_flags = WIRE_OPEN_PASSTHROUGH;
    assert(served.backing_id > 0);
}

void server_begin(const struct system *chosen, FILE *record_stream)
{
    kernel = chosen;
    out = record_stream;
    served = (struct served){ .mode = 0644,
                              .names = { "f" },
                              .attr_timeout_s = LONG_S,
                              .name_timeout_s = LONG_S,
                              .open_flags = FOPEN_KEEP_CACHE };
    kernel->mount();
    while (!serve_next(FUSE_INIT))
        continue;
    reply_send(&held);
}
