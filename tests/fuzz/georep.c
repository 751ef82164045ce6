/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Messages, xattrs, positions and saved state are refused, or survive being written again. */
#include "georep/primary/sync.h"
#include "rpc/command.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void message_try(const uint8_t *data, size_t size)
{
    GEO_MESSAGE message = { 0 };
    GEO_MESSAGE again = { 0 };
    AUTO(dict) xattrs = dict_new();
    struct writer w = { 0 };
    void *body = malloc(size);

    if (!body || geo_message_decode(memcpy(body, data, size), size, &message) < 0)
        return;
    assert(!message.name || (!strchr(message.name, '/') && strcmp(message.name, "..") != 0));
    geo_message_encode(&w, &message);
    assert(geo_message_decode(w.data, w.used, &again) == 0 && again.bytes == message.bytes);
    if (xattrs && geo_xattrs_decode(&message, xattrs) == 0)
        assert(!dict_get(xattrs, "trusted.gfid"));
}

static void state_try(const uint8_t *data, size_t size)
{
    json_auto_t *saved = NULL;
    struct sync sync = { 0 };

    if (command_parse((const char *)data, size, &saved) < 0)
        return;
    sync_init(&sync, saved);
    json_decref(sync_save(&sync));
    sync_fini(&sync);
}

static void position_try(const uint8_t *data, size_t size)
{
    json_auto_t *position = geo_position_decode(data, size);
    AUTO_FREE char *text = position ? geo_position_encode(position, "brick") : NULL;
    json_auto_t *again = text ? geo_position_decode(text, strlen(text)) : NULL;

    assert(!again || json_object_size(json_object_get(again, "bricks")) ==
                         json_object_size(json_object_get(position, "bricks")));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 0) {
        message_try(data, size);
        state_try(data, size);
        position_try(data, size);
    }
    return 0;
}
