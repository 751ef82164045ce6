/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A volume accepts geo-replication from its authorization until it becomes writable. Its grant is a
 * random number, so that an agent can tell when the volume has had another role in between. */
#include "mgmt/features/georep/georep.h"

#include <errno.h>

#include "mgmt/command/all_servers.h"
#include "mgmt/command/recall.h"
#include "mgmt/config/records/journal.h"
#include "mgmt/features/georep/points/points.h"
#include "rpc/json_fields.h"

#define PROMOTED_LINE "mortar-geo-promoted"
#define FORMER_GRANT_LINE "mortar-geo-former-grant"
#define FORMER_PRIMARY_LINE "mortar-geo-former-primary" /* until a failback to it starts */
#define OPENED_LINE "mortar-geo-opened"                 /* by `volume set`, not by `promote` */

enum {
    AGENTS_END_MS = 4000 /* longer than their permit */
};

struct promoting {
    struct change change;
    struct promotion promotion;
};

#define promotion_in(change_) (&container_of(change_, struct promoting, change)->promotion)

int64_t geo_grant(const struct volume *volume, const char *primary)
{
    const char *allowed = geo_primary_of(volume);

    return allowed && strcmp(allowed, primary) == 0
               ? (int64_t)generation_get(volume, GEO_GRANT_LINE)
               : 0;
}

int64_t geo_promoted_s(const struct volume *volume)
{
    return (int64_t)generation_get(volume, PROMOTED_LINE);
}

json_t *geo_promotion(const struct volume *volume)
{
    if (!volume || !geo_promoted_s(volume))
        return NULL;
    /* "from" makes that primary read-only. */
    const bool was_opened = option_set_get(&volume->others, OPENED_LINE);
    return json_pack("{s:I, s:I, s:b, s:s*}", "time", (json_int_t)geo_promoted_s(volume), "grant",
                     (json_int_t)generation_get(volume, FORMER_GRANT_LINE), "awaits-failback",
                     geo_former_primary(volume) != NULL, "from",
                     was_opened ? NULL : geo_former_primary(volume));
}

const char *geo_former_primary(const struct volume *volume)
{
    return option_set_get(&volume->others, FORMER_PRIMARY_LINE);
}

/* A session whose keys were installed by hand does not know its secondary's id. */
void geo_failback_note(struct volume *volume, const json_t *session)
{
    const char *former = option_set_get(&volume->others, FORMER_PRIMARY_LINE);

    if (former && (field_is(session, "id", former) || field_is(session, "id", "")))
        option_set_drop(&volume->others, FORMER_PRIMARY_LINE);
}

bool geo_session_is_dormant(const struct volume *volume, const json_t *session)
{
    return geo_former_primary(volume) && field_is(session, "id", geo_former_primary(volume)) &&
           field_is(session, "state", "Stopped") && !command_truth(session, "unstarted");
}

static int promotion_stamp(struct volume *volume)
{
    char now[24];

    snprintf(now, sizeof(now), "%lld", (long long)env_wallclock().tv_sec);
    return option_set_put(&volume->others, PROMOTED_LINE, now);
}

static int line_copy(struct volume *volume, const char *from, const char *to)
{
    return option_set_put(&volume->others, to, option_set_get(&volume->others, from) ?: "0");
}

int geo_grant_drop(struct volume *volume)
{
    option_set_drop(&volume->others, GEO_SWITCHING_LINE);
    if (!geo_is_secondary(volume))
        return 0;
    int ret = promotion_stamp(volume) ?: line_copy(volume, GEO_GRANT_LINE, FORMER_GRANT_LINE);
    ret = ret ?: line_copy(volume, GEO_PRIMARY_LINE, FORMER_PRIMARY_LINE);
    if (ret == 0)
        ret = geo_line_put(volume, GEO_BASE_LINE,
                           json_pack("{s:s, s:I}", "primary", geo_former_primary(volume), "time",
                                     (json_int_t)geo_promoted_s(volume)));
    option_set_drop(&volume->others, OPENED_LINE);
    if (ret == 0 && !volume_has(volume, READ_ONLY_OPTION))
        ret = option_set_put(&volume->others, OPENED_LINE, "1");
    option_set_drop(&volume->others, GEO_FEED_LINE);
    option_set_drop(&volume->others, GEO_GRANT_LINE);
    option_set_drop(&volume->others, GEO_PRIMARY_LINE);
    option_set_drop(&volume->others, GEO_OWN_ID_LINE);
    return ret;
}

static int fitness_check(struct change *change, const struct volume *volume)
{
    char id[UUID_TEXT_SIZE];
    gfid_t primary;

    if (!volume)
        return refuse_unknown_volume(change);
    if (volume->status != VOLUME_STARTED)
        return refuse(change, "Volume %s is not started", change->name);
    if (geo_promotion_token(volume))
        return refuse(change, GEO_PROMOTING_ADVICE, change->name);
    if (gfid_parse(field_text(change->request, "primary"), &primary) < 0 ||
        gfid_equal(&primary, &volume->id))
        return refuse(change, "The primary must be another volume");
    if (field_is(change->request, "source", gfid_format(&volume->id, id)))
        return refuse(change, "The primary is still a secondary of volume %s. Promote it first",
                      change->name);
    if (!geo_primary_of(volume) && geo_has_started_session(volume))
        return refuse(change, "Volume %s has sessions of its own. Stop them first", change->name);
    return 0;
}

static int allow_prepare(struct change *change)
{
    const char *primary = field_text(change->request, "primary");
    struct volume *volume = change->volume;
    char id[UUID_TEXT_SIZE];
    int ret = fitness_check(change, volume);

    if (ret < 0 || geo_grant(volume, primary))
        return ret;
    assert(!geo_promotion_token(volume));
    assert(strcmp(primary, gfid_format(&volume->id, id)) != 0);
    option_set_drop(&volume->others, GEO_BASE_LINE);
    option_set_drop(&volume->others, GEO_FEED_LINE);
    return all_servers_check(change, "geo-replication") ?: leases_recall(change, RECALL_WRITERS)
               ?: generation_renew(volume, GEO_GRANT_LINE)
               ?: option_set_put(&volume->others, GEO_PRIMARY_LINE, primary)
               ?: option_set_put(&volume->others, GEO_OWN_ID_LINE, gfid_format(&volume->id, id))
               ?: volume_set_option(volume, READ_ONLY_OPTION, "on");
}

/* A server that misses the change would go on granting. The journal tells a failback which files
 * have been deleted here, and which have never arrived. */
static int fence_prepare(struct change *change)
{
    if (!change->volume)
        return refuse_unknown_volume(change);
    if (!volume_has(change->volume, READ_ONLY_OPTION) && geo_promoted_s(change->volume))
        return refuse(change,
                      "Volume %s is not a secondary: it has been promoted already. To give up "
                      "its files for a recovery point, stop it and run `gluster snapshot restore`",
                      change->name);
    if (!volume_has(change->volume, READ_ONLY_OPTION) ||
        (!geo_primary_of(change->volume) && !geo_promoted_s(change->volume)))
        return refuse(change, "Volume %s is not a secondary", change->name);
    const int ret = promotion_choose(change, promotion_in(change))
                        ?: geo_grant_drop(change->volume);
    if (ret < 0 || command_truth(change->request, "force"))
        return ret;
    return all_servers_check(change, "promotion without force")
               ?: volume_set_option(change->volume, JOURNAL_OPTION, "on");
}

static int open_prepare(struct change *change)
{
    if (!change->volume || geo_primary_of(change->volume))
        return refuse(change, "Volume %s has changed meanwhile. Try again", change->name);
    option_set_drop(&change->volume->others, OPENED_LINE);
    const int ret = promotion_finish(change, promotion_in(change));
    if (ret < 0)
        return ret;
    assert(!geo_promotion_token(change->volume));
    return volume_set_option(change->volume, READ_ONLY_OPTION, "off");
}

/* The agents' last changes are before this time, and all changes of applications after it. */
static int first_open_prepare(struct change *change)
{
    const bool is_closed = volume_has(change->volume, READ_ONLY_OPTION);

    return open_prepare(change) ?: is_closed ? promotion_stamp(change->volume) : 0;
}

static json_t *change_apply(struct change *change, change_fn *prepare)
{
    int ret = change_run(change, prepare);

    if (ret == 0)
        change_await_bricks(change);
    return change_answer(change, ret);
}

static json_t *promote(const struct change *change)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    const struct volume *volume = config_volume(config, change->name);
    const bool was_secondary = geo_primary_of(volume) || geo_promotion_token(volume);
    struct promoting run = { .change = change_of(change->glusterd, change->request, NULL) };

    promotion_inspect(&run.change, &run.promotion);
    int ret = change_run(&run.change, fence_prepare);
    if (ret == 0) {
        change_await_bricks(&run.change);
        env_sleep(AGENTS_END_MS * NS_PER_MS);
        ret = promotion_revert(&run.change, &run.promotion);
    }
    json_t *reply = ret < 0 ? change_answer(&run.change, ret)
                            : change_apply(&run.change,
                                           was_secondary ? first_open_prepare : open_prepare);
    if (geo_succeeded(reply))
        json_object_set(reply, "report", run.promotion.report);
    promotion_fini(&run.promotion);
    change_fini(&run.change);
    return reply;
}

json_t *geo_secondary_command(struct change *change)
{
    char id[UUID_TEXT_SIZE];

    if (field_is(change->request, "verb", "promote"))
        return promote(change);
    if (field_is(change->request, "verb", "allow"))
        return change_apply(change, allow_prepare);
    AUTO(config) config = pool_get(change->glusterd->pool);
    const struct volume *volume = config_volume(config, change->name);
    int ret = fitness_check(change, volume);
    if (ret != 0)
        return change_answer(change, ret);
    return json_pack("{s:i, s:s, s:b, s:b, s:o*}", "ret", 0, "id", gfid_format(&volume->id, id),
                     "is-secondary", geo_primary_of(volume) != NULL, "is-read-only",
                     volume_has(volume, READ_ONLY_OPTION), "promotion", geo_promotion(volume));
}
