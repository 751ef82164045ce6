/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/commands/recall.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/env.h"
#include "mgmt/commands/ask.h"

static void print_lease(FILE *out, const json_t *lease, const struct brick *brick)
{
    long long holder = command_number(lease, "holder", 0);

    fprintf(out, "\n%s (%s) on %s: ", command_text(lease, "file", ""),
            command_text(lease, "access", ""), brick->host);
    if (command_truth(lease, "passthrough"))
        fprintf(out, "opened by process %lld with kernel passthrough of mount process %lld",
                (long long)command_number(lease, "opener", 0), holder);
    else
        fprintf(out, "process %lld does not answer the recall", holder);
}

/* Returns the number of leases that are still out. */
static int64_t print_leases(FILE *out, const json_t *replies, const struct volume *volume)
{
    int64_t outstanding = 0;
    int64_t named = 0;

    for (unsigned i = 0; i < volume->brick_count; i++) {
        const json_t *reply = json_array_get(replies, i);
        const json_t *leases = json_object_get(reply, "leases");
        outstanding += command_number(reply, "outstanding", 0);
        for (size_t j = 0; j < json_array_size(leases); j++, named++)
            print_lease(out, json_array_get(leases, j), &volume->bricks[i]);
    }
    if (outstanding > named)
        fprintf(out, "\nand %lld more", (long long)(outstanding - named));
    return outstanding;
}

static int refuse_if_outstanding(struct change *change, const json_t *replies,
                                 const struct volume *volume)
{
    AUTO_FREE char *list = NULL;
    size_t bytes = 0;
    FILE *out = open_memstream(&list, &bytes);

    if (!out)
        return -ENOMEM;
    int64_t outstanding = print_leases(out, replies, volume);
    if (fclose(out) != 0)
        return -ENOMEM;
    if (outstanding == 0)
        return 0;
    return refuse(change,
                  "Volume %s has open files with direct access to a brick:%s\n"
                  "Close these files or resume these processes, then try again.",
                  change->name, list);
}

int leases_recall(struct change *change, enum recall_scope scope)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    const struct volume *volume = config_volume(config, change->name);

    if (!volume || volume->status != VOLUME_STARTED)
        return 0;
    json_t *request = json_pack("{s:s, s:b}", "command", "recall", "readers", scope == RECALL_ALL);
    json_t *replies = bricks_ask_all(change->glusterd, volume, ALL_BRICKS, request,
                                     env_now_ns() + ASK_LIMIT_S * NS_PER_S);
    int ret = replies ? refuse_if_outstanding(change, replies, volume) : -ENOMEM;
    json_decref(replies);
    return ret;
}

static bool is_on(const struct volume *volume, const char *key)
{
    const char *text = volume ? volume_option(volume, key) : NULL;
    bool value = false;

    return text && option_parse_bool(text, &value) == 0 && value;
}

int leases_recall_for_options(struct change *change)
{
    static const char *const keys[] = { "features.read-only", "features.barrier" };
    AUTO(config) config = pool_get(change->glusterd->pool);
    const struct volume *before = config_volume(config, change->name);

    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        if (is_on(change->volume, keys[i]) && !is_on(before, keys[i]))
            return leases_recall(change, RECALL_WRITERS);
    return 0;
}
