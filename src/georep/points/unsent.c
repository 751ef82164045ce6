/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `gsyncd unsent`: whether applications have changed a former primary. */
#include <errno.h>

#include "core/env.h"
#include "fop/trash.h"
#include "georep/points/tools.h"
#include "journal/client.h"
#include "journal/feed.h"
#include "rpc/json_fields.h"

/* A site that returns heals itself and expires its trash, which is no new work. */
static int change_find(void *arg, unsigned brick, const struct journal_record *record)
{
    (void)arg, (void)brick;
    if ((record->flags & JOURNAL_IS_REPLAY) ||
        (record->name ? trash_owns(&record->parent)
                      : gfid_is_root(&record->gfid) || trash_owns(&record->gfid)))
        return 0;
    return -ENOTEMPTY;
}

static int feed_begin(struct graph *graph, const json_t *request, struct feed **ret_feed)
{
    const json_t *position = json_object_get(request, "position");
    const int64_t from_s = field_is_known(request, "within")
                               ? env_wallclock().tv_sec - field_number(request, "within")
                               : field_number(request, "since");
    const int ret = position ? feed_open(graph, position, ret_feed)
                             : feed_open_span(graph, (uint64_t)MAX(from_s, 0) * NS_PER_S,
                                              UINT64_MAX, ret_feed);

    for (unsigned i = 0; ret == 0 && i < (*ret_feed)->count; i++)
        (*ret_feed)->bricks[i].is_behind = false; /* or all its records would count as replays */
    return ret;
}

json_t *unsent_run(const json_t *request, void *arg)
{
    static struct volume_client client = { .kind = "gsyncd" };
    char error[CLIENT_ERROR_SIZE], why[FEED_WHY_SIZE];
    AUTO(feed) feed = NULL;

    (void)arg;
    client.volume = field_text(request, "volume");
    client.socket = field_text(request, "socket");
    if (volume_client_open(&client, error) < 0)
        return command_error(-1, EIO, "%s", error);
    const int ret = feed_begin(client.graph, request, &feed) ?: feed_read(feed, change_find, NULL);
    if (ret == -ENOTEMPTY)
        return json_pack("{s:i, s:b}", "ret", 0, "has-changed", true);
    if (ret < 0)
        return command_error(-1, -ret, "%s", strerror(-ret));
    const enum feed_verdict verdict = feed_judge(feed, why);
    if (verdict == FEED_UNREACHABLE)
        return command_error(-1, EHOSTDOWN, "%s", why);
    return json_pack("{s:i, s:b}", "ret", 0, "lacks-records", verdict == FEED_LOST);
}
