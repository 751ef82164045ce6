/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "api/hinted.h"

#include <errno.h>
#include <jansson.h>

#include "api/api.h"
#include "graph/graph.h"

struct hinted_write {
    const void *data;
    uint32_t bytes;
    uint64_t offset;
    const struct same_as *hint;
};

static long write_do(struct guest *guest, const struct spot *spot, void *arg)
{
    const struct hinted_write *asked = arg;
    AUTO(dict) xdata = dict_new();
    struct writev_args in = {
        .fd = spot->fd, .offset = asked->offset, .flags = spot->fd->flags, .xdata = xdata
    };
    struct writev_reply out = { 0 };
    int ret = xdata ? same_as_put(xdata, asked->hint) ?: payload_alloc(&in.payload, asked->bytes)
                    : -ENOMEM;

    if (ret < 0)
        return ret;
    payload_copy_in(&in.payload, asked->data); /* copy: the caller's buffer has no reference */
    ret = fop_writev(guest_top(guest), &guest->call, &in, &out);
    payload_fini(&in.payload);
    writev_reply_fini(&out);
    return ret;
}

ssize_t file_write_hinted(glfs_fd_t *fd, const void *data, uint32_t bytes, uint64_t offset,
                          const struct same_as *hint)
{
    assert(bytes <= BUF_BYTES_MAX);
    return file_call(fd, write_do, &(struct hinted_write){ data, bytes, offset, hint });
}

struct question {
    const char *what;
    json_t *request;
};

static long ask_do(struct guest *guest, const struct spot *spot, void *arg)
{
    const struct question *question = arg;
    json_auto_t *answer = json_object();

    (void)spot;
    return answer && question->request
               ? graph_ask(guest_top(guest)->graph, question->what, question->request, answer)
               : -ENOMEM;
}

int volume_ask(glfs_t *fs, const char *what, json_t *request)
{
    json_auto_t *own = request;

    return (int)path_call(fs, "/", 0, ask_do, &(struct question){ what, own });
}
