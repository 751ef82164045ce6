/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "daemon/handover/channel.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "core/env_local.h"

#define SEND_LIMIT_NS (5 * NS_PER_S)

static int message_send(int channel, uint8_t message, int fd)
{
    return env_local_send(channel, &message, 1, fd, env_now_ns() + SEND_LIMIT_NS);
}

/* Returns the message. */
static int message_receive(int channel, unsigned limit_s, int *ret_fd)
{
    const uint64_t until_ns = env_now_ns() + limit_s * NS_PER_S;
    uint8_t message = 0;
    ssize_t ret;

    while ((ret = env_local_receive(channel, &message, 1, ret_fd)) == -EAGAIN) {
        const int ready = env_poll(channel, POLLIN, until_ns);
        if (ready < 0)
            return ready;
    }
    return ret > 0 ? message : -EPIPE;
}

int channel_send(int channel, enum message message)
{
    return message_send(channel, message, -1);
}

int channel_expect(int channel, enum message message, unsigned limit_s)
{
    const int ret = message_receive(channel, limit_s, NULL);

    return ret < 0 ? ret : ret == (int)message ? 0 : -EBADMSG;
}

int channel_send_state(int channel, const struct handover *state)
{
    const struct iovec iov = { state->data, state->offset };
    AUTO_FD file = memfd_create("mortar-handover", MFD_CLOEXEC);
    int ret = 0;

    if (file < 0)
        return -errno;
    if (env_pwritev(file, &iov, 1, 0, 0) != (ssize_t)iov.iov_len)
        return -ENOMEM;
    for (size_t i = 0; i < state->fd_count && ret == 0; i++)
        ret = message_send(channel, MESSAGE_DESCRIPTOR, state->fds[i]);
    return ret ?: message_send(channel, MESSAGE_STATE, file);
}

static int state_read(int file, struct handover *state)
{
    struct stat st;
    const int ret = env_fstat(file, &st);

    if (ret < 0)
        return ret;
    state->data = malloc((size_t)st.st_size + 1);
    if (!state->data)
        return -ENOMEM;
    state->size = (size_t)st.st_size;
    const struct iovec iov = { state->data, state->size };
    return env_preadv(file, &iov, 1, 0) == st.st_size ? 0 : -EIO;
}

int channel_receive_state(int channel, struct handover *state, unsigned limit_s)
{
    for (;;) {
        AUTO_FD fd = -1;
        const int ret = message_receive(channel, limit_s, &fd);
        if (ret == MESSAGE_STATE && fd >= 0)
            return state_read(fd, state);
        if (ret != MESSAGE_DESCRIPTOR || fd < 0)
            return ret < 0 ? ret : -EBADMSG;
        handover_add_descriptor(state, TAKE_FD(fd));
    }
}

void offer_transfer_head(struct handover *state, char **volfile, char **contacts)
{
    handover_begin(state);
    handover_text(state, volfile);
    handover_require(state, *volfile != NULL);
    handover_text(state, contacts);
}

bool *offer_transfer_graph(struct handover *state, struct graph *graph)
{
    bool *connected = calloc(graph->count, sizeof(*connected));

    HANDOVER(state, graph->subdir.is_decided); /* it may have another name by now */
    handover_gfid(state, &graph->subdir.gfid);
    for (uint32_t i = 0; i < graph->count && handover_has(state, connected); i++) {
        struct xlator *xl = graph->xlators[i];
        connected[i] = handover_number(state, xl->child_count == 0 && xlator_connection(xl));
    }
    return connected;
}
