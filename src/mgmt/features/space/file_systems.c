/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/space/file_systems.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/env_fs.h"
#include "fop/space_limits.h"
#include "mgmt/base/fs_detail.h"
#include "mgmt/command/progress.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/placement.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/config/records/trash.h"
#include "mgmt/features/space/measure.h"
#include "mgmt/features/space/parts.h"
#include "mgmt/process/script.h"
#include "mgmt/process/services/services.h"
#include "rpc/json_fields.h"

enum {
    ASK_MS = 1000,
    STEP_MS = 2000,
    SERVER_LIMIT_S = 30,
    STALL_LIMIT_S = 30,
    RETRY_MS = 50,
};

/* --- which there are -------------------------------------------------------------------------- */

/* Subvolumes and datasets have device numbers of their own, but share their free space. */
static json_t *directory_examine(const json_t *path)
{
    AUTO_FD fd = env_openat(AT_FDCWD, json_string_value(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC,
                            0);
    json_auto_t *mount = json_object();
    struct statvfs vfs;
    struct stat st;

    if (fd < 0 || env_fstatvfs(fd, &vfs) < 0 || env_fstat(fd, &st) < 0 || vfs.f_blocks == 0)
        return json_object();
    const enum env_fs_kind kind = env_fs_kind(fd);
    const bool is_pooled = kind == ENV_FS_BTRFS || kind == ENV_FS_ZFS;
    if (is_pooled)
        fs_mount_find(json_string_value(path), mount);
    const char *device = field_text(mount, "device");
    const json_int_t unit = (json_int_t)vfs.f_frsize, size = unit * (json_int_t)vfs.f_blocks;
    const json_int_t left = unit * (json_int_t)vfs.f_bfree;
    const json_int_t available = unit * (json_int_t)vfs.f_bavail;
    return json_pack("{s:o, s:I, s:I, s:I, s:I, s:I}", "key",
                     *device ? json_stringn(device, strcspn(device, kind == ENV_FS_ZFS ? "/" : ""))
                             : json_sprintf("%llu", (unsigned long long)st.st_dev),
                     "size", size, "used", size - left, "inodes",
                     (json_int_t)vfs.f_files - (json_int_t)vfs.f_ffree, "available", available,
                     "for-data", kind == ENV_FS_BTRFS ? available : left);
}

struct listing {
    const struct config *config;
    uint64_t until_ns;
    json_t *list, *by_directory;
};

static json_t *name_of(const char *brick)
{
    const int mount = pool_mount_point_length(brick);

    return json_stringn(brick, mount > 0 ? (size_t)mount : snapshot_store_offset(brick) ?: 1);
}

/* A disk that hangs leaves time for the next ones. */
static json_t *file_system_at(struct listing *listing, const char *directory, const char *brick)
{
    if (json_object_get(listing->by_directory, directory))
        return json_object_get(listing->by_directory, directory);
    json_auto_t *found = fs_look(directory, directory_examine, json_string_nocheck(directory),
                                 env_now_ns() / 2 + listing->until_ns / 2);
    json_t *fs = NULL;

    for_each_in(known, listing->list, "all")
        fs = field_is(known, "key", field_text(found, "key")) ? known : fs;
    if (!fs && field_is_known(found, "key") && (fs = json_copy(found))) {
        json_object_update_new(fs, json_pack("{s:o, s:s, s:[], s:[]}", "name", name_of(brick),
                                             "directory", directory, "bricks", "copies"));
        field_append(listing->list, "all", fs);
    }
    field_put(listing->by_directory, directory, json_incref(fs));
    return fs;
}

static void bricks_add(struct listing *listing, const struct volume *volume)
{
    for (unsigned i = 0; i < volume->brick_count; i++) {
        const char *path = volume->bricks[i].path;
        if (gfid_equal(&volume->bricks[i].node, &listing->config->node))
            field_append(file_system_at(listing, path, path), "bricks",
                         json_pack("{s:s, s:s, s:i}", "path", path, "volume", volume->name, "index",
                                   (int)i));
    }
}

static void copy_add(struct listing *listing, const struct snapshot *record,
                     const struct snapshot_entry *entry)
{
    const char *store = *entry->device ? NULL : strstr(entry->copy, "/" SNAPSHOT_STORE "/");
    AUTO_FREE char *directory = store ? strndup(entry->copy, (size_t)(store - entry->copy) + 1)
                                      : strdup(entry->path);

    if (directory && entry_has_copy(entry) && entry->work != WORK_DONE &&
        gfid_equal(&entry->node, &listing->config->node))
        field_append(file_system_at(listing, directory, entry->path), "copies",
                     json_pack("{s:s, s:s, s:s, s:s, s:I, s:I, s:s, s:s, s:b}", "path", entry->copy,
                               "volume", record->volume, "id", record->id, "name", record->name,
                               "time", (json_int_t)record->time, "deleting",
                               (json_int_t)(snapshot_is(record, SNAPSHOT_DELETING)
                                                ? MAX(record->since, 1)
                                                : 0),
                               "method", entry->method, "device", entry->device, "held",
                               record->is_held));
}

json_t *file_systems_list(const struct config *config, uint64_t until_ns)
{
    json_auto_t *by_directory = json_object();
    struct listing listing = { config, until_ns, json_pack("{s:[]}", "all"), by_directory };
    AUTO(snapshot) records = snapshots_reverse(snapshots_all(config, SNAPSHOT_ANY));

    for (int of_clones = 0; of_clones <= 1; of_clones++)
        for (unsigned i = 0; i < config->volume_count; i++)
            if (volume_is_clone(config->volumes[i]) == of_clones)
                bricks_add(&listing, config->volumes[i]);
    for_each_snapshot(record, records)
        for_each_entry(entry, record)
            for (const struct snapshot_entry *at = entry; at; at = at->former)
                copy_add(&listing, record, at);
    return listing.list;
}

json_t *file_system_brick(const json_t *fs, const char *path)
{
    for_each_in(brick, fs, "bricks")
        if (field_is(brick, "path", path))
            return brick;
    return NULL;
}

json_t *file_system_brick_ask(struct glusterd *glusterd, const struct config *config,
                              const json_t *brick, json_t *fields, int *ret_error)
{
    json_auto_t *request = json_pack("{s:s, s:s}", "command", "ask", "what", ROOM_REQUEST);
    json_auto_t *reply = NULL;

    json_object_update_new(request, fields);
    *ret_error = bricks_ask(glusterd->bricks, config_volume(config, field_text(brick, "volume")),
                            (unsigned)field_number(brick, "index"), request,
                            env_now_ns() + ASK_MS * NS_PER_MS, &reply);
    return field_is_known(reply, "spare") ? TAKE(reply) : NULL;
}

/* --- what they hold --------------------------------------------------------------------------- */

static void tree_add(json_t *input, const json_t *tree, const char *kind)
{
    field_append(input, "trees", json_incref(json_object_get(tree, "path")));
    field_put(json_object_get(input, "owners"), field_text(tree, "path"),
              json_pack("{s:s, s:s}", "volume", field_text(tree, "volume"), "kind", kind));
}

/* A shared block counts for the first tree that has it. */
static json_t *input_of(const json_t *fs, struct measuring how)
{
    json_t *input = json_pack("{s:s+, s:s, s:I, s:I, s:I, s:I, s:b, s:[], s:{}}", "key",
                              field_text(fs, "directory"),
                              how.only       ? "//one"
                              : how.is_whole ? "//all"
                                             : "//",
                              "directory", field_text(fs, "directory"), "size",
                              field_number(fs, "size"), "used", field_number(fs, "used"), "inodes",
                              field_number(fs, "inodes"), "since-ns", (json_int_t)how.since_ns,
                              "whole", how.is_whole, "trees", "owners");

    for_each_in(brick, fs, "bricks")
        if (!how.only)
            tree_add(input, brick, "files");
    for_each_in(copy, fs, "copies")
        if (!*field_text(copy, "device") && (!how.only || field_is(copy, "id", how.only)))
            tree_add(input, copy, "snapshots");
    return input;
}

static void figures_copy(json_t *to, const json_t *trees, const char *const names[][2])
{
    const json_t *tree = json_object_get(trees, field_text(to, "path"));

    for (size_t i = 0; command_truth(tree, "found") && names[i][0]; i++)
        json_object_set(to, names[i][0], json_object_get(tree, names[i][1]));
}

/* Thin LVM has no such figures, and its snapshots take nothing of the file system. */
static void device_measure(const struct paths *paths, json_t *fs, json_t *copy)
{
    char output[SCRIPT_OUTPUT_SIZE], *end = output;
    long long figures[3];

    if (!field_is(copy, "method", METHOD_ZFS) ||
        script_run(paths, METHOD_ZFS, "space", field_text(copy, "device"), NULL, output) < 0)
        return;
    for (size_t i = 0; i < ARRAY_SIZE(figures); i++) {
        const char *start = end;
        figures[i] = strtoll(start, &end, 10);
        if (end == start || figures[i] < 0 || figures[i] > INT64_MAX / 4)
            return;
    }
    field_put(copy, "frees", json_integer(figures[0] + figures[1]));
    field_put(fs, "outside", json_integer(MAX(field_number(fs, "outside"), figures[2])));
}

void file_system_measure(struct glusterd *glusterd, json_t *fs, struct measuring how)
{
    static const char *const of_brick[][2] = { { "unshared", "firm" }, { "bytes", "bytes" }, {} };
    static const char *const of_copy[][2] = { { "frees", "frees" },
                                              { "estimated", "sampled" },
                                              {} };
    json_auto_t *input = input_of(fs, how);
    json_auto_t *result = measurement_get(input, how.waits, how.until_ns);
    json_t *trees = json_object_get(result, "trees");
    const bool is_current = measurement_matches(result, input);
    const bool is_recent = (uint64_t)field_number(result, "start-ns") >= how.since_ns;

    field_put(fs, "fresh",
              json_boolean(is_current ? is_recent || field_number(result, "seconds") > 0
                                      : result && is_recent && !how.is_whole));
    if (how.is_whole && !is_current)
        return;
    for_each_in(copy, fs, "copies")
        figures_copy(copy, trees, of_copy);
    if (how.is_whole)
        return;
    for_each_in(brick, fs, "bricks")
        figures_copy(brick, trees, of_brick);
    field_put(fs, "space",
              account_divide(trees, json_object_get(input, "owners"), field_number(fs, "used")));
    for_each_in(copy, fs, "copies")
        if (how.asks_devices && *field_text(copy, "device"))
            device_measure(&glusterd->paths, fs, copy);
}

/* --- for the other servers -------------------------------------------------------------------- */

static bool has_row(const json_t *fs, const char *list, const char *key, const char *value)
{
    for_each_in(row, fs, list)
        if (field_is(row, key, value))
            return true;
    return false;
}

static bool has_estimate(const json_t *fs, const char *id)
{
    for_each_in(copy, fs, "copies")
        if (field_is(copy, "id", id) && command_truth(copy, "estimated"))
            return true;
    return false;
}

static json_t *trash_sizes(struct glusterd *glusterd, const struct config *config)
{
    const uint64_t until_ns = env_now_ns() + ASK_MS * NS_PER_MS;
    json_t *sizes = json_object();

    for (unsigned i = 0; i < config->volume_count; i++) {
        const struct volume *volume = config->volumes[i];
        json_auto_t *state = trash_service_is_wanted(NULL, volume)
                                 ? services_inquire(glusterd->services, TRASH_SERVICE, volume,
                                                    "trash-state", until_ns)
                                 : NULL;
        field_add(sizes, volume->name, field_number(state, "bytes"));
    }
    return sizes;
}

json_t *file_systems_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const uint64_t now_ns = env_now_ns();
    const uint64_t age_ms = MIN((uint64_t)field_number(request, "age-ms"), now_ns / NS_PER_MS);
    const char *volume = command_text(request, "volume", command_text(request, "reserving", NULL));
    const char *exact = field_text(request, "exact");
    json_auto_t *list = file_systems_list(config, now_ns + STEP_MS * NS_PER_MS);
    json_t *reply = json_pack("{s:i, s:[]}", "ret", 0, "all");
    struct measuring how = { now_ns - age_ms * NS_PER_MS, env_now_ns() + STEP_MS * NS_PER_MS,
                             .waits = true, .asks_devices = true };

    for_each_in(fs, list, "all") {
        if (volume && !has_row(fs, "bricks", "volume", volume) &&
            !has_row(fs, "copies", "volume", volume))
            continue;
        file_system_measure(glusterd, fs, how);
        if (has_estimate(fs, exact))
            file_system_measure(glusterd, fs,
                                (struct measuring){ how.since_ns, how.until_ns, .waits = true,
                                                    .is_whole = true, .only = exact });
        field_append(reply, "all", json_incref(fs));
    }
    field_put(reply, "files", json_integer((json_int_t)measured_files()));
    field_put(reply, "trash",
              command_truth(request, "trash") ? trash_sizes(glusterd, config) : NULL);
    return reply;
}

static json_t *replies_join(const json_t *replies)
{
    json_t *survey = json_pack("{s:[], s:[], s:{}}", "all", "failed", "trash");
    json_t *trash = json_object_get(survey, "trash");

    for (size_t i = 0; i < json_array_size(replies); i++) {
        json_t *reply = json_array_get(replies, i), *sizes = json_object_get(reply, "trash");
        if (command_number(reply, "ret", -1) < 0)
            field_append(survey, "failed", json_incref(reply));
        field_add(survey, "files", field_number(reply, "files"));
        for (void *at = json_object_iter(sizes); at; at = json_object_iter_next(sizes, at)) {
            const char *name = json_object_iter_key(at);
            field_put(trash, name,
                      json_integer(MAX(field_number(trash, name), field_number(sizes, name))));
        }
        for_each_in(fs, reply, "all") {
            json_object_set(fs, "node", json_object_get(reply, "node"));
            json_object_set(fs, "host", json_object_get(reply, "host"));
            field_add(survey, "pending", !command_truth(fs, "fresh"));
            field_append(survey, "all", json_incref(fs));
        }
    }
    return survey;
}

json_t *file_systems_survey(struct glusterd *glusterd, json_t *fields)
{
    json_auto_t *request = fields;
    const uint64_t began_ns = env_now_ns();
    uint64_t moved_ns = began_ns;
    long long first = -1, files = 0;

    field_put(request, "command", json_string(FILE_SYSTEMS_STEP));
    for (;; env_sleep(RETRY_MS * NS_PER_MS)) {
        field_put(request, "age-ms", json_integer((env_now_ns() - began_ns) / NS_PER_MS));
        json_auto_t *replies = servers_call(glusterd, NULL, json_copy(request),
                                            env_now_ns() + SERVER_LIMIT_S * NS_PER_S);
        json_auto_t *survey = replies_join(replies);
        moved_ns = field_number(survey, "files") == files ? moved_ns : env_now_ns();
        files = field_number(survey, "files");
        first = first < 0 ? files : first;
        if (field_number(survey, "pending") == 0 ||
            env_now_ns() > moved_ns + STALL_LIMIT_S * NS_PER_S ||
            progress_note("Measuring the disks: %lld more files read", files - first) < 0)
            return TAKE(survey);
    }
}

json_t *file_systems_find(const json_t *survey, const struct brick *brick)
{
    char node[UUID_TEXT_SIZE];

    gfid_format(&brick->node, node);
    for_each_in(fs, survey, "all")
        if (field_is(fs, "node", node) && file_system_brick(fs, brick->path))
            return fs;
    return NULL;
}
