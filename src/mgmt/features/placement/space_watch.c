/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* docs/spec/mortar-space.md has the rules. Locks: none; only this fiber has the states. */
#include "mgmt/features/placement/space_watch.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "brick/contents.h"
#include "fop/space_limits.h"
#include "fop/trash.h"
#include "mgmt/base/fs_detail.h"
#include "mgmt/base/store_dir.h"
#include "mgmt/config/records/schedules.h"
#include "mgmt/config/records/trash.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/placement/work.h"
#include "mgmt/features/snapshots/yield.h"
#include "mgmt/features/space/file_systems.h"
#include "mgmt/features/space/reservation.h"
#include "mgmt/pool/pool.h"

enum {
    ROUND_MS = 1000,
    LOOK_MS = 1000,
    IDLE_S = 86400,
    RECENT_S = 5,     /* figures of that age will do while no request waits */
    TRASH_TURN_S = 6, /* its daemon looks at least every 5 s */
    PROMPT_S = 3,     /* until a file system has freed a copy's blocks */
    LATE_S = 16,      /* likewise, on btrfs and ZFS */
    PENDING_S = 120,  /* for so long, what belongs to no tree may be on its way out */
    PATIENCE_S = 20,  /* without progress; then requests stop waiting */
    DELETION_S = 600, /* one that takes longer holds up no other */
    TRASH_DIRS_MAX = 16,
    SETTLE_LIMIT_S = 3,
    SETTLE_POLL_MS = 10,
};

struct look {
    struct glusterd *glusterd;
    const struct config *config;
    json_t *fs;
    json_t *state; /* lasts from round to round */
    bool is_watched;
    /* From the bricks: */
    long long spare, needed, relieved;
    bool has_silent;
};

static void time_note(const struct look *look, const char *key)
{
    field_put(look->state, key, json_integer((json_int_t)env_now_ns()));
}

static bool is_within(const struct look *look, const char *key, unsigned seconds)
{
    return field_is_known(look->state, key) &&
           env_now_ns() < (uint64_t)field_number(look->state, key) + seconds * NS_PER_S;
}

/* --- the bricks ------------------------------------------------------------------------------- */

static long long headroom_of(const struct look *look)
{
    return field_number(look->fs, "size") / 100 * (SPACE_RESERVE_PERCENT - SPACE_SNAPSHOTS_PERCENT);
}

/* freeable negative: not known. */
static void bricks_tell(struct look *look, long long freeable)
{
    long long tentative = 0;

    look->spare = INT64_MAX / 4;
    look->needed = look->relieved = 0;
    for_each_in(brick, look->fs, "bricks") {
        int error;
        json_auto_t *reply = file_system_brick_ask(
            look->glusterd, look->config, brick,
            json_pack("{s:b, s:I, s:I, s:b, s:o*}", "removed",
                      is_within(look, "removed-ns", LATE_S), "headroom", headroom_of(look),
                      "withheld",
                      reservations_unused(look->config, look->fs, field_text(brick, "volume")),
                      "watched", look->is_watched, "freeable",
                      freeable < 0 ? NULL : json_integer(freeable)),
            &error);
        look->has_silent |= error == -ETIMEDOUT;
        look->spare = reply ? MIN(look->spare, field_number(reply, "spare")) : look->spare;
        look->needed = MAX(look->needed, field_number(reply, "needed"));
        look->relieved += field_number(reply, "relieved");
        tentative += field_number(reply, "tentative");
    }
    if (tentative > field_number(look->state, "tentative"))
        time_note(look, "tentative-ns");
    field_put(look->state, "tentative", json_integer(tentative));
}

/* Until the file system has freed the blocks of a removed file. */
static unsigned freeing_s(const struct look *look)
{
    return command_truth(look->fs, "late") ? LATE_S : PROMPT_S;
}

static bool is_short(const struct look *look)
{
    return look->spare < MAX(headroom_of(look), look->needed);
}

static void verdict_tell(struct look *look, long long freeable)
{
    if (look->needed > 0)
        bricks_tell(look, freeable);
}

/* --- the snapshots ---------------------------------------------------------------------------- */

static bool has_copy(const json_t *fs, const char *flag)
{
    for_each_in(copy, fs, "copies")
        if (command_truth(copy, "yields") && (!flag || command_truth(copy, flag)))
            return true;
    return false;
}

/* The oldest that has data of its own, or only in common with others that may give way. */
static const json_t *victim_choose(const json_t *fs, long long *ret_freeable)
{
    const long long least = (long long)space_margin_bytes((uint64_t)field_number(fs, "size"));
    const json_t *victim = NULL;
    long long own = 0, gain = 0;

    for_each_in(copy, fs, "copies") {
        if (!command_truth(copy, "yields") || field_number(copy, "gain") < MAX(least, 1))
            continue;
        victim = copy;
        own += field_number(copy, "own");
        gain += field_number(copy, "gain");
    }
    *ret_freeable = MIN(own, gain);
    return victim;
}

/* Notes the time while copies go. Returns whether one is still being removed. */
static bool removals_follow(const struct look *look)
{
    json_t *paths = json_object(), *earlier = json_object_get(look->state, "paths");
    bool is_removing = false;

    for_each_in(copy, look->fs, "copies") {
        const long long since_s = field_number(copy, "deleting");
        is_removing |= since_s && llabs(env_wallclock().tv_sec - since_s) < DELETION_S;
        field_put(paths, field_text(copy, "path"), json_true());
        json_object_del(earlier, field_text(copy, "path"));
    }
    if (is_removing || json_object_size(earlier) > 0)
        time_note(look, "removed-ns");
    field_put(look->state, "paths", paths);
    return is_removing;
}

/* A file that a client of this host still has open keeps its blocks for as long as it likes. */
static bool is_being_freed(const struct look *look, long long other)
{
    const long long least = (long long)space_margin_bytes((uint64_t)field_number(look->fs, "size"));

    if (field_number(look->state, "removed-ns") > field_number(look->state, "freed-ns") ||
        other < field_number(look->state, "unfreed") - least) {
        field_put(look->state, "unfreed", json_integer(other));
        time_note(look, "freed-ns");
    }
    return is_within(look, "freed-ns", freeing_s(look));
}

/* The blocks of a removed copy belong to no tree until the file system has freed them. Returns
 * those bytes, or -EAGAIN if only time can tell. */
static long long pending_bytes(const struct look *look)
{
    const long long other = field_number(json_object_get(look->fs, "space"), "other");
    const bool is_visible = !has_copy(look->fs, "estimated") &&
                            !field_is_known(look->fs, "outside");
    const bool follows_removal = field_number(look->state, "removed-ns") >
                                 field_number(look->state, "other-ns");

    if (is_visible && follows_removal && is_within(look, "other-ns", PENDING_S) &&
        is_being_freed(look, other))
        return MAX(other - field_number(look->state, "other"), 0);
    if (is_within(look, "removed-ns", freeing_s(look)))
        return -EAGAIN;
    field_put(look->state, "other", json_integer(other));
    time_note(look, "other-ns");
    return 0;
}

/* -ENOTEMPTY at the first file, or when *arg, the directories that it may yet read, is used up. */
static int file_seek(int dir, const char *name, bool is_directory, void *arg)
{
    unsigned *left = arg;

    if (!is_directory || --*left == 0)
        return -ENOTEMPTY;
    AUTO_FD below = brick_folder_open(dir, name);
    return below == -ENOENT ? 0 : below < 0 ? below : dir_each(below, file_seek, left);
}

static json_t *trash_examine(const json_t *path)
{
    unsigned left = TRASH_DIRS_MAX;

    return json_pack("{s:b}", "empty",
                     file_seek(AT_FDCWD, json_string_value(path), true, &left) >= 0);
}

/* In doubt, it has. The blocks of a sharded file are not on the brick that has its name. */
static bool has_trash(const struct look *look)
{
    const uint64_t until_ns = env_now_ns() + LOOK_MS * NS_PER_MS;

    for_each_in(brick, look->fs, "bricks") {
        const struct volume *volume = config_volume(look->config, field_text(brick, "volume"));
        if (!trash_service_is_wanted(NULL, volume))
            continue;
        if (volume_has(volume, "features.shard") && volume->brick_count > volume_set_size(volume))
            return true;
        json_auto_t *path = json_sprintf("%s/%s", field_text(brick, "path"),
                                         volume_option(volume, "features.trash-dir")
                                             ?: TRASH_DIR_DEFAULT);
        json_auto_t *found = path ? fs_look(json_string_value(path), trash_examine,
                                            json_incref(path), until_ns)
                                  : NULL;
        if (!command_truth(found, "empty"))
            return true;
    }
    return false;
}

/* A sample can miss the few large files that matter. Returns whether the figures can be used. */
static bool figures_renew(struct look *look)
{
    const uint64_t now_ns = env_now_ns();
    struct measuring how = { now_ns - (look->needed ? 0 : MIN(now_ns, RECENT_S * NS_PER_S)),
                             now_ns + LOOK_MS * NS_PER_MS,
                             .asks_devices = has_copy(look->fs, NULL) };
    long long freeable;

    file_system_measure(look->glusterd, look->fs, how);
    how.is_whole = true;
    if (has_copy(look->fs, "estimated") && !victim_choose(look->fs, &freeable))
        file_system_measure(look->glusterd, look->fs, how);
    return command_truth(look->fs, "current") && command_truth(look->fs, "fresh");
}

struct removal {
    struct glusterd *glusterd;
    char id[SNAPSHOT_ID_SIZE];
};

static void removal_run(void *arg)
{
    AUTO_FREE struct removal *removal = arg;

    snapshot_remove_promptly(removal->glusterd, removal->id);
}

/* The leader would remove the copies too, but only in its next round. */
static bool victim_delete(const struct look *look, const json_t *victim)
{
    struct placement_work *work = look->glusterd->placement;

    work->is_deleting = true;
    const int ret = snapshot_give_way(look->glusterd, look->config, field_text(victim, "id"),
                                      field_text(look->fs, "name"), field_number(victim, "gain"));
    work->is_deleting = false;
    struct removal *removal = ret < 0 ? NULL : malloc(sizeof(*removal));
    if (removal) {
        removal->glusterd = look->glusterd;
        snprintf(removal->id, sizeof(removal->id), "%s", field_text(victim, "id"));
        if (fgroup_start(&work->space_watch.fiber, "snapshot removal", removal_run, removal) < 0)
            free(removal);
    }
    return ret == 0;
}

/* Returns whether it has deleted a snapshot. */
static bool shortage_relieve(struct look *look)
{
    long long freeable;
    const bool is_measured = figures_renew(look);
    const json_t *victim = victim_choose(look->fs, &freeable);
    const long long pending = is_measured ? pending_bytes(look) : -EAGAIN;

    bricks_tell(look, -1); /* the reservations may have shrunk, or somebody has made room */
    if (pending < 0 || is_within(look, "tentative-ns", freeing_s(look)))
        return false;
    verdict_tell(look, freeable + pending);
    const long long spare = look->spare + pending;
    const bool helps_request = spare < look->needed && spare + freeable >= look->needed;
    const bool helps_disk = spare < headroom_of(look) && spare + freeable > 0;
    if (!victim || !(helps_request || helps_disk) ||
        (is_within(look, "trash-ns", TRASH_TURN_S) && is_within(look, "eased-ns", TRASH_TURN_S)))
        return false;
    assert(command_truth(victim, "yields") && field_number(victim, "gain") > 0);
    return victim_delete(look, victim);
}

/* --- rounds ----------------------------------------------------------------------------------- */

/* Returns whether the next round is due at once. */
static bool file_system_watch(struct look *look)
{
    const bool is_reserved = file_system_has_reservation(look->config, look->fs);
    const bool is_removing = removals_follow(look);

    look->is_watched = is_reserved || is_removing || has_copy(look->fs, NULL) ||
                       is_within(look, "removed-ns", LATE_S);
    if (!look->is_watched && command_truth(look->state, "released"))
        return false;
    if (is_reserved)
        file_system_measure(look->glusterd, look->fs,
                            (struct measuring){ .until_ns = env_now_ns() + LOOK_MS * NS_PER_MS });
    if (has_copy(look->fs, NULL) && has_trash(look)) /* its space comes after its names have gone */
        time_note(look, "trash-ns");
    bricks_tell(look, -1);
    field_put(look->state, "released", json_boolean(!look->is_watched && !look->has_silent));
    field_put(look->state, "withholds",
              json_boolean(is_reserved ||
                           (look->has_silent && command_truth(look->state, "withholds"))));
    if (!is_short(look) || look->relieved != field_number(look->state, "relieved") ||
        !field_is_known(look->state, "eased-ns"))
        time_note(look, "eased-ns");
    field_put(look->state, "relieved", json_integer(look->relieved));
    if (!look->is_watched || !is_short(look) || !(look->needed || has_copy(look->fs, NULL)))
        return false;
    if (!is_removing && shortage_relieve(look))
        return true;
    if (!is_within(look, "eased-ns", PATIENCE_S) && !is_within(look, "removed-ns", PATIENCE_S))
        verdict_tell(look, 0);
    return false;
}

static bool is_needed(const struct config *config, bool with_schedules)
{
    for (unsigned i = 0; i < config->volume_count; i++)
        if (reservation_of(config->volumes[i]) > 0 ||
            (with_schedules && schedules_exist(config->volumes[i])))
            return true;
    return false;
}

/* Returns the milliseconds until the next one. */
static uint64_t round_run(struct glusterd *glusterd, json_t **states)
{
    AUTO(config) config = pool_get(glusterd->pool);
    json_auto_t *earlier = TAKE(*states);
    bool is_due = false, is_watching = is_needed(config, true);

    if (!is_watching && !glusterd->placement->is_watching)
        return IDLE_S * 1000ULL;
    json_auto_t *list = file_systems_list(config, env_now_ns() + LOOK_MS * NS_PER_MS);
    *states = json_object();
    for_each_in(fs, list, "all") {
        const char *key = field_text(fs, "key");
        struct look look = { glusterd, config, fs,
                             .state = json_incref(json_object_get(earlier, key)) ?: json_object() };
        field_put(*states, key, look.state);
        is_due |= look.state && *states && file_system_watch(&look);
        is_watching |= look.is_watched;
    }
    /* A disk or brick that has not replied may have yet to learn that a reservation has ended. */
    for (void *at = json_object_iter(earlier); at; at = json_object_iter_next(earlier, at))
        if (command_truth(json_object_iter_value(at), "withholds")) {
            json_object_set(*states, json_object_iter_key(at), json_object_iter_value(at));
            is_watching = true;
        }
    glusterd->placement->is_watching = is_watching;
    glusterd->placement->is_reserving = is_needed(config, false);
    return is_due ? 0 : ROUND_MS;
}

static void watch_run(void *arg)
{
    struct glusterd *glusterd = arg;
    struct placement_work *work = glusterd->placement;
    json_auto_t *states = NULL;

    work->is_watching = true; /* bricks may withhold what the last glusterd told them to */
    for (uint64_t pause_ms = ROUND_MS;
         alarm_wait(&work->space_watch, env_now_ns() + pause_ms * NS_PER_MS);) {
        const uint64_t round = ++work->rounds_begun;
        pause_ms = round_run(glusterd, &states);
        work->rounds_done = round;
    }
}

int space_watch_start(struct glusterd *glusterd)
{
    return alarm_start(&glusterd->placement->space_watch, "space watch", watch_run, glusterd);
}

void space_watch_settle(struct glusterd *glusterd)
{
    const uint64_t until_ns = env_now_ns() + SETTLE_LIMIT_S * NS_PER_S;
    AUTO(config) config = pool_get(glusterd->pool);

    if (!glusterd->placement || !(glusterd->placement->is_reserving || is_needed(config, false)))
        return;
    const uint64_t round = glusterd->placement->rounds_begun;
    alarm_ring(&glusterd->placement->space_watch);
    while (glusterd->placement && glusterd->placement->rounds_done <= round &&
           !glusterd->placement->is_deleting && env_now_ns() < until_ns)
        env_sleep(SETTLE_POLL_MS * NS_PER_MS);
}

void space_watch_note_brick(struct glusterd *glusterd, const struct volume *volume,
                            const char *path)
{
    (void)volume;
    (void)path;
    if (glusterd->placement && glusterd->placement->is_watching)
        alarm_ring(&glusterd->placement->space_watch);
}
