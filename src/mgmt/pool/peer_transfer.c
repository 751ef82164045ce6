/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Promises: each part is answered before the next is sent, so a small message on the same
 *           connection waits for one part at most. */
#include "mgmt/pool/peer_transfer.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

enum {
    PART_LIMIT_S = 10
};

struct transfer {
    LIST_ENTRY(transfer) entry;
    int64_t id;
    char *text;
    size_t bytes;
    char sender[];
};

/* --- sending ---------------------------------------------------------------------------------- */

size_t transfer_estimate(const json_t *request)
{
    json_t *value = (json_t *)(uintptr_t)request; /* jansson iterates only over mutable objects */
    size_t bytes = json_string_length(value);

    for (size_t i = 0; i < json_array_size(value); i++)
        bytes += transfer_estimate(json_array_get(value, i));
    for (void *at = json_object_iter(value); at; at = json_object_iter_next(value, at))
        bytes += strlen(json_object_iter_key(at)) + transfer_estimate(json_object_iter_value(at));
    return bytes;
}

int transfer_send(struct rpc_client *client, const json_t *request, uint64_t until_ns,
                  json_t **ret_reply)
{
    AUTO_FREE char *text = json_dumps(request, JSON_COMPACT | JSON_ENSURE_ASCII); /* cut anywhere */
    const size_t bytes = text ? strlen(text) : 0;
    const uint64_t began_ns = env_now_ns();
    uint32_t id;

    if (!text || bytes > TRANSFER_BYTES_MAX)
        return text ? -E2BIG : -ENOMEM;
    env_random(&id, sizeof(id));
    for (size_t offset = 0;; offset += TRANSFER_PART_BYTES) {
        const bool is_last = bytes - offset <= TRANSFER_PART_BYTES;
        json_auto_t *reply = NULL;
        json_auto_t *part = json_pack("{s:s, s:I, s:I, s:b, s:s%}", "command", "part", "id",
                                      (json_int_t)id, "offset", (json_int_t)offset, "last", is_last,
                                      "text", text + offset,
                                      MIN(bytes - offset, (size_t)TRANSFER_PART_BYTES));
        if (!part)
            return -ENOMEM;
        if (is_last && until_ns != COMMAND_NO_LIMIT)
            until_ns += env_now_ns() - began_ns;
        if (is_last)
            return command_call(client, part, until_ns, ret_reply);
        int ret = command_call(client, part, env_now_ns() + PART_LIMIT_S * NS_PER_S, &reply);
        if (ret < 0 || command_number(reply, "ret", -1) != 0)
            return ret < 0 ? ret : -EREMOTEIO;
    }
}

/* --- receiving -------------------------------------------------------------------------------- */

void transfer_discard(struct transfers *transfers, const char *sender)
{
    for (struct transfer *transfer = LIST_FIRST(transfers), *next; transfer; transfer = next) {
        next = LIST_NEXT(transfer, entry);
        if (sender && strcmp(transfer->sender, sender) != 0)
            continue;
        LIST_REMOVE(transfer, entry);
        free(transfer->text);
        free(transfer);
    }
}

static struct transfer *transfer_begin(struct transfers *transfers, const char *sender, int64_t id)
{
    const size_t sender_size = strlen(sender) + 1;
    struct transfer *transfer = calloc(1, sizeof(*transfer) + sender_size);

    transfer_discard(transfers, sender);
    if (!transfer)
        return NULL;
    transfer->id = id;
    memcpy(transfer->sender, sender, sender_size);
    LIST_INSERT_HEAD(transfers, transfer, entry);
    return transfer;
}

static struct transfer *transfer_find(struct transfers *transfers, const char *sender)
{
    struct transfer *transfer = LIST_FIRST(transfers);

    while (transfer && strcmp(transfer->sender, sender) != 0)
        transfer = LIST_NEXT(transfer, entry);
    return transfer;
}

static int part_add(struct transfers *transfers, const char *sender, const json_t *part,
                    json_t **ret_request)
{
    const int64_t id = command_number(part, "id", -1), offset = command_number(part, "offset", -1);
    const char *text = command_text(part, "text", "");
    const size_t bytes = strlen(text);
    struct transfer *transfer = offset == 0 ? transfer_begin(transfers, sender, id)
                                            : transfer_find(transfers, sender);

    if (!transfer || transfer->id != id || (int64_t)transfer->bytes != offset || bytes == 0)
        return -EBADMSG;
    if (transfer->bytes + bytes > TRANSFER_BYTES_MAX)
        return -E2BIG;
    char *grown = realloc(transfer->text, transfer->bytes + bytes + 1);
    if (!grown)
        return -ENOMEM;
    memcpy(grown + transfer->bytes, text, bytes + 1);
    transfer->text = grown;
    transfer->bytes += bytes;
    return command_truth(part, "last") ? command_parse(grown, transfer->bytes, ret_request) : 0;
}

int transfer_receive(struct transfers *transfers, const char *sender, const json_t *part,
                     json_t **ret_request)
{
    int ret = part_add(transfers, sender, part, ret_request);

    if (ret < 0 || command_truth(part, "last"))
        transfer_discard(transfers, sender);
    return ret;
}
