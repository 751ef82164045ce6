/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "georep/points/source.h"

#include "core/env.h"
#include "georep/files.h"
#include "rpc/georep.h"

json_t *primary_ask(struct points *points, const char *verb, json_t *request)
{
    field_put(request, "command", json_string(GEO_POINT_COMMAND));
    field_put(request, "verb", json_string(verb));
    field_put(request, "volume", json_string(points->volume));
    field_put(request, "name", json_string(points->sync->name));
    json_auto_t *reply = glusterd_await(points->socket, request);
    if (geo_succeeded(reply))
        return TAKE(reply);
    snprintf(points->problem, sizeof(points->problem), "%s", field_text(reply, "message"));
    return NULL;
}

static int reading_pause(void *arg, unsigned brick, const struct journal_record *record)
{
    (void)arg, (void)brick, (void)record;
    return 1;
}

bool journals_reach(struct graph *graph, const json_t *position)
{
    AUTO(feed) feed = NULL;
    char why[FEED_WHY_SIZE];

    return position && feed_open(graph, position, &feed) == 0 &&
           feed_read(feed, reading_pause, NULL) == 0 && feed_judge(feed, why) == FEED_COMPLETE;
}

static bool is_usable(const struct sync *sync)
{
    const json_t *before = json_object_get(sync->snapshot, "before");

    return field_number(sync->snapshot, "created") == sync->settings.created_s &&
           (uint64_t)field_number(before, "epoch") == geo_volume_epoch(sync->live) &&
           json_object_get(sync->snapshot, "after") && journals_reach(sync->live, before);
}

static bool source_resume(struct points *points)
{
    const struct sync *sync = points->sync;

    if (!is_usable(sync))
        return false;
    json_auto_t *reply = primary_ask(points, "serve",
                                     json_pack("{s:s}", "id", field_text(sync->snapshot, "id")));
    return reply;
}

static bool source_take(struct points *points)
{
    struct sync *sync = points->sync;
    const json_int_t time_s = env_wallclock().tv_sec;
    const json_int_t request = field_number(points->request, "id");
    json_auto_t *before = NULL, *after = NULL;

    json_decref(TAKE(sync->snapshot));
    if (feed_tell(sync->live, points->problem, &before) < 0)
        return false;
    json_auto_t *reply = primary_ask(points, "take", json_object());
    if (!reply || feed_tell(sync->live, points->problem, &after) < 0)
        return false;
    sync->snapshot = json_pack("{s:s, s:I, s:O, s:O, s:I, s:I, s:O*}", "id",
                               field_text(reply, "id"), "time", time_s, "before", before, "after",
                               after, "created", (json_int_t)sync->settings.created_s, "request",
                               request, "options", json_object_get(reply, "options"));
    if (sync->deferred.count == 0) /* otherwise the position must not be saved */
        sync->store(sync);
    snprintf(points->problem, sizeof(points->problem), "The bricks changed during the snapshot");
    return source_resume(points);
}

bool source_open(struct points *points, struct volume_client *client)
{
    struct sync *sync = points->sync;
    char error[CLIENT_ERROR_SIZE];

    if (geo_sets_room(sync->live) == 0) {
        snprintf(points->problem, sizeof(points->problem),
                 "The primary is too full for a snapshot");
        return false;
    }
    if (!source_resume(points) && !source_take(points))
        return false;
    *client = (struct volume_client){ .volume = field_text(sync->snapshot, "id"),
                                      .kind = "gsyncd",
                                      .socket = points->socket,
                                      .copies_volume = true };
    if (volume_client_open(client, error) < 0 ||
        tree_stat(client->graph, &gfid_root, &(struct iatt){ 0 }) < 0) {
        snprintf(points->problem, sizeof(points->problem), "The snapshot cannot be read. %.300s",
                 error);
        return false;
    }
    sync->graph = client->graph;
    sync->frozen = (struct frozen){ .before = json_object_get(sync->snapshot, "before"),
                                    .after = json_object_get(sync->snapshot, "after"),
                                    .time_s = field_number(sync->snapshot, "time") };
    return true;
}

void source_close(struct points *points, struct volume_client *client)
{
    points->sync->graph = points->sync->live;
    points->sync->frozen = (struct frozen){ 0 };
    volume_client_close(client);
    graph_free(TAKE(client->graph));
}

bool source_delete(struct points *points)
{
    assert(!points->sync->frozen.before);
    json_decref(TAKE(points->sync->snapshot));
    json_auto_t *reply = primary_ask(points, "drop", json_object());
    return reply;
}
