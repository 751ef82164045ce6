/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Each replica reports a file's users, and one row is made of them. */
#include "mgmt/features/top/file_users.h"

#include <errno.h>
#include <stdlib.h>

#include "fop/file_users.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/change.h"
#include "mgmt/features/du/du.h"
#include "mgmt/features/top/samples.h"
#include "mgmt/features/top/top.h"
#include "rpc/json_fields.h"
#include "rpc/json_name.h"

enum {
    ROWS_MAX = 10000
};

struct use {            /* it has no padding */
    const json_t *file; /* the one report that stands for all replicas */
    struct actor actor;
};

struct listing {
    struct samples samples;
    json_t *files;   /* by gfid */
    struct map uses; /* from struct use to enum file_use */
};

static json_t *bricks_question(struct glusterd *glusterd, const struct volume *volume,
                               bool only_writers, json_t *warnings)
{
    json_t *replies = bricks_ask_all(glusterd, volume, ALL_BRICKS,
                                     json_pack("{s:s, s:s, s:b}", "command", "ask", "what",
                                               FILE_USERS_REQUEST, "writers", only_writers),
                                     env_now_ns() + (ASK_LIMIT_S + FILE_USERS_SEARCH_S) * NS_PER_S);

    for (unsigned i = 0; replies && i < volume->brick_count; i++) {
        const json_t *reply = json_array_get(replies, i);
        const char *reason = command_truth(reply, "cut")      ? "has too many"
                             : field_is_known(reply, "files") ? NULL
                                                              : "does not respond";
        if (reason)
            json_array_append_new(warnings,
                                  message_to_json("Open files may be missing: brick %s:%s %s.",
                                                  volume->bricks[i].host, volume->bricks[i].path,
                                                  reason));
    }
    return replies;
}

json_t *files_being_written(struct glusterd *glusterd, const struct volume *volume,
                            json_t *warnings)
{
    json_auto_t *replies = bricks_question(glusterd, volume, true, warnings);
    json_auto_t *all = json_object();

    for (size_t i = 0; i < json_array_size(replies); i++) {
        json_t *files = json_object_get(json_array_get(replies, i), "files");
        if (json_is_object(files) && json_object_update(all, files) < 0)
            return NULL;
    }
    return replies ? TAKE(all) : NULL;
}

/* --- one row for each file and process -------------------------------------------------------- */

static bool is_within(const char *path, const char *top)
{
    const size_t bytes = strlen(top);

    return !*top || (strncmp(path, top, bytes) == 0 && (!path[bytes] || path[bytes] == '/'));
}

/* A file that has lost its last name has no path. */
static void files_choose(struct listing *listing, const json_t *reply)
{
    const char *gfid;
    json_t *file;

    json_object_foreach(json_object_get(reply, "files"), gfid, file)
    {
        for_each_in(user, file, "users")
            samples_note_name(&listing->samples, user);
        field_put(file, "gfid", json_string(gfid));
        if (!field_is_known(json_object_get(listing->files, gfid), "path"))
            json_object_set(listing->files, gfid, file);
    }
}

static int uses_add(struct listing *listing, const json_t *reply, const char *top)
{
    const char *gfid;
    json_t *file;

    json_object_foreach(json_object_get(reply, "files"), gfid, file)
    {
        const json_t *chosen = json_object_get(listing->files, gfid);
        if (!chosen || !is_within(field_text(chosen, "path"), top))
            continue;
        for_each_in(user, file, "users") {
            const struct use key = { chosen, samples_actor(&listing->samples, "", user) };
            if (!field_number(user, "uses") || key.actor.job)
                continue;
            unsigned *uses = map_put(&listing->uses, &key, sizeof(key));
            if (!uses || listing->samples.lacks_memory)
                return -ENOMEM;
            *uses |= (unsigned)field_number(user, "uses");
        }
    }
    return 0;
}

static struct use use_of(const struct listing *listing, const unsigned *uses)
{
    struct use use;

    memcpy(&use, map_key(&listing->uses, uses), sizeof(use));
    return use;
}

static json_t *row_make(const struct listing *listing, const unsigned *uses)
{
    static const char *const accesses[] = { NULL, "read", "write", "read-write" };
    const struct use use = use_of(listing, uses);
    json_t *row = party_json(&listing->samples, use.actor.host, &use.actor, &use.actor);

    field_put(row, "path",
              field_is_known(use.file, "path")
                  ? json_incref(json_object_get(use.file, "path"))
                  : json_sprintf("<gfid:%s>", field_text(use.file, "gfid")));
    field_put(row, "open", json_string(accesses[*uses & (USE_READ | USE_WRITE)]));
    field_put(row, "lock",
              json_string(*uses & USE_EXCLUSIVE_LOCK ? "exclusive"
                          : *uses & USE_SHARED_LOCK  ? "shared"
                                                     : NULL));
    return row;
}

static int uses_order(const void *one, const void *other, void *listing)
{
    const struct use a = use_of(listing, *(unsigned *const *)one);
    const struct use b = use_of(listing, *(unsigned *const *)other);

    return strcmp(field_text(a.file, "path"), field_text(b.file, "path"))
               ?: strcmp(a.actor.host->name, b.actor.host->name)
               ?: (a.actor.pid > b.actor.pid) - (a.actor.pid < b.actor.pid);
}

static json_t *rows_make(struct listing *listing)
{
    AUTO_FREE unsigned **sorted = calloc(listing->uses.count + 1, sizeof(*sorted));
    json_auto_t *rows = json_array();
    unsigned *uses;
    size_t count = 0;

    if (!sorted)
        return NULL;
    map_each(&listing->uses, uses)
        sorted[count++] = uses;
    qsort_r(sorted, count, sizeof(*sorted), uses_order, listing);
    for (size_t i = 0; i < MIN(count, (size_t)ROWS_MAX); i++)
        if (json_array_append_new(rows, row_make(listing, sorted[i])) < 0)
            return NULL;
    return TAKE(rows);
}

json_t *file_users_merge(const json_t *replies, const char *top, json_t *warnings)
{
    json_auto_t *files = json_object();
    struct listing listing = { .files = files, .uses = map_of(sizeof(unsigned)) };
    int ret = samples_init(&listing.samples, NULL);

    for (size_t i = 0; ret == 0 && i < json_array_size(replies); i++)
        files_choose(&listing, json_array_get(replies, i));
    for (size_t i = 0; ret == 0 && i < json_array_size(replies); i++)
        ret = uses_add(&listing, json_array_get(replies, i), top);
    json_t *rows = ret == 0 && files ? rows_make(&listing) : NULL;
    if (listing.uses.count > ROWS_MAX)
        json_array_append_new(warnings,
                              json_sprintf("Only %d of %zu are listed. Give a longer path.",
                                           ROWS_MAX, listing.uses.count));
    map_clear(&listing.uses, NULL);
    samples_fini(&listing.samples);
    return rows;
}

json_t *volume_locks(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const char *name = field_text(request, "volume");
    const struct volume *volume = config_volume(config, name);
    AUTO_FREE char *path = malloc(PATH_MAX);

    if (!volume)
        return command_error(-1, ERROR_NO_VOLUME, "Volume %s does not exist", name);
    if (volume->status != VOLUME_STARTED)
        return command_error(-1, ERROR_NOT_STARTED, "Volume %s is not started", name);
    json_t *refusal = du_path_refusal(command_text(request, "path", "/"), path);
    if (refusal || !path)
        return refusal;
    json_auto_t *warnings = json_array(), *top = name_to_json(path);
    json_auto_t *replies = bricks_question(glusterd, volume, false, warnings);
    json_auto_t *rows = replies && top ? file_users_merge(replies, json_string_value(top), warnings)
                                       : NULL;
    if (*path && json_array_size(rows) == 0 &&
        du_path_is_missing(glusterd, volume, field_text(request, "path")))
        return command_error(-1, ENOENT, "There is no such path. Symbolic links are not followed");
    user_names_fill(glusterd, rows);
    return json_pack("{s:i, s:O, s:O}", "ret", 0, "files", rows, "warnings", warnings);
}
