/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A note is named BASE.ORIGIN.ATTEMPT.RANDOM: an index and three UUIDs.
 * Locks: glusterd->preparing over the notes and the directories that they describe. */
#include "mgmt/command/brick_pending.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "mgmt/base/store_dir.h"
#include "mgmt/command/brick_dir.h"
#include "mgmt/command/servers.h"

#define PENDING_DIR "mortar/pending"

enum {
    PREPARE_LIMIT_S = 60,
    CALL_LIMIT_S = 10
};

/* --- settling notes --------------------------------------------------------------------------- */

struct scan {
    struct glusterd *glusterd;
    const struct config *now;
    gfid_t cancelled; /* an attempt, or null */
    gfid_t origin;    /* of a change that is still undecided, or null */
};

static int note_settle(int dir, const char *name, bool is_directory, void *arg)
{
    struct scan *scan = arg;
    char *rest, path[PATH_MAX], texts[2][UUID_TEXT_SIZE];
    const uint64_t base = strtoull(name, &rest, 10);
    gfid_t origin, attempt;

    (void)dir;
    if (is_directory || sscanf(rest, ".%36[^.].%36[^.]", texts[0], texts[1]) != 2 ||
        gfid_parse(texts[0], &origin) < 0 || gfid_parse(texts[1], &attempt) < 0)
        return 0;
    snprintf(path, sizeof(path), "%s/" PENDING_DIR "/%s", scan->glusterd->paths.work_dir, name);
    if (base != scan->now->index)
        brick_dirs_resolve(path, scan->now);
    else if (gfid_equal(&attempt, &scan->cancelled))
        brick_dirs_resolve(path, NULL);
    else
        scan->origin = origin;
    return 0;
}

static void scan_job(void *arg)
{
    struct scan *scan = arg;
    AUTO_FD root = dir_open(AT_FDCWD, scan->glusterd->paths.work_dir, 0);
    AUTO_FD dir = root < 0 ? root : dir_open(root, PENDING_DIR, 0700);

    scan->glusterd->is_settled = dir >= 0 && dir_each(dir, note_settle, scan) == 0 &&
                                 gfid_is_null(&scan->origin);
}

/* Returns the origin of a change that is still undecided, or null. */
static gfid_t notes_settle(struct glusterd *glusterd, const gfid_t *cancelled)
{
    FLOCK(&glusterd->preparing);
    AUTO(config) now = pool_get(glusterd->pool);
    struct scan scan = { .glusterd = glusterd, .now = now, .cancelled = *cancelled };

    if (!glusterd->is_settled && !members_are_unformed(&now->members))
        hop(pool_default(), scan_job, &scan);
    return scan.origin;
}

void brick_pending_settle(struct glusterd *glusterd)
{
    notes_settle(glusterd, &gfid_null);
}

json_t *brick_cancel_here(const json_t *request, void *arg)
{
    const gfid_t attempt = uuid_field(request, "attempt");

    notes_settle(arg, &attempt);
    return command_ok();
}

json_t *is_changing_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    const bool is_idle = fmutex_trylock(&glusterd->changing);

    (void)request;
    if (is_idle)
        fmutex_unlock(&glusterd->changing);
    return json_pack("{s:i, s:b}", "ret", 0, "changing", !is_idle);
}

void brick_pending_upkeep(struct glusterd *glusterd)
{
    AUTO(config) base = pool_get(glusterd->pool);
    const gfid_t origin = notes_settle(glusterd, &gfid_null);

    if (gfid_is_null(&origin))
        return;
    json_auto_t *reply = server_call(glusterd, &origin,
                                     json_pack("{s:s}", "command", "is-changing"),
                                     env_now_ns() + CALL_LIMIT_S * NS_PER_S);
    if (!command_truth(reply, "changing") && pool_fence(glusterd->pool, base) == 0)
        brick_pending_settle(glusterd);
}

/* --- on the brick's server -------------------------------------------------------------------- */

/* Rebuilds what brick_dir.c needs of the caller's change. */
static int change_rebuild(struct change *change)
{
    const json_t *request = change->request, *draft = json_object_get(request, "draft");
    AUTO(config) now = pool_get(change->glusterd->pool);
    gfid_t ids[] = { uuid_field(request, "origin"), uuid_field(request, "attempt"), gfid_null };
    char texts[3][UUID_TEXT_SIZE], *path;
    struct volume *volume;

    if ((uint64_t)command_number(request, "base", 0) != now->index)
        return -ESTALE;
    gfid_generate(&ids[2]);
    if (asprintf(&path, "%s/" PENDING_DIR "/%" PRIu64 ".%s.%s.%s", change->glusterd->paths.work_dir,
                 now->index, gfid_format(&ids[0], texts[0]), gfid_format(&ids[1], texts[1]),
                 gfid_format(&ids[2], texts[2])) < 0)
        return -ENOMEM;
    change->dirs.journal = path;
    change->id = uuid_field(request, "id");
    change->next = config_copy(now);
    if (!change->next || !draft)
        return change->next ? 0 : -ENOMEM;
    int ret = volume_of_json(draft, &volume);
    return ret < 0 ? ret : config_put_volume(change->next, volume);
}

static struct brick *brick_rebuild(struct volume *holder, const json_t *request)
{
    const char *mount_dir = command_text(request, "mount-dir", NULL);
    struct brick *brick = volume_add_brick(holder, command_text(request, "host", ""),
                                           command_text(request, "path", ""));

    if (!brick || (mount_dir && !(brick->mount_dir = strdup(mount_dir))))
        return NULL;
    brick->fsid = (uint64_t)command_number(request, "fsid", 0);
    return brick;
}

json_t *brick_prepare_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    CHANGE change = change_of(glusterd, request, NULL);
    AUTO(volume) holder = volume_new(change.name);
    struct brick *brick = holder ? brick_rebuild(holder, request) : NULL;
    const bool is_forced = command_truth(request, "force");

    brick_pending_settle(glusterd);
    FLOCK(&glusterd->preparing);
    glusterd->is_settled = false;
    int ret = brick ? change_rebuild(&change) : -ENOMEM;
    if (ret == 0)
        ret = command_truth(request, "new") ? brick_dir_make_here(&change, brick, is_forced)
                                            : brick_dir_check_here(&change, brick, is_forced);
    if (ret < 0) {
        brick_dirs_undo(&change.dirs);
        return command_error(-1, -ret, "%s", change.message ? change.message : strerror(-ret));
    }
    brick_dirs_keep(&change.dirs); /* the note stays */
    return json_pack("{s:i, s:s?, s:I}", "ret", 0, "mount-dir", brick->mount_dir, "fsid",
                     (json_int_t)brick->fsid);
}

/* --- on the server that runs the command ------------------------------------------------------ */

static json_t *prepare_request(struct change *change, const struct brick *brick, bool is_new,
                               bool is_forced)
{
    const struct volume *draft = is_new ? config_volume(change->next, change->name) : NULL;

    if (gfid_is_null(&change->attempt))
        gfid_generate(&change->attempt);
    return json_pack("{s:s, s:s, s:o, s:I, s:o, s:o, s:s, s:s, s:s?, s:I, s:b, s:b, s:o*}",
                     "command", "brick-prepare", "volume", change->name, "id",
                     uuid_to_json(&change->id), "base", (json_int_t)change->next->index, "origin",
                     uuid_to_json(&change->next->node), "attempt", uuid_to_json(&change->attempt),
                     "host", brick->host, "path", brick->path, "mount-dir", brick->mount_dir,
                     "fsid", (json_int_t)brick->fsid, "new", is_new, "force", is_forced, "draft",
                     draft ? volume_to_json(draft) : NULL);
}

static int prepare(struct change *change, const struct brick *brick, bool is_new, bool is_forced,
                   json_t **ret_reply)
{
    if (members_are_unformed(&change->next->members)) /* `start force` changes nothing then */
        return is_new ? -ENOLINK : 0;
    json_t *reply = *ret_reply = server_call(change->glusterd, &brick->node,
                                             prepare_request(change, brick, is_new, is_forced),
                                             env_now_ns() + PREPARE_LIMIT_S * NS_PER_S);
    const char *message = command_text(reply, "message", strerror(ENOMEM));

    if (command_number(reply, "ret", -1) == 0)
        return 0;
    if (command_number(reply, "errno", 0) == ESTALE)
        return -ESTALE;
    if (command_truth(reply, "unreachable") || gfid_equal(&brick->node, &change->next->node))
        return refuse(change, "%s", message);
    return refuse(change, "Staging failed on %s. Error: %s", command_text(reply, "host", ""),
                  message);
}

int brick_pending_make(struct change *change, struct brick *brick, bool is_forced)
{
    json_auto_t *reply = NULL;

    int ret = prepare(change, brick, true, is_forced, &reply);
    if (ret < 0)
        return ret;
    free(brick->mount_dir);
    brick->mount_dir = strdup(command_text(reply, "mount-dir", "/"));
    brick->fsid = (uint64_t)command_number(reply, "fsid", 0);
    return brick->mount_dir ? 0 : -ENOMEM;
}

int brick_pending_check(struct change *change, const struct brick *brick, bool is_forced)
{
    json_auto_t *reply = NULL;

    return prepare(change, brick, false, is_forced, &reply);
}

void brick_pending_cancel(struct change *change)
{
    if (gfid_is_null(&change->attempt))
        return;
    json_t *request = json_pack("{s:s, s:o}", "command", "brick-cancel", "attempt",
                                uuid_to_json(&change->attempt));
    json_decref(
        servers_call(change->glusterd, NULL, request, env_now_ns() + CALL_LIMIT_S * NS_PER_S));
}
