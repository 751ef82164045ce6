/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fake_store.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/pool/change.h"

struct fake_store fake_store = { .writes_left = -1, .error = -ENOSPC };

static void path_of(const char *dir, const char *name, char path[PATH_MAX])
{
    snprintf(path, PATH_MAX, "%s/%s%s", dir, name, strcmp(name, "info") == 0 ? "" : ".vol");
}

/* What stands in info: all but the volumes. */
static json_t *info_of(const struct config *config)
{
    char node[UUID_TEXT_SIZE];
    struct config rest = *config;
    rest.volume_count = 0;
    json_t *json = config_to_json(&rest);

    json_object_set_new(json, "index", json_integer(0));
    json_object_set_new(json, "node", json_string(gfid_format(&config->node, node)));
    return json;
}

static int put(const char *dir, const char *name, json_t *json)
{
    char path[PATH_MAX], part[PATH_MAX + 8];
    int ret = fake_store.writes_left == 0 ? fake_store.error : 0;

    path_of(dir, name, path);
    snprintf(part, sizeof(part), "%s.part", path);
    if (ret == 0)
        ret = json_dump_file(json, part, 0) < 0 || rename(part, path) < 0 ? -EIO : 0;
    json_decref(json);
    if (ret == 0 && fake_store.writes_left > 0)
        fake_store.writes_left--;
    fake_store.written += ret == 0;
    return ret;
}

static json_t *get(const char *dir, const char *name)
{
    char path[PATH_MAX];

    path_of(dir, name, path);
    return json_load_file(path, 0, NULL);
}

static bool has(const char *dir, const char *name, json_t *wanted)
{
    json_t *found = get(dir, name);
    bool is_same = wanted ? json_equal(found, wanted) : !found;

    json_decref(found);
    json_decref(wanted);
    return is_same;
}

static int drop_gone(const char *dir, const struct config *now)
{
    DIR *list = opendir(dir);
    struct dirent *entry;

    while ((entry = readdir(list))) {
        char path[PATH_MAX], name[NAME_MAX + 1];
        char *end = strstr(strcpy(name, entry->d_name), ".vol");
        if (!end || end[4])
            continue;
        *end = '\0';
        path_of(dir, name, path);
        if (!config_volume(now, name) && unlink(path) < 0)
            return -errno;
    }
    closedir(list);
    return 0;
}

int store_write(const char *dir, const struct config *before, const struct config *now)
{
    int ret = 0;

    for (unsigned i = 0; i < now->volume_count && ret == 0; i++) {
        const struct volume *volume = now->volumes[i];
        const struct volume *old = before ? config_volume(before, volume->name) : NULL;
        if (!old || !volume_equal(old, volume))
            ret = put(dir, volume->name, volume_to_json(volume));
    }
    if (ret == 0)
        ret = put(dir, "info", info_of(now));
    return ret < 0 ? ret : drop_gone(dir, now);
}

int store_read(const char *dir, const struct config *known, struct config **ret_config,
               char error[STORE_ERROR_SIZE])
{
    gfid_t node;
    json_t *all = get(dir, "info");
    DIR *list = opendir(dir);
    struct dirent *entry;

    (void)known; /* nothing is damaged here */
    if (!all || !list) {
        if (list)
            closedir(list);
        return -ENOENT;
    }
    while ((entry = readdir(list))) {
        char *end = strstr(entry->d_name, ".vol");
        if (!end || end[4])
            continue;
        *end = '\0';
        json_array_append_new(json_object_get(all, "volumes"), get(dir, entry->d_name));
    }
    closedir(list);
    int ret = gfid_parse(json_string_value(json_object_get(all, "node")), &node);
    if (ret == 0)
        ret = config_of_json(all, ret_config);
    json_decref(all);
    if (ret < 0)
        snprintf(error, STORE_ERROR_SIZE, "%s/info: broken", dir);
    else
        (*ret_config)->node = node;
    return ret;
}

static bool volume_file_holds(const char *dir, const struct config *config, const char *name)
{
    const struct volume *volume = config_volume(config, name);
    return has(dir, name, volume ? volume_to_json(volume) : NULL);
}

static bool files_of(const char *dir, const struct config *names, const struct config *before,
                     const struct config *config)
{
    for (unsigned i = 0; i < names->volume_count; i++) {
        const char *name = names->volumes[i]->name;
        if (!volume_file_holds(dir, config, name) &&
            !(before && volume_file_holds(dir, before, name)))
            return false;
    }
    return true;
}

int store_holds(const char *dir, const struct config *before, const struct config *config)
{
    struct config *found = NULL;
    char error[STORE_ERROR_SIZE];
    int ret = store_read(dir, NULL, &found, error);

    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    bool holds = has(dir, "info", info_of(config)) || (before && has(dir, "info", info_of(before)));
    holds = holds && files_of(dir, config, before, config) &&
            files_of(dir, found, before, config) &&
            (!before || files_of(dir, before, before, config));
    config_unref(found);
    return holds;
}
