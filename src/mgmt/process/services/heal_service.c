/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/process/services/heal_service.h"

#include <errno.h>
#include <string.h>
#include <xxhash.h>

#include "core/metrics.h"
#include "mgmt/config/volume.h"
#include "mgmt/pool/pool.h"
#include "mgmt/process/services/services.h"
#include "rpc/command_watch.h"
#include "rpc/heal_host.h"

bool heal_service_supports(const struct volume *volume)
{
    return volume->type != VOLUME_DISTRIBUTE;
}

bool heal_service_is_wanted(const struct config *config, const struct volume *volume)
{
    (void)config;
    return volume->status == VOLUME_STARTED && heal_service_supports(volume);
}

const char *heal_service_switch(const struct volume *volume)
{
    return volume->type == VOLUME_DISPERSE ? "cluster.disperse-self-heal-daemon"
                                           : "cluster.self-heal-daemon";
}

bool heal_service_is_enabled(const struct config *config, const struct volume *volume)
{
    const char *text = volume_option(volume, heal_service_switch(volume));
    bool is_on;

    return heal_service_is_wanted(config, volume) &&
           (!text || option_parse_bool(text, &is_on) < 0 || is_on);
}

int64_t heal_service_sets(const struct config *config, const struct volume *volume)
{
    const unsigned size = MAX(volume_set_size(volume), 1u), count = volume->brick_count / size;
    unsigned own = 0;
    uint64_t digest = 0;

    for (unsigned set = 0; set < count; set++) {
        if (!volume_set_is_on(volume, set, &config->node))
            continue;
        const char *id = volume->bricks[(size_t)set * size].id ?: "";
        digest = XXH64(id, strlen(id), digest + set);
        own++;
    }
    if (own == 0)
        return HEAL_NO_SETS;
    return own == count ? HEAL_ALL_SETS : HEAL_ALL_SETS + 1 + (int64_t)(digest >> 2);
}

json_t *heal_service_ask(struct glusterd *glusterd, const struct volume *volume, const char *what,
                         json_t *fields, unsigned limit_s)
{
    if (json_object_set_new(fields, "all-sets", json_true()) < 0)
        json_decref(TAKE(fields)); /* a reply for fewer sets would pass for a complete one */
    return heal_service_ask_own(glusterd, volume, what, fields, limit_s);
}

json_t *heal_service_ask_own(struct glusterd *glusterd, const struct volume *volume,
                             const char *what, json_t *fields, unsigned limit_s)
{
    json_auto_t *request = fields;
    json_t *reply = NULL;
    int ret = -ENOMEM;

    if (json_object_update_new(request, json_pack("{s:s, s:s}", "command", "ask", "what", what)) ==
        0)
        ret = services_ask(glusterd->services, "shd", volume, request,
                           limit_s ? env_now_ns() + limit_s * NS_PER_S : COMMAND_NO_LIMIT, &reply);
    if (ret == -ENOTCONN)
        return command_error(-1, ENOTCONN,
                             "Self-heal daemon is not running. Check self-heal daemon log file.");
    if (ret < 0)
        return command_error(-1, -ret, "The self-heal daemon did not answer: %s", strerror(-ret));
    return reply;
}

static void figures_collect(struct glusterd *glusterd, const struct volume *volume, json_t *all)
{
    json_auto_t *reply = heal_service_ask_own(glusterd, volume, "heal-progress", json_object(), 1);

    for (unsigned i = 0; i < volume->brick_count; i++) {
        json_auto_t *id = heal_brick_id(volume, i);
        json_t *figures = json_object_get(json_object_get(reply, "bricks"), json_string_value(id));
        json_t *labels = json_pack("{s:s, s:s++}", "volume", volume->name, "brick",
                                   volume->bricks[i].host, ":", volume->bricks[i].path);
        if (json_object_update_new(figures, labels) == 0)
            json_array_append(all, figures);
    }
}

/* Leaves the list of labels open. */
static void sample_begin(FILE *out, const char *name, const json_t *figures)
{
    fprintf(out, "mortar_%s{volume=\"%s\",brick=\"", name, command_text(figures, "volume", ""));
    metrics_label(out, command_text(figures, "brick", ""));
    fputc('"', out);
}

static void partial_heals_write(FILE *out, const json_t *figures)
{
    const char *kind;
    json_t *counts;

    json_object_foreach(json_object_get(figures, "scopes"), kind, counts)
    {
        sample_begin(out, "heal_partial_total", figures);
        fprintf(out, ",kind=\"%s\"} %lld\n", kind, (long long)command_number(counts, "partial", 0));
    }
}

static void full_heals_write(FILE *out, const json_t *figures)
{
    const char *kind, *reason;
    json_t *counts, *count;

    json_object_foreach(json_object_get(figures, "scopes"), kind, counts)
    {
        json_object_foreach(json_object_get(counts, "full"), reason, count)
        {
            sample_begin(out, "heal_full_total", figures);
            fprintf(out, ",kind=\"%s\",reason=\"%s\"} %lld\n", kind, reason,
                    (long long)json_integer_value(count));
        }
    }
}

static void scopes_write(FILE *out, const json_t *all)
{
    if (json_array_size(all) == 0)
        return;
    metrics_family(out, "heal_partial_total", "counter", "Heals of the recorded changes only.");
    for (size_t i = 0; i < json_array_size(all); i++)
        partial_heals_write(out, json_array_get(all, i));
    metrics_family(out, "heal_full_total", "counter", "Heals that compared everything.");
    for (size_t i = 0; i < json_array_size(all); i++)
        full_heals_write(out, json_array_get(all, i));
}

void heal_service_page(FILE *out, struct glusterd *glusterd, uint64_t until_ns)
{
    static const struct {
        const char *key, *name, *type, *help;
    } rows[] = {
        { "pending", "heal_pending_entries", "gauge",
          "Entries with changes that another brick lacks." },
        { "split-brain", "heal_split_brain_entries", "gauge", "Split-brains in the latest crawl." },
        { "failed", "heal_failed_entries", "gauge", "Other failures in the latest crawl." },
        { "healed", "heal_entries_total", "counter", "Entries healed." },
        { "bytes", "heal_bytes_total", "counter", "File data copied by self-heal." },
    };
    AUTO(config) config = pool_get(glusterd->pool);
    json_auto_t *all = json_array();

    for (unsigned i = 0; i < config->volume_count && env_now_ns() < until_ns; i++)
        if (heal_service_is_wanted(config, config->volumes[i]))
            figures_collect(glusterd, config->volumes[i], all);
    for (unsigned row = 0; row < ARRAY_SIZE(rows) && json_array_size(all) > 0; row++) {
        metrics_family(out, rows[row].name, rows[row].type, rows[row].help);
        for (size_t i = 0; i < json_array_size(all); i++) {
            const json_t *figures = json_array_get(all, i);
            sample_begin(out, rows[row].name, figures);
            fprintf(out, "} %lld\n", (long long)command_number(figures, rows[row].key, 0));
        }
    }
    scopes_write(out, all);
}
