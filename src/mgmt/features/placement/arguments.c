/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/placement/arguments.h"

#include <ctype.h>
#include <stdlib.h>

#include "core/quantity.h"
#include "mgmt/command/brick_name.h"
#include "mgmt/command/servers.h"
#include "mgmt/features/placement/placement.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

enum {
    SECONDS_MAX = 365 * 86400,
    SIZE_MIN_BYTES = 1 << 20
};

int argument_label(struct change *change, const char *key, char label[DISK_LABEL_SIZE])
{
    const char *text = command_text(change->request, key, NULL);

    if (!text)
        return 0;
    bool is_valid = isalnum((unsigned char)*text) && strlen(text) < DISK_LABEL_SIZE;
    for (const char *at = text; *at; at++)
        is_valid &= isalnum((unsigned char)*at) || strchr("-_.", *at);
    if (!is_valid)
        return refuse(change,
                      "The name of a %s has up to %d letters, digits, '-', '_' and '.', and begins "
                      "with a letter or digit",
                      key, DISK_LABEL_SIZE - 1);
    snprintf(label, DISK_LABEL_SIZE, "%s", strcasecmp(text, "none") == 0 ? NO_LABEL : text);
    return 0;
}

/* The grammar of volfiles is tried too, because release 0.5 took it. */
int argument_seconds(struct change *change, const char *key, uint64_t *seconds)
{
    const char *text = command_text(change->request, key, NULL);

    if (!text)
        return 0;
    *seconds = 0;
    if (strcasecmp(text, "off") == 0)
        return 0;
    if ((quantity_duration_in(text, NS_PER_S, seconds) < 0 &&
         option_parse_time(text, seconds) < 0) ||
        !*seconds || *seconds > SECONDS_MAX)
        return refuse(change, "'%s' is not a duration from 1s to 365d, or 'off'", text);
    change_note(change, "Note: %s is %s", key, human_duration(*seconds * NS_PER_S).text);
    return 0;
}

int argument_size(struct change *change, uint64_t *bytes)
{
    const char *text = command_text(change->request, "size", NULL);

    if (!text)
        return 0;
    *bytes = 0;
    if (strcasecmp(text, "none") == 0)
        return 0;
    if ((quantity_size(text, bytes) < 0 && option_parse_size(text, bytes) < 0) ||
        *bytes < SIZE_MIN_BYTES || *bytes > INT64_MAX)
        return refuse(change, "'%s' is not a size of at least 1M, such as 500G or 2T", text);
    change_note(change, "Note: size is %s", human_bytes((long long)*bytes).text);
    return 0;
}

int argument_disks(struct change *change, const struct disk_list *disks, bool is_named[DISKS_MAX])
{
    const char *name = field_text(change->request, "disk");
    AUTO_FREE char *host = NULL, *path = NULL;
    bool has_any = false;
    gfid_t node;

    const int ret = strchr(name, '/') ? brick_name_parse(change, name, &host, &path) : 0;
    if (ret < 0)
        return ret;
    if (!*name || server_of_host(change->glusterd, host ?: name, &node) < 0)
        return refuse(change, "%s is not a server of the pool", host ?: name);
    for (unsigned i = 0; i < disks->count; i++) {
        is_named[i] = gfid_equal(&disks->all[i].node, &node) &&
                      (!path || strcmp(disks->all[i].path, path) == 0);
        has_any |= is_named[i];
    }
    return has_any ? 0 : refuse(change, "The pool has no disk at %s", name);
}
