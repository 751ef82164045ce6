/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Promises: a request gets only data that was read during its own system call.
 * Keeps:    for each handle and thread, the pieces still to be fetched, under its mutex. */
#include "xlators/mount/fuse/pages/long_read.h"

#include <stdlib.h>
#include <unistd.h>

#include "xlators/mount/fuse/callers/caller_syscall.h"

#define NEXT_PIECE_NS (100 * NS_PER_MS) /* then the pieces are freed */

enum {
    PIECES_MAX = 16,
    SKIPS_MAX = 127, /* of requests, between two looks at callers that make only short calls */
};

struct piece {
    struct xlator *child;
    struct call call;
    struct readv_args args;
    struct readv_reply out;
    bool is_whole;
};

struct long_read {
    LIST_ENTRY(long_read) link;
    uint32_t thread;
    unsigned next, count;
    uint64_t call_start; /* the offset at which the system call began */
    uint64_t until_ns;
    struct piece pieces[PIECES_MAX];
};

static void long_read_free(struct long_read *read)
{
    for (unsigned i = 0; read && i < read->count; i++)
        readv_reply_fini(&read->pieces[i].out);
    free(read);
}

AUTO_DEFINE(long_read, long_read_free)

/* --- later requests --------------------------------------------------------------------------- */

/* Also frees what has expired. */
static struct long_read *kept_take(struct handle *handle, uint32_t thread)
{
    struct long_read *found = NULL;
    HOLD(&handle->mutex);

    for (struct long_read *read = LIST_FIRST(&handle->pages.long_reads), *next; read; read = next) {
        const bool has_expired = env_now_ns() >= read->until_ns;
        next = LIST_NEXT(read, link);
        if (has_expired || read->thread == thread)
            LIST_REMOVE(read, link);
        if (has_expired)
            long_read_free(read);
        else if (read->thread == thread)
            found = read;
    }
    return found;
}

static void keep(struct handle *handle, struct long_read *read)
{
    HOLD(&handle->mutex);

    read->until_ns = env_now_ns() + NEXT_PIECE_NS;
    LIST_INSERT_HEAD(&handle->pages.long_reads, read, link);
}

void long_reads_drop(struct handle *handle)
{
    for (struct long_read *read = LIST_FIRST(&handle->pages.long_reads), *next; read; read = next) {
        next = LIST_NEXT(read, link);
        long_read_free(read);
    }
}

/* Linux ends a call early at a bad address, and tells us nothing. The next call starts later. */
static bool is_same_call(const struct request *req, const struct long_read *read)
{
    uint64_t start, end;

    return caller_reads_range(req, &start, &end) && start == read->call_start;
}

static bool answer_from_kept(const struct request *req, struct handle *handle,
                             const struct readv_args *args, struct readv_reply *out)
{
    AUTO(long_read) read = kept_take(handle, req->in.pid);

    if (!read)
        return false;
    assert(read->next < read->count);
    struct piece *piece = &read->pieces[read->next++];
    if (!piece->is_whole || piece->args.offset != args->offset || piece->args.size != args->size ||
        !is_same_call(req, read))
        return false;
    *out = piece->out;
    piece->out = (struct readv_reply){};
    count_add(&req->fuse->pieces_read_ahead, 1);
    if (read->next < read->count)
        keep(handle, TAKE(read));
    return true;
}

/* --- the first request ------------------------------------------------------------------------ */

static bool is_look_due(struct handle *handle)
{
    HOLD(&handle->mutex);

    if (handle->pages.skips_left == 0)
        return true;
    handle->pages.skips_left--;
    return false;
}

static void look_note(struct handle *handle, bool has_found)
{
    HOLD(&handle->mutex);

    handle->pages.skips = has_found ? 0 : MIN(2 * handle->pages.skips + 1, (unsigned)SKIPS_MAX);
    handle->pages.skips_left = handle->pages.skips;
}

/* How much the caller's system call reads after this request. A piece has a limited number of
 * pages, so the first of an unaligned buffer is shorter. */
static uint64_t bytes_after(const struct request *req, struct handle *handle,
                            const struct readv_args *args, uint64_t *ret_start)
{
    const uint64_t next = args->offset + args->size;
    uint64_t end;

    if (args->size + (unsigned)getpagesize() <= FUSE_REQUEST_BYTES_MAX || !is_look_due(handle))
        return 0;
    const bool is_long = caller_reads_range(req, ret_start, &end) && *ret_start <= args->offset &&
                         next <= end && end - *ret_start > args->size;
    look_note(handle, is_long);
    return is_long ? end - next : 0;
}

static void piece_run(void *arg)
{
    struct piece *piece = arg;

    piece->is_whole = fop_readv(piece->child, &piece->call, &piece->args, &piece->out) >= 0 &&
                      piece->out.payload.bytes == piece->args.size;
}

/* A piece that is short, fails or does not start is read again at its own request. */
static void pieces_start(struct long_read *read, struct fgroup *group, const struct request *req,
                         const struct readv_args *first, uint64_t bytes)
{
    for (uint64_t done = 0; done < bytes && read->count < PIECES_MAX;) {
        struct piece *piece = &read->pieces[read->count++];
        *piece = (struct piece){ .child = fuse_child(req->fuse),
                                 .call = req->call,
                                 .args = *first };
        piece->call.cancel = NULL;
        piece->call.cover = NULL;
        piece->call.landing = NULL;
        piece->args.offset += first->size + done;
        piece->args.size = (uint32_t)MIN(bytes - done, (uint64_t)FUSE_REQUEST_BYTES_MAX);
        done += piece->args.size;
        (void)fgroup_start(group, "long read", piece_run, piece);
    }
}

int long_read_run(struct request *req, const struct readv_args *args, struct readv_reply *out)
{
    const struct fuse_read_in *in = request_in(req);
    struct handle *handle = handle_of(in->fh);
    const bool is_serial = handle->pages.is_direct && request_reads_directly(req) &&
                           (in->read_flags & FUSE_READ_LOCKOWNER);
    struct fgroup group;
    uint64_t call_start = 0;

    if (is_serial && answer_from_kept(req, handle, args, out))
        return (int)args->size;
    const uint64_t bytes = is_serial ? bytes_after(req, handle, args, &call_start) : 0;
    AUTO(long_read) read = bytes > 0 ? calloc(1, sizeof(*read)) : NULL;
    if (!read)
        return fop_readv(fuse_child(req->fuse), &req->call, args, out);
    read->thread = req->in.pid;
    read->call_start = call_start;
    fgroup_init(&group, 0);
    pieces_start(read, &group, req, args, bytes);
    const int ret = fop_readv(fuse_child(req->fuse), &req->call, args, out);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    if (ret >= 0 && out->payload.bytes == args->size) /* otherwise the call ends here */
        keep(handle, TAKE(read));
    return ret;
}
