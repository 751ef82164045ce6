/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `volume remove-brick` of whole subvolumes. */
#include <errno.h>
#include <string.h>

#include "mgmt/commands/brick_name.h"
#include "mgmt/commands/commands.h"
#include "mgmt/commands/progress.h"
#include "mgmt/commands/rebalance.h"
#include "mgmt/commands/servers.h"
#include "mgmt/lost_blocks.h"

enum {
    SCAN_LIMIT_S = 100, /* of each part */
    CLOSE_LIMIT_S = 20,
};

struct selection {
    bool has[BRICKS_MAX];
    unsigned count;
};

static int check_whole_sets(struct change *change, const struct selection *named)
{
    const struct volume *volume = change->volume;
    unsigned set_size = volume_set_size(volume);

    if (named->count == volume->brick_count)
        return refuse(change, "Deleting all the bricks of the volume is not allowed");
    for (unsigned i = 0; i < volume->brick_count && volume->type == VOLUME_DISPERSE; i++)
        if (named->has[i] != named->has[i - i % set_size])
            return refuse(change,
                          "A dispersed volume can only lose whole sets of %u bricks. To "
                          "exchange one brick, use replace-brick.",
                          set_size);
    if (set_size > 1 && volume->brick_count == set_size)
        return refuse(change, "Removing bricks from replicate configuration is not allowed without "
                              "reducing replica count explicitly.");
    if (named->count == 0 || named->count % set_size != 0)
        return refuse(change, "Remove brick incorrect brick count of %u for replica %u",
                      named->count, set_size);
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (named->has[i] != named->has[i - i % set_size])
            return refuse(change, "Bricks not from same subvol for replica");
    /* Each set's marks on the thin arbiter are named by its position. */
    for (unsigned i = 1; i < volume->brick_count && volume->thin_arbiter; i++)
        if (named->has[i - 1] && !named->has[i])
            return refuse(change,
                          "Only the last replica sets of a thin-arbiter volume can be removed");
    return 0;
}

static int select_bricks(struct change *change, struct selection *named)
{
    const json_t *names = json_object_get(change->request, "bricks");

    if (!change->volume) {
        change->error = 0;
        return refuse(change, "Volume %s does not exist", change->name);
    }
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        int index = name ? brick_name_find(change->glusterd, change->volume, name) : -ENOENT;
        if (index < 0) {
            change->error = 0;
            return refuse(change, "Incorrect brick %s for volume %s", name ? name : "",
                          change->name);
        }
        named->count += !named->has[index];
        named->has[index] = true;
    }
    /* Ansible asks for the status of one brick of a set. */
    bool is_status = strcmp(command_text(change->request, "verb", ""), "status") == 0;
    return is_status && named->count > 0 ? 0 : check_whole_sets(change, named);
}

static bool is_removing(const struct volume *volume)
{
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (volume->bricks[i].is_decommissioned)
            return true;
    return false;
}

static int start_prepare(struct change *change)
{
    struct volume *volume = change->volume;
    struct selection named = { 0 };

    int ret = select_bricks(change, &named);
    if (ret < 0)
        return ret;
    if (volume->status != VOLUME_STARTED)
        return refuse(change,
                      "Volume %s needs to be started before remove-brick (you can use 'force' "
                      "or 'commit' to override this behavior)",
                      change->name);
    if (is_removing(volume))
        return refuse(change,
                      "An earlier remove-brick task exists for volume %s. Either commit it or "
                      "stop it before starting a new task.",
                      change->name);
    if (task_status(change->glusterd, volume) == REBALANCE_RUNNING)
        return refuse(change, "Rebalance is in progress. Please retry after completion");
    for (unsigned i = 0; i < volume->brick_count; i++)
        volume->bricks[i].is_decommissioned = named.has[i];
    return task_begin(change, REBALANCE_REMOVE);
}

static int check_removing(struct change *change)
{
    struct selection named = { 0 };
    int ret = change->volume ? task_check_volume(change) : 0;

    if (ret == 0)
        ret = select_bricks(change, &named);
    if (ret == 0 && !is_removing(change->volume))
        return refuse(change, "remove-brick not started for volume %s.", change->name);
    return ret;
}

static int stop_prepare(struct change *change)
{
    int ret = check_removing(change);

    for (unsigned i = 0; ret == 0 && i < change->volume->brick_count; i++)
        change->volume->bricks[i].is_decommissioned = false;
    return ret < 0 ? ret : task_stop(change->volume);
}

static bool is_deleted(const char *file)
{
    return file && strstr(file, "/.glusterfs/unlink/");
}

/* A server of an earlier release answers in one part. */
static json_t *search_once(struct change *change, const struct brick *brick)
{
    char text[UUID_TEXT_SIZE];
    gfid_t id;

    gfid_generate(&id);
    for (bool continues = false;; continues = true) {
        json_t *request = json_pack("{s:s, s:s, s:s, s:b}", "command", "brick-leftover", "path",
                                    brick->path, "search", gfid_format(&id, text), "continues",
                                    continues);
        json_auto_t *reply = server_call(change->glusterd, &brick->node, request,
                                         env_now_ns() + SCAN_LIMIT_S * NS_PER_S);
        const int ret = progress_note("Checking that the bricks are empty: %lld names so far",
                                      (long long)command_number(reply, "passed", 0));
        if (!command_truth(reply, "unfinished"))
            return TAKE(reply);
        if (ret < 0)
            return command_error(-1, -ret, "%s", strerror(-ret));
        change_check_pause(change);
    }
}

/* Servers such as NFS keep a deleted file open for a few seconds. */
static json_t *search_brick(struct change *change, const struct brick *brick)
{
    for (uint64_t until_ns = env_now_ns() + CLOSE_LIMIT_S * NS_PER_S;; env_sleep(NS_PER_S)) {
        json_t *reply = search_once(change, brick);
        if (!is_deleted(command_text(reply, "file", NULL)) || env_now_ns() >= until_ns)
            return reply;
        json_decref(reply);
    }
}

/* The counters are not trusted: the brick's directory is searched. */
static int check_emptied(struct change *change, const struct brick *brick)
{
    json_auto_t *reply = search_brick(change, brick);
    const char *file = command_text(reply, "file", NULL);

    if (command_number(reply, "ret", -1) != 0)
        return refuse(change, "Cannot verify that brick %s:%s is empty: %s", brick->host,
                      brick->path, command_text(reply, "message", "no reply"));
    if (is_deleted(file))
        return refuse(change,
                      "Brick %s:%s holds a deleted file that is still open. Retry once it is "
                      "closed, or use 'force'",
                      brick->host, brick->path);
    if (file)
        return refuse(change,
                      "Brick %s:%s still holds data, such as %s. Run remove-brick 'stop' and "
                      "'start' again, or use 'force' to drop the data",
                      brick->host, brick->path, file);
    return 0;
}

static int check_commit(struct change *change, const struct selection *named)
{
    const struct volume *volume = change->volume;
    int ret = 0;

    for (unsigned i = 0; i < volume->brick_count; i++)
        if (named->has[i] && !volume->bricks[i].is_decommissioned)
            return refuse(change, "Brick %s:%s is not decommissioned. Use start or force option",
                          volume->bricks[i].host, volume->bricks[i].path);
    int status = task_status(change->glusterd, volume);
    if (status == REBALANCE_RUNNING)
        return refuse(change, "use 'force' option as migration is in progress");
    if (status == REBALANCE_FAILED)
        return refuse(change, "use 'force' option as migration has failed. That drops the files "
                              "that were not migrated; to keep them, run 'stop' and 'start' again");
    for (unsigned i = 0; i < volume->brick_count && ret == 0 && !change_is_checked(change); i++)
        if (named->has[i])
            ret = check_emptied(change, &volume->bricks[i]);
    return change_check_end(change, ret);
}

static int check_force(struct change *change, const struct selection *named)
{
    if (!lost_blocks_would_hide(change->volume) || change->volume->status == VOLUME_CREATED ||
        check_commit(change, named) == 0)
        return 0;
    return refuse(change,
                  "Empty the subvolume with remove-brick 'start'. Otherwise " LOST_BLOCKS_ADVICE,
                  change->name);
}

static bool has_verb(const json_t *request, const char *verb)
{
    return strcmp(command_text(request, "verb", ""), verb) == 0;
}

static int drop_prepare(struct change *change)
{
    struct volume *volume = change->volume;
    struct selection named = { 0 };
    bool any_stays = false;

    int ret = select_bricks(change, &named);
    if (ret == 0)
        ret = (has_verb(change->request, "force") ? check_force : check_commit)(change, &named);
    if (ret < 0)
        return ret;
    for (unsigned i = volume->brick_count; i-- > 0;) {
        any_stays |= !named.has[i] && !volume->bricks[i].is_decommissioned;
        if (named.has[i])
            volume_drop_brick(volume, i);
    }
    if (!any_stays)
        return task_check_no_removal(change);
    if (!is_removing(volume))
        task_clear(volume);
    return 0;
}

static json_t *drop(struct change *change)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    const struct volume *before = config_volume(config, change->name);
    json_t *answer = task_change(change, drop_prepare);
    struct volume_task task;
    char id[UUID_TEXT_SIZE];

    if (before && task_get(before, &task))
        json_object_set_new(answer, "task", json_string(gfid_format(&task.id, id)));
    return answer;
}

json_t *volume_remove_bricks(const json_t *request, void *arg)
{
    if (replica_count_changes(request, arg))
        return replica_count_lower(request, arg);
    CHANGE change = change_of(arg, request, has_verb(request, "stop") ? NULL : "remove-brick");
    if (has_verb(request, "status"))
        return task_show(&change, check_removing);
    if (has_verb(request, "stop"))
        return task_change(&change, stop_prepare);
    return has_verb(request, "start") ? task_change(&change, start_prepare) : drop(&change);
}
