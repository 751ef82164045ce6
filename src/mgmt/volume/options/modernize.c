/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume-modernize: shows the options that a volume lacks against a new one, or applies them. It
 * does so through the ordinary commands, so their checks and hook scripts apply. */
#include <errno.h>
#include <string.h>

#include "mgmt/command/change.h"
#include "mgmt/config/volume.h"
#include "mgmt/config/volume_defaults.h"
#include "mgmt/config/volume_option.h"
#include "mgmt/volume/commands.h"
#include "mgmt/volume/options/virt_blocks.h"
#include "rpc/json_fields.h"

#define BLOCK_OPTION "features.shard-block-size"

/* --- what it lacks ---------------------------------------------------------------------------- */

static int gap_add(json_t *rows, const struct change *change, const struct volume_gap *gap)
{
    const struct volume *volume = config_volume(change->before, change->name);
    const struct volume_option *option = volume_option_find(gap->key);
    bool is_default;
    const char *value = option ? volume_option_value(change->before, volume, option, &is_default)
                               : NULL; /* one for a hook script */
    json_t *row = json_pack("{s:s, s:s?, s:s?, s:s}", "option", gap->key, "value", value,
                            "new-value", gap->value, "gain", gap->gain);
    return json_array_append_new(rows, row) < 0 ? -ENOMEM : 0;
}

/* Every version of `group virt` sets both. */
static bool stores_images(const struct volume *volume)
{
    return volume_has(volume, "features.shard") && volume_option(volume, "network.remote-dio");
}

/* The change is never committed, so it can try what `group virt` would choose. */
static int block_gap_add(json_t *rows, struct change *change)
{
    if (!stores_images(change->volume) || volume_option(change->volume, BLOCK_OPTION))
        return 0;
    const int ret = virt_blocks_choose(change);
    if (ret < 0)
        return ret;
    const struct volume_gap gap = {
        .key = BLOCK_OPTION,
        .value = volume_option(change->volume, BLOCK_OPTION),
        .gain = "guests wait for fewer new blocks, in new or converted images",
    };
    const bool is_same = !gap.value ||
                         strcmp(gap.value, volume_option_find(BLOCK_OPTION)->fallback) == 0;
    return is_same ? 0 : gap_add(rows, change, &gap);
}

static int gaps_list(json_t *rows, struct change *change)
{
    struct volume_gap gaps[VOLUME_GAPS_MAX];
    const unsigned count = volume_gaps(change->volume, gaps);
    int ret = 0;

    for (unsigned i = 0; i < count && ret == 0; i++)
        ret = gap_add(rows, change, &gaps[i]);
    return ret ?: block_gap_add(rows, change);
}

/* --- applying it ------------------------------------------------------------------------------ */

static json_t *gap_close(const struct change *change, const json_t *row)
{
    const char *key = field_text(row, "option"), *value = command_text(row, "new-value", NULL);
    json_auto_t *request = json_pack("{s:s}", "volume", change->name);

    if (!value) {
        field_put(request, "key", json_string(key));
        /* Without its key, the request would reset every option. */
        return field_is(request, "key", key) ? volume_reset(request, change->glusterd) : NULL;
    }
    if (strcmp(key, "cluster.granular-entry-heal") == 0) {
        field_put(request, "words",
                  json_pack("[sss]", change->name, "granular-entry-heal", "enable"));
        return volume_heal(request, change->glusterd);
    }
    field_put(request, "pairs", json_pack("[[ss]]", key, value));
    return volume_set(request, change->glusterd);
}

/* The options are independent, so one that is refused does not hold the others back. */
static int gaps_close(struct change *change, const json_t *rows)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        json_auto_t *reply = gap_close(change, row);
        if (command_number(reply, "ret", -1) != 0)
            change_note(change, "%s is unchanged: %s", field_text(row, "option"),
                        command_text(reply, "message", strerror(ENOMEM)));
    }
    return change->notes ? refuse(change, "%s", json_string_value(change->notes)) : 0;
}

json_t *volume_modernize(const json_t *request, void *arg)
{
    CHANGE change = change_of(arg, request, NULL);
    const bool applies = field_is(request, "verb", "apply");
    json_auto_t *rows = json_array();
    int ret = rows ? change_begin(&change) : -ENOMEM;

    if (ret == 0)
        ret = change.volume ? gaps_list(rows, &change) : refuse_unknown_volume(&change);
    if (ret == 0 && applies)
        ret = gaps_close(&change, rows);
    if (ret < 0)
        return change_answer(&change, ret);
    return json_pack("{s:i, s:b, s:O}", "ret", 0, "applied", applies, "changes", rows);
}
