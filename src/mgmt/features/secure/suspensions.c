/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A server that cannot store a client's removal, as with a full disk, keeps it in memory. */
#include <pthread.h>

#include "mgmt/command/servers.h"
#include "mgmt/features/secure/records.h"
#include "rpc/json_fields.h"

enum {
    TELL_LIMIT_S = 5
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static json_t *suspensions; /* the requests; each counts until the configuration has its index */

json_t *client_suspend_here(const json_t *request, void *arg)
{
    AUTO(config) config = pool_get(((struct glusterd *)arg)->pool);

    if ((uint64_t)field_number(request, "index") <= config->index)
        return command_ok();
    HOLD(&mutex);
    suspensions = suspensions ?: json_array();
    return json_array_append_new(suspensions, json_deep_copy(request)) < 0 ? NULL : command_ok();
}

bool client_is_suspended(const struct config *config, const char *key, const struct volume *volume)
{
    HOLD(&mutex);

    for (size_t i = 0; i < json_array_size(suspensions); i++) {
        const json_t *request = json_array_get(suspensions, i);
        if ((uint64_t)field_number(request, "index") > config->index &&
            field_is(request, "key", key) &&
            strcmp(command_text(request, "volume", volume->name), volume->name) == 0)
            return true;
    }
    return false;
}

void client_suspend(const struct change *change, const char *key, json_t *answer)
{
    AUTO(config) config = pool_get(change->glusterd->pool);

    for (size_t i = 0; i < json_array_size(change->settled); i++) {
        json_t *settled = json_array_get(change->settled, i);
        const gfid_t node = uuid_field(settled, "node");
        if (!command_truth(settled, "unreachable"))
            continue;
        json_t *request = json_pack("{s:s, s:s, s:I, s:s*}", "command", "client-suspend", "key",
                                    key, "index", (json_int_t)config->index, "volume",
                                    change->volume ? change->volume->name : NULL);
        json_auto_t *reply = server_call(change->glusterd, &node, request,
                                         env_now_ns() + TELL_LIMIT_S * NS_PER_S);
        if (command_number(reply, "ret", -1) != 0)
            continue;
        json_object_del(settled, "unreachable");
        const char *notes = field_text(answer, "notes");
        field_put(
            answer, "notes",
            json_sprintf(
                "%s%sWarning: %s refuses the client, but cannot store that. Do not restart it "
                "before you have followed 'gluster health'.",
                notes, *notes ? "\n" : "", field_text(settled, "host")));
    }
}
