/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/bitrot/bitrot.h"

#include <errno.h>

#include "mgmt/command/all_servers.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/recall.h"
#include "mgmt/features/snapshots/snapshots.h"
#include "mgmt/volume/commands.h"
#include "rpc/json_fields.h"

/* --- changes ---------------------------------------------------------------------------------- */

static bool is(const json_t *request, const char *verb, const char *value)
{
    return field_is(request, "verb", verb) && (!value || field_is(request, "value", value));
}

/* A volume that has checksums by default keeps them. */
static int enable(struct change *change)
{
    struct volume *volume = change->volume;
    int ret = 0;

    if (volume_has(volume, BITROT_OPTION))
        return refuse(change, "Bitrot is already enabled");
    if (!bitrot_is_on(volume))
        ret = all_servers_check(change, "bitrot detection")
                  ?: leases_recall(change, RECALL_ALL) ?: bitrot_generation_renew(volume);
    return ret ?: volume_set_option(volume, BITROT_OPTION, "on")
               ?: volume_set_option(volume, SCRUB_OPTION, "Active");
}

/* The snapshot would have checksums that later writes have not removed. */
static int disable(struct change *change)
{
    struct volume *volume = change->volume;

    return snapshots_check_none_taken(change) ?: volume_set_option(volume, BITROT_OPTION, "off")
               ?: volume_set_option(volume, SCRUB_OPTION, "Inactive");
}

static int number_set(struct change *change, const char *option, const char *value)
{
    int64_t number = 0;

    if (option_parse_int(value, &number) < 0 || number < 1 || number > INT32_MAX)
        return refuse(change, "The value must be from 1 to %d", INT32_MAX);
    return volume_set_option(change->volume, option, value);
}

static int setting_change(struct change *change)
{
    const json_t *request = change->request;
    const char *value = field_text(request, "value");
    struct volume *volume = change->volume;

    if (is(request, "disable", NULL))
        return disable(change);
    if (is(request, "scrub", "pause") || is(request, "scrub", "resume")) {
        if (scrub_is_paused(volume) == is(request, "scrub", "pause"))
            return refuse(change, "Scrub is already %sd for volume %s", value, change->name);
        return volume_set_option(volume, SCRUB_OPTION,
                                 scrub_is_paused(volume) ? "Active" : "pause");
    }
    if (is(request, "scrub-throttle", NULL) && scrub_choice_find(scrub_throttles, value))
        return volume_set_option(volume, THROTTLE_OPTION, value);
    if (is(request, "scrub-frequency", NULL) && scrub_choice_find(scrub_frequencies, value))
        return volume_set_option(volume, FREQUENCY_OPTION, value);
    if (is(request, "signing-time", NULL))
        return number_set(change, "features.expiry-time", value);
    if (is(request, "signer-threads", NULL))
        return number_set(change, "features.signer-threads", value);
    return refuse(change, "Invalid bit rot option : %s", field_text(request, "verb"));
}

static int volume_check(struct change *change, const struct volume *volume)
{
    if (!volume)
        return refuse_unknown_volume(change);
    /* The owner may decline the default before it has begun. */
    if (is(change->request, "disable", NULL) && (bitrot_is_on(volume) || bitrot_is_due(volume)))
        return 0;
    if (volume->status != VOLUME_STARTED)
        return refuse(change, "Volume is stopped, start volume before executing bit rot command.");
    if (!bitrot_is_on(volume) && !is(change->request, "enable", NULL))
        return refuse(change, "Bitrot is not enabled on volume %s", change->name);
    return 0;
}

static int prepare(struct change *change)
{
    return volume_check(change, change->volume)
               ?: (is(change->request, "enable", NULL) ? enable(change) : setting_change(change));
}

static json_t *success_text(const json_t *request)
{
    const char *verb = field_text(request, "verb"), *value = field_text(request, "value");
    const char *name = field_text(request, "volume");

    if (is(request, "enable", NULL) || is(request, "disable", NULL))
        return json_sprintf("success bitrot %sd for volume %s", verb, name);
    if (is(request, "scrub", "ondemand"))
        return json_sprintf("scrubber started ondemand for volume %s", name);
    if (is(request, "scrub", NULL))
        return json_sprintf("scrubber %sd for volume %s", value, name);
    return strncmp(verb, "scrub-", strlen("scrub-")) == 0
               ? json_sprintf("%s is set to %s successfully for volume %s", verb, value, name)
               : json_string("success");
}

/* --- the bricks ------------------------------------------------------------------------------- */

static json_t *node_of(json_t *nodes, const struct config *config, const struct brick *brick)
{
    const bool is_here = gfid_equal(&brick->node, &config->node);
    char id[UUID_TEXT_SIZE];

    gfid_format(&brick->node, id);
    for (size_t i = 0; i < json_array_size(nodes); i++)
        if (field_is(json_array_get(nodes, i), "id", id))
            return json_array_get(nodes, i);
    json_t *node = json_pack("{s:s, s:s, s:[]}", "id", id, "name",
                             is_here ? "localhost" : brick->host, "files");
    return json_array_insert_new(nodes, is_here ? 0 : json_array_size(nodes), node) < 0 ? NULL
                                                                                        : node;
}

static void field_keep(json_t *node, const json_t *state, const char *key, bool keeps_least)
{
    const long long value = field_number(state, key);

    if (!json_object_get(node, key) || (value < field_number(node, key)) == keeps_least)
        field_put(node, key, json_integer(value));
}

/* A server has scrubbed when all its bricks have. */
static void state_add(json_t *node, const json_t *state, const struct brick *brick)
{
    static const char *const sums[] = { "scrubbed", "skipped", "damaged", "repaired" };
    const json_t *files = json_object_get(state, "files");

    for (size_t i = 0; i < ARRAY_SIZE(sums); i++)
        field_add(node, sums[i], field_number(state, sums[i]));
    field_keep(node, state, "ended", true);
    field_keep(node, state, "duration", false);
    field_keep(node, state, "left-s", false);
    if (command_truth(state, "scanning"))
        field_keep(node, state, "scan-percent", true);
    if (command_truth(state, "scrubbing")) {
        field_put(node, "scrubbing", json_true());
        field_keep(node, state, "percent", true);
    }
    if (command_truth(state, "scanning") || field_number(state, "queued") > 0)
        field_put(node, "signing", json_true());
    for (size_t i = 0; i < json_array_size(files); i++) {
        field_put(json_array_get(files, i), "brick", json_string(brick->path));
        field_append(node, "files", json_incref(json_array_get(files, i)));
    }
}

static void status_put(json_t *answer, const struct glusterd *glusterd, const struct config *config,
                       const struct volume *volume, const json_t *replies)
{
    json_t *nodes = json_array();
    bool is_scrubbing = false;

    for (unsigned i = 0; i < volume->brick_count; i++) {
        const json_t *state = json_object_get(json_array_get(replies, i), "bitrot");
        is_scrubbing |= command_truth(state, "scrubbing");
        if (state)
            state_add(node_of(nodes, config, &volume->bricks[i]), state, &volume->bricks[i]);
    }
    field_put(answer, "nodes", nodes);
    field_put(answer, "state",
              json_string(scrub_is_paused(volume) ? "Paused"
                          : is_scrubbing          ? "Active (In Progress)"
                                                  : "Active (Idle)"));
    field_put(answer, "impact",
              json_string(scrub_choice(volume, THROTTLE_OPTION, scrub_throttles)->word));
    field_put(answer, "frequency",
              json_string(scrub_choice(volume, FREQUENCY_OPTION, scrub_frequencies)->word));
    field_put(answer, "logs", json_sprintf("%s/bricks", glusterd->paths.log_dir));
}

static json_t *scrubber_ask(struct change *change)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    const struct volume *volume = config_volume(config, change->name);
    const bool starts = is(change->request, "scrub", "ondemand");
    int ret = volume_check(change, volume);

    if (ret == 0 && starts && scrub_is_paused(volume))
        ret = refuse(change, "Scrubber is paused for volume %s. Resume it first", change->name);
    if (ret != 0)
        return change_answer(change, ret);
    json_auto_t *replies = data_bricks_ask(change->glusterd, volume,
                                           starts ? "bitrot-scrub" : "bitrot-status",
                                           env_now_ns() + ASK_LIMIT_S * NS_PER_S);
    json_t *answer = command_ok();
    if (starts)
        field_put(answer, "message", success_text(change->request));
    else
        status_put(answer, change->glusterd, config, volume, replies);
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (command_number(json_array_get(replies, i), "ret", -1) < 0)
            field_put(answer, "notes",
                      json_sprintf("%s%sNote: brick %s:%s does not respond",
                                   field_text(answer, "notes"),
                                   *field_text(answer, "notes") ? "\n" : "", volume->bricks[i].host,
                                   volume->bricks[i].path));
    return answer;
}

json_t *volume_bitrot(const json_t *request, void *arg)
{
    CHANGE change = change_of(arg, request, NULL);

    if (is(request, "scrub", "status") || is(request, "scrub", "ondemand"))
        return scrubber_ask(&change);
    int ret = change_run(&change, prepare);
    if (ret == 0)
        change_await_bricks(&change);
    json_t *answer = change_answer(&change, ret);
    if (ret == 0)
        field_put(answer, "message", success_text(request));
    return answer;
}
