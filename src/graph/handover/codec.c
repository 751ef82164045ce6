/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/handover/codec.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"

enum {
    DIGIT_BITS = 7, /* numbers are LEB128 */
    MORE_DIGITS = 1 << DIGIT_BITS,
    DIGITS_MAX = 10,
};

int handover_fail(struct handover *state, int error, const char *format, ...)
{
    va_list args;

    assert(error < 0);
    if (state->error)
        return state->error;
    va_start(args, format);
    vsnprintf(state->why, sizeof(state->why), format, args);
    va_end(args);
    return state->error = error;
}

bool handover_require(struct handover *state, bool is_valid)
{
    if (!is_valid)
        handover_fail(state, -EBADMSG, "the state is invalid at byte %zu", state->offset);
    return !state->error;
}

bool handover_has(struct handover *state, const void *memory)
{
    if (!memory)
        handover_fail(state, -ENOMEM, "out of memory");
    return !state->error;
}

static bool reserve(struct handover *state, size_t count)
{
    if (state->is_loading || state->error || count <= state->size - state->offset)
        return handover_require(state, count <= state->size - state->offset);
    const size_t size = 2 * (state->offset + count);
    uint8_t *data = realloc(state->data, size);
    if (!data)
        return handover_has(state, NULL);
    state->data = data;
    state->size = size;
    return true;
}

void handover_bytes(struct handover *state, void *bytes, size_t count)
{
    if (count == 0 || !reserve(state, count))
        return;
    if (state->is_loading)
        memcpy(bytes, state->data + state->offset, count);
    else
        memcpy(state->data + state->offset, bytes, count);
    state->offset += count;
}

void handover_gfid(struct handover *state, gfid_t *gfid)
{
    handover_bytes(state, gfid, sizeof(*gfid));
}

static uint64_t number_load(struct handover *state)
{
    uint64_t value = 0;

    for (unsigned i = 0; handover_require(state, i < DIGITS_MAX) && reserve(state, 1); i++) {
        const uint8_t digit = state->data[state->offset++];
        value |= (uint64_t)(digit % MORE_DIGITS) << (i * DIGIT_BITS);
        if (digit < MORE_DIGITS)
            return value;
    }
    return 0;
}

uint64_t handover_number(struct handover *state, uint64_t value)
{
    uint64_t rest = value;

    if (state->is_loading)
        return number_load(state);
    if (!reserve(state, DIGITS_MAX))
        return 0;
    for (; rest >= MORE_DIGITS; rest >>= DIGIT_BITS)
        state->data[state->offset++] = (uint8_t)(rest | MORE_DIGITS);
    state->data[state->offset++] = (uint8_t)rest;
    return value;
}

size_t handover_count(struct handover *state, size_t count)
{
    count = handover_number(state, count);
    return reserve(state, count) ? count : 0;
}

void handover_text(struct handover *state, char **text)
{
    const size_t size = handover_count(state, *text ? strlen(*text) + 1 : 0);

    if (state->is_loading) {
        free(*text);
        *text = size ? calloc(1, size + 1) : NULL;
    }
    if (size && handover_has(state, *text))
        handover_bytes(state, *text, size);
}

void handover_add_descriptor(struct handover *state, int fd)
{
    int *fds = reallocarray(state->fds, state->fd_count + 1, sizeof(*fds));

    if (!fds) {
        handover_has(state, NULL);
        return;
    }
    state->fds = fds;
    fds[state->fd_count++] = fd;
}

int handover_descriptor(struct handover *state, int fd)
{
    if (!handover_number(state, fd >= 0))
        return -1;
    if (!state->is_loading) {
        handover_add_descriptor(state, fd);
        return fd;
    }
    if (!handover_require(state, state->fds_taken < state->fd_count))
        return -1;
    return state->fds[state->fds_taken++];
}

void handover_begin(struct handover *state)
{
    state->version = (uint32_t)handover_number(state, HANDOVER_VERSION);
    if (state->version < HANDOVER_VERSION_MIN)
        handover_fail(state, -EPROTONOSUPPORT,
                      "it is older than the previous release: unmount it and mount again");
    else if (state->version > HANDOVER_VERSION)
        handover_fail(state, -EPROTONOSUPPORT,
                      "the state has version %u, and this program reads %d to %d", state->version,
                      HANDOVER_VERSION_MIN, HANDOVER_VERSION);
}

void handover_fini(struct handover *state)
{
    while (state->is_loading && state->fds_taken < state->fd_count)
        env_close(state->fds[state->fds_taken++]);
    free(state->fds);
    free(state->data);
    *state = (struct handover){ .is_loading = state->is_loading };
}
