/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/records/formers.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "mgmt/config/volume.h"

#define FORMER_KEY "mortar-former-"

enum {
    KEY_SIZE = 64,
    LINES_MAX = 3000, /* of a volume; the rest is left for its snapshots */
};

static const char *former_key(const struct pool_disk *disk, const char *path, char key[KEY_SIZE])
{
    snprintf(key, KEY_SIZE, FORMER_KEY "%s-%016" PRIx64, disk->id, XXH64(path, strlen(path), 0));
    return key;
}

static bool is_record(const struct option_pair *line)
{
    return strncmp(line->key, FORMER_KEY, strlen(FORMER_KEY)) == 0;
}

static bool is_on_disk(const struct option_pair *line, const struct pool_disk *disk)
{
    char key[KEY_SIZE];

    return is_record(line) && strcmp(line->key, former_key(disk, line->value, key)) == 0;
}

int former_put(struct volume *volume, const struct pool_disk *disk, const char *path)
{
    char key[KEY_SIZE];

    return volume->others.count < LINES_MAX
               ? option_set_put(&volume->others, former_key(disk, path, key), path)
               : 0;
}

void former_drop(struct volume *volume, const struct pool_disk *disk, const char *path)
{
    char key[KEY_SIZE];

    option_set_drop(&volume->others, former_key(disk, path, key));
}

/* Keeps those that are former bricks on one of the disks. */
static void records_prune(struct volume *volume, struct disk_list *disks)
{
    for (unsigned i = volume->others.count; i-- > 0;) {
        const struct option_pair *line = &volume->others.pairs[i];
        bool stays = !is_record(line);
        for_each_disk(disk, disks)
            stays = stays ||
                    (is_on_disk(line, disk) && brick_at(volume, &disk->node, line->value) < 0);
        if (!stays)
            option_set_drop(&volume->others, line->key);
    }
}

int formers_update(const struct config *config, const struct volume *before, struct volume *after,
                   bool is_proven)
{
    AUTO_FREE struct disk_list *disks = disk_list_load(config);
    int ret = 0;

    if (!disks)
        return -ENOMEM;
    records_prune(after, disks);
    for (unsigned i = 0; is_proven && ret == 0 && i < before->brick_count; i++) {
        const struct brick *brick = &before->bricks[i];
        const int disk = disk_list_locate(disks, &brick->node, brick->path);
        if (disk >= 0 && brick_at(after, &brick->node, brick->path) < 0)
            ret = former_put(after, &disks->all[disk], brick->path);
    }
    return ret;
}

/* Forgets the volume's former bricks that are, contain or lie in that path. */
static int overlaps_drop(struct config *next, unsigned index, const struct pool_disk *disk,
                         const char *path)
{
    AUTO(volume) volume = volume_ref(next->volumes[index]);

    for (unsigned i = volume->others.count; i-- > 0;) {
        const struct option_pair *line = &volume->others.pairs[i];
        if (!is_on_disk(line, disk) ||
            (!path_holds(line->value, path) && !path_holds(path, line->value)))
            continue;
        struct volume *edited = config_edit_volume(next, volume->name);
        if (!edited)
            return -ENOMEM;
        option_set_drop(&edited->others, line->key);
    }
    return 0;
}

int formers_note_reuse(struct config *next, const struct volume *user)
{
    AUTO_FREE struct disk_list *disks = disk_list_load(next);
    int ret = disks ? 0 : -ENOMEM;

    for (unsigned i = 0; ret == 0 && i < user->brick_count; i++) {
        const struct brick *brick = &user->bricks[i];
        const int disk = disk_list_locate(disks, &brick->node, brick->path);
        for (unsigned j = 0; ret == 0 && disk >= 0 && j < next->volume_count; j++)
            if (next->volumes[j] != user)
                ret = overlaps_drop(next, j, &disks->all[disk], brick->path);
    }
    return ret;
}

json_t *formers_list(const struct config *config, const struct pool_disk *disk)
{
    json_t *list = json_array();

    for (unsigned i = 0; i < config->volume_count; i++) {
        const struct volume *volume = config->volumes[i];
        for (unsigned j = 0; j < volume->others.count; j++)
            if (is_on_disk(&volume->others.pairs[j], disk))
                json_array_append_new(list, json_pack("{s:s, s:s}", "volume", volume->name, "path",
                                                      volume->others.pairs[j].value));
    }
    return list;
}

bool formers_exist(const struct volume *volume)
{
    for (unsigned i = 0; i < volume->others.count; i++)
        if (is_record(&volume->others.pairs[i]))
            return true;
    return false;
}

void formers_clear(struct volume *volume)
{
    records_prune(volume, &(struct disk_list){ 0 });
}
