/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/process/handshake_request.h"

#include "fop/keys.h"
#include "rpc/dict_wire.h"

static int dict_read(struct reader *body, struct dict **ret_dict)
{
    uint8_t *bytes;
    uint32_t count;
    int ret = reader_opaque(body, REQUEST_DICT_BYTES_MAX, &bytes, &count);

    return ret < 0 ? ret : dict_decode_legacy(bytes, count, ret_dict);
}

static int64_t op_version_of(const struct dict *dict, const char *key)
{
    int64_t value;

    return dict_get_int(dict, key, &value) == 0 ? value : 1;
}

int getspec_request_read(struct reader *body, struct getspec_request *ret_request)
{
    AUTO(dict) dict = NULL;
    uint32_t flags;
    char *key;
    int ret = reader_u32(body, &flags);

    if (ret == 0)
        ret = reader_str(body, GETSPEC_KEY_MAX, &key);
    if (ret == 0)
        ret = dict_read(body, &dict);
    if (ret < 0)
        return ret;
    *ret_request = (struct getspec_request){
        .flags = flags,
        .key = key,
        .min_op_version = op_version_of(dict, "min-op-version"),
        .max_op_version = op_version_of(dict, "max-op-version"),
        .is_mortar = dict_get(dict, TRASH_CLIENT_KEY),
    };
    return 0;
}

int brick_request_read(struct reader *body, const char **ret_brick)
{
    char *brick;
    int ret = reader_str(body, BRICK_PATH_MAX, &brick);

    if (ret == 0)
        *ret_brick = brick;
    return ret;
}

int sign_request_read(struct reader *body, struct sign_request *ret_request)
{
    struct sign_request request = { 0 };
    uint32_t port = 0;
    int ret = brick_request_read(body, &request.brick);

    if (ret == 0)
        ret = reader_u32(body, &port);
    if (ret == 0)
        ret = reader_u32(body, &request.last);
    if (ret < 0)
        return ret;
    if (port > UINT16_MAX)
        return -EBADMSG;
    request.port = (uint16_t)port;
    *ret_request = request;
    return 0;
}

int volume_request_read(struct reader *body, char **ret_volume)
{
    AUTO(dict) dict = NULL;
    int ret = dict_read(body, &dict);
    if (ret < 0)
        return ret;

    const char *name = dict_get_str(dict, "volname");
    char *copy = strdup(name ? name : "");
    if (!copy)
        return -ENOMEM;
    *ret_volume = copy;
    return 0;
}
