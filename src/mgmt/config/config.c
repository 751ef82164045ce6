/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/config.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "rpc/command.h"

enum { TEXT_MAX = 64 << 10, OPTIONS_MAX = 4096 };

/* --- option lists ----------------------------------------------------------------------------- */

static json_t *set_to_json(const struct option_set *set)
{
    json_t *list = json_array();

    for (unsigned i = 0; list && i < set->count; i++)
        if (json_array_append_new(list, json_pack("[ss]", set->pairs[i].key,
                                                  set->pairs[i].value)) < 0) {
            json_decref(list);
            return NULL;
        }
    return list;
}

static int set_of_json(const json_t *list, struct option_set *ret_set)
{
    size_t i;
    json_t *pair;
    json_auto_t *seen = json_object();

    if (list && (!json_is_array(list) || json_array_size(list) > OPTIONS_MAX))
        return -EBADMSG;
    json_array_foreach(list, i, pair) {
        const char *key = json_string_value(json_array_get(pair, 0));
        const char *value = json_string_value(json_array_get(pair, 1));
        if (!key || !*key || !value || strlen(key) > TEXT_MAX || strlen(value) > TEXT_MAX)
            return -EBADMSG;
        int ret = json_object_get(seen, key) ? option_set_put(ret_set, key, value)
                                             : option_set_append(ret_set, key, value);
        if (ret == 0 && json_object_set_new_nocheck(seen, key, json_true()) < 0)
            ret = -ENOMEM;
        if (ret < 0)
            return ret;
    }
    return 0;
}

/* --- volumes ---------------------------------------------------------------------------------- */

struct volume *volume_new(const char *name)
{
    struct volume *volume = calloc(1, sizeof(*volume));

    if (!volume)
        return NULL;
    volume->refs = 1;
    volume->replica = 1;
    volume->name = strdup(name);
    if (!volume->name) {
        free(volume);
        return NULL;
    }
    return volume;
}

struct volume *volume_ref(const struct volume *volume)
{
    struct volume *shared = (struct volume *)(uintptr_t)volume; /* only the count changes */
    shared->refs++;
    return shared;
}

static void brick_fini(struct brick *brick)
{
    free(brick->host);
    free(brick->path);
    free(brick->id);
    free(brick->mount_dir);
}

void volume_unref(struct volume *volume)
{
    if (!volume || --volume->refs > 0)
        return;
    for (unsigned i = 0; i < volume->brick_count; i++)
        brick_fini(&volume->bricks[i]);
    free(volume->bricks);
    option_set_fini(&volume->options);
    option_set_fini(&volume->others);
    free(volume->username);
    free(volume->password);
    free(volume->name);
    free(volume);
}

static bool text_copy(const char *from, char **ret_to)
{
    *ret_to = from ? strdup(from) : NULL;
    return !from || *ret_to;
}

static bool bricks_copy(const struct volume *from, struct volume *to)
{
    for (unsigned i = 0; i < from->brick_count; i++) {
        const struct brick *old = &from->bricks[i];
        struct brick *brick = volume_add_brick(to, old->host, old->path);
        if (!brick || !text_copy(old->id, &brick->id) ||
            !text_copy(old->mount_dir, &brick->mount_dir))
            return false;
        brick->node = old->node;
        brick->fsid = old->fsid;
        brick->is_decommissioned = old->is_decommissioned;
        brick->is_out = old->is_out;
    }
    return true;
}

struct volume *volume_copy(const struct volume *from)
{
    struct volume *to = volume_new(from->name);

    if (!to)
        return NULL;
    to->version = from->version;
    to->id = from->id;
    to->type = from->type;
    to->status = from->status;
    to->transport = from->transport;
    to->replica = from->replica;
    to->arbiter = from->arbiter;
    to->thin_arbiter = from->thin_arbiter;
    to->disperse = from->disperse;
    to->redundancy = from->redundancy;
    if (text_copy(from->username, &to->username) && text_copy(from->password, &to->password) &&
        option_set_add(&to->options, &from->options) == 0 &&
        option_set_add(&to->others, &from->others) == 0 &&
        bricks_copy(from, to))
        return to;
    volume_unref(to);
    return NULL;
}

unsigned volume_set_size(const struct volume *volume)
{
    if (volume->type == VOLUME_DISPERSE)
        return volume->disperse;
    return volume->type == VOLUME_REPLICATE ? volume->replica : 1;
}

bool volume_set_is_on(const struct volume *volume, unsigned set, const gfid_t *node)
{
    const unsigned size = MAX(volume_set_size(volume), 1u);

    for (unsigned i = set * size; i < MIN((set + 1) * size, volume->brick_count); i++)
        if (gfid_equal(&volume->bricks[i].node, node))
            return true;
    return false;
}

const char *volume_option(const struct volume *volume, const char *key)
{
    return option_set_get(&volume->options, key);
}

int volume_set_option(struct volume *volume, const char *key, const char *value)
{
    struct option_set *set = &volume->options;
    bool is_new = !option_set_get(set, key);
    int ret = option_set_put(set, key, value);

    if (ret < 0 || !is_new)
        return ret;
    struct option_pair first = set->pairs[set->count - 1];
    memmove(&set->pairs[1], &set->pairs[0], (set->count - 1) * sizeof(first));
    set->pairs[0] = first;
    return 0;
}

void volume_drop_option(struct volume *volume, const char *key)
{
    option_set_drop(&volume->options, key);
}

struct brick *volume_add_brick(struct volume *volume, const char *host, const char *path)
{
    struct brick *bricks = realloc(volume->bricks, (volume->brick_count + 1) * sizeof(*bricks));

    if (!bricks)
        return NULL;
    volume->bricks = bricks;
    struct brick *brick = &bricks[volume->brick_count];
    *brick = (struct brick){ .host = strdup(host), .path = strdup(path) };
    if (!brick->host || !brick->path) {
        brick_fini(brick);
        return NULL;
    }
    volume->brick_count++;
    return brick;
}

void volume_drop_brick(struct volume *volume, unsigned index)
{
    struct brick *brick = &volume->bricks[index];
    size_t bytes = brick->id ? strlen(brick->id) : 0;

    assert(index < volume->brick_count);
    for (unsigned i = volume->others.count; bytes > 0 && i-- > 0;) {
        const char *key = volume->others.pairs[i].key;
        if (strncmp(key, brick->id, bytes) == 0 && key[bytes] == '/')
            option_set_drop(&volume->others, key);
    }
    brick_fini(brick);
    memmove(brick, brick + 1, (--volume->brick_count - index) * sizeof(*brick));
}

int volume_find_brick(const struct volume *volume, const char *name)
{
    for (unsigned i = 0; i < volume->brick_count; i++) {
        const struct brick *brick = &volume->bricks[i];
        size_t host = strlen(brick->host);
        if (strncmp(name, brick->host, host) == 0 && name[host] == ':' &&
            strcmp(name + host + 1, brick->path) == 0)
            return (int)i;
    }
    return -ENOENT;
}

void brick_dashes(const struct brick *brick, char *text, size_t size)
{
    snprintf(text, size, "%s", brick->path + (brick->path[0] == '/'));
    for (char *at = text; *at; at++)
        if (*at == '/')
            *at = '-';
}

/* --- JSON ------------------------------------------------------------------------------------- */

static json_t *brick_to_json(const struct brick *brick)
{
    char node[UUID_TEXT_SIZE];

    return json_pack("{s:s, s:s, s:s, s:s?, s:s?, s:I, s:b, s:b}", "host", brick->host, "path",
                     brick->path, "node", gfid_format(&brick->node, node), "id", brick->id,
                     "mount-dir", brick->mount_dir, "fsid", (json_int_t)brick->fsid,
                     "decommissioned", brick->is_decommissioned, "out", brick->is_out);
}

json_t *volume_to_json(const struct volume *volume)
{
    char id[UUID_TEXT_SIZE];
    json_t *bricks = json_array();

    for (unsigned i = 0; bricks && i < volume->brick_count; i++)
        if (json_array_append_new(bricks, brick_to_json(&volume->bricks[i])) < 0) {
            json_decref(bricks);
            return NULL;
        }
    return json_pack("{s:s, s:s, s:I, s:i, s:i, s:i, s:i, s:i, s:i, s:i, s:i, s:s?, s:s?, s:o, s:o,"
                     " s:o}",
                     "name", volume->name, "id", gfid_format(&volume->id, id), "version",
                     (json_int_t)volume->version, "type", volume->type, "status", volume->status,
                     "transport", volume->transport, "replica", volume->replica, "arbiter",
                     volume->arbiter, "thin-arbiter", volume->thin_arbiter, "disperse",
                     volume->disperse, "redundancy", volume->redundancy, "username",
                     volume->username, "password", volume->password, "options",
                     set_to_json(&volume->options), "others", set_to_json(&volume->others),
                     "bricks", bricks);
}

static int uuid_of_json(const json_t *json, const char *key, gfid_t *ret_uuid)
{
    const char *text = command_text(json, key, NULL);
    return text && gfid_parse(text, ret_uuid) == 0 ? 0 : -EBADMSG;
}

static int brick_of_json(const json_t *json, struct volume *volume)
{
    const char *host = command_text(json, "host", ""), *path = command_text(json, "path", "");
    struct brick *brick;

    if (!*host || *path != '/' || strlen(host) > TEXT_MAX || strlen(path) > TEXT_MAX)
        return -EBADMSG;
    brick = volume_add_brick(volume, host, path);
    if (!brick || !text_copy(command_text(json, "id", NULL), &brick->id) ||
        !text_copy(command_text(json, "mount-dir", NULL), &brick->mount_dir))
        return -ENOMEM;
    brick->fsid = (uint64_t)command_number(json, "fsid", 0);
    brick->is_decommissioned = command_truth(json, "decommissioned");
    brick->is_out = command_truth(json, "out");
    return uuid_of_json(json, "node", &brick->node);
}

static int bricks_of_json(const json_t *list, struct volume *volume)
{
    size_t i;
    json_t *json;
    int ret = json_is_array(list) && json_array_size(list) <= BRICKS_MAX ? 0 : -EBADMSG;

    json_array_foreach(list, i, json)
        if (ret == 0)
            ret = brick_of_json(json, volume);
    return ret;
}

static int number_of_json(const json_t *json, const char *key, unsigned max, int *error)
{
    int64_t value = command_number(json, key, -1);

    if (value < 0 || value > max)
        *error = -EBADMSG;
    return (int)value;
}

static int numbers_of_json(const json_t *json, struct volume *volume)
{
    int ret = 0;

    volume->type = (enum volume_type)number_of_json(json, "type", VOLUME_DISPERSE, &ret);
    volume->status = (enum volume_status)number_of_json(json, "status", VOLUME_STOPPED, &ret);
    volume->transport =
        (enum volume_transport)number_of_json(json, "transport", TRANSPORT_TCP_RDMA, &ret);
    volume->replica = (unsigned)number_of_json(json, "replica", BRICKS_MAX, &ret);
    volume->arbiter = (unsigned)number_of_json(json, "arbiter", 1, &ret);
    volume->thin_arbiter = (unsigned)number_of_json(json, "thin-arbiter", 1, &ret);
    volume->disperse = (unsigned)number_of_json(json, "disperse", BRICKS_MAX, &ret);
    volume->redundancy = (unsigned)number_of_json(json, "redundancy", BRICKS_MAX, &ret);
    return ret;
}

int volume_of_json(const json_t *json, struct volume **ret_volume)
{
    const char *name = command_text(json, "name", "");

    if (!*name || strlen(name) > VOLUME_NAME_MAX || strchr(name, '/') || name[0] == '.')
        return -EBADMSG;
    AUTO(volume) volume = volume_new(name);
    if (!volume || !text_copy(command_text(json, "username", NULL), &volume->username) ||
        !text_copy(command_text(json, "password", NULL), &volume->password))
        return -ENOMEM;
    volume->version = (uint64_t)command_number(json, "version", 0);
    int ret = numbers_of_json(json, volume);
    if (ret == 0)
        ret = uuid_of_json(json, "id", &volume->id);
    if (ret == 0)
        ret = set_of_json(json_object_get(json, "options"), &volume->options);
    if (ret == 0)
        ret = set_of_json(json_object_get(json, "others"), &volume->others);
    if (ret == 0)
        ret = bricks_of_json(json_object_get(json, "bricks"), volume);
    if (ret == 0)
        *ret_volume = TAKE(volume);
    return ret;
}

/* --- the whole -------------------------------------------------------------------------------- */

struct config *config_new(void)
{
    struct config *config = calloc(1, sizeof(*config));

    if (config) {
        config->refs = 1;
        config->op_version = OP_VERSION_MAX;
    }
    return config;
}

struct config *config_ref(const struct config *config)
{
    struct config *shared = (struct config *)(uintptr_t)config; /* only the count changes */
    shared->refs++;
    return shared;
}

void config_unref(struct config *config)
{
    if (!config || --config->refs > 0)
        return;
    for (unsigned i = 0; i < config->volume_count; i++)
        volume_unref(config->volumes[i]);
    free(config->volumes);
    members_fini(&config->members);
    option_set_fini(&config->options);
    free(config);
}

struct config *config_copy(const struct config *from)
{
    struct config *to = config_new();

    if (!to)
        return NULL;
    to->index = from->index;
    to->node = from->node;
    to->op_version = from->op_version;
    to->options_version = from->options_version;
    to->volumes = calloc(from->volume_count + 1, sizeof(to->volumes[0]));
    if (!to->volumes || option_set_add(&to->options, &from->options) < 0 ||
        members_copy(&to->members, &from->members) < 0) {
        config_unref(to);
        return NULL;
    }
    for (unsigned i = 0; i < from->volume_count; i++)
        to->volumes[to->volume_count++] = volume_ref(from->volumes[i]);
    return to;
}

/* Where name is, or belongs. */
static unsigned place_of(const struct config *config, const char *name, bool *ret_is_there)
{
    unsigned low = 0, high = config->volume_count;

    *ret_is_there = false;
    while (low < high) {
        unsigned middle = (low + high) / 2;
        int order = strcmp(config->volumes[middle]->name, name);
        *ret_is_there |= order == 0;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

const struct volume *config_volume(const struct config *config, const char *name)
{
    bool is_there;
    unsigned place = place_of(config, name, &is_there);

    return is_there ? config->volumes[place] : NULL;
}

int config_put_volume(struct config *config, struct volume *volume)
{
    bool is_there;
    unsigned place = place_of(config, volume->name, &is_there);

    if (is_there) {
        volume_unref(config->volumes[place]);
        config->volumes[place] = volume;
        return 0;
    }
    struct volume **volumes =
        realloc(config->volumes, (config->volume_count + 1) * sizeof(volumes[0]));
    if (!volumes) {
        volume_unref(volume);
        return -ENOMEM;
    }
    config->volumes = volumes;
    memmove(&volumes[place + 1], &volumes[place],
            (config->volume_count - place) * sizeof(volumes[0]));
    volumes[place] = volume;
    config->volume_count++;
    return 0;
}

void config_drop_volume(struct config *config, const char *name)
{
    bool is_there;
    unsigned place = place_of(config, name, &is_there);

    if (!is_there)
        return;
    volume_unref(config->volumes[place]);
    config->volume_count--;
    memmove(&config->volumes[place], &config->volumes[place + 1],
            (config->volume_count - place) * sizeof(config->volumes[0]));
}

json_t *config_to_json(const struct config *config)
{
    json_auto_t *members = config->members.count ? members_to_json(&config->members) : NULL;
    json_t *volumes = config->members.count && !members ? NULL : json_array();

    for (unsigned i = 0; volumes && i < config->volume_count; i++)
        if (json_array_append_new(volumes, volume_to_json(config->volumes[i])) < 0) {
            json_decref(volumes);
            return NULL;
        }
    return json_pack("{s:I, s:i, s:o, s:I, s:O*, s:o}", "index", (json_int_t)config->index,
                     "op-version", config->op_version, "options", set_to_json(&config->options),
                     "options-version", (json_int_t)config->options_version, "members", members,
                     "volumes", volumes);
}

int config_of_json(const json_t *json, struct config **ret_config)
{
    const json_t *volumes = json_object_get(json, "volumes");
    size_t i;
    json_t *one;
    AUTO(config) config = config_new();

    if (!config)
        return -ENOMEM;
    config->index = (uint64_t)command_number(json, "index", 0);
    config->op_version = (unsigned)command_number(json, "op-version", OP_VERSION_MAX);
    config->options_version = (uint64_t)command_number(json, "options-version", 0);
    int ret = set_of_json(json_object_get(json, "options"), &config->options);
    if (ret == 0 && json_object_get(json, "members"))
        ret = members_of_json(json_object_get(json, "members"), &config->members);
    if (!json_is_array(volumes) || json_array_size(volumes) > VOLUMES_MAX)
        ret = -EBADMSG;
    json_array_foreach(volumes, i, one) {
        struct volume *volume = NULL;
        ret = ret < 0 ? ret : volume_of_json(one, &volume);
        if (ret == 0)
            ret = config_put_volume(config, volume);
    }
    if (ret == 0)
        *ret_config = TAKE(config);
    return ret;
}
