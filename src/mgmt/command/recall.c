/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/recall.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "brick/layout.h"
#include "brick/lease_record.h"
#include "core/env.h"
#include "core/env_local.h"
#include "fop/keys.h"
#include "fop/uid_list.h"
#include "graph/bypass.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/servers.h"

/* --- a brick that is down --------------------------------------------------------------------- */

struct inspection {
    const char *brick_path;
    unsigned rights;
    json_t *leases;
};

static void add_if_in_use(json_t *leases, int root, uint32_t slot,
                          const struct lease_record *record)
{
    char gfid[UUID_TEXT_SIZE];
    char path[BRICK_HANDLE_PATH_SIZE];

    gfid_format(&record->gfid, gfid);
    brick_handle_path(gfid, path);
    AUTO_FD fd = env_openat(root, path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0);
    if (fd < 0 || !(record->rights & BYPASS_WRITE ? env_file_has_writers(fd)
                                                  : lease_slot_is_locked(fd, slot)))
        return;
    json_t *lease = json_pack("{s:o, s:s, s:i, s:i, s:b}", "file", json_sprintf("<gfid:%s>", gfid),
                              "access", record->rights & BYPASS_WRITE ? "write" : "read", "holder",
                              record->holder_pid, "opener", record->opener_pid, "passthrough",
                              true);
    json_array_append_new(leases, lease);
}

static void inspect_hop(void *arg)
{
    const struct inspection *inspection = arg;
    AUTO_FREE struct lease_record *records = NULL;
    AUTO_FD root = env_openat(AT_FDCWD, inspection->brick_path, O_PATH | O_CLOEXEC, 0);
    int count = root < 0 ? 0 : lease_records_read(root, BRICK_OWN_DIR "/" LEASES_FILE, &records);

    for (int slot = 0; slot < count; slot++)
        if ((records[slot].rights & BYPASS_PINNED) && (records[slot].rights & inspection->rights))
            add_if_in_use(inspection->leases, root, (uint32_t)slot, &records[slot]);
}

json_t *leases_inspect_here(const json_t *request, void *arg)
{
    struct inspection inspection = {
        .brick_path = command_text(request, "path", ""),
        .rights = command_truth(request, "all") ? BYPASS_ALL : BYPASS_WRITE,
        .leases = json_array(),
    };

    (void)arg;
    hop(pool_default(), inspect_hop, &inspection);
    return json_pack("{s:i, s:o}", "ret", 0, "leases", inspection.leases);
}

/* Only passthrough outlives its brick, and it begins only while a volume has one brick. If the
 * first brick has not replied, its server reads its journal instead. false: nobody could tell. */
static bool inspect_down_brick(const struct change *change, const struct volume *volume,
                               enum recall_scope scope, json_t *replies)
{
    if (volume->brick_count == 0 || command_number(json_array_get(replies, 0), "ret", -1) == 0)
        return true;
    json_t *request = json_pack("{s:s, s:s, s:b}", "command", "leases-inspect", "path",
                                volume->bricks[0].path, "all", scope == RECALL_ALL);
    json_auto_t *reply = server_call(change->glusterd, &volume->bricks[0].node, request,
                                     env_now_ns() + ASK_LIMIT_S * NS_PER_S);
    json_t *leases = json_object_get(reply, "leases");
    if (leases)
        json_array_set_new(replies, 0,
                           json_pack("{s:i, s:O}", "outstanding", (int)json_array_size(leases),
                                     "leases", leases));
    return leases != NULL;
}

/* --- the recall ------------------------------------------------------------------------------- */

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
                  "Close these files on all clients, or resume these processes, then try again.",
                  change->name, list);
}

static json_t *ask_bricks(const struct change *change, const struct volume *volume,
                          enum recall_scope scope)
{
    json_t *request = json_pack("{s:s, s:b}", "command", "recall", "readers", scope == RECALL_ALL);

    return bricks_ask_all(change->glusterd, volume, ALL_BRICKS, request,
                          env_now_ns() + ASK_LIMIT_S * NS_PER_S);
}

/* A new replica would miss passthrough writes for good, and a read-only volume would take them.
 * Commands that only take a brick out of service must work while its server is down. */
static bool needs_certainty(const struct volume *volume, enum recall_scope scope, bool is_option)
{
    return volume->type == VOLUME_DISTRIBUTE && volume->status != VOLUME_CREATED &&
           (scope == RECALL_ALL || (is_option && volume->brick_count == 1));
}

static int recall(struct change *change, enum recall_scope scope, bool is_option)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    const struct volume *volume = config_volume(config, change->name);

    if (!volume)
        return 0;
    json_t *replies = volume->status == VOLUME_STARTED ? ask_bricks(change, volume, scope)
                                                       : json_pack("[n]");
    if (!replies)
        return -ENOMEM;
    bool is_known = inspect_down_brick(change, volume, scope, replies);
    int ret = refuse_if_outstanding(change, replies, volume);
    json_decref(replies);
    if (ret < 0 || is_known || !needs_certainty(volume, scope, is_option))
        return ret;
    return refuse(change,
                  "Files of volume %s may be open with direct access to its brick on %s, whose "
                  "glusterd does not answer. Start it, then try again.",
                  change->name, volume->bricks[0].host);
}

int leases_recall(struct change *change, enum recall_scope scope)
{
    return recall(change, scope, false);
}

static bool is_on(const struct volume *volume, const char *key)
{
    const char *text = volume ? volume_option(volume, key) : NULL;
    bool value = false;

    return text && option_parse_bool(text, &value) == 0 && value;
}

int leases_recall_for_options(struct change *change)
{
    static const char *const keys[] = { "features.read-only", "features.barrier",
                                        "features.worm-file-level", "features.immutable-files" };
    AUTO(config) config = pool_get(change->glusterd->pool);
    const struct volume *before = config_volume(config, change->name);

    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        if (is_on(change->volume, keys[i]) && !is_on(before, keys[i]))
            return recall(change, RECALL_WRITERS, true);
    if (change->volume && before && volume_option(change->volume, READ_ONLY_USERS_OPTION) &&
        !volume_option(before, READ_ONLY_USERS_OPTION))
        return recall(change, RECALL_WRITERS, true);
    return 0;
}
