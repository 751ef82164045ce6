/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bricks list and purge their own quarantines. A restored file has to be placed and replicated like
 * any new one, so the brick's server runs gluster-restore, which is a client. */
#include "mgmt/volume/heal/quarantine.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "fop/quarantine.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/progress.h"
#include "mgmt/command/servers.h"
#include "mgmt/process/restore_program.h"
#include "mgmt/volume/commands.h"
#include "rpc/command_watch.h"

enum {
    LIMIT_S = 570,
    BRICK_LIST_BYTES_MAX = 2 << 20,
    VOLUME_LIST_BYTES_MAX = 6 << 20,
    BATCH_FILES_MAX = 200,
    FIXED_WORDS = 5,
    RESULT_BYTES_MAX = 8,
};

/* --- on the brick's server -------------------------------------------------------------------- */

static int words_make(const struct paths *paths, const char *volume, const char *brick_path,
                      const json_t *files, json_t *words)
{
    int failures = restore_words_add(paths, volume, words);

    for (size_t i = 0; i < json_array_size(files); i++) {
        const json_t *file = json_array_get(files, i);
        AUTO_FREE char *destination = NULL;
        const char *name = command_text(file, "name", "");
        struct quarantine_name parsed;
        if (quarantine_name_parse(name, &parsed) < 0 ||
            quarantine_path_parse(command_text(file, "destination", ""), &destination) < 0)
            return -EINVAL;
        failures |= json_array_append_new(words, json_sprintf("%s/" QUARANTINE_DIR "/%s",
                                                              brick_path, name));
        failures |= json_array_append_new(words, json_string_nocheck(destination));
    }
    return failures ? -ENOMEM : 0;
}

/* The errno of each file. Those that the program did not get to have none. */
static json_t *results_read(int output)
{
    char text[BATCH_FILES_MAX * RESULT_BYTES_MAX + 1], *end;
    ssize_t bytes = env_preadv(output, &(struct iovec){ text, sizeof(text) - 1 }, 1, 0);
    json_t *results = json_array();

    text[MAX(bytes, 0)] = '\0';
    for (const char *line = text; *line; line = end + 1) {
        long error = strtol(line, &end, 10);
        if (end == line || *end != '\n')
            break;
        json_array_append_new(results, json_integer(error));
    }
    return results;
}

json_t *quarantine_restore_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, command_text(request, "volume", ""));
    int index = volume ? volume_find_brick(volume, command_text(request, "brick", "")) : -ENOENT;
    const json_t *files = json_object_get(request, "files");
    json_auto_t *words = json_array();

    if (index < 0 || json_array_size(files) > BATCH_FILES_MAX)
        return command_error(-1, EINVAL, "The brick is no longer part of the volume");
    AUTO_FD output = memfd_create("results", MFD_CLOEXEC);
    int ret = output < 0 ? -errno
                         : words_make(&glusterd->paths, volume->name, volume->bricks[index].path,
                                      files, words);
    if (ret == 0)
        ret = restore_program_run(&glusterd->paths, words, 0, output);
    if (ret < 0)
        return command_error(-1, -ret, "gluster-restore cannot be run: %s", strerror(-ret));
    return json_pack("{s:i, s:o}", "ret", 0, "results", results_read(output));
}

/* --- on the server that got the command ------------------------------------------------------- */

struct quarantine_command {
    struct glusterd *glusterd;
    const struct volume *volume;
    const char *which, *destination; /* destination: NULL for the original place */
    uint64_t until_ns;
};

static json_t *brick_name(const struct volume *volume, unsigned index)
{
    return json_sprintf("%s:%s", volume->bricks[index].host, volume->bricks[index].path);
}

/* A row for each brick: its answer, its name, and an errno. */
static json_t *bricks_ask_quarantine(const struct quarantine_command *command, const char *what)
{
    const struct volume *volume = command->volume;
    json_t *request = json_pack("{s:s, s:s, s:s, s:i}", "command", "ask", "what", what, "which",
                                command->which, "bytes-max",
                                (int)MIN(BRICK_LIST_BYTES_MAX,
                                         VOLUME_LIST_BYTES_MAX / volume->brick_count));
    json_auto_t *replies = bricks_ask_all(command->glusterd, volume, ALL_BRICKS, request,
                                          command->until_ns);
    json_t *rows = json_array();

    for (unsigned i = 0; i < volume->brick_count; i++) {
        json_t *reply = json_array_get(replies, i);
        bool is_answer = json_object_get(reply, "entries") != NULL;
        json_int_t error = is_answer ? 0 : command_number(reply, "errno", ENOTCONN);
        json_t *row = json_pack("{s:o, s:I}", "name", brick_name(volume, i), "error", error);
        if (is_answer)
            json_object_update_missing(row, reply);
        json_array_append_new(rows, row);
    }
    return rows;
}

/* The entry's new path, escaped. NULL: it cannot be restored as it was asked for. */
static json_t *destination_of(const struct quarantine_command *command, const json_t *entry)
{
    const char *path = command_text(entry, "path", "");
    AUTO_FREE char *directory = NULL;
    AUTO_FREE char *raw = NULL;

    if (command->destination && command->which[0] != '/')
        return json_string(command->destination);
    if (command_truth(entry, "partial") || quarantine_path_parse(path, &raw) < 0)
        return NULL;
    if (!command->destination)
        return json_string(path);
    if (quarantine_path_parse(command->which, &directory) < 0 ||
        !quarantine_path_below(raw, directory))
        return NULL;
    AUTO_FREE char *rest = quarantine_path_escape(quarantine_path_below(raw, directory));
    return rest ? json_sprintf("%s%s", command->destination, rest) : NULL;
}

/* Of the entries that have the same destination, the newest is restored. Returns them by it. */
static json_t *entries_choose(const struct quarantine_command *command, const json_t *bricks)
{
    json_t *chosen = json_object(), *entry;
    size_t at;

    for (size_t i = 0; i < json_array_size(bricks); i++)
        json_array_foreach(json_object_get(json_array_get(bricks, i), "entries"), at, entry)
        {
            json_t *destination = destination_of(command, entry);
            const char *id = command_text(entry, "id", "");
            const char *key = destination ? json_string_value(destination) : id;
            json_object_set_new(entry, "brick", json_integer((json_int_t)i));
            if (strcmp(id, command_text(json_object_get(chosen, key), "id", "")) > 0)
                json_object_set(chosen, key, entry);
            if (!destination || json_object_set_new(entry, "destination", destination) < 0)
                json_object_set_new(entry, "failure",
                                    json_string(command_truth(entry, "partial")
                                                    ? "It is one block of a sharded file; give "
                                                      "its id and a destination"
                                                    : "Its path is unknown; give its id and a "
                                                      "destination"));
        }
    return chosen;
}

/* Sets "failure" on the entries that were not restored, and empties the batch. */
static void batch_restore(const struct quarantine_command *command, unsigned brick, json_t *batch)
{
    json_t *files = json_array(), *entry;
    size_t at;

    json_array_foreach(batch, at, entry)
        json_array_append_new(files,
                              json_pack("{s:s++, s:O}", "name", command_text(entry, "id", ""), ".",
                                        command_text(entry, "reason", ""), "destination",
                                        json_object_get(entry, "destination")));
    json_t *request = json_pack("{s:s, s:s, s:o, s:o}", "command", "quarantine-restore", "volume",
                                command->volume->name, "brick", brick_name(command->volume, brick),
                                "files", files);
    progress_wait("Restoring files");
    json_auto_t *reply = server_call(command->glusterd, &command->volume->bricks[brick].node,
                                     request, COMMAND_NO_LIMIT);
    json_array_foreach(batch, at, entry)
    {
        const json_t *result = json_array_get(json_object_get(reply, "results"), at);
        const char *failure = result ? strerror((int)json_integer_value(result))
                                     : command_text(reply, "message", "gluster-restore has died");
        if (!result || json_integer_value(result) != 0)
            json_object_set_new(entry, "failure", json_string(failure));
    }
    json_array_clear(batch);
}

static void brick_restore(const struct quarantine_command *command, unsigned brick, json_t *chosen)
{
    json_auto_t *batch = json_array();
    const char *key;
    json_t *entry;

    json_object_foreach(chosen, key, entry)
    {
        if (command_number(entry, "brick", -1) == brick && !json_object_get(entry, "failure") &&
            json_array_append(batch, entry) < 0)
            json_object_set_new(entry, "failure", json_string(strerror(ENOMEM)));
        if (json_array_size(batch) == BATCH_FILES_MAX)
            batch_restore(command, brick, batch);
    }
    if (json_array_size(batch) > 0)
        batch_restore(command, brick, batch);
}

static json_t *restore_run(const struct quarantine_command *command)
{
    json_auto_t *bricks = bricks_ask_quarantine(command, "quarantine-list");
    json_auto_t *chosen = entries_choose(command, bricks);
    json_auto_t *files = json_array();
    const char *key;
    json_t *row;
    size_t at;

    json_array_foreach(bricks, at, row)
    {
        json_int_t listed = (json_int_t)json_array_size(json_object_get(row, "entries"));
        if (command_number(row, "count", 0) > listed)
            return command_error(-1, E2BIG,
                                 "%s has %lld matching entries, which is too many for one command. "
                                 "Restore their directories one at a time.",
                                 command_text(row, "name", ""),
                                 (long long)command_number(row, "count", 0));
        json_object_del(row, "entries");
    }
    if (json_object_size(chosen) == 0)
        return command_error(-1, ENOENT, "No running brick has %s in its quarantine",
                             command->which);
    for (unsigned i = 0; i < command->volume->brick_count; i++)
        brick_restore(command, i, chosen);
    json_object_foreach(chosen, key, row) json_array_append(files, row);
    return json_pack("{s:i, s:O, s:O}", "ret", 0, "bricks", bricks, "files", files);
}

static bool is_path(const char *text)
{
    AUTO_FREE char *path = NULL;

    return quarantine_path_parse(text, &path) == 0;
}

json_t *quarantine_run(struct glusterd *glusterd, const struct volume *volume,
                       const json_t *request)
{
    const json_t *words = json_object_get(request, "words");
    const char *action = json_string_value(json_array_get(words, 2));
    struct quarantine_command command = {
        .glusterd = glusterd,
        .volume = volume,
        .which = json_string_value(json_array_get(words, 3)),
        .destination = json_string_value(json_array_get(words, 4)),
        .until_ns = env_now_ns() + LIMIT_S * NS_PER_S,
    };
    bool lists = action && strcmp(action, "list") == 0;
    uint64_t id;

    if (volume->status != VOLUME_STARTED)
        return command_error(-1, EIO, "Volume %s is not started.", volume->name);
    if (lists && !command.which)
        command.which = "/";
    if (!command.which || (!is_path(command.which) && quarantine_id_parse(command.which, &id) < 0))
        return command_error(-1, EINVAL,
                             "Give an id from 'quarantine list', or a path from the volume's root "
                             "as that list shows it.");
    if (command.destination && !is_path(command.destination))
        return command_error(-1, EINVAL, "The destination must be a path from the volume's root.");
    const bool restores = action && strcmp(action, "restore") == 0;
    if (restores && volume->redundancy > 0)
        return command_error(-1, EOPNOTSUPP,
                             "Volume %s is dispersed. Each entry is one fragment, from which no "
                             "file can be restored.",
                             volume->name);
    if (restores)
        return restore_run(&command);
    if (!lists && !(action && strcmp(action, "purge") == 0))
        return command_error(-1, EINVAL, "Expected list, restore or purge");
    return json_pack("{s:i, s:o}", "ret", 0, "bricks",
                     bricks_ask_quarantine(&command,
                                           lists ? "quarantine-list" : "quarantine-purge"));
}
