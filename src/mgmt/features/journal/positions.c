/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds out how far the readers of a volume's journals have got. They keep that in files. */
#include "mgmt/features/journal/journal.h"

#include <errno.h>

#include "brick/own_files.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/servers.h"
#include "mgmt/features/georep/georep.h"
#include "rpc/georep.h"
#include "rpc/json_fields.h"

struct search {
    const struct paths *paths;
    const struct volume *volume;
    json_t *readers;
    int ret;
};

/* A reader whose file is missing or damaged has no position. */
static json_t *file_load(const char *path)
{
    AUTO_FD fd = path ? env_openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0) : -ENOMEM;
    AUTO_FREE uint8_t *text = NULL;
    json_t *value = NULL;
    size_t bytes;

    if (fd < 0 || file_read_all(fd, &text, &bytes) < 0)
        return NULL;
    return command_parse((const char *)text, bytes, &value) < 0 ? NULL : value;
}

static int glusterfind_add(const char *session, void *arg)
{
    static const char *const files[] = { "position.pre", "position" };
    const struct search *search = arg;

    for (size_t i = 0; i < ARRAY_SIZE(files); i++) {
        json_auto_t *path = json_sprintf("%s/glusterfind/%s/%s/%s", search->paths->work_dir,
                                         session, search->volume->name, files[i]);
        json_t *position = file_load(json_string_value(path));
        if (position &&
            json_array_append_new(search->readers, json_pack("{s:o}", "position", position)) < 0)
            return -ENOMEM;
    }
    return 0;
}

static void search_hop(void *arg)
{
    struct search *search = arg;
    json_auto_t *sessions = geo_sessions(search->volume);
    AUTO_FD work = env_openat(AT_FDCWD, search->paths->work_dir, O_RDONLY | O_CLOEXEC, 0);
    AUTO_FD dir = work < 0 ? work : env_openat(work, "glusterfind", O_RDONLY | O_CLOEXEC, 0);

    if (dir != -ENOENT)
        search->ret = dir < 0 ? dir : dir_names_each(dir, glusterfind_add, search);
    for (size_t i = 0; i < json_array_size(sessions); i++) {
        AUTO_FREE char *path = geo_session_file(search->paths, search->volume,
                                                json_array_get(sessions, i), GEO_STATE_PREFIX, "");
        json_auto_t *state = file_load(path);
        json_t *position = json_object_get(state, "position")
                               ?: json_object_get(json_object_get(state, "bookmark"), "position");
        if (position &&
            json_array_append_new(search->readers,
                                  json_pack("{s:O, s:s, s:I}", "position", position, "lineage",
                                            field_text(state, "lineage"), "sequence",
                                            field_number(state, "sequence"))) < 0)
            search->ret = -ENOMEM;
    }
}

json_t *journal_positions_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    json_auto_t *readers = json_array();
    struct search search = { .paths = &glusterd->paths,
                             .volume = config_volume(config, field_text(request, "volume")),
                             .readers = readers };

    if (search.volume)
        hop(pool_default(), search_hop, &search);
    return search.ret < 0 ? command_error(-1, -search.ret, "%s", strerror(-search.ret))
                          : json_pack("{s:i, s:O}", "ret", 0, "readers", readers);
}

/* A passive server of a geo-replication session keeps the position that it once had. */
static bool is_superseded(const json_t *reader, const json_t *replies)
{
    for (size_t i = 0; i < json_array_size(replies); i++)
        for_each_in(other, json_array_get(replies, i), "readers")
            if (field_is(other, "lineage", field_text(reader, "lineage")) &&
                field_number(other, "sequence") > field_number(reader, "sequence"))
                return true;
    return false;
}

json_t *journal_positions(struct glusterd *glusterd, const struct volume *volume)
{
    json_auto_t *replies = servers_call(glusterd, NULL,
                                        json_pack("{s:s, s:s}", "command", "journal-positions",
                                                  "volume", volume->name),
                                        env_now_ns() + ASK_LIMIT_S * NS_PER_S);
    json_auto_t *positions = json_array();

    if (!replies || replies_count(replies) < json_array_size(replies))
        return NULL;
    for (size_t i = 0; i < json_array_size(replies); i++)
        for_each_in(reader, json_array_get(replies, i), "readers")
            if (!is_superseded(reader, replies) &&
                json_array_append(positions, json_object_get(reader, "position")) < 0)
                return NULL;
    return TAKE(positions);
}
