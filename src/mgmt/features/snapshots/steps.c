/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Steps that only look get the record in the request. Those that write take it from this server's
 * configuration and check its state, so that a late request does nothing. */
#include "mgmt/features/snapshots/steps.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "brick/undo_dir.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/served.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/snapshots/slot.h"
#include "mgmt/features/snapshots/snapshots.h"
#include "mgmt/features/snapshots/step.h"
#include "mgmt/features/space/reservation.h"
#include "mgmt/process/script.h"
#include "mgmt/store/store_text.h"
#include "rpc/human.h"
#include "rpc/json_name.h"

enum {
    BRICK_LIMIT_S = 12, /* above the brick's own limit on a hold */
    PROBE_LIMIT_S = 5,
    SLICE_S = 3, /* of long work in one step */
    POLL_MS = 10,
    NAME_MARGIN = 40, /* for what the names of volfiles, logs and pid files add to a path */
};

/* --- helpers ---------------------------------------------------------------------------------- */

int step_fail(struct step *step, int ret, const char *message)
{
    snprintf(step->message, sizeof(step->message), "%s", message);
    return ret;
}

static int brick_find(const struct volume *volume, const struct snapshot_entry *entry)
{
    return brick_at(volume, &entry->node, entry->path);
}

/* A clone is a snapshot of a snapshot. */
static struct volume *source_of(const struct step *step)
{
    const struct snapshot *record = step->slot.record;

    return served_volume(step->config, *record->source ? record->source : record->volume);
}

/* Adds the brick's answer to the step's. */
static int brick_ask(struct step *step, const char *verb)
{
    const struct snapshot_entry *entry = step->slot.entry;
    const bool is_full = entry_uses(entry, METHOD_FULL);
    const bool copies = is_full || entry_uses(entry, METHOD_REFLINK);
    const gfid_t id = snapshot_volume_id(step->slot.record);
    const unsigned limit_s = strcmp(verb, "probe") == 0 ? PROBE_LIMIT_S : BRICK_LIMIT_S;
    AUTO(volume) volume = source_of(step);
    const int index = brick_find(volume, entry);
    json_auto_t *reply = NULL;
    json_auto_t *request = json_pack("{s:s, s:s, s:s, s:o, s:s*, s:b, s:b}", "command", "ask",
                                     "what", "snapshot", "verb", verb, "id", uuid_to_json(&id),
                                     "target", copies ? entry->copy : NULL, "full", is_full,
                                     "keeps", true);

    if (index < 0 || bricks_ask(step->glusterd->bricks, volume, (unsigned)index, request,
                                env_now_ns() + limit_s * NS_PER_S, &reply) < 0)
        return step_fail(step, -ENOTCONN, "it is not running");
    if (step_succeeded(reply))
        return json_object_update(step->reply, reply) < 0 ? -ENOMEM : 0;
    const int error = (uint8_t)command_number(reply, "errno", 0) ?: EIO;
    if (error == ESTALE && strcmp(verb, "progress") == 0)
        return step_fail(step, -error, "it has been restarted, and cannot resume its copy");
    if (error == EAGAIN || error == ESTALE || error == ECANCELED)
        return step_fail(step, -ENOTCONN, "it has been stopped or restarted");
    if (error == EMEDIUMTYPE)
        return step_fail(step, -EIO, "its file system has failed to clone a file: see its log");
    if (error == ETIMEDOUT)
        return step_fail(step, -error, "changes would have been held for too long");
    return -error;
}

static bool has_device(const struct step *step)
{
    return *step->slot.entry->device;
}

int step_mount(struct step *step, bool is_wanted)
{
    const struct snapshot_entry *entry = step->slot.entry;
    AUTO_FREE char *point = script_mount_point(entry->copy, entry->subdir);

    if (!has_device(step))
        return 0;
    return (is_wanted ? script_mount : script_unmount)(&step->glusterd->paths, entry->method,
                                                       entry->device, point, step->message);
}

/* --- create ----------------------------------------------------------------------------------- */

static int method_choose(struct step *step)
{
    const struct snapshot_entry *entry = step->slot.entry;
    const struct snapshot *record = step->slot.record;
    AUTO(volume) volume = source_of(step);
    const int index = brick_find(volume, entry);
    const bool is_on_device = index >= 0 && brick_line(volume, (unsigned)index, BRICK_DEVICE);
    int ret = slot_run(slot_probe, &step->slot);

    if (ret < 0 && ret != -EXDEV)
        return ret;
    const bool is_native = ret == 0 && strcmp(step->slot.method, METHOD_FULL) != 0;
    json_t *found = is_native && !is_on_device ? NULL
                                               : script_probe(&step->glusterd->paths, entry->path,
                                                              record->id, step->index + 1);
    if (!found && ret == -EXDEV)
        return step_fail(
            step, -EXDEV,
            "it is the top directory of its file system, so there is no place for a copy "
            "beside it. Use a subdirectory as the brick, or thin LVM or ZFS");
    if (!found && !is_native && record->forced != ANSWER_YES)
        return step_fail(step, -EMEDIUMTYPE,
                         "its file system cannot share blocks. Snapshots need XFS with reflink=1, "
                         "btrfs, ZFS or a thinly provisioned LV. Move the brick there with "
                         "replace-brick, or add 'force' to make a full copy");
    found = found ?: json_pack("{s:s}", "method", step->slot.method);
    return json_object_set_new(step->reply, "entry", found) < 0 ? -ENOMEM : 0;
}

static int step_probe(struct step *step)
{
    const struct snapshot_entry *entry = step->slot.entry;

    if (strlen(entry->host) + strlen(entry->copy) > STORE_NAME_MAX - NAME_MARGIN)
        return step_fail(step, -ENAMETOOLONG, "its path is too long for the paths of copies");
    return brick_ask(step, "probe") ?: method_choose(step);
}

static int reservations_check(struct step *step)
{
    const struct snapshot_entry *entry = step->slot.entry;
    const long long lacking = entry_uses(entry, METHOD_BLANK)
                                  ? 0
                                  : reservation_snapshot_shortfall(step->glusterd, step->config,
                                                                   entry->path,
                                                                   entry_uses(entry, METHOD_FULL));

    if (lacking > 0)
        snprintf(step->message, sizeof(step->message),
                 "its disk lacks %s for the snapshot, beside what %s keeps free",
                 human_bytes(lacking).text, RESERVATION_OPTION);
    return lacking > 0 ? -ENOSPC : 0;
}

static int step_prepare(struct step *step)
{
    int ret = reservations_check(step) ?: slot_run(slot_prepare, &step->slot);

    if (ret == -ENODEV)
        return step_fail(step, ret, "its disk is not mounted. Mount it, or replace the brick");
    if (ret == -EPERM)
        return step_fail(step, ret,
                         "the directory " SNAPSHOT_STORE " beside it must be root's alone");
    if (ret < 0 || entry_uses(step->slot.entry, METHOD_BLANK))
        return ret;
    return brick_ask(step, "prepare");
}

static int step_hold(struct step *step)
{
    const struct snapshot_entry *entry = step->slot.entry;
    int ret = brick_ask(step, "hold");

    if (ret == 0 && has_device(step))
        return script_run(&step->glusterd->paths, entry->method, "create", entry->path,
                          entry->device, step->message);
    if (ret == 0 && entry_uses(entry, METHOD_BTRFS))
        return slot_run(slot_snapshot_subvolume, &step->slot);
    return ret;
}

static int step_release(struct step *step)
{
    return brick_ask(step, "release") ?: -(uint8_t)command_number(step->reply, "undo-errno", 0);
}

static int copy_await(struct step *step)
{
    for (uint64_t pause_ms = POLL_MS;; pause_ms = MIN(2 * pause_ms, 20u * POLL_MS)) {
        int ret = brick_ask(step, "progress");
        if (ret == 0 && json_object_get(step->reply, "stray")) {
            snprintf(step->message, sizeof(step->message),
                     "it has entries that were not made through the volume, such as '%s'. Run "
                     "'ls -lR' on a mount of the volume, then try again",
                     field(step->reply, "stray"));
            return -EUCLEAN;
        }
        if (ret < 0 || command_truth(step->reply, "done") || env_now_ns() >= step->slot.until_ns)
            return ret;
        env_sleep(pause_ms * NS_PER_MS);
    }
}

static int staleness_add(struct step *step)
{
    const int ret = slot_run(slot_find_stale, &step->slot);
    json_t *fields = json_pack("{s:I, s:I}", "stale", (json_int_t)step->slot.stale, "root-version",
                               (json_int_t)step->slot.root_version);

    return json_object_update_new(step->reply, fields) < 0 ? -ENOMEM : ret;
}

/* Replies without "done" if the brick is still copying. It may be repeated. */
static int step_finish(struct step *step)
{
    const bool copies = !has_device(step) && !entry_uses(step->slot.entry, METHOD_BTRFS);

    if (copies && slot_run(slot_check_sealed, &step->slot) < 0) {
        int ret = copy_await(step);
        if (ret < 0 || !command_truth(step->reply, "done"))
            return ret;
    }
    json_object_set_new(step->reply, "done", json_true());
    int ret = step_mount(step, true) ?: staleness_add(step);
    ret = ret ?: slot_run(slot_seal, &step->slot) ?: step_mount(step, false);
    if (ret == 0 && copies)
        (void)brick_ask(step, "cancel"); /* otherwise it keeps its log until the next snapshot */
    return ret;
}

/* --- use -------------------------------------------------------------------------------------- */

static int step_unmount(struct step *step)
{
    return snapshot_is_served(step->slot.record) ? 0 : step_mount(step, false);
}

static int step_reinstate(struct step *step)
{
    if (step->slot.entry->whole != ANSWER_YES)
        return -ECANCELED;
    return step_mount(step, true) ?: slot_run(slot_reinstate, &step->slot);
}

static int usage_add(struct step *step)
{
    const struct snapshot_entry *entry = step->slot.entry;
    char group[128], percent[32], size[32];

    if (has_device(step)) {
        if (script_run(&step->glusterd->paths, entry->method, "usage", entry->device, NULL,
                       step->message) < 0 ||
            sscanf(step->message, "%127s %31s %31s", group, percent, size) != 3)
            return 0;
    } else {
        const struct statvfs *fs = &step->slot.space;
        if (slot_run(slot_measure, &step->slot) < 0 || fs->f_blocks == 0)
            return 0;
        const double mib = (double)fs->f_blocks * (double)fs->f_frsize / (1 << 20);
        snprintf(group, sizeof(group), "N/A (%s)", entry->method);
        snprintf(percent, sizeof(percent), "%.2f",
                 100.0 * (double)(fs->f_blocks - fs->f_bfree) / (double)fs->f_blocks);
        snprintf(size, sizeof(size), mib < 1024 ? "%.2fm" : "%.2fg", mib < 1024 ? mib : mib / 1024);
    }
    return json_object_update_new(step->reply, json_pack("{s:s, s:s, s:s}", "group", group,
                                                         "percent", percent, "size", size));
}

static int step_status(struct step *step)
{
    AUTO(volume) volume = snapshot_volume(step->config, step->slot.record);
    struct brick_state state = { 0 };

    if (!volume)
        return -ENOENT;
    bricks_state(step->glusterd->bricks, volume, (unsigned)step->index, &state);
    if (state.is_online)
        json_object_set_new(step->reply, "pid", json_integer(state.pid));
    return usage_add(step) < 0 ? -ENOMEM : 0;
}

/* --- restore and delete ----------------------------------------------------------------------- */

static bool is_below(const char *path, const char *top, size_t bytes)
{
    return strncmp(path, top, bytes) == 0 && (path[bytes] == '/' || path[bytes] == '\0');
}

static bool meets_other_volume(const struct step *step)
{
    const char *path = step->slot.entry->path;

    for (unsigned i = 0; i < step->config->volume_count; i++) {
        const struct volume *volume = step->config->volumes[i];
        for (unsigned j = 0; j < volume->brick_count; j++) {
            const char *other = volume->bricks[j].path;
            if (!gfid_equal(&volume->id, &step->slot.origin) &&
                gfid_equal(&volume->bricks[j].node, &step->config->node) &&
                (is_below(path, other, strlen(other)) || is_below(other, path, strlen(path))))
                return true;
        }
    }
    return false;
}

static int step_check_brick(struct step *step)
{
    int ret = meets_other_volume(step) ? -EEXIST : slot_run(slot_check_brick, &step->slot);

    json_object_set_new(step->reply, "stamp", json_integer((json_int_t)step->slot.stamp));
    if (ret == -EAGAIN)
        return step_fail(step, ret, "its process is still running");
    if (ret == -EXDEV)
        return step_fail(step, ret,
                         "it is a mount point now, so it cannot be exchanged with a copy");
    if (ret == -ENODEV)
        return step_fail(step, ret,
                         "its disk is not mounted. Mount it, or replace or remove the brick");
    return ret == -EEXIST ? step_fail(step, ret, "its directory is in use for something else")
                          : ret;
}

static int step_check_copy(struct step *step)
{
    int ret = step_mount(step, true) ?: slot_run(slot_check_copy, &step->slot);

    if (ret == -ENOENT)
        return step_fail(step, ret, "its copy is missing: is the disk mounted?");
    if (ret == -EUCLEAN)
        return step_fail(step, ret, "its copy has been changed, and cannot serve as a brick");
    if (ret == -EINPROGRESS)
        return step_fail(step, ret, "its copy is still being rebuilt");
    if (ret == 0 && step->slot.record->type == VOLUME_DISPERSE)
        ret = staleness_add(step);
    return ret < 0 || has_device(step) ? ret : step_check_brick(step);
}

/* Whether a brick or another snapshot lies in what is about to be removed. */
static bool is_in_use(const struct step *step)
{
    const struct snapshot_entry *entry = step->slot.entry;
    const char *top = entry->copy;
    AUTO_FREE char *point = script_mount_point(top, entry->subdir);
    const size_t bytes = has_device(step) && point ? strlen(point)
                                                   : (size_t)(strrchr(top, '/') - top);
    AUTO(snapshot) records = has_device(step) ? snapshots_all(step->config, SNAPSHOT_READY) : NULL;

    for (unsigned i = 0; i < step->config->volume_count; i++)
        for (unsigned j = 0; j < step->config->volumes[i]->brick_count; j++) {
            const struct brick *brick = &step->config->volumes[i]->bricks[j];
            if (gfid_equal(&brick->node, &step->config->node) && is_below(brick->path, top, bytes))
                return true;
        }
    for_each_snapshot(record, records)
        for_each_entry(other, record)
            if (entry_has_copy(other) && gfid_equal(&other->node, &entry->node) &&
                is_below(other->copy, top, bytes))
                return true;
    return false;
}

/* A brick that has left the volume since is not restored any more. */
static int entry_restore(struct step *step)
{
    const struct volume *volume = config_volume(step->config, step->slot.record->volume);
    const struct snapshot_entry *entry = step->slot.entry;

    if (brick_at(volume, &entry->node, has_device(step) ? entry->copy : entry->path) < 0)
        return 0;
    return step_mount(step, true) ?: slot_run(slot_restore, &step->slot);
}

static int step_settle(struct step *step)
{
    const struct snapshot_entry *entry = step->slot.entry;

    if (entry->work == WORK_RESTORE)
        return entry_restore(step);
    if (entry->work == WORK_DONE)
        return 0;
    if (is_in_use(step))
        return step_fail(step, -EBUSY, "a volume or another snapshot uses its copy");
    if (step_retire(step) < 0)
        return -EAGAIN;
    if (step->slot.record->is_aborted)
        (void)brick_ask(step, "cancel"); /* a brick that is down copies nothing */
    step->message[0] = '\0';
    if (!has_device(step)) {
        int ret = slot_run(slot_remove, &step->slot);
        return ret == -ENODEV      ? step_fail(step, ret, "its disk is not mounted")
               : ret == -ENOTEMPTY ? -EAGAIN
                                   : ret;
    }
    if (step_mount(step, false) < 0)
        return -EAGAIN; /* its brick process is still ending */
    return script_run(&step->glusterd->paths, entry->method, "delete", entry->device, NULL,
                      step->message);
}

/* --- serving steps ---------------------------------------------------------------------------- */

static const struct verb {
    const char *name;
    int (*run)(struct step *step);
    enum snapshot_state state; /* of the committed record; ANY: the request has the record */
} verbs[] = {
    { "probe", step_probe, SNAPSHOT_ANY },
    { "prepare", step_prepare, SNAPSHOT_CREATING },
    { "hold", step_hold, SNAPSHOT_CREATING },
    { "release", step_release, SNAPSHOT_CREATING },
    { "finish", step_finish, SNAPSHOT_CREATING },
    { "unmount", step_unmount, SNAPSHOT_READY },
    { "status", step_status, SNAPSHOT_READY },
    { "check-copy", step_check_copy, SNAPSHOT_READY },
    { "check-brick", step_check_brick, SNAPSHOT_ANY },
    { "reinstate", step_reinstate, SNAPSHOT_READY },
    { "measure", step_measure, SNAPSHOT_READY },
    { "check-space", step_check_space, SNAPSHOT_ANY },
    { "make-blank", step_make_blank, SNAPSHOT_READY },
    { "heal-state", step_heal_state, SNAPSHOT_READY },
    { "share", step_share, SNAPSHOT_READY },
    { "settle", step_settle, SNAPSHOT_DELETING },
};

static const struct verb *verb_find(const char *name)
{
    for (size_t i = 0; i < ARRAY_SIZE(verbs); i++)
        if (strcmp(verbs[i].name, name) == 0)
            return &verbs[i];
    return NULL;
}

static int step_run(struct step *step, const struct verb *verb, const struct snapshot *record)
{
    const struct snapshot_entry *entry = snapshot_entry(record, step->index);
    const struct volume *volume = entry ? config_volume(step->config, record->volume) : NULL;

    if (!volume || !gfid_equal(&entry->node, &step->config->node) ||
        !snapshot_is(record, verb->state))
        return step_fail(step, -ECANCELED, "the snapshot has been changed by another command");
    step->slot = (struct slot){ .record = record,
                                .entry = entry,
                                .origin = volume->id,
                                .is_configured = brick_find(volume, entry) >= 0,
                                .until_ns = env_now_ns() + SLICE_S * NS_PER_S };
    return verb->run(step);
}

json_t *snapshot_step_here(const json_t *request, void *arg)
{
    const struct verb *verb = verb_find(field(request, "verb"));
    AUTO(config) config = pool_get(((struct glusterd *)arg)->pool);
    json_auto_t *reply = command_ok();
    struct step step = { .glusterd = arg, .config = config, .reply = reply };

    if (!verb || !reply)
        return command_error(-1, EINVAL, "unknown step");
    AUTO(snapshot)
    record = verb->state != SNAPSHOT_ANY ? snapshot_get(config, field(request, "id"))
                                         : snapshot_parse(field(request, "record"));
    step.index = (size_t)command_number(request, "index", 0);
    int ret = step_run(&step, verb, record);
    if (ret == 0)
        return TAKE(reply);
    return json_pack("{s:i, s:i, s:o}", "ret", -1, "errno", -ret, "message",
                     name_to_json(step.message[0] ? step.message : strerror(-ret)));
}

/* --- before a brick starts -------------------------------------------------------------------- */

static int restores_finish(const struct volume *volume, unsigned index)
{
    AUTO(snapshot) records = snapshots_of(volume, SNAPSHOT_DELETING);
    int ret = 0;

    for_each_snapshot(record, records)
        for_each_entry(entry, record) {
            struct slot slot = { .record = record, .entry = entry, .origin = volume->id };
            if (ret == 0 && entry->work == WORK_RESTORE &&
                gfid_equal(&entry->node, &volume->bricks[index].node) &&
                strcmp(*entry->device ? entry->copy : entry->path, volume->bricks[index].path) == 0)
                ret = slot_run(slot_restore, &slot);
        }
    return ret;
}

/* A snapshot does not change, so a copy that was moved to another disk is as good as the original.
 * If this fails, the brick says why it does not start. */
static void moved_copy_accept(void *path)
{
    AUTO_FD root = brick_dir_open(path);

    if (root >= 0)
        (void)undo_dir_accept(root);
}

int snapshot_brick_prepare(const struct paths *paths, const struct volume *volume, unsigned index,
                           char error[BRICKS_ERROR_SIZE])
{
    const struct brick *brick = &volume->bricks[index];
    const char *device = brick_line(volume, index, BRICK_DEVICE);
    char output[SCRIPT_OUTPUT_SIZE] = "";

    /* GlusterFS notes the device of ordinary bricks too, when it takes a snapshot of them. */
    if (device && strstr(brick->path, "/snaps/")) {
        AUTO_FREE char *point = script_mount_point(brick->path, brick->mount_dir ?: "/");
        int ret = script_mount(paths, brick_line(volume, index, BRICK_METHOD) ?: METHOD_LVM, device,
                               point, output);
        if (ret < 0) {
            snprintf(error, BRICKS_ERROR_SIZE, "cannot mount %.200s: %.250s", device,
                     output[0] ? output : strerror(-ret));
            return ret;
        }
    }
    if (volume_is_snapshot(volume) && volume->type == VOLUME_DISPERSE)
        hop(pool_default(), moved_copy_accept, brick->path);
    int ret = restores_finish(volume, index);
    if (ret < 0)
        snprintf(error, BRICKS_ERROR_SIZE, "it is not restored from the snapshot yet: %s",
                 strerror(-ret));
    return ret;
}

/* --- calling steps ---------------------------------------------------------------------------- */

struct leg {
    struct glusterd *glusterd;
    gfid_t node;
    json_t *request, *reply;
    uint64_t until_ns;
};

static void leg_run(void *arg)
{
    struct leg *leg = arg;

    leg->reply = server_call(leg->glusterd, &leg->node, leg->request, leg->until_ns)
                     ?: command_error(-1, ENOMEM, "out of memory");
}

json_t *steps_run(struct glusterd *glusterd, const struct snapshot *record, const char *verb,
                  entry_filter *filter, unsigned limit_s)
{
    const size_t count = record->width;
    AUTO_FREE struct leg *legs = calloc(count, sizeof(*legs));
    AUTO_FREE char *text = verb_find(verb)->state == SNAPSHOT_ANY ? snapshot_format(record) : NULL;
    json_t *replies = legs ? json_array() : NULL;
    struct fgroup group;

    fgroup_init(&group, 0);
    for (size_t i = 0; replies && i < count; i++) {
        if (filter && !filter(snapshot_entry(record, i)))
            continue;
        legs[i] = (struct leg){
            .glusterd = glusterd,
            .node = record->entries[i].node,
            .request = json_pack("{s:s, s:s, s:s, s:s*, s:I}", "command", "snapshot-step", "verb",
                                 verb, "id", record->id, "record", text, "index", (json_int_t)i),
            .until_ns = env_now_ns() + limit_s * NS_PER_S,
        };
        if (fgroup_start(&group, "snapshot step", leg_run, &legs[i]) < 0)
            leg_run(&legs[i]);
    }
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    for (size_t i = 0; legs && i < count; i++)
        if (json_array_append_new(replies, legs[i].reply ?: json_null()) < 0)
            json_decref(TAKE(replies));
    return replies;
}

int step_refuse(struct change *change, const struct snapshot_entry *entry, const json_t *reply)
{
    return refuse(change, "Brick %s:%s: %s", entry->host, entry->path, field(reply, "message"));
}

int steps_check(struct change *change, const struct snapshot *record, const json_t *replies)
{
    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i);
        if (json_is_object(reply) && !step_succeeded(reply))
            return step_refuse(change, snapshot_entry(record, i), reply);
    }
    return replies ? 0 : -ENOMEM;
}
