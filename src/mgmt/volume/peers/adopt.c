/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `gluster pool adopt`: the files of the working directory and what is in force are not the same,
 * because another program, or somebody with an editor, has changed them. Who is right? */
#include <string.h>

#include "mgmt/pool/change.h"
#include "mgmt/command/change.h"
#include "mgmt/volume/commands.h"
#include "mgmt/pool/peers.h"

/* In the words of a log: "volume a: options". Empty: they are the same. */
static void files_describe(struct pool *pool, char what[CHANGE_TEXT_SIZE])
{
    char error[POOL_ERROR_SIZE] = "";
    AUTO(config) now = pool_get(pool);
    AUTO(config) found = NULL;

    what[0] = '\0';
    if (pool_files_hold(pool))
        return;
    int ret = pool_files_read(pool, &found, error);
    if (ret == 0)
        change_describe(now, found, what);
    if (!what[0])
        snprintf(what, CHANGE_TEXT_SIZE, "%s", ret < 0 ? error : "only the formatting");
}

static void replaced_describe(struct pool *pool, char what[CHANGE_TEXT_SIZE])
{
    AUTO(config) now = pool_get(pool);
    AUTO(config) replaced = pool_replaced(pool);

    what[0] = '\0';
    if (replaced)
        change_describe(replaced, now, what);
}

static json_t *difference(struct glusterd *glusterd)
{
    char files[CHANGE_TEXT_SIZE], replaced[CHANGE_TEXT_SIZE];

    files_describe(glusterd->pool, files);
    replaced_describe(glusterd->pool, replaced);
    return json_pack("{s:i, s:s, s:s, s:s}", "ret", 0, "directory", glusterd->paths.work_dir,
                     "files", files, "replaced", replaced);
}

/* --- changes ---------------------------------------------------------------------------------- */

/* config is taken over. */
static int next_is(struct change *change, struct config *config)
{
    bool is_this_server = gfid_equal(&config->node, &change->next->node);

    config->index = change->next->index;
    config_unref(change->next);
    change->next = config;
    return is_this_server ? 0
                          : refuse(change,
                                   "the files have another UUID for this server, which takes "
                                   "effect only when glusterd starts");
}

static int files_prepare(struct change *change)
{
    char error[POOL_ERROR_SIZE];
    struct config *found = NULL;

    if (pool_files_read(change->glusterd->pool, &found, error) < 0)
        return refuse(change, "%s", error);
    return next_is(change, found);
}

static int replaced_prepare(struct change *change)
{
    AUTO(config) replaced = pool_replaced(change->glusterd->pool);
    struct config *next = replaced ? config_copy(replaced) : NULL;

    if (!replaced)
        return refuse(change, "the configuration has changed since then");
    return next ? next_is(change, next) : -ENOMEM;
}

static json_t *answer(struct change *change, int ret, const char *changed)
{
    json_t *reply = change_answer(change, ret);

    json_object_set_new(reply, "changed", json_string(changed));
    return reply;
}

static json_t *adopt_files(struct glusterd *glusterd, const json_t *request, const char *what)
{
    CHANGE change = change_of(glusterd, request, NULL);
    change.is_adoption = true;
    int ret = change_run(&change, files_prepare);

    if (ret == 0 && !pool_files_hold(glusterd->pool)) /* the same in other words */
        ret = pool_files_write(glusterd->pool);
    return answer(&change, ret, what);
}

static json_t *adopt_log(struct glusterd *glusterd, const json_t *request, bool do_files_hold,
                         const char *what)
{
    CHANGE change = change_of(glusterd, request, NULL);
    change.is_adoption = true;
    int ret = do_files_hold ? change_run(&change, replaced_prepare)
                            : pool_files_write(glusterd->pool);

    return answer(&change, ret, what);
}

/* Servers from GlusterFS that disagree form their pool with this one's configuration. */
static json_t *adopt_for_pool(struct glusterd *glusterd, const json_t *request,
                              const struct config *now)
{
    CHANGE change = change_of(glusterd, request, NULL);

    peers_refresh(glusterd->peers);
    int ret = peers_form(glusterd->peers, now, false);
    peers_refresh(glusterd->peers);
    return answer(&change, ret, "the pool has this server's configuration");
}

json_t *pool_adopt(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    const char *side = command_text(request, "side", "");
    char what[CHANGE_TEXT_SIZE];

    if (!side[0])
        return difference(glusterd);
    AUTO(config) now = pool_get(glusterd->pool);
    if (members_are_unformed(&now->members) && strcmp(side, "files") == 0)
        return adopt_for_pool(glusterd, request, now);
    files_describe(glusterd->pool, what);
    bool do_files_hold = !what[0];
    if (do_files_hold && strcmp(side, "log") == 0)
        replaced_describe(glusterd->pool, what);
    if (!what[0])
        return command_error(-1, ERROR_MANAGEMENT,
                             "the files of %s match the running configuration",
                             glusterd->paths.work_dir);
    return strcmp(side, "log") == 0 ? adopt_log(glusterd, request, do_files_hold, what)
                                    : adopt_files(glusterd, request, what);
}
