/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A restored directory has a new gfid, so its quota limits have to follow it. */
#include "mgmt/config/records/quota.h"

#include "mgmt/features/trash/trash.h"
#include "rpc/json_fields.h"

json_t *trash_limits_list(const struct volume *volume)
{
    json_auto_t *gfids = json_object();
    QUOTA_LIMITS limits = { 0 };
    char text[UUID_TEXT_SIZE];
    int ret = quota_limits_get(volume, &limits);

    for (size_t i = 0; ret == 0 && i < limits.count; i++)
        ret = json_object_set_new(gfids, gfid_format(&limits.list[i].gfid, text), json_true());
    return ret == 0 ? TAKE(gfids) : NULL;
}

static int move_prepare(struct change *change)
{
    json_t *successors = json_object_get(change->request, "successors");
    int ret = change->volume ? 0 : refuse_unknown_volume(change);

    for (void *at = json_object_iter(successors); ret == 0 && at;
         at = json_object_iter_next(successors, at)) {
        const char *key = json_object_iter_key(at);
        struct quota_limit none = { 0 };
        ret = gfid_parse(key, &none.gfid);
        struct quota_limit limit = quota_limit_get(change->volume, &none.gfid);
        ret = ret ?: gfid_parse(field_text(successors, key), &limit.gfid);
        if (ret == 0 && (limit.hard[QUOTA_BYTES] || limit.hard[QUOTA_OBJECTS]))
            ret = quota_limit_put(change->volume, &none) ?: quota_limit_put(change->volume, &limit);
    }
    return ret;
}

int trash_limits_move(struct glusterd *glusterd, const struct volume *volume, json_t *successors)
{
    if (json_object_size(successors) == 0)
        return 0;
    json_auto_t *request = json_pack("{s:s, s:O}", "volume", volume->name, "successors",
                                     successors);
    CHANGE change = change_of(glusterd, request, NULL);
    const int ret = change_run(&change, move_prepare);
    if (ret < 0)
        return ret;
    change_await_bricks(&change);
    env_sleep(QUOTA_BOUNDS_CACHE_MS * NS_PER_MS); /* until clients have noticed */
    return 0;
}
