/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volume/bricks/replica_member.h"

#include <dirent.h>
#include <endian.h>
#include <errno.h>
#include <limits.h>
#include <string.h>

#include "mgmt/command/ask.h"
#include "mgmt/command/brick_steps.h"
#include "mgmt/command/servers.h"
#include "mgmt/command/verdicts.h"
#include "mgmt/config/records/bitrot.h"
#include "mgmt/config/topology.h"
#include "mgmt/process/services/heal_service.h"
#include "mgmt/process/services/services.h"
#include "mgmt/volume/commands.h"
#include "mgmt/volume/heal/heal_listing.h"
#include "rpc/human.h"

enum {
    MEMBER_LIMIT_S = 60, /* also of each part of a search */
    RENEW_S = 20,
    LEAVING_S_MAX = 3600,
    CHECKS_MAX = 3,
    RECONNECT_LIMIT_S = 5,
    RECONNECT_POLL_MS = 50,
    CHANGELOG_WORDS = 3
};

struct disk_step {
    const json_t *request;
    int ret;
};

static json_t *disk_step_run(const json_t *request, hop_fn *job)
{
    struct disk_step step = { .request = request };

    hop(pool_default(), job, &step);
    return step.ret < 0 ? command_error(-1, -step.ret, "%s", strerror(-step.ret)) : command_ok();
}

static void empty_job(void *arg)
{
    struct disk_step *step = arg;
    DIR *dir = opendir(command_text(step->request, "path", ""));

    if (!dir) {
        step->ret = -errno;
        return;
    }
    if (env_fgetxattr(dirfd(dir), "trusted.gfid", NULL, 0) >= 0)
        step->ret = -ENOTEMPTY;
    for (const struct dirent *entry; step->ret == 0 && (entry = readdir(dir));)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
            strcmp(entry->d_name, BRICK_STORE) != 0 && strcmp(entry->d_name, "lost+found") != 0)
            step->ret = -ENOTEMPTY;
    closedir(dir);
}

json_t *brick_is_empty_here(const json_t *request, void *arg)
{
    (void)arg;
    return disk_step_run(request, empty_job);
}

static json_t *empty_ask(struct change *change, const struct brick *brick)
{
    json_t *request = json_pack("{s:s, s:s}", "command", "brick-is-empty", "path", brick->path);

    return server_call(change->glusterd, &brick->node, request,
                       env_now_ns() + ASK_LIMIT_S * NS_PER_S);
}

bool member_is_empty(struct change *change, const struct brick *brick)
{
    json_auto_t *reply = empty_ask(change, brick);

    return command_number(reply, "ret", -1) == 0;
}

int member_check_empty(struct change *change, const struct brick *brick)
{
    json_auto_t *reply = empty_ask(change, brick);

    if (command_number(reply, "ret", -1) == 0)
        return 0;
    return refuse(change, "A new replica needs a new, empty directory. %s:%s: %s", brick->host,
                  brick->path, command_text(reply, "message", ""));
}

static int root_accuse(const char *path, gfid_t volume_id, const char *brick_id)
{
    AUTO_FD fd = brick_dir_open_labelled(path, volume_id);
    uint32_t counts[CHANGELOG_WORDS] = { 0 };
    char key[XATTR_NAME_MAX + 2];

    if (fd < 0)
        return fd;
    snprintf(key, sizeof(key), "trusted.afr.%s", brick_id);
    ssize_t bytes = env_fgetxattr(fd, key, counts, sizeof(counts));
    if (bytes < 0 && bytes != -ENODATA)
        return (int)bytes;
    for (unsigned i = 0; i < CHANGELOG_WORDS; i++)
        counts[i] = htobe32(be32toh(counts[i]) + 1);
    const int ret = env_fsetxattr(fd, key, counts, sizeof(counts), 0);
    return ret < 0 ? ret : env_fsync(fd, false);
}

static void accuse_job(void *arg)
{
    struct disk_step *step = arg;

    step->ret = root_accuse(command_text(step->request, "path", ""),
                            uuid_field(step->request, "volume-id"),
                            command_text(step->request, "accused", ""));
}

json_t *brick_accuse_here(const json_t *request, void *arg)
{
    (void)arg;
    return disk_step_run(request, accuse_job);
}

static bool brick_accuses(struct change *change, unsigned accuser, unsigned accused)
{
    const struct brick *brick = &change->volume->bricks[accuser];
    char id[UUID_TEXT_SIZE];
    json_t *request = json_pack("{s:s, s:s, s:s, s:o}", "command", "brick-accuse", "path",
                                brick->path, "volume-id", gfid_format(&change->volume->id, id),
                                "accused", heal_brick_id(change->volume, accused));
    json_auto_t *reply = server_call(change->glusterd, &brick->node, request,
                                     env_now_ns() + ASK_LIMIT_S * NS_PER_S);

    return command_number(reply, "ret", -1) == 0;
}

int member_accuse(struct change *change, unsigned first, unsigned count)
{
    const struct volume *volume = change->volume;
    unsigned start = first - first % volume->replica, end = start + volume->replica;

    for (unsigned accused = first; accused < first + count; accused++) {
        bool has_source = false;
        for (unsigned i = start; i < end; i++)
            if ((i < first || i >= first + count) && brick_accuses(change, i, accused))
                has_source |= i < end - volume->arbiter;
        if (!has_source)
            return refuse(change, "No brick from which %s:%s could be filled is available",
                          volume->bricks[accused].host, volume->bricks[accused].path);
    }
    return 0;
}

static int obstacle_refuse(struct change *change, const char *obstacle)
{
    if (strcmp(obstacle, "incomplete") == 0)
        return refuse(change,
                      "The remaining bricks lack changes: none has a complete copy. Wait until "
                      "'gluster volume heal %s info' lists nothing.",
                      change->name);
    if (strcmp(obstacle, "undecided") == 0)
        return refuse(change,
                      "The brick may have changes that the others lack. Choose the one to keep "
                      "with 'gluster volume heal %s accept-brick BRICK'.",
                      change->name);
    if (strcmp(obstacle, "too-few") == 0)
        return refuse(change, "Too few other bricks of the set are running to read its files. "
                              "Start them first.");
    if (strcmp(obstacle, "unhealed") == 0)
        return refuse(change,
                      "Another brick of the set is new, and self-heal needs more bricks to fill "
                      "it. Start them, and wait until 'gluster volume heal %s info' lists nothing.",
                      change->name);
    if (strcmp(obstacle, "rotten") == 0)
        return refuse(change,
                      "Other bricks of the set have bad blocks, and need this one to repair them. "
                      "Wait until 'gluster volume bitrot %s scrub status' lists none, and delete "
                      "the files that cannot be repaired.",
                      change->name);
    if (strcmp(obstacle, "unscrubbed") == 0)
        return refuse(change,
                      "Without this brick, bad blocks of the others could not be repaired, and "
                      "no scrub has checked all their files within a day. Run 'gluster volume "
                      "bitrot %s scrub ondemand', and try again when it has ended. If a scrub "
                      "cannot read a file, the log of that brick names it.",
                      change->name);
    if (strcmp(obstacle, "restored") == 0)
        return refuse(change,
                      "Another brick of the set has been restored, and self-heal is checking its "
                      "files. Wait until 'gluster volume heal %s info' lists nothing.",
                      change->name);
    if (strcmp(obstacle, "absent") == 0)
        return refuse(change, "A brick that would remain is not running. Start it first. If it is "
                              "sidelined, set cluster.sideline to off.");
    return refuse(change,
                  "Too few bricks are running to show that the remaining ones have everything. "
                  "Start the others. If they are lost, 'gluster volume heal %s accept-brick BRICK' "
                  "continues with what that brick has.",
                  change->name);
}

/* *states is filled on first need, because a server that hangs delays it. */
static bool daemon_misses_brick(struct change *change, json_t **states)
{
    json_auto_t *reply = heal_service_ask(change->glusterd, change->volume, "heal-unfilled",
                                          json_object(), RECONNECT_LIMIT_S);
    const json_t *connected = json_object_get(reply, "connected");

    for (unsigned i = 0; i < change->volume->brick_count; i++) {
        json_auto_t *id = heal_brick_id(change->volume, i);
        if (!json_is_false(json_object_get(connected, json_string_value(id))))
            continue;
        if (!*states)
            *states = servers_brick_states(change->glusterd, change->volume);
        if (command_truth(json_array_get(*states, i), "online"))
            return true;
    }
    return false;
}

/* The heal daemon takes a moment to reach a brick that has just started, and until then it judges
 * the set as if that brick were down. */
static void daemon_await_bricks(struct change *change)
{
    const uint64_t until_ns = env_now_ns() + RECONNECT_LIMIT_S * NS_PER_S;
    json_auto_t *states = NULL;

    while (env_now_ns() < until_ns && daemon_misses_brick(change, &states))
        env_sleep(RECONNECT_POLL_MS * NS_PER_MS);
}

static bool is_among(const json_t *ids, const struct volume *volume, unsigned brick)
{
    json_auto_t *id = heal_brick_id(volume, brick);

    for (size_t i = 0; i < json_array_size(ids); i++)
        if (json_equal(id, json_array_get(ids, i)))
            return true;
    return false;
}

/* A smaller set has other quorums. A change that one of its bricks has missed, and that the old set
 * has acknowledged with a leaving brick, could be unknown to all bricks of a new quorum. */
static void stayers_tell(struct glusterd *glusterd, const struct volume *volume,
                         const json_t *leaving, unsigned seconds)
{
    for (unsigned i = 0; i < volume->brick_count; i++) {
        if (is_among(leaving, volume, i))
            continue;
        json_t *request = json_pack("{s:s, s:s, s:O, s:i, s:I}", "command", "ask", "what",
                                    "staying", "leaving", leaving, "seconds", seconds, "epoch",
                                    (json_int_t)volume_topology_epoch(volume));
        json_decref(bricks_ask_all(glusterd, volume, (int)i, request,
                                   env_now_ns() + ASK_LIMIT_S * NS_PER_S));
    }
}

/* Tells the bricks with these ids, or all with NULL, not to blame the others for so long. One that
 * is down acknowledges nothing. Returns whether
 * that was news to one of them. */
static bool leavers_tell(struct glusterd *glusterd, const struct volume *volume,
                         const json_t *leaving, unsigned seconds)
{
    const bool is_majority = 2 * json_array_size(leaving) > volume->brick_count;
    bool is_news = false;

    for (unsigned i = 0; i < volume->brick_count; i++) {
        if (leaving && !is_among(leaving, volume, i))
            continue;
        json_t *request = json_pack("{s:s, s:s, s:O*, s:i, s:b}", "command", "ask", "what",
                                    "leaving", "leaving", leaving, "seconds", seconds,
                                    "may-be-quorum", is_majority);
        json_auto_t *replies = bricks_ask_all(glusterd, volume, (int)i, request,
                                              env_now_ns() + ASK_LIMIT_S * NS_PER_S);
        is_news |= json_is_true(json_object_get(json_array_get(replies, i), "is-news"));
    }
    return is_news;
}

void members_stay(struct change *change)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    const struct volume *volume = config_volume(config, change->name);

    if (volume && change->has_leavers)
        leavers_tell(change->glusterd, volume, NULL, 0);
}

struct copies_check {
    struct change *change;
    const json_t *leaving;
    enum departure departure;
    uint64_t told_ns; /* when the leaving bricks were last told; 0: they are not */
    bool was_news;
};

/* For a part of the search and the commit. A brick that misses members_stay waits so long. */
static void leavers_renew(struct copies_check *check)
{
    const size_t seconds = MIN((json_array_size(check->leaving) + 1) * MEMBER_LIMIT_S,
                               (size_t)LEAVING_S_MAX);

    check->change->has_leavers = true;
    check->told_ns = env_now_ns();
    if (check->departure == DEPARTURE_REMOVE)
        stayers_tell(check->change->glusterd, check->change->volume, check->leaving,
                     (unsigned)seconds);
    check->was_news |= leavers_tell(check->change->glusterd, check->change->volume, check->leaving,
                                    (unsigned)seconds);
}

static void search_pause(void *arg)
{
    struct copies_check *check = arg;

    change_check_pause(check->change);
    if (check->told_ns && env_now_ns() >= check->told_ns + RENEW_S * NS_PER_S)
        leavers_renew(check);
}

static json_t *copies_ask(struct copies_check *check, size_t index, bool searches)
{
    const struct listing_request request = {
        .what = "heal-last-copies",
        .fields = json_pack("{s:O, s:O, s:i, s:b, s:b}", "brick",
                            json_array_get(check->leaving, index), "leaving", check->leaving,
                            "bytes-max", 1, "search", searches, "shrinks",
                            check->departure == DEPARTURE_REMOVE),
        .limit_s = MEMBER_LIMIT_S,
        .doing = "Checking that the other bricks lack nothing",
        .between = search_pause,
        .arg = check,
    };

    return heal_listing_ask(check->change->glusterd, check->change->volume, &request);
}

static int reply_refuse(struct change *change, const char *what, const json_t *reply)
{
    return refuse(change, "Cannot check for %s. %s", what,
                  command_text(reply, "message",
                               "The self-heal daemon's reply is incomplete; try again."));
}

/* Without a search, only the state of the bricks is checked. */
static int copies_check(struct copies_check *check, bool searches)
{
    struct change *change = check->change;

    for (size_t i = 0; i < json_array_size(check->leaving); i++) {
        json_auto_t *reply = copies_ask(check, i, searches);
        struct copies_verdict verdict;
        if (copies_verdict_parse(reply, &verdict) < 0)
            return reply_refuse(change, "pending heals", reply);
        if (*verdict.obstacle)
            return obstacle_refuse(change, verdict.obstacle);
        if (verdict.holds_quorum)
            return refuse(change, "Another brick of the replica set is down, so the set would lose "
                                  "quorum without this one. Start or replace that brick first. If "
                                  "it is sidelined, set cluster.sideline to off.");
        if (verdict.last_copies > 0)
            return refuse(change,
                          "The remaining bricks lack changes to %s, such as %s. Wait "
                          "until 'gluster volume heal %s info' lists none. If the brick that has "
                          "them is lost, give them up with 'gluster volume heal %s accept-brick "
                          "BRICK'.",
                          human_count(verdict.last_copies, "entry", "entries").text,
                          verdict.example, change->name, change->name);
        if (verdict.error)
            return refuse(change,
                          "Cannot check for pending heals. A brick has gone away; try again.");
    }
    return 0;
}

/* A brick to which its leaving is news has started, and may have taken changes behind a search. */
static int copies_search(struct copies_check *check)
{
    leavers_renew(check);
    if (!check->was_news && change_is_checked(check->change))
        return 0;
    check->change->checked_version = 0;
    for (unsigned tries = 0; tries < CHECKS_MAX; tries++) {
        check->was_news = false;
        const int ret = copies_check(check, true);
        if (ret < 0)
            return ret;
        leavers_renew(check);
        if (!check->was_news)
            return 0;
    }
    return refuse(check->change,
                  "Cannot check for pending heals. A brick keeps restarting; try again.");
}

int member_check_dispensable(struct change *change, const json_t *leaving, enum departure departure)
{
    struct copies_check check = { .change = change, .leaving = leaving, .departure = departure };

    if (change->volume->status == VOLUME_CREATED)
        return 0;
    if (change->volume->status != VOLUME_STARTED)
        return refuse(change, "Start volume %s first, so that pending heals can be checked",
                      change->name);
    daemon_await_bricks(change);
    /* Writes that need a leaving brick fail, so a plain refusal comes before it is told. */
    return change_check_end(change, copies_check(&check, false) ?: copies_search(&check));
}

/* The first search spares writers the restriction of the second, if it is refused anyway. */
static int resettable_search(struct copies_check *check)
{
    struct change *change = check->change;

    if (!change_is_checked(change)) {
        const int ret = change_check_end(change, copies_check(check, true));
        change->checked_version = 0; /* the brick has not been told */
        if (ret < 0)
            return ret;
    }
    return member_check_dispensable(change, check->leaving, DEPARTURE_REPLACE);
}

int member_check_resettable(struct change *change, unsigned index)
{
    daemon_await_bricks(change);
    json_auto_t *ids = json_pack("[o]", heal_brick_id(change->volume, index));
    struct copies_check check = { .change = change,
                                  .leaving = ids,
                                  .departure = DEPARTURE_REPLACE };
    json_auto_t *reply = ids ? copies_ask(&check, 0, false) : NULL;
    struct copies_verdict verdict;
    const int ret = copies_verdict_parse(reply, &verdict);
    const char *obstacle = verdict.obstacle;
    const bool checks_rot = change->volume->status == VOLUME_STARTED &&
                            volume_has(change->volume, BITROT_OPTION);

    if (ret == -EBADMSG || (checks_rot && ret < 0))
        return reply_refuse(change, checks_rot ? "bad blocks" : "pending heals", reply);
    if (!verdict.is_connected)
        return 0;
    if (change->volume->type == VOLUME_DISPERSE || verdict.fills_others)
        return resettable_search(&check);
    return strcmp(obstacle, "incomplete") == 0 || strcmp(obstacle, "rotten") == 0 ||
                   strcmp(obstacle, "unscrubbed") == 0 ||
                   (checks_rot && strcmp(obstacle, "unverified") == 0)
               ? obstacle_refuse(change, obstacle)
               : 0;
}

int members_await(struct change *change, int only)
{
    uint64_t until_ns = env_now_ns() + MEMBER_LIMIT_S * NS_PER_S;
    char error[BRICKS_ERROR_SIZE] = "";

    brick_dirs_keep(&change->dirs); /* the volume has them now, whatever follows */
    int ret = only < 0 ? servers_wait_bricks(change->glusterd, change->volume, until_ns, error)
                       : servers_wait_brick(change->glusterd, change->volume, (unsigned)only,
                                            until_ns, error);
    services_wait(change->glusterd->services, change->volume, until_ns);
    if (ret < 0)
        return refuse(change, "The volume was changed, but not all of its bricks run: %s",
                      error[0] ? error : strerror(-ret));
    return 0;
}
