/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whatever a stranger asks glusterd: no crash, and what was accepted is text within its limits. The
 * first byte chooses the question. */
#include <assert.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/process/handshake_request.h"
#include "small_stack.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_getspec(struct reader *body)
{
    struct getspec_request in;

    if (getspec_request_read(body, &in) == 0)
        assert(strlen(in.key) <= GETSPEC_KEY_MAX);
}

static void check_sign(struct reader *body)
{
    struct sign_request in;

    if (sign_request_read(body, &in) == 0)
        assert(strlen(in.brick) <= BRICK_PATH_MAX);
}

static void check_volume(struct reader *body)
{
    char *volume = NULL;

    if (volume_request_read(body, &volume) == 0)
        assert(strlen(volume) <= REQUEST_DICT_BYTES_MAX);
    free(volume);
}

static int one_input(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    uint8_t *copy = malloc(size); /* reading changes it; and its end is the heap's, so it is seen */
    assert(copy);
    memcpy(copy, data, size);
    struct reader body = reader_of(copy + 1, size - 1);
    if (copy[0] % 3 == 0)
        check_getspec(&body);
    else if (copy[0] % 3 == 1)
        check_sign(&body);
    else
        check_volume(&body);
    free(copy);
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    return on_small_stack(one_input, data, size);
}
