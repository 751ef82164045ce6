/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What no change of the configuration may do to a session or a secondary. */
#include "mgmt/config/records/journal.h"
#include "mgmt/features/georep/points/points.h"

/* By the folder of its hook scripts, which also internal callers of the command have. */
static bool is_command(const struct change *change, const char *hook)
{
    return change->hook && strcmp(change->hook, hook) == 0;
}

static bool turns_off(const struct volume_pair *pair, const char *option)
{
    return volume_has(pair->before, option) && !volume_has(pair->after, option);
}

static int invariants_check(struct change *change, const struct volume_pair *pair)
{
    const struct volume *volume = pair->after;
    const bool is_named = change_original(change) == pair->before;

    if (turns_off(pair, READ_ONLY_OPTION) && geo_promotion_token(volume))
        return refuse(change, GEO_PROMOTING_ADVICE, volume->name);
    if (turns_off(pair, READ_ONLY_OPTION) && geo_is_secondary(volume) &&
        !(is_named && is_command(change, "set")))
        return refuse(change, "Volume %s is a secondary, and stays read-only until it is promoted",
                      volume->name);
    if (turns_off(pair, JOURNAL_OPTION) && geo_has_sessions(volume))
        return refuse(change,
                      JOURNAL_OPTION " cannot be disabled while geo-replication sessions exist");
    if (is_named && is_command(change, "stop") && !command_truth(change->request, "force") &&
        geo_has_started_session(volume))
        return refuse(change,
                      "geo-replication sessions are active for the volume %s.\nStop them, or "
                      "use force. `volume geo-replication status` lists them.",
                      volume->name);
    return 0;
}

/* The administrator may open a secondary by hand, and so also gives up a switch. Other commands
 * leave a writable volume alone: a switch begins while its primary is still writable. */
static int opening_follow(struct change *change)
{
    if (!change_original(change) || volume_has(change->volume, READ_ONLY_OPTION) ||
        (!is_command(change, "set") && !is_command(change, "reset")))
        return 0;
    if (option_set_get(&change->volume->others, GEO_FEED_LINE))
        change_note(change,
                    "Warning: unlike `promote`, this keeps files that have arrived only in part. "
                    "For consistent data, stop the volume and restore one of the snapshots that "
                    "`gluster volume geo-replication %s points` lists.",
                    change->name);
    return geo_grant_drop(change->volume);
}

int geo_check(struct change *change)
{
    int ret = 0;

    for_each_changed_volume(pair, change)
        if (ret == 0 && pair.before && pair.after)
            ret = invariants_check(change, &pair);
    return ret ?: opening_follow(change);
}

/* --- volume reset ----------------------------------------------------------------------------- */

static bool has_yielded(const struct volume *volume)
{
    json_auto_t *sessions = geo_sessions(volume);

    for (size_t i = 0; i < json_array_size(sessions); i++)
        if (command_truth(json_object_get(json_array_get(sessions, i), "points"), "yielded"))
            return true;
    return false;
}

/* Promotions and failbacks read the journal. */
static bool role_needs_option(const struct volume *volume, const char *key)
{
    const bool is_closed = geo_is_secondary(volume) || geo_promotion_token(volume);

    if (strcmp(key, JOURNAL_OPTION) == 0)
        return volume_has(volume, key) &&
               (is_closed || geo_former_primary(volume) || geo_has_sessions(volume));
    return strcmp(key, READ_ONLY_OPTION) == 0 && volume_has(volume, key) &&
           (is_closed || option_set_get(&volume->others, GEO_SWITCHING_LINE) ||
            has_yielded(volume));
}

bool geo_needs_option(const struct volume *volume, const char *key, char *why, size_t size)
{
    if (!role_needs_option(volume, key))
        return false;
    snprintf(why, size, "%s belongs to the volume's role in geo-replication", key);
    return true;
}
