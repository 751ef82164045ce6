/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Asks the bricks for the usage of users and groups, and adds it up as a client does. */
#include <errno.h>
#include <stdlib.h>

#include "core/map.h"
#include "mgmt/command/ask.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/quota/quota.h"
#include "mgmt/process/services/heal_service.h"

/* The replies of one set. */
struct set {
    struct quota_replies zeros; /* the flags of each brick that has replied */
    const json_t *replies[QUOTA_REPLICAS_MAX];
};

void owner_survey_fini(struct owner_survey *survey)
{
    quota_survey_fini(&survey->owners);
    *survey = (struct owner_survey){ 0 };
}

static struct quota_limit default_of(const struct volume *volume, enum quota_owner_type type)
{
    const gfid_t gfid = quota_owner_gfid(type, QUOTA_ANY_ID);

    return quota_limit_get(volume, &gfid);
}

static struct quota_limit limit_in_force(const struct volume *volume, const struct quota_limit *own,
                                         const struct quota_limit *fallback)
{
    struct quota_limit limit = quota_owner_limit(own, fallback);

    if (!quota_counts_objects(volume))
        limit.hard[QUOTA_OBJECTS] = 0;
    return limit;
}

struct quota_limit owner_limit_of(const struct volume *volume, const gfid_t *gfid)
{
    struct quota_owner owner;
    const bool is_owner = quota_owner_of(gfid, &owner);

    assert(is_owner);
    const struct quota_limit own = quota_limit_get(volume, gfid);
    const struct quota_limit fallback = default_of(volume, owner.type);
    return limit_in_force(volume, &own, &fallback);
}

static void brick_note(struct owner_survey *survey, const json_t *reply)
{
    survey->nobody.is_exact &= command_truth(reply, "exact");
    survey->nobody.is_settling |= command_truth(reply, "settling");
    survey->is_overflown |= command_truth(reply, "overflown");
    survey->corrected = MAX(survey->corrected,
                            (size_t)MAX(command_number(reply, "corrected", 0), 0));
    if (!survey->owners.refused[0])
        snprintf(survey->owners.refused, sizeof(survey->owners.refused), "%s",
                 command_text(reply, "refused", ""));
}

/* false: its replies do not tell the usage. */
static bool set_read(struct owner_survey *survey, const struct volume *volume,
                     const json_t *replies, unsigned first, struct set *set)
{
    const unsigned size = MAX(volume_set_size(volume), 1u);
    struct quota_report usage;

    set->zeros.set_size = size;
    set->zeros.data_bricks = volume->disperse - volume->redundancy;
    set->zeros.count = 0;
    for (unsigned i = 0; i < MIN(size, (unsigned)QUOTA_REPLICAS_MAX); i++) {
        const json_t *reply = json_array_get(replies, first + i);
        if (!json_object_get(reply, "flags"))
            continue;
        const struct quota_report report = {
            .flags = (uint64_t)command_number(reply, "flags", 0) |
                     (volume->arbiter && i == size - 1 ? QUOTA_ARBITER : 0),
        };
        json_auto_t *id = heal_brick_id(volume, first + i);
        brick_note(survey, reply);
        set->replies[set->zeros.count] = reply;
        quota_replies_add(&set->zeros, json_string_value(id) ?: "", &report);
    }
    return quota_replies_usage(&set->zeros, &usage);
}

/* rows: by ID, one for each reply of the set. */
static int rows_read(const struct set *set, enum quota_owner_type type, struct map *rows)
{
    struct quota_owner_row row;

    for (size_t i = 0; i < set->zeros.count; i++) {
        const char *at = command_text(set->replies[i], quota_owner_names[type], "");
        while (quota_owner_row_take(&at, &row)) {
            struct quota_owner_row *replicas = map_put(rows, &row.id, sizeof(row.id));
            if (!replicas)
                return -ENOMEM;
            replicas[i] = row;
        }
    }
    return 0;
}

/* NULL: no memory. */
static struct quota_usage *total_of(struct map *totals, const gfid_t *gfid)
{
    struct quota_usage *usage = map_put(totals, gfid, sizeof(*gfid));

    if (usage && gfid_is_null(&usage->limit.gfid))
        *usage = (struct quota_usage){ .limit.gfid = *gfid, .is_exact = true };
    return usage;
}

/* Files are on one set, and directories on all. */
static int owner_add(struct set *set, const gfid_t *gfid, const struct quota_owner_row *replicas,
                     struct map *totals)
{
    struct quota_report sum;

    for (size_t i = 0; i < set->zeros.count; i++) {
        set->zeros.reports[i].bytes = replicas[i].bytes;
        set->zeros.reports[i].files = replicas[i].files;
        set->zeros.reports[i].dirs = replicas[i].dirs;
    }
    if (!quota_replies_usage(&set->zeros, &sum) || (!sum.bytes && !sum.files && !sum.dirs))
        return 0;
    struct quota_usage *usage = total_of(totals, gfid);
    if (!usage)
        return -ENOMEM;
    usage->bytes = MIN(usage->bytes + sum.bytes, (uint64_t)INT64_MAX);
    usage->files = MIN(usage->files + sum.files, (uint64_t)INT64_MAX / 2);
    usage->dirs = MAX(usage->dirs, sum.dirs);
    usage->is_exact &= !sum.reserved[QUOTA_BYTES] && !sum.reserved[QUOTA_OBJECTS];
    return 0;
}

static int set_add(struct set *set, enum quota_owner_type type, struct map *totals)
{
    struct map rows = map_of(set->zeros.count * sizeof(struct quota_owner_row));
    int ret = rows_read(set, type, &rows);
    uint32_t id;

    for (const struct quota_owner_row *at = NULL; ret == 0 && (at = map_next(&rows, at)) != NULL;) {
        memcpy(&id, map_key(&rows, at), sizeof(id));
        const gfid_t gfid = quota_owner_gfid(type, id);
        ret = owner_add(set, &gfid, at, totals);
    }
    map_clear(&rows, NULL);
    return ret;
}

static int sets_add(struct owner_survey *survey, const struct volume *volume, const json_t *replies,
                    struct map *totals)
{
    AUTO_FREE struct set *set = calloc(1, sizeof(*set));
    const unsigned size = MAX(volume_set_size(volume), 1u);
    int ret = set && replies ? 0 : -ENOMEM;

    survey->nobody = (struct quota_usage){ .is_complete = true, .is_exact = true };
    for (unsigned first = 0; ret == 0 && first < volume->brick_count; first += size) {
        survey->nobody.is_complete &= set_read(survey, volume, replies, first, set);
        for (int type = 0; ret == 0 && type < QUOTA_OWNER_TYPES; type++)
            ret = set_add(set, type, totals);
    }
    survey->nobody.is_exact &= survey->nobody.is_complete;
    return ret;
}

static int own_limits_add(const struct volume *volume, unsigned types, struct map *totals)
{
    QUOTA_LIMITS limits = { 0 };
    const int ret = quota_owner_limits_get(volume, &limits);
    struct quota_owner owner;

    for (size_t i = 0; i < limits.count; i++) {
        const struct quota_limit *limit = &limits.list[i];
        if (!quota_owner_of(&limit->gfid, &owner) || owner.id == QUOTA_ANY_ID ||
            !(types >> owner.type & 1))
            continue;
        struct quota_usage *usage = total_of(totals, &limit->gfid);
        if (!usage)
            return -ENOMEM;
        usage->limit = *limit;
    }
    return ret;
}

static int totals_list(struct owner_survey *survey, const struct volume *volume,
                       const struct map *totals)
{
    const struct quota_limit defaults[QUOTA_OWNER_TYPES] = { default_of(volume, QUOTA_USER),
                                                             default_of(volume, QUOTA_GROUP) };
    struct quota_survey *owners = &survey->owners;
    const struct quota_usage *total;
    struct quota_owner owner = { 0 };

    owners->list = calloc(totals->count + 1, sizeof(*owners->list));
    if (!owners->list)
        return -ENOMEM;
    map_each(totals, total) {
        struct quota_usage *usage = &owners->list[owners->count++];
        (void)quota_owner_of(&total->limit.gfid, &owner);
        *usage = *total;
        usage->limit = limit_in_force(volume, &total->limit, &defaults[owner.type]);
        usage->is_complete = survey->nobody.is_complete;
        usage->is_exact &= survey->nobody.is_exact && !survey->is_overflown;
    }
    return 0;
}

int owner_survey(struct glusterd *glusterd, const struct volume *volume, unsigned types,
                 bool is_fresh, uint64_t until_ns, struct owner_survey *ret_survey)
{
    json_t *fields = json_pack("{s:b, s:b, s:b}", "fresh", is_fresh, quota_owner_names[QUOTA_USER],
                               types >> QUOTA_USER & 1, quota_owner_names[QUOTA_GROUP],
                               types >> QUOTA_GROUP & 1);
    json_auto_t *replies = quota_bricks_ask(glusterd, volume, "quota-owners", fields, until_ns);
    struct map totals = map_of(sizeof(struct quota_usage));

    owner_survey_fini(ret_survey);
    const int ret = sets_add(ret_survey, volume, replies, &totals)
                        ?: own_limits_add(volume, types, &totals)
                        ?: totals_list(ret_survey, volume, &totals);
    map_clear(&totals, NULL);
    return ret;
}
