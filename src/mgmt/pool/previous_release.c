/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/pool/previous_release.h"

#include <errno.h>

#include "mgmt/config/config.h"
#include "rpc/json_fields.h"

#define NEWEST_STEP "quota-owners-supported" /* 0.7 lacks it */

json_t *previous_release_hello(json_t *hello)
{
    static const char *const flags[] = { "can-secure", "takes-parts", "takes-patches" };

    for (size_t i = 0; i < ARRAY_SIZE(flags); i++)
        field_put(hello, flags[i], json_true());
    return hello;
}

json_t *previous_release_reply(const char *step, json_t *reply)
{
    static const char *const confirmed[] = {
        "data-supported",  "inherited-options-supported", "placement-supported", "points-supported",
        "quota-supported", "retention-supported",         "topology-supported",  "trash-supported",
        NEWEST_STEP,
    };

    for (size_t i = 0; i < ARRAY_SIZE(confirmed); i++) {
        if (strcmp(step, confirmed[i]) == 0) {
            json_decref(reply);
            return command_ok();
        }
    }
    if (strcmp(step, "disk-survey") == 0)
        field_put(reply, "moves", json_true());
    return reply;
}

int previous_release_recognize(struct rpc_client *client, uint64_t until_ns)
{
    /* Without an epoch it waits for no configuration. */
    json_auto_t *envelope = json_pack("{s:s, s:o, s:{s:s}}", "command", "step", "epoch",
                                      epoch_to_json(&(struct epoch){ 0 }), "request", "command",
                                      NEWEST_STEP);
    json_auto_t *outer = NULL;
    const int ret = command_call(client, envelope, until_ns, &outer);
    const json_t *reply = json_object_get(outer, "reply");

    if (ret < 0)
        return ret;
    if (command_number(reply, "ret", -1) == 0)
        return 1;
    return field_number(reply, "errno") == EOPNOTSUPP ? 0 : -EBADMSG;
}
