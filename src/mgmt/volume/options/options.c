/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume-set, volume-reset, volume-get, volume-options (spec/cli.md 7, volfile.md 7). What a key
 * means and which values it takes, the table of volume_option.h says. All pairs of a `volume set`
 * are set, or none. */
#include "mgmt/command/recall.h"
#include "mgmt/command/shares.h"
#include "mgmt/config/volume_defaults.h"
#include "mgmt/process/services/services.h"
#include "mgmt/volgen/browse.h"
#include "mgmt/config/volume_option.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "graph/volfile.h"
#include "mgmt/command/brick_name.h"
#include "mgmt/command/change.h"
#include "mgmt/config/records/access.h"
#include "mgmt/config/records/placement.h"
#include "mgmt/config/records/sideline.h"
#include "mgmt/feature.h"
#include "mgmt/volgen/volgen.h"
#include "mgmt/volume/commands.h"
#include "mgmt/volume/lifecycle/brick_tls.h"
#include "mgmt/volume/options/host_names.h"
#include "mgmt/volume/options/option_targets.h"
#include "mgmt/volume/options/virt_blocks.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

enum {
    HINT_SIZE = 256,
    NUMBER_SIZE = 24
};

static bool is_of_pool(const struct change *change)
{
    return strcmp(change->name, "all") == 0;
}

static bool is_of_user(const char *key)
{
    return strncmp(key, "user.", strlen("user.")) == 0;
}

/* Adds one to lines, which are to be freed; NULL: there are none yet. */
static int lines_add(char **lines, const char *what, const char *reason)
{
    char *longer = NULL;

    if (asprintf(&longer, "%s%s%s%s", *lines ? *lines : "", *lines ? "\n" : "", what, reason) < 0)
        return -ENOMEM;
    free(*lines);
    *lines = longer;
    return 0;
}

/* --- set -------------------------------------------------------------------------------------- */

/* Keys of the daemons that serve all volumes: set for one, they are set for each. */
static int set_everywhere(struct change *change, const char *key, const char *value)
{
    struct config *next = change->next;

    for (unsigned i = 0; i < next->volume_count; i++) {
        if (next->volumes[i] == change->volume)
            continue;
        struct volume *copy = volume_copy(next->volumes[i]);
        int ret = copy ? volume_set_option(copy, key, value) : -ENOMEM;
        if (ret < 0) {
            volume_unref(copy);
            return ret;
        }
        ret = config_put_volume(next, copy); /* in the place of the one of its name */
        if (ret < 0)
            return ret;
    }
    return 0;
}

static int set_pool_option(struct config *next, const char *key, const char *value)
{
    if (strcmp(key, "cluster.op-version") == 0) {
        next->op_version = (unsigned)strtoul(value, NULL, 10); /* it was checked */
        return 0;
    }
    return option_set_put(&next->options, key, value);
}

struct setting {
    struct change change;
    char *left_out; /* lines that say what, and why; NULL: nothing */
    char *notes;    /* likewise, of options that are stored but have no effect */
    bool asks_for_tls;
};

/* Profiles (`volume set VOLUME group NAME`) are written for volumes of many kinds and versions.
 * What this one has no use for does not cost it the rest; what is wrong does. */
static int leave_out(struct change *change, const char *reason)
{
    return lines_add(&container_of(change, struct setting, change)->left_out, "Left out: ", reason);
}

static int set_pair(struct change *change, const char *key, const char *value)
{
    AUTO_FREE char *error = calloc(1, VOLUME_OPTION_ERROR_SIZE);

    if (!error)
        return -ENOMEM;
    if (!key || !value || !*key || !*value)
        return refuse(change, "An option needs a name and a value");
    if (!text_is_plain(key) || !text_is_plain(value) || strpbrk(key, " =#"))
        return refuse(change, "option %s: line breaks, and blanks in the name, are not allowed",
                      key);
    char buffer[QUANTITY_TEXT_SIZE];
    const struct volume_option *option = volume_option_find(key);
    const char *name = option ? option->key : key;
    AUTO_FREE char *bricks = NULL;
    if (change->volume && strcmp(name, SIDELINE_OPTION) == 0 && sideline_names_bricks(value))
        bricks = brick_names_respell(change->glusterd, change->volume, value);
    value = bricks && *bricks ? bricks : volume_option_respell(key, value, buffer);
    if (change->volume && command_text(change->request, "group", "")[0] &&
        !access_only_tightens(change->volume, name, value)) {
        snprintf(error, VOLUME_OPTION_ERROR_SIZE,
                 "%s protects the volume, so only a command that names it can change it", name);
        return leave_out(change, error);
    }
    int ret = volume_option_check(change->next, change->volume, key, value, error);
    if (ret == -EOPNOTSUPP && command_text(change->request, "group", "")[0])
        return leave_out(change, error);
    if (ret < 0)
        return error[0] ? refuse(change, "%s", error) : ret;
    const unsigned own_port = change->glusterd->paths.listen_port;
    const unsigned long port = strcmp(name, "nfs.port") == 0 ? strtoul(value, NULL, 0) : 0;
    if (own_port && (port == own_port || port == own_port + 1))
        return refuse(change, "nfs.port cannot be %s, which is a port of glusterd", value);
    if (is_of_pool(change))
        return set_pool_option(change->next, name, value);
    ret = volume_set_option(change->volume, name, value);
    return ret == 0 && option && option->is_everywhere ? set_everywhere(change, name, value) : ret;
}

static int group_complete(struct change *change)
{
    return change->volume && field_is(change->request, "group", "virt") &&
                   change_turns_on(change, "features.shard")
               ? virt_blocks_choose(change)
               : 0;
}

/* Whatever the table let through: mounts and bricks must be able to read what is made of it. */
static int files_check(struct change *change)
{
    AUTO_FREE char *error = calloc(1, VOLFILE_ERROR_SIZE), *client = NULL, *brick = NULL;
    AUTO(volfile) parsed_client = NULL;
    AUTO(volfile) parsed_brick = NULL;
    const struct volume *volume = change->volume;

    if (!volume)
        return 0;
    int ret = error ? volgen_client(change->next, volume, true, &client) : -ENOMEM;
    if (ret == 0)
        ret = volfile_parse(client, strlen(client), error, &parsed_client);
    if (ret == 0 && volume->brick_count > 0)
        ret = volgen_brick(change->next, volume, 0, &brick);
    if (ret == 0 && brick)
        ret = volfile_parse(brick, strlen(brick), error, &parsed_brick);
    return ret < 0 && error && error[0]
               ? refuse(change, "The resulting volume files would be invalid: %s", error)
               : ret;
}

static bool is_about_tls(const char *key)
{
    const struct volume_option *option = volume_option_find(key);
    return option && (strcmp(option->key, "server.ssl") == 0 ||
                      strncmp(option->key, "ssl.", strlen("ssl.")) == 0);
}

static int warning_add(struct setting *setting, const char *key)
{
    json_auto_t *warning = option_target_warning(&setting->change, key);
    const char *text = json_string_value(warning);

    if (!text || strstr(setting->notes ?: "", text))
        return 0;
    return lines_add(&setting->notes, "Warning: ", text);
}

/* The size or duration with its unit. NULL: it is neither. */
static json_t *quantity_describe(const struct volume_option *option, const char *text)
{
    struct option_amount amount;
    uint64_t value;
    int64_t count;

    if (option->type->type == OPT_SIZE && option_parse_size(text, &value) == 0)
        return json_string(human_bytes((long long)MIN(value, (uint64_t)INT64_MAX)).text);
    if (option->type->type == OPT_PERCENT_OR_SIZE && option_parse_amount(text, &amount) == 0)
        return amount.is_percent ? json_sprintf("%g%%", amount.percent)
                                 : json_string(human_bytes((long long)amount.bytes).text);
    if ((option->type->type == OPT_TIME && option_parse_time_ns(text, &value) == 0) ||
        (option->unit_ns && option_parse_int(text, &count) == 0 &&
         !ckd_mul(&value, count, option->unit_ns)))
        return json_string(human_duration(value).text);
    return NULL;
}

/* "30" may have been meant as days, and "6m" as months. */
static json_t *quantities_repeat(const struct change *change)
{
    char reason[VOLUME_OPTION_REASON_SIZE];
    json_t *quantities = json_object();

    for_each_in(pair, change->request, "pairs") {
        const struct volume_option *option =
            volume_option_find(json_string_value(json_array_get(pair, 0)) ?: "");
        if (!option || volume_option_no_effect(change->next, change->volume, option->key, reason))
            continue;
        const char *text = change->volume ? volume_option(change->volume, option->key)
                                          : option_set_get(&change->next->options, option->key);
        if (text)
            json_object_set_new(quantities, option->key, quantity_describe(option, text));
    }
    return quantities;
}

/* After all pairs are set, because one may enable another. */
static int notes_make(struct setting *setting, const json_t *pairs)
{
    const struct volume *volume = setting->change.volume;
    char start[HINT_SIZE], text[VOLUME_OPTION_REASON_SIZE];
    int ret = 0;

    free(TAKE(setting->notes)); /* of an attempt before */
    for (size_t i = 0; i < json_array_size(pairs) && ret == 0; i++) {
        const char *key = json_string_value(json_array_get(json_array_get(pairs, i), 0));
        const struct volume_option *option = volume_option_find(key);
        const char *reason = volume_option_no_effect(setting->change.next, volume, key, text);
        if (option && !reason)
            ret = warning_add(setting, option->key);
        if (!reason || (volume && !volume_option(volume, option->key)))
            continue; /* it acts, or was left out */
        snprintf(start, sizeof(start), "Note: %s has no effect in Mortar: ", option->key);
        ret = lines_add(&setting->notes, start, reason);
    }
    return ret;
}

static int set_finish(struct change *change)
{
    const struct setting *setting = container_of(change, struct setting, change);
    int ret = 0;

    /* A start looks at it too: files may come between the two. */
    if (setting->asks_for_tls && change->volume && change->volume->status == VOLUME_STARTED)
        ret = brick_tls_check(change);
    return ret < 0 ? ret : leases_recall_for_options(change);
}

static int set_prepare(struct change *change)
{
    struct setting *setting = container_of(change, struct setting, change);
    const json_t *pairs = json_object_get(change->request, "pairs");
    size_t i;
    json_t *pair;

    if (!is_of_pool(change) && !change->volume)
        return refuse_unknown_volume(change);
    if (json_array_size(pairs) == 0)
        return refuse(change, "No option was given");
    free(TAKE(setting->left_out)); /* of an attempt before */
    json_array_foreach(pairs, i, pair)
    {
        int ret = set_pair(change, json_string_value(json_array_get(pair, 0)),
                           json_string_value(json_array_get(pair, 1)));
        if (ret < 0)
            return ret;
        setting->asks_for_tls |= is_about_tls(json_string_value(json_array_get(pair, 0)));
    }
    int ret = group_complete(change) ?: files_check(change);
    if (ret == 0 && change->volume)
        ret = volume_defaults_share(config_volume(change->before, change->name), change->volume);
    if (ret == 0)
        ret = notes_make(setting, pairs);
    if (ret == 0)
        samba_share_warn(change);
    change->last_step = set_finish;
    return ret;
}

static void access_lists_review(struct setting *setting, json_t *reply)
{
    for_each_in(pair, setting->change.request, "pairs") {
        const struct volume_option *option = volume_option_find(
            json_string_value(json_array_get(pair, 0)));
        if (option && volume_option_lists_clients(option->key))
            unknown_names_note(reply, json_string_value(json_array_get(pair, 1)));
    }
}

enum { SERVICES_WAIT_S = 10 };
#define OLD_OPTIONS SERVICES_KEEP "the old options and access rules"

json_t *volume_set(const json_t *request, void *arg)
{
    struct setting setting = { .change = change_of(arg, request, "set") };

    int ret = change_run(&setting.change, set_prepare);
    if (ret == 0)
        change_await_bricks(&setting.change);
    if (ret == 0 && setting.change.volume) /* a mount may follow `nfs.disable off` at once */
        services_wait(setting.change.glusterd->services, setting.change.volume,
                      env_now_ns() + SERVICES_WAIT_S * NS_PER_S);
    json_t *reply = change_answer(&setting.change, ret);
    if (ret == 0 && setting.left_out)
        json_object_set_new(reply, "message", json_string(setting.left_out));
    if (ret == 0)
        json_object_set_new(reply, "quantities", quantities_repeat(&setting.change));
    if (ret == 0 && setting.notes)
        json_object_set_new(reply, "notes", json_string(setting.notes));
    if (ret == 0)
        access_lists_review(&setting, reply);
    if (ret == 0)
        change_note_unreached(&setting.change, OLD_OPTIONS, reply);
    free(setting.notes);
    free(setting.left_out);
    change_fini(&setting.change);
    return reply;
}

/* --- reset ------------------------------------------------------------------------------------ */

struct resetting {
    struct change change;
    bool has_kept; /* some were left, because it was not forced */
    char *left;    /* lines that say what else was, and why; NULL: nothing */
};

/* Whether the volume as it is needs another value than the one that a reset would leave. */
static bool is_needed(const struct change *change, const char *key,
                      char error[VOLUME_OPTION_ERROR_SIZE])
{
    static const struct {
        const char *key, *value;
    } rows[] = {
        { "features.shard", "off" },
        { "transport.address-family", "inet" },
        { "client.bind-insecure", "on" },
    };

    for_each_feature(feature) {
        if (change->volume && feature->needs_option &&
            feature->needs_option(change->volume, key, error, VOLUME_OPTION_ERROR_SIZE))
            return true;
    }
    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++)
        if (change->volume && strcmp(rows[i].key, key) == 0)
            return volume_option_check(change->next, change->volume, key, rows[i].value, error) < 0;
    return false;
}

static void option_drop(struct change *change, const char *key)
{
    if (is_of_pool(change))
        option_set_drop(&change->next->options, key);
    else
        volume_drop_option(change->volume, key);
}

static int reset_one(struct change *change, const char *key)
{
    const struct volume_option *option = volume_option_find(key);
    bool is_users = change->volume && is_of_user(key) && volume_option(change->volume, key);
    char hint[HINT_SIZE] = "", error[VOLUME_OPTION_ERROR_SIZE];

    if (!option && !is_users) {
        volume_option_hint(key, hint, sizeof(hint));
        return refuse(change, "Option %s does not exist%s%s%s", key,
                      hint[0] ? "\nDid you mean " : "", hint, hint[0] ? "?" : "");
    }
    if (option && option->is_of_pool != is_of_pool(change))
        return refuse(change, "Not a valid option for %s",
                      option->is_of_pool ? "single volume" : "all volumes");
    if (option && is_needed(change, option->key, error))
        return refuse(change, "%s", error);
    if (option && option->is_kept && !command_truth(change->request, "force"))
        return refuse(change, "'%s' is protected. To reset use 'force'.", option->key);
    option_drop(change, option ? option->key : key);
    return 0;
}

/* Whether it is to stay, which is noted. */
static bool is_left(struct resetting *resetting, const char *key)
{
    const struct volume_option *option = volume_option_find(key);
    char error[VOLUME_OPTION_ERROR_SIZE];

    if (option && access_is_protection(option->key))
        return true;
    if (option && option->is_kept && !command_truth(resetting->change.request, "force")) {
        resetting->has_kept = true;
        return true;
    }
    return is_needed(&resetting->change, key, error) &&
           lines_add(&resetting->left, "Not reset: ", error) == 0;
}

/* Whether any went. */
static bool reset_some(struct resetting *resetting)
{
    struct change *change = &resetting->change;
    const struct option_set *set = is_of_pool(change) ? &change->next->options
                                                      : &change->volume->options;
    unsigned count = set->count;

    free(TAKE(resetting->left)); /* of the round before */
    for (unsigned i = count; i > 0; i--) {
        AUTO_FREE char *key = strdup(set->pairs[i - 1].key); /* copy: it goes with the pair */
        if (key && !is_placement_key(key) && !is_left(resetting, key))
            option_drop(change, key);
    }
    return set->count < count;
}

static void protections_note(struct change *change, const char *key)
{
    const struct volume *before = config_volume(change->before, change->name);

    if (volume_option(before, ALLOW_OPTION) && !volume_option(change->volume, ALLOW_OPTION))
        change_note(change, "Who may mount: any host. To limit that, run: gluster volume close %s",
                    change->name);
    else if (access_admits_any_user(change->volume) && !access_admits_any_user(before))
        change_note(change, "Note: every user of an admitted host can now act as root on volume %s",
                    change->name);
    else if (strcmp(key, "all") == 0)
        change_note(change, "Who may mount: as before. Such an option is reset only by its name");
}

static int reset_prepare(struct change *change)
{
    struct resetting *resetting = container_of(change, struct resetting, change);
    const char *key = command_text(change->request, "key", "all");

    if (!is_of_pool(change) && !change->volume)
        return refuse_unknown_volume(change);
    resetting->has_kept = false;
    int ret = 0;
    if (strcmp(key, "all") != 0)
        ret = reset_one(change, key);
    else
        while (reset_some(resetting))
            ; /* what went may have been all that needed another */
    if (ret == 0 && change->volume) {
        protections_note(change, key);
        ret = volume_defaults_restore(change->volume);
    }
    return ret ?: files_check(change);
}

json_t *volume_reset(const json_t *request, void *arg)
{
    struct resetting resetting = { .change = change_of(arg, request, "reset") };

    int ret = change_run(&resetting.change, reset_prepare);
    if (ret == 0)
        change_await_bricks(&resetting.change);
    json_t *reply = change_answer(&resetting.change, ret);
    if (ret == 0)
        json_object_set_new(reply, "message",
                            json_sprintf("%s%s%s",
                                         resetting.has_kept
                                             ? "All unprotected fields were reset. To reset the "
                                               "protected fields, use 'force'."
                                             : "reset volume successful",
                                         resetting.left ? "\n" : "",
                                         resetting.left ? resetting.left : ""));
    if (ret == 0)
        change_note_unreached(&resetting.change, OLD_OPTIONS, reply);
    free(resetting.left);
    change_fini(&resetting.change);
    return reply;
}

/* --- get -------------------------------------------------------------------------------------- */

static void row_add(json_t *rows, const struct config *config, const struct volume *volume,
                    const struct volume_option *option)
{
    char number[NUMBER_SIZE];
    bool is_default = false;
    const char *value;

    if (strcmp(option->key, "cluster.op-version") == 0 ||
        strcmp(option->key, "cluster.max-op-version") == 0) {
        bool is_max = strcmp(option->key, "cluster.max-op-version") == 0;
        snprintf(number, sizeof(number), "%u",
                 is_max ? MAX(config->op_version, (unsigned)OP_VERSION_MAX) : config->op_version);
        value = number;
    } else {
        value = volume_option_value(config, volume, option, &is_default);
    }
    json_array_append_new(rows, json_pack("[ss?b]", option->key, value, is_default));
}

/* `volume get all all`, in the order that is known. */
static void rows_of_pool(json_t *rows, const struct config *config)
{
    static const char *const keys[] = {
        "cluster.server-quorum-ratio",
        "cluster.enable-shared-storage",
        "cluster.op-version",
        "cluster.max-op-version",
        "cluster.brick-multiplex",
        "cluster.max-bricks-per-process",
        "glusterd.vol_count_per_thread",
        "cluster.localtime-logging",
        "cluster.daemon-log-level",
        "cluster.brick-graceful-cleanup",
    };

    for (unsigned i = 0; i < ARRAY_SIZE(keys); i++) {
        const struct volume_option *option = volume_option_find(keys[i]);
        if (option)
            row_add(rows, config, NULL, option);
    }
}

static json_t *get_one(const struct config *config, const struct volume *volume, const char *key,
                       json_t *rows)
{
    const struct volume_option *option = volume_option_find(key);
    const char *of_user = volume && is_of_user(key) ? volume_option(volume, key) : NULL;
    char hint[HINT_SIZE] = "";

    if (of_user) {
        json_array_append_new(rows, json_pack("[ssb]", key, of_user, false));
        return NULL;
    }
    if (!option && volume && is_of_user(key))
        return command_error(-2, 0, "%s", "");
    if (!option) {
        volume_option_hint(key, hint, sizeof(hint));
        return command_error(-1, 0, "Did you mean %s?", hint);
    }
    if (!volume && !option->is_of_pool)
        return command_error(-1, 0, "Not a valid option for all volumes");
    row_add(rows, config, volume, option);
    return NULL;
}

json_t *volume_get(const json_t *request, void *arg)
{
    const struct glusterd *glusterd = arg;
    const char *name = command_text(request, "volume", ""),
               *key = command_text(request, "key", "all");
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, name);
    const struct volume_option *option;
    json_t *rows = json_array(), *error = NULL;

    if (!volume && strcmp(name, "all") != 0)
        error = command_error(-1, 0, "Volume %s does not exist", name);
    else if (strcmp(key, "all") != 0)
        error = get_one(config, volume, key, rows);
    else if (!volume)
        rows_of_pool(rows, config);
    else
        for (unsigned i = 0; (option = volume_option_at(i)); i++)
            if (option->is_listed || volume_option(volume, option->key))
                row_add(rows, config, volume, option);
    if (!error)
        return json_pack("{s:i, s:o}", "ret", 0, "options", rows);
    json_decref(rows);
    return error;
}

/* The option's description, and why it would not do what that says. */
static json_t *help_text(const struct volume_option *option, const char *no_effect)
{
    const char *reason = option->refused_because ?: no_effect;

    if (!reason)
        return json_string(option->help);
    return json_sprintf("%s %s: %s%s", option->help,
                        option->refused_because ? "Only the default is supported"
                                                : "No effect in Mortar",
                        reason, reason[strlen(reason) - 1] == '.' ? "" : ".");
}

/* Without "all": the options that act, and those that GlusterFS lists. */
json_t *volume_options(const json_t *request, void *arg)
{
    const struct volume_option *option;
    json_t *rows = json_array();

    (void)arg;
    for (unsigned i = 0; (option = volume_option_at(i)); i++) {
        char text[VOLUME_OPTION_REASON_SIZE];
        const char *no_effect = volume_option_no_effect(NULL, NULL, option->key, text);
        bool is_first = option == volume_option_find(option->key);
        bool acts = !no_effect && !option->refused_because;
        if (command_truth(request, "all") ? is_first : option->is_documented || (is_first && acts))
            json_array_append_new(rows, json_pack("{s:s, s:s?, s:o?}", "key", option->key,
                                                  "default", option->fallback, "help",
                                                  help_text(option, no_effect)));
    }
    return json_pack("{s:i, s:o}", "ret", 0, "options", rows);
}
