/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume quota list and list-objects, for users and groups. */
#include <errno.h>
#include <stdlib.h>

#include "mgmt/command/ask.h"
#include "mgmt/features/quota/quota.h"

enum {
    SETTLE_LIMIT_S = 3,
    POLL_MS_MAX = 500,
};

int owner_type_of(const json_t *request)
{
    if (!json_object_get(request, "owner-type"))
        return -ENOENT;
    for (int type = 0; type < QUOTA_OWNER_TYPES; type++)
        if (strcmp(command_text(request, "owner-type", ""), quota_owner_names[type]) == 0)
            return type;
    return -EINVAL;
}

bool owner_at(const json_t *request, size_t index, gfid_t *ret_gfid)
{
    const json_t *id = json_array_get(json_object_get(request, "ids"), index);
    const int type = owner_type_of(request);

    if (type < 0 || !json_is_integer(id) || json_integer_value(id) < 0 ||
        json_integer_value(id) > QUOTA_ANY_ID)
        return false;
    *ret_gfid = quota_owner_gfid(type, (uint32_t)json_integer_value(id));
    return true;
}

static bool is_settling(const struct quota_usage *state)
{
    return state->is_settling;
}

static bool is_recounting(const struct quota_usage *state)
{
    return state->is_complete && !state->is_exact;
}

/* Asks for the bricks' state alone, while is_pending holds. -ETIMEDOUT: it still does. */
static int state_await(struct glusterd *glusterd, const struct volume *volume,
                       bool (*is_pending)(const struct quota_usage *state), uint64_t until_ns,
                       struct owner_survey *survey)
{
    for (unsigned pause_ms = 10;; pause_ms = MIN(2 * pause_ms, (unsigned)POLL_MS_MAX)) {
        const int ret = owner_survey(glusterd, volume, 0, false,
                                     env_now_ns() + ASK_LIMIT_S * NS_PER_S, survey);
        if (ret < 0 || !is_pending(&survey->nobody))
            return ret;
        if (env_now_ns() >= until_ns)
            return -ETIMEDOUT;
        env_sleep(pause_ms * NS_PER_MS);
    }
}

int owners_await_recount(struct glusterd *glusterd, const struct volume *volume, uint64_t until_ns)
{
    OWNER_SURVEY survey = { 0 };
    const int ret = state_await(glusterd, volume, is_recounting, until_ns, &survey);

    return ret < 0 ? ret : (int)MIN(survey.corrected, (size_t)INT32_MAX);
}

/* The default has limits but no usage. */
static int row_add(json_t *rows, const struct volume *volume, const struct quota_usage *usage,
                   enum quota_kind kind)
{
    json_t *row = quota_row(volume, usage, kind);
    struct quota_owner owner = { 0 };

    (void)quota_owner_of(&usage->limit.gfid, &owner);
    if (json_array_append_new(rows, row) < 0)
        return -ENOMEM;
    if (owner.id == QUOTA_ANY_ID)
        return json_object_del(row, "provisional") < 0 ? -ENOMEM : 0;
    return json_object_set_new(row, "id", json_integer(owner.id)) < 0 ? -ENOMEM : 0;
}

static int named_add(json_t *rows, const struct volume *volume, const struct owner_survey *survey,
                     const gfid_t *gfid, enum quota_kind kind)
{
    struct quota_usage absent = survey->nobody;
    struct quota_owner owner = { 0 };

    for (size_t i = 0; i < survey->owners.count; i++)
        if (gfid_equal(&survey->owners.list[i].limit.gfid, gfid))
            return row_add(rows, volume, &survey->owners.list[i], kind);
    (void)quota_owner_of(gfid, &owner);
    absent.limit = owner_limit_of(volume, gfid);
    absent.is_complete &= owner.id != QUOTA_ANY_ID && !survey->is_overflown;
    absent.is_exact &= absent.is_complete;
    return row_add(rows, volume, &absent, kind);
}

static int usage_compare(const void *a, const void *b, void *kind)
{
    const struct quota_usage *one = a, *other = b;
    const uint64_t left = quota_used(one, *(enum quota_kind *)kind);
    const uint64_t right = quota_used(other, *(enum quota_kind *)kind);

    return left != right ? (left < right) - (left > right)
                         : memcmp(&one->limit.gfid, &other->limit.gfid, sizeof(gfid_t));
}

/* The default, and then the largest first. More would not fit into a reply. */
static int all_add(json_t *rows, const struct volume *volume, struct owner_survey *survey,
                   enum quota_owner_type type, enum quota_kind kind)
{
    const gfid_t anybody = quota_owner_gfid(type, QUOTA_ANY_ID);
    struct quota_survey *owners = &survey->owners;
    int ret = owner_limit_of(volume, &anybody).hard[kind]
                  ? named_add(rows, volume, survey, &anybody, kind)
                  : 0;

    qsort_r(owners->list, owners->count, sizeof(*owners->list), usage_compare, &kind);
    for (size_t i = 0; ret == 0 && i < MIN(owners->count, (size_t)QUOTA_OWNERS_MAX); i++)
        ret = row_add(rows, volume, &owners->list[i], kind);
    return ret;
}

json_t *owner_list(struct glusterd *glusterd, const struct volume *volume, const json_t *request,
                   enum quota_kind kind)
{
    const size_t named = json_array_size(json_object_get(request, "ids"));
    const int type = owner_type_of(request);
    json_auto_t *rows = json_array();
    OWNER_SURVEY survey = { 0 };
    gfid_t gfid;

    if (type < 0 || named > QUOTA_LIMITS_MAX)
        return command_error(-1, EINVAL, "Name at most %d users or groups", QUOTA_LIMITS_MAX);
    int ret = state_await(glusterd, volume, is_settling, env_now_ns() + SETTLE_LIMIT_S * NS_PER_S,
                          &survey);
    if (ret == 0 || ret == -ETIMEDOUT)
        ret = owner_survey(glusterd, volume, 1u << type, true,
                           env_now_ns() + ASK_LIMIT_S * NS_PER_S, &survey);
    if (ret == 0 && !survey.nobody.is_complete && survey.owners.count + named == 0)
        return command_error(-1, ERROR_MANAGEMENT,
                             "The usage is unknown, because bricks do not respond");
    if (ret == 0 && named == 0)
        ret = all_add(rows, volume, &survey, type, kind);
    for (size_t i = 0; ret == 0 && i < named; i++) {
        if (!owner_at(request, i, &gfid))
            return command_error(-1, EINVAL, "An ID must be a number of 32 bits");
        ret = named_add(rows, volume, &survey, &gfid, kind);
    }
    return ret < 0 ? NULL
                   : json_pack("{s:i, s:O, s:b, s:b}", "ret", 0, "owners", rows, "provisional",
                               !survey.nobody.is_exact, "partial",
                               survey.is_overflown ||
                                   (named == 0 && survey.owners.count > QUOTA_OWNERS_MAX));
}
