/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The bodies of what bricks and clients ask glusterd over TCP (spec/wire.md 2.1), checked: they
 * come from anybody. Texts point into the request and are changed by reading.
 *
 *     struct getspec_request in;
 *     ret = getspec_request_read(&req->body, &in);
 */
#pragma once

#include "rpc/xdr.h"

enum {
    GETSPEC_KEY_MAX = 254,
    BRICK_PATH_MAX = 4096,
    REQUEST_DICT_BYTES_MAX = 64 << 10,
};

struct getspec_request {
    uint32_t flags;
    const char *key;
    int64_t min_op_version, max_op_version; /* that the asker can do; 1 when it does not say */
    bool is_mortar;
};
must_check int getspec_request_read(struct reader *body,
                                    struct getspec_request *ret_request) nowait;

struct sign_request {
    const char *brick;
    uint16_t port;
    uint32_t last; /* signin: pid; signout: port of rdma */
};
must_check int sign_request_read(struct reader *body, struct sign_request *ret_request) nowait;
/* PORTBYBRICK */
must_check int brick_request_read(struct reader *body, const char **ret_brick) nowait;
/* GET_VOLUME_INFO, GET_SNAPSHOT_INFO: *ret_volume is the caller's, to free. */
must_check int volume_request_read(struct reader *body, char **ret_volume) nowait;
