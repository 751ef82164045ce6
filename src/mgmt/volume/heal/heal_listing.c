/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volume/heal/heal_listing.h"

#include <errno.h>
#include <string.h>

#include "mgmt/command/progress.h"
#include "mgmt/process/services/heal_service.h"

/* Lists and counts add up. For the rest the later part is right. */
static int part_add(json_t *whole, json_t *part)
{
    static const char *const states[] = { "pending", "split-brain", "healing",
                                          "healed",  "failed",      "last-copy" };
    json_t *entries = json_object_get(whole, "entries");
    int failures = 0;

    for (unsigned i = 0; i < ARRAY_SIZE(states); i++) {
        const int64_t sum = command_number(whole, states[i], 0) +
                            command_number(part, states[i], 0);
        if (sum > 0)
            failures |= json_object_set_new(part, states[i], json_integer(sum));
    }
    if (entries && json_object_get(part, "entries"))
        failures |= json_array_extend(entries, json_object_get(part, "entries")) |
                    json_object_set(part, "entries", entries);
    json_object_del(part, "cursor");
    return failures | json_object_update(whole, part) ? -ENOMEM : 0;
}

json_t *heal_listing_ask(struct glusterd *glusterd, const struct volume *volume,
                         const struct listing_request *request)
{
    json_auto_t *fields = request->fields;
    json_auto_t *whole = json_object();
    int ret = json_object_set_new(fields, "cursor", json_object()) < 0 ? -ENOMEM : 0;
    long long passed = 0;

    while (ret == 0) {
        if (request->limit_s == 0)
            progress_wait(request->doing);
        json_auto_t *part = heal_service_ask(glusterd, volume, request->what, json_copy(fields),
                                             request->limit_s);
        if (command_number(part, "ret", -1) != 0)
            return TAKE(part);
        json_auto_t *cursor = json_incref(json_object_get(part, "cursor"));
        passed = command_number(cursor, "passed", passed);
        ret = part_add(whole, part);
        /* A command that is short does not depend on its caller. */
        const int noted = progress_note("%s: %lld entries so far", request->doing, passed);
        if (ret == 0 && !cursor)
            return TAKE(whole);
        ret = ret ?: noted ?: (json_object_set(fields, "cursor", cursor) < 0 ? -ENOMEM : 0);
        if (ret == 0 && request->between)
            request->between(request->arg);
    }
    return command_error(-1, -ret, "%s", strerror(-ret));
}
