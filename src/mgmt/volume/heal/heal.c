/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume-heal. Listings and split-brain resolutions come from this server's
 * heal daemon, which then connects to every brick. Crawls and their figures concern all daemons. */
#include <errno.h>
#include <string.h>

#include "core/log.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/brick_name.h"
#include "mgmt/command/change.h"
#include "mgmt/command/progress.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/lost_blocks.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/placement/formers.h"
#include "mgmt/pool/peers.h"
#include "mgmt/process/services/heal_service.h"
#include "mgmt/volume/commands.h"
#include "mgmt/volume/heal/copied_brick.h"
#include "mgmt/volume/heal/heal_listing.h"
#include "mgmt/volume/heal/quarantine.h"

enum {
    PART_LIMIT_S = 570, /* of a listing */
    RATES_LIMIT_MS = 500,
    BRICK_LIST_BYTES_MAX = 2 << 20,
    VOLUME_LIST_BYTES_MAX = 8 << 20
};

struct heal_command {
    struct glusterd *glusterd;
    const json_t *request;
    const struct volume *volume;
};

/* Word 0 is the volume's name. */
static const char *word_at(const json_t *request, size_t index)
{
    const char *word = json_string_value(json_array_get(json_object_get(request, "words"), index));

    return word ? word : "";
}

static bool word_is(const json_t *request, size_t index, const char *word)
{
    return strcmp(word_at(request, index), word) == 0;
}

static bool is_failure(const json_t *reply)
{
    return command_number(reply, "ret", -1) != 0;
}

static json_t *brick_row(const struct volume *volume, unsigned index, json_t *fields)
{
    const struct brick *brick = &volume->bricks[index];
    char node[UUID_TEXT_SIZE];
    json_t *row = json_pack("{s:s++, s:s, s:s, s:i, s:i}", "name", brick->host, ":", brick->path,
                            "host", brick->host, "node", gfid_format(&brick->node, node), "number",
                            index, "error", fields ? 0 : ENOTCONN);

    json_object_update(row, fields);
    return row;
}

static json_t *no_such_brick(const char *name)
{
    return command_error(-EINVAL, EINVAL, "\"%s\"- No such brick available in the volume.", name);
}

/* --- this server's daemon --------------------------------------------------------------------- */

/* view: the word after "info". */
static json_t *bricks_list(const struct heal_command *command, const char *what, const char *view,
                           int only)
{
    const struct volume *volume = command->volume;
    const bool is_summary = strcmp(view, "summary") == 0, heals = strcmp(what, "heal-info") != 0;
    unsigned bytes_max = MIN(BRICK_LIST_BYTES_MAX, VOLUME_LIST_BYTES_MAX / volume->brick_count);
    json_auto_t *bricks = json_array();
    char doing[64];

    for (unsigned i = 0; i < volume->brick_count; i++) {
        if (only != ALL_BRICKS && only != (int)i)
            continue;
        snprintf(doing, sizeof(doing), "%s brick %u of %u", heals ? "Healing from" : "Inspecting",
                 i + 1, volume->brick_count);
        const struct listing_request request = {
            .what = what,
            .fields = json_pack("{s:o, s:i, s:s, s:b}", "brick", heal_brick_id(volume, i),
                                "bytes-max", is_summary ? 0 : bytes_max, "only",
                                strcmp(view, "split-brain") == 0 ? view : "", "summary",
                                is_summary),
            .limit_s = heals ? 0 : PART_LIMIT_S, /* one file may take hours */
            .doing = doing,
        };
        json_auto_t *reply = heal_listing_ask(command->glusterd, volume, &request);
        if (is_failure(reply))
            return TAKE(reply);
        json_array_append_new(bricks, brick_row(volume, i,
                                                json_object_get(reply, "entries") ? reply : NULL));
    }
    return json_pack("{s:i, s:O}", "ret", 0, "bricks", bricks);
}

/* What the daemons of a brick's set are working on. */
static int64_t healing_count(const struct volume *volume, unsigned index, const json_t *replies)
{
    const unsigned first = index - index % volume_set_size(volume);
    int64_t count = 0;

    for (unsigned i = first; i < first + volume_set_size(volume); i++) {
        json_auto_t *id = heal_brick_id(volume, i);
        for (size_t j = 0; j < json_array_size(replies); j++)
            count += command_number(json_object_get(json_object_get(json_array_get(replies, j),
                                                                    "bricks"),
                                                    json_string_value(id)),
                                    "healing", 0);
    }
    return count;
}

/* Entries that were only counted do not show which of them are being healed. */
static void healing_add(const struct heal_command *command, const json_t *bricks)
{
    const struct volume *volume = command->volume;
    json_auto_t *replies = NULL;

    for (unsigned i = 0; i < json_array_size(bricks); i++) {
        json_t *row = json_array_get(bricks, i);
        if (json_object_del(row, "is-counted") < 0)
            continue;
        if (!replies)
            replies = servers_call(command->glusterd, volume,
                                   json_pack("{s:s, s:s, s:s}", "command", "heal-ask", "volume",
                                             volume->name, "what", "heal-rates"),
                                   env_now_ns() + RATES_LIMIT_MS * NS_PER_MS);
        const int64_t pending = command_number(row, "pending", 0);
        const int64_t healing = MIN(pending, healing_count(volume, i, replies));
        json_object_set_new(row, "pending", json_integer(pending - healing));
        json_object_set_new(row, "healing", json_integer(healing));
    }
}

static json_t *info_run(const struct heal_command *command)
{
    json_t *reply = bricks_list(command, "heal-info", word_at(command->request, 2), ALL_BRICKS);

    healing_add(command, json_object_get(reply, "bricks"));
    return reply;
}

/* Of the replica sets' results, the one that says most. */
static int outcome_of(const json_t *results)
{
    static const int rising[] = { ENOENT, ESTALE, EALREADY, ENOTCONN, 0 };
    unsigned best = 0;

    for (size_t i = 0; i < json_array_size(results); i++) {
        int error = (int)json_integer_value(json_array_get(results, i));
        unsigned rank = 0;
        while (rank < ARRAY_SIZE(rising) && rising[rank] != error)
            rank++;
        if (rank == ARRAY_SIZE(rising))
            return error;
        best = MAX(best, rank);
    }
    return rising[best];
}

static json_t *resolution_reply(const char *file, const char *policy, int error)
{
    const char *reason = strerror(error);

    if (error == 0)
        return json_pack("{s:i, s:s}", "ret", 0, "file", file);
    if (error == ENOENT || error == ESTALE)
        return command_error(-1, ENOENT, "Lookup failed on %s:%s.", file, strerror(ENOENT));
    if (error == EALREADY)
        reason = "File not in split-brain";
    else if (error == EISDIR)
        reason =
            "Give the path of the entry in conflict, which 'volume heal VOLUME progress' shows";
    else if (error == ENODATA)
        reason = "Too few bricks have that brick's state. Name a brick that was restored";
    else if (error == EIO && strcmp(policy, "brick") == 0)
        reason = "That brick has no copy of the data";
    else if (error == EIO)
        reason = strcmp(policy, "size") == 0 ? "No difference in size" : "No difference in mtime";
    return command_error(-1, error, "Healing %s failed: %s.", file, reason);
}

static json_t *split_brain_run(const struct heal_command *command)
{
    const json_t *request = command->request;
    bool names_brick = word_is(request, 2, "source-brick");
    const char *policy = names_brick                           ? "brick"
                         : word_is(request, 2, "bigger-file")  ? "size"
                         : word_is(request, 2, "latest-mtime") ? "mtime"
                                                               : NULL;
    const char *file = word_at(request, names_brick ? 4 : 3);
    int brick = names_brick
                    ? brick_name_find(command->glusterd, command->volume, word_at(request, 3))
                    : 0;

    if (brick < 0)
        return no_such_brick(word_at(request, 3));
    if (!names_brick && command->volume->type == VOLUME_DISPERSE)
        return command_error(-1, EINVAL,
                             "Volume %s is dispersed, so only source-brick can choose a state",
                             command->volume->name);
    if (command->volume->type == VOLUME_DISPERSE && volume_has(command->volume, "features.shard"))
        return command_error(
            -1, EINVAL,
            "The shards of a file would have different states. Put the original disks "
            "back, or empty the bricks that were not restored and restore the others again");
    if (names_brick && json_array_size(json_object_get(request, "words")) == 4)
        return bricks_list(command, "heal-resolve-all", "", brick);
    if (!policy || (file[0] != '/' && strncmp(file, "gfid:", strlen("gfid:")) != 0))
        return command_error(-EINVAL, EINVAL,
                             "Name the file by its path from the volume's root, or as gfid:UUID.");
    json_t *fields = json_pack("{s:s, s:s, s:o}", "policy", policy, "file", file, "brick",
                               heal_brick_id(command->volume, (unsigned)brick));
    progress_wait("Healing the file");
    json_auto_t *reply = heal_service_ask(command->glusterd, command->volume, "heal-resolve",
                                          fields, 0);
    if (is_failure(reply))
        return TAKE(reply);
    return resolution_reply(file, policy, outcome_of(json_object_get(reply, "results")));
}

static json_t *accept_run(const struct heal_command *command)
{
    const char *name = word_at(command->request, 2);
    int brick = brick_name_find(command->glusterd, command->volume, name);

    if (brick < 0)
        return no_such_brick(name);
    if (formers_forget(command->glusterd, command->volume) <
        0) /* it must work without a majority */
        log_warn("management", 0,
                 "former bricks of volume %s may have changes that it now gives up: look "
                 "at them before 'gluster pool clean'",
                 command->volume->name);
    if (command->volume->type == VOLUME_DISPERSE)
        return copied_brick_accept(command->glusterd, command->volume,
                                   &command->volume->bricks[brick]);
    json_t *fields = json_pack("{s:o, s:b}", "brick",
                               heal_brick_id(command->volume, (unsigned)brick), "needs-data",
                               lost_blocks_would_hide(command->volume));
    json_auto_t *reply = heal_service_ask(command->glusterd, command->volume, "heal-accept", fields,
                                          ASK_LIMIT_S);
    const int error = (int)command_number(reply, "error", 0);
    if (is_failure(reply) || error == 0)
        return TAKE(reply);
    if (error == ENOMEDIUM)
        return command_error(-1, error, "%s: its whole set is empty, and " LOST_BLOCKS_ADVICE, name,
                             command->volume->name);
    return command_error(
        -1, error, "%s: %s", name,
        error == EALREADY ? "its replica set needs no decision"
        : error == ENODATA
            ? "it has no complete copy of the data. If its set has none, first start all "
              "bricks of the set, also an arbiter, on empty directories"
        : error == ENOTCONN   ? "it is not connected"
        : error == EOPNOTSUPP ? "it runs GlusterFS"
                              : strerror(error));
}

/* --- every server's daemon -------------------------------------------------------------------- */

json_t *heal_ask_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, command_text(request, "volume", ""));

    if (!volume)
        return command_error(-1, ENOENT, "The volume no longer exists");
    return heal_service_ask_own(glusterd, volume, command_text(request, "what", ""),
                                json_deep_copy(request),
                                (unsigned)command_number(request, "limit-s", ASK_LIMIT_S));
}

static json_t *daemons_ask(const struct heal_command *command, const char *what)
{
    json_t *request = json_pack("{s:s, s:s, s:s, s:b, s:b}", "command", "heal-ask", "volume",
                                command->volume->name, "what", what, "full",
                                word_is(command->request, 1, "full"), "paths",
                                word_is(command->request, 1, "progress"));

    return servers_call(command->glusterd, command->volume, request,
                        env_now_ns() + (ASK_LIMIT_S + 1) * NS_PER_S);
}

static json_t *launch_run(const struct heal_command *command)
{
    json_auto_t *replies = daemons_ask(command, "heal-start");
    const char *refusal = replies_refusal(replies, "A self-heal daemon did not answer");

    return refusal ? command_error(-1, ERROR_MANAGEMENT, "%s", refusal) : command_ok();
}

static json_t *figures_run(const struct heal_command *command)
{
    const struct volume *volume = command->volume;
    unsigned first = 0, end = volume->brick_count;

    if (word_is(command->request, 3, "replica")) {
        int brick = brick_name_find(command->glusterd, volume, word_at(command->request, 4));
        if (brick < 0)
            return no_such_brick(word_at(command->request, 4));
        first = (unsigned)brick - (unsigned)brick % volume_set_size(volume);
        end = first + volume_set_size(volume);
    }
    json_auto_t *replies = daemons_ask(command, "heal-progress");
    json_auto_t *by_id = json_object();
    json_t *bricks = json_array();
    for (size_t i = 0; i < json_array_size(replies); i++)
        json_object_update(by_id, json_object_get(json_array_get(replies, i), "bricks"));
    for (unsigned i = first; i < end; i++) {
        json_auto_t *id = heal_brick_id(volume, i);
        json_t *row = brick_row(volume, i, json_object_get(by_id, json_string_value(id)));
        if (peers_state(command->glusterd->peers, &volume->bricks[i].node, NULL) == PEER_GLUSTERFS)
            json_object_set_new(row, "note", json_string("runs GlusterFS; use heal info"));
        json_array_append_new(bricks, row);
    }
    return json_pack("{s:i, s:o}", "ret", 0, "bricks", bricks);
}

/* --- switches --------------------------------------------------------------------------------- */

static int switch_prepare(struct change *change)
{
    bool is_granular = word_is(change->request, 1, "granular-entry-heal");
    const char *value = word_at(change->request, is_granular ? 2 : 1);

    if (!change->volume)
        return refuse_unknown_volume(change);
    const bool is_dispersed = change->volume->type == VOLUME_DISPERSE;
    if (change->volume->type != VOLUME_REPLICATE && (is_granular || !is_dispersed))
        return refuse(change, "Volume %s is not of type replicate", change->name);
    if (strcmp(value, "enable") != 0 && strcmp(value, "disable") != 0)
        return refuse(change, "Expected enable or disable");
    return volume_set_option(change->volume,
                             is_granular ? "cluster.granular-entry-heal"
                                         : heal_service_switch(change->volume),
                             value);
}

static json_t *switch_run(const struct heal_command *command)
{
    CHANGE change = change_of(command->glusterd, command->request, NULL);
    const int ret = change_run(&change, switch_prepare);

    if (ret == 0)
        change_await_healers(&change);
    return change_answer(&change, ret);
}

static bool is_healed(const struct heal_command *command)
{
    static const char *const keys[] = { "error", "pending", "split-brain", "healing" };
    json_auto_t *reply = bricks_list(command, "heal-info", "summary", ALL_BRICKS);
    const json_t *bricks = json_object_get(reply, "bricks");

    for (size_t i = 0; i < json_array_size(bricks); i++)
        for (unsigned j = 0; j < ARRAY_SIZE(keys); j++)
            if (command_number(json_array_get(bricks, i), keys[j], 0))
                return false;
    return bricks != NULL;
}

/* Changes from before the switch have no records by name, so none may be pending. */
static json_t *granular_run(const struct heal_command *command)
{
    const struct volume *volume = command->volume;

    if (volume->type == VOLUME_REPLICATE && volume->status != VOLUME_CREATED &&
        word_is(command->request, 2, "enable") && !is_healed(command))
        return command_error(-ENOTCONN, ENOTCONN,
                             "One or more bricks could be down. Please execute the command again "
                             "after bringing all bricks online and finishing any pending heals");
    return switch_run(command);
}

/* --- the command ------------------------------------------------------------------------------ */

static json_t *quarantine_command_run(const struct heal_command *command)
{
    return quarantine_run(command->glusterd, command->volume, command->request);
}

enum heal_need {
    NEEDS_VOLUME,
    NEEDS_DAEMON,
    NEEDS_BRICKS,
    NEEDS_REPLICAS_OR_COPY /* the brick of a dispersed volume is not running then */
};

static json_t *refusal_of(const struct config *config, const char *name, enum heal_need need)
{
    const struct volume *volume = config_volume(config, name);

    if (!volume)
        return command_error(-1, need >= NEEDS_BRICKS ? ENOENT : ERROR_MANAGEMENT,
                             "Volume %s does not exist", name);
    if (need == NEEDS_REPLICAS_OR_COPY && volume->type == VOLUME_DISPERSE)
        return NULL;
    need = MIN(need, NEEDS_BRICKS);
    if (need == NEEDS_BRICKS && volume->type == VOLUME_DISTRIBUTE)
        return command_error(-1, EINVAL,
                             "This command is supported for only volumes of replicate/disperse "
                             "type. Volume %s is not of type replicate/disperse",
                             name);
    if (need != NEEDS_VOLUME && volume->type != VOLUME_DISTRIBUTE &&
        volume->status != VOLUME_STARTED)
        return command_error(-1, need == NEEDS_BRICKS ? EIO : ERROR_MANAGEMENT,
                             "Volume %s is not started.", name);
    if (need == NEEDS_DAEMON && !heal_service_is_enabled(config, volume))
        return command_error(
            -1, ERROR_MANAGEMENT,
            "Self-heal-daemon is disabled. Heal will not be triggered on volume %s", name);
    return NULL;
}

json_t *volume_heal(const json_t *request, void *arg)
{
    static const struct {
        const char *verb;
        enum heal_need need;
        json_t *(*run)(const struct heal_command *command);
    } verbs[] = {
        { "", NEEDS_DAEMON, launch_run },
        { "full", NEEDS_DAEMON, launch_run },
        { "statistics", NEEDS_DAEMON, figures_run },
        { "progress", NEEDS_DAEMON, figures_run },
        { "info", NEEDS_BRICKS, info_run },
        { "split-brain", NEEDS_BRICKS, split_brain_run },
        { "quarantine", NEEDS_VOLUME, quarantine_command_run },
        { "accept-brick", NEEDS_REPLICAS_OR_COPY, accept_run },
        { "enable", NEEDS_VOLUME, switch_run },
        { "disable", NEEDS_VOLUME, switch_run },
        { "granular-entry-heal", NEEDS_VOLUME, granular_run },
    };
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const char *name = command_text(request, "volume", "");
    const struct heal_command command = { glusterd, request, config_volume(config, name) };

    for (unsigned i = 0; i < ARRAY_SIZE(verbs); i++) {
        if (!word_is(request, 1, verbs[i].verb))
            continue;
        json_t *refusal = refusal_of(config, name, verbs[i].need);
        return refusal || !command.volume ? refusal : verbs[i].run(&command);
    }
    return command_error(-1, EINVAL, "Unknown heal command: %s", word_at(request, 1));
}
