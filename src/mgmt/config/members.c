/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/members.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "rpc/command.h"

/* --- the list --------------------------------------------------------------------------------- */

void members_fini(struct members *members)
{
    free(members->list);
    *members = (struct members){ 0 };
}

int members_copy(struct members *to, const struct members *from)
{
    struct member *list = from->count ? calloc(from->count, sizeof(*list)) : NULL;

    if (from->count && !list)
        return -ENOMEM;
    for (unsigned i = 0; i < from->count; i++)
        list[i] = from->list[i];
    free(to->list);
    *to = *from;
    to->list = list;
    return 0;
}

static bool member_equal(const struct member *a, const struct member *b)
{
    return gfid_equal(&a->node, &b->node) && strcmp(a->key, b->key) == 0 &&
           a->is_suspended == b->is_suspended && memcmp(a->names, b->names, sizeof(a->names)) == 0;
}

bool members_equal(const struct members *a, const struct members *b)
{
    if (a->count != b->count || !gfid_equal(&a->epoch.id, &b->epoch.id))
        return false;
    for (unsigned i = 0; i < a->count; i++)
        if (!member_equal(&a->list[i], &b->list[i]))
            return false;
    return true;
}

struct member *members_find(const struct members *members, const gfid_t *node)
{
    for (unsigned i = 0; i < members->count; i++)
        if (gfid_equal(&members->list[i].node, node))
            return &members->list[i];
    return NULL;
}

static bool has_all_peers(const struct members *a, const struct members *b, const gfid_t *self)
{
    for (unsigned i = 0; i < b->count; i++)
        if (!gfid_equal(&b->list[i].node, self) && !members_find(a, &b->list[i].node))
            return false;
    return true;
}

bool members_have_same_peers(const struct members *a, const struct members *b, const gfid_t *self)
{
    return has_all_peers(a, b, self) && has_all_peers(b, a, self);
}

struct member *members_find_key(const struct members *members, const char *key)
{
    for (unsigned i = 0; key[0] && i < members->count; i++)
        if (strcmp(members->list[i].key, key) == 0)
            return &members->list[i];
    return NULL;
}

static bool member_has_name(const struct member *member, const char *name)
{
    for (unsigned i = 0; i < member->name_count; i++)
        if (strcasecmp(member->names[i], name) == 0)
            return true;
    return false;
}

struct member *members_find_name(const struct members *members, const char *name)
{
    for (unsigned i = 0; i < members->count; i++)
        if (member_has_name(&members->list[i], name))
            return &members->list[i];
    return NULL;
}

struct member *members_add(struct members *members, const gfid_t *node)
{
    if (members->count == MEMBERS_MAX)
        return NULL;
    struct member *list = realloc(members->list, (members->count + 1) * sizeof(*list));
    if (!list)
        return NULL;
    members->list = list;
    list[members->count] = (struct member){ .node = *node };
    return &list[members->count++];
}

void members_remove(struct members *members, const gfid_t *node)
{
    struct member *member = members_find(members, node);

    assert(member);
    members->count--;
    memmove(member, member + 1,
            (size_t)(members->list + members->count - member) * sizeof(*member));
}

int member_add_name(struct member *member, const char *name)
{
    if (!name[0] || strlen(name) >= MEMBER_NAME_SIZE)
        return -EINVAL;
    for (const char *at = name; *at; at++)
        if (!isalnum((unsigned char)*at) && !strchr(".-_:%", *at))
            return -EINVAL;
    if (member_has_name(member, name))
        return 0;
    if (member->name_count == MEMBER_NAMES_MAX)
        return -E2BIG;
    snprintf(member->names[member->name_count++], MEMBER_NAME_SIZE, "%s", name);
    return 0;
}

/* --- epochs ----------------------------------------------------------------------------------- */

void epoch_advance(struct epoch *epoch)
{
    if (epoch->number++ == 0) {
        gfid_generate(&epoch->pool);
        gfid_generate(&epoch->lineage);
    }
    gfid_generate(&epoch->id);
}

enum epoch_order epoch_compare(const struct epoch *a, uint64_t a_index, const struct epoch *b,
                               uint64_t b_index)
{
    if (a->number == 0 || b->number == 0 || !gfid_equal(&a->pool, &b->pool))
        return EPOCH_FOREIGN;
    if (gfid_equal(&a->id, &b->id))
        return EPOCH_SAME;
    if (gfid_equal(&a->lineage, &b->lineage) && a->number != b->number)
        return a->number > b->number ? EPOCH_NEWER : EPOCH_OLDER;
    if (a->recoveries > b->recoveries && b_index <= a->fork_index)
        return EPOCH_NEWER;
    if (b->recoveries > a->recoveries && a_index <= b->fork_index)
        return EPOCH_OLDER;
    return EPOCH_DIVERGED;
}

/* --- JSON ------------------------------------------------------------------------------------- */

json_t *uuid_to_json(const gfid_t *uuid)
{
    char text[UUID_TEXT_SIZE];

    return json_string(gfid_format(uuid, text));
}

gfid_t uuid_field(const json_t *object, const char *key)
{
    gfid_t uuid;

    return gfid_parse(command_text(object, key, ""), &uuid) == 0 ? uuid : gfid_null;
}

json_t *epoch_to_json(const struct epoch *epoch)
{
    return json_pack("{s:o, s:o, s:I, s:o, s:I, s:I}", "pool", uuid_to_json(&epoch->pool), "id",
                     uuid_to_json(&epoch->id), "number", (json_int_t)epoch->number, "lineage",
                     uuid_to_json(&epoch->lineage), "recoveries", (json_int_t)epoch->recoveries,
                     "fork-index", (json_int_t)epoch->fork_index);
}

int epoch_of_json(const json_t *json, struct epoch *ret_epoch)
{
    const struct epoch epoch = {
        .pool = uuid_field(json, "pool"),
        .id = uuid_field(json, "id"),
        .number = (uint64_t)command_number(json, "number", -1),
        .lineage = uuid_field(json, "lineage"),
        .recoveries = (uint64_t)command_number(json, "recoveries", -1),
        .fork_index = (uint64_t)command_number(json, "fork-index", -1),
    };

    if (epoch.number > UINT32_MAX || epoch.recoveries > UINT32_MAX ||
        epoch.fork_index > INT64_MAX || (epoch.number == 0) != gfid_is_null(&epoch.id))
        return -EBADMSG;
    *ret_epoch = epoch;
    return 0;
}

static json_t *member_to_json(const struct member *member)
{
    json_auto_t *names = json_array();

    for (unsigned i = 0; i < member->name_count; i++)
        if (json_array_append_new(names, json_string(member->names[i])) < 0)
            return NULL;
    return json_pack("{s:o, s:s, s:b, s:O}", "node", uuid_to_json(&member->node), "key",
                     member->key, "suspended", member->is_suspended, "names", names);
}

json_t *members_to_json(const struct members *members)
{
    json_auto_t *list = json_array();
    json_auto_t *proposals = json_array();

    for (unsigned i = 0; i < members->count; i++)
        if (json_array_append_new(list, member_to_json(&members->list[i])) < 0)
            return NULL;
    for (unsigned i = 0; i < PROPOSALS_KEPT; i++)
        if (json_array_append_new(proposals, json_integer((json_int_t)members->proposals[i])) < 0)
            return NULL;
    return json_pack("{s:o, s:O, s:O}", "epoch", epoch_to_json(&members->epoch), "list", list,
                     "proposals", proposals);
}

static int member_of_json(const json_t *json, struct members *members)
{
    const json_t *names = json_object_get(json, "names");
    const char *key = command_text(json, "key", "");
    const gfid_t node = uuid_field(json, "node");

    if (gfid_is_null(&node) || members_find(members, &node) || strlen(key) >= MEMBER_KEY_SIZE ||
        members_find_key(members, key))
        return -EBADMSG;
    struct member *member = members_add(members, &node);
    if (!member)
        return -ENOMEM;
    snprintf(member->key, sizeof(member->key), "%s", key);
    member->is_suspended = command_truth(json, "suspended");
    for (size_t i = 0; i < json_array_size(names); i++)
        if (member_add_name(member, json_string_value(json_array_get(names, i)) ?: "") < 0)
            return -EBADMSG;
    return 0;
}

int members_of_json(const json_t *json, struct members *ret_members)
{
    const json_t *list = json_object_get(json, "list");
    const json_t *proposals = json_object_get(json, "proposals");

    if (json_array_size(list) == 0 || json_array_size(list) > MEMBERS_MAX)
        return -EBADMSG;
    int ret = epoch_of_json(json_object_get(json, "epoch"), &ret_members->epoch);
    for (size_t i = 0; i < json_array_size(list) && ret == 0; i++)
        ret = member_of_json(json_array_get(list, i), ret_members);
    for (size_t i = 0; i < PROPOSALS_KEPT; i++)
        ret_members->proposals[i] = (uint64_t)json_integer_value(json_array_get(proposals, i));
    return ret;
}
