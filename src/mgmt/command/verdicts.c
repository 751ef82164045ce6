/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/verdicts.h"

#include <errno.h>

#include "rpc/command.h"

/* Daemons leave out a count of 0, but always list the first entry that they have counted. */
static int search_parse(json_t *reply, struct copies_verdict *verdict)
{
    json_t *entries;

    if (json_unpack(reply, "{s:i, s:o, s?I}", "error", &verdict->error, "entries", &entries,
                    "last-copy", &verdict->last_copies) < 0 ||
        !json_is_array(entries) || (json_array_size(entries) > 0 && verdict->last_copies <= 0))
        return -EBADMSG;
    verdict->example = command_text(json_array_get(entries, 0), "path", "");
    return 0;
}

/* A daemon that does not know the brick replies with no key at all. Dispersed sets have no quorum
 * to hold. */
int copies_verdict_parse(json_t *reply, struct copies_verdict *ret_verdict)
{
    *ret_verdict = (struct copies_verdict){ .obstacle = "", .example = "" };
    if (command_number(reply, "ret", -1) != 0)
        return -EREMOTE;
    if (json_unpack(reply, "{s?s, s?b, s?b, s?b}", "obstacle", &ret_verdict->obstacle,
                    "is-connected", &ret_verdict->is_connected, "holds-quorum",
                    &ret_verdict->holds_quorum, "fills-others", &ret_verdict->fills_others) < 0)
        return -EBADMSG;
    if (json_object_get(reply, "entries") || json_object_get(reply, "error") ||
        json_object_get(reply, "last-copy"))
        return search_parse(reply, ret_verdict);
    return json_object_get(reply, "is-connected") ? 0 : -EBADMSG;
}

int leftover_verdict_parse(json_t *reply, struct leftover_verdict *ret_verdict)
{
    *ret_verdict = (struct leftover_verdict){ 0 };
    if (command_number(reply, "ret", -1) != 0)
        return -EREMOTE;
    if (json_unpack(reply, "{s?s}", "file", &ret_verdict->file) < 0)
        return -EBADMSG;
    if (!ret_verdict->file &&
        json_unpack(reply, "{s:b, s:b, s:I, s?I}", "unfinished", &ret_verdict->is_unfinished,
                    "has-begun", &ret_verdict->has_begun, "passed", &ret_verdict->passed, "total",
                    &ret_verdict->total) < 0)
        return -EBADMSG;
    return 0;
}
