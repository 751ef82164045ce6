/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The fiber that copies a move's directory to one of this server's disks.
 *
 * Promises: the copy gets its final name only when it equals the stopped source and is on the disk.
 *           After that it is never touched here, whatever the configuration says.
 * Keeps:    no position. After a restart, a pass compares everything and writes what differs. */
#include <errno.h>
#include <stdlib.h>

#include "brick/changed_paths.h"
#include "brick/journal_dir.h"
#include "brick/layout.h"
#include "brick/standing_file.h"
#include "brick/undo_dir.h"
#include "core/env_clone.h"
#include "core/log.h"
#include "fop/keys.h"
#include "job/job.h"
#include "job/pacer.h"
#include "mgmt/base/alarm.h"
#include "mgmt/base/store_dir.h"
#include "mgmt/config/records/move.h"
#include "mgmt/config/volume_option.h"
#include "mgmt/features/placement/move/move.h"
#include "mgmt/features/placement/move/tree.h"
#include "mgmt/features/placement/placement.h"
#include "mgmt/features/placement/work.h"
#include "mgmt/features/space/measure.h"
#include "rpc/human.h"

enum {
    LONG_PASSES_MAX = 5, /* in a row, before the plan says that it waits */
    FAILURES_MAX = 3,
    CAUGHT_UP_MS = 2000, /* if the leader waits longer, the copy catches up again */
    CLOSING_S = 15,      /* for the clients to pause, and for the commit */
    RETRY_MS = 50,
    FAILURE_PAUSE_MS = 2000,
    IDLE_S = 86400,
};

struct reception {
    struct glusterd *glusterd;
    struct move move;
    uint64_t index; /* of the configuration that has it */
    struct pool_disk source, target;
    struct tree_copy copy;
    struct job job;
    struct pacer pacer;
    const char *volume;
    unsigned long_passes, failures;
    int error, percent;
    int64_t token; /* of the period in which the latest pass began, if that has succeeded; or 0 */
    uint64_t rests_until_ns, fsid;
    bool is_caught_up; /* the latest pass was short */
    bool is_in_pass, is_published;
    char sealed_for[DISK_ID_SIZE]; /* the outage, once it is published */

    int (*work)(struct reception *); /* on a worker */
    const json_t *reply;
    int result;
};

static bool is_stopped(const struct reception *reception)
{
    return reception->glusterd->placement->receiver.is_stopped;
}

/* --- on a worker ------------------------------------------------------------------------------ */

#define SEAL_NAME "sealed" /* a symlink to the outage */

static int folder_make(int directory, const char *id)
{
    char name[sizeof(MOVE_PREFIX) + DISK_ID_SIZE];

    snprintf(name, sizeof(name), MOVE_PREFIX "%s", id);
    return directory < 0 ? directory : tree_open(directory, name, O_DIRECTORY | O_CREAT);
}

static int copy_open(struct reception *reception)
{
    struct tree_copy *copy = &reception->copy;
    char path[DISK_DIRECTORY_SIZE];
    AUTO_FD directory = dir_open(AT_FDCWD, pool_disk_directory(&reception->target, path), 0);

    copy->work = folder_make(directory, reception->move.id);
    if (copy->work < 0 || !directory_has_reflinks(directory))
        return MIN(copy->work, 0);
    AUTO_FD common = folder_make(directory, reception->move.source);
    copy->blocks = env_openat(common, "blocks", O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
    copy->similar = *reception->move.home ? brick_dir_open(reception->move.home) : -ENOENT;
    return 0;
}

/* Returns 1 if the copy has its final name. */
static int publication_check(struct reception *reception)
{
    int ret = reception->copy.work < 0 ? copy_open(reception) : 0;
    AUTO_FD root = ret ?: brick_dir_open(reception->move.to);
    struct statvfs fs;

    if (root < 0)
        return ret ?: root == -ENOENT ? 0 : root;
    ret = env_syncfs(root) ?: env_fstatvfs(root, &fs);
    if (ret != 0)
        return ret;
    reception->fsid = fs.f_fsid;
    (void)env_readlinkat(reception->copy.work, SEAL_NAME, reception->sealed_for,
                         DISK_ID_SIZE - 1); /* without it, the move begins again */
    return 1;
}

static int pass_begin(struct reception *reception)
{
    return tree_copy_begin(&reception->copy, reception->move.stage == MOVE_CLOSING,
                           reception->token);
}

static int reply_apply(struct reception *reception)
{
    return tree_copy_apply(&reception->copy, reception->reply);
}

/* A brick would otherwise take itself for a copy of unknown age. A snapshot's journal is just
 * that, and must not go on after a restore. */
static int identity_renew(int root, bool is_snapshot)
{
    struct standing standing;
    int ret = standing_load(root, &standing);

    if (ret == 0 && env_faccessat(root, BRICK_OWN_DIR "/" STANDING_FILE, F_OK, 0) == 0)
        ret = standing_store(root, &standing);
    if (ret == 0 && !is_snapshot)
        ret = journal_dir_rehome(root);
    return ret ?: undo_dir_rehome(root);
}

static int copy_publish(struct reception *reception)
{
    const int work = reception->copy.work;
    const size_t top = strlen(reception->target.path);
    const char *to = reception->move.to, *name = strrchr(to, '/');

    assert(reception->copy.is_last && !tree_copy_request(&reception->copy));
    if (strncmp(to, reception->target.path, top) != 0 || to[top] != '/')
        return -EINVAL;
    AUTO_FREE char *folder = strndup(to + top, (size_t)(name - to) - top);
    AUTO_FD disk = folder ? env_openat(work, "../..", O_DIRECTORY | O_CLOEXEC, 0) : -ENOMEM;
    AUTO_FD parent = disk < 0 ? disk : tree_open(disk, folder, O_DIRECTORY | O_CREAT);
    AUTO_FD root = parent < 0 ? parent : tree_open(work, TREE_NAME, O_DIRECTORY);
    int ret = root < 0 ? root : identity_renew(root, *reception->move.entry);
    (void)env_unlinkat(work, SEAL_NAME, 0); /* the next call notices a failure */
    ret = ret ?: env_symlinkat(reception->move.outage, work, SEAL_NAME) ?: env_syncfs(work);
    ret = ret ?: env_renameat2(work, TREE_NAME, parent, name + 1, 0);
    return ret ?: publication_check(reception);
}

static int copy_close(struct reception *reception)
{
    tree_copy_fini(&reception->copy);
    return 0;
}

static void work_job(void *arg)
{
    struct reception *reception = arg;

    reception->result = reception->work(reception);
}

static int work_run(struct reception *reception, int (*work)(struct reception *))
{
    reception->work = work;
    hop(pool_default(), work_job, reception);
    return reception->result;
}

/* --- passes ----------------------------------------------------------------------------------- */

/* -ECANCELED: the move is over. -EAGAIN: its source has gone offline, or has returned. */
static int move_reload(struct reception *reception)
{
    AUTO(config) config = pool_get(reception->glusterd->pool);
    struct move now;

    if (config->index == reception->index && !is_stopped(reception))
        return 0;
    if (is_stopped(reception) || !move_find(config, &now) ||
        strcmp(now.id, reception->move.id) != 0)
        return -ECANCELED;
    AUTO_FREE struct disk_list *disks = disk_list_load(config);
    const struct pool_disk *source = disks ? disk_list_find(disks, now.source) : NULL;
    if (source) /* its server may have been reinstalled */
        reception->source = *source;
    const bool is_same = strcmp(now.outage, reception->move.outage) == 0;
    if (!is_same && now.stage == MOVE_COPYING) { /* the last pass was given up */
        reception->failures += !reception->error;
        reception->is_caught_up = false;
        reception->token = 0;
        reception->rests_until_ns = 0;
    }
    reception->move = now;
    reception->index = config->index;
    return is_same ? 0 : -EAGAIN;
}

static uint64_t rate_get(void *arg, const char *option)
{
    const struct reception *reception = arg;
    AUTO(config) config = pool_get(reception->glusterd->pool);
    const struct volume *volume = config_volume(config, reception->volume);
    const char *text = volume ? volume_option_value(config, volume, volume_option_find(option),
                                                    &(bool){ false })
                              : NULL;
    uint64_t rate;

    return text && option_parse_size(text, &rate) == 0 ? rate : 0;
}

static int64_t busy_time_ask(void *arg)
{
    const struct reception *reception = arg;
    json_auto_t *reply = move_ask_brick(reception->glusterd, &reception->move, BUSY_TIME_REQUEST,
                                        json_object());

    return command_number(reply, BUSY_TIME_REQUEST, -1);
}

static bool must_reload(void *arg)
{
    const struct reception *reception = arg;
    AUTO(config) config = pool_get(reception->glusterd->pool);

    return is_stopped(reception) || config->index != reception->index;
}

/* A pass over the changes must outrun the applications, and a brick's last pass holds them up. */
static void pace(struct reception *reception, uint64_t written_bytes)
{
    if (reception->copy.is_full && (!reception->copy.is_last || *reception->move.entry))
        pacer_pause(&reception->pacer, &(struct pace){ .bytes = written_bytes ?: PACER_ENTRY_BYTES,
                                                       .must_end = must_reload,
                                                       .arg = reception,
                                                       .job = &reception->job,
                                                       .rate = rate_get,
                                                       .busy_ns = busy_time_ask });
}

/* The brick lists its changes so far, and records the next ones unless the token is 0. */
static bool period_begin(const struct reception *reception, int64_t token)
{
    json_auto_t *reply = move_ask_brick(reception->glusterd, &reception->move,
                                        CHANGED_PATHS_REQUEST,
                                        json_pack("{s:I}", "token", (json_int_t)token));

    return command_number(reply, "ret", -1) == 0;
}

/* Waits while the source is stopping. */
static int reply_fetch(struct reception *reception, json_t *request, json_t **ret_reply)
{
    for (;; env_sleep(RETRY_MS * NS_PER_MS)) {
        int ret = move_reload(reception);
        if (ret < 0)
            return ret;
        ret = move_read(reception->glusterd, &reception->source.node, &reception->move, request,
                        ret_reply);
        if (ret != -EAGAIN)
            return ret;
    }
}

/* Returns 1 if the copy is published. */
static int requests_run(struct reception *reception)
{
    const uint64_t total = reception->move.bytes ?: 1;
    int ret = work_run(reception, publication_check) ?: work_run(reception, pass_begin);

    for (json_t *request; ret == 0 && (request = tree_copy_request(&reception->copy));) {
        const uint64_t written_bytes = reception->copy.written_bytes;
        json_auto_t *reply = NULL;
        ret = reply_fetch(reception, request, &reply);
        if (ret < 0)
            return ret;
        reception->error = 0;
        reception->reply = reply;
        ret = work_run(reception, reply_apply);
        const uint64_t done = MIN(reception->copy.visited_bytes, total);
        reception->percent = (int)(99.0 * (double)done / (double)total);
        job_progress(&reception->job, done, total);
        pace(reception, reception->copy.written_bytes - written_bytes);
    }
    return ret != 0 || !reception->copy.is_last ? ret : work_run(reception, copy_publish);
}

/* A brick lists its last period when it stops. Each token serves one pass, because only a list
 * that the stop has written is complete. */
static int pass_run(struct reception *reception)
{
    int64_t next = 0;

    if (reception->move.stage == MOVE_COPYING) {
        env_random(&next, sizeof(next));
        if (!period_begin(reception, next))
            next = 0;
    }
    const int ret = requests_run(reception);
    reception->token = ret == 0 ? next : 0;
    return ret;
}

/* Returns the milliseconds until the next turn. */
static unsigned turn_run(struct reception *reception)
{
    const uint64_t start_ns = env_now_ns();

    if (reception->is_published || reception->failures >= FAILURES_MAX ||
        (reception->move.stage == MOVE_COPYING && reception->is_caught_up &&
         start_ns < reception->rests_until_ns)) {
        job_wait(&reception->job, "the next step of the plan");
        return FAILURE_PAUSE_MS;
    }
    job_resume(&reception->job);
    reception->is_caught_up &= reception->move.stage == MOVE_COPYING;
    reception->is_in_pass = true;
    const int ret = pass_run(reception);
    reception->is_in_pass = false;
    if (ret == -EAGAIN || ret == -ECANCELED)
        return RETRY_MS;
    if (ret < 0 && ret != reception->error)
        log_warn("placement", ret, "cannot copy %s:%s", reception->source.host,
                 reception->move.from);
    reception->error = MIN(ret, 0);
    reception->failures += reception->copy.is_spoiled ? FAILURES_MAX : ret < 0 && ret != -ENOTCONN;
    reception->is_published = ret > 0;
    if (ret > 0)
        log_info("placement", 0,
                 "copied %s:%s: %s were written, and the last pass visited %llu names in %llu ms",
                 reception->source.host, reception->move.from,
                 human_bytes((long long)reception->copy.written_bytes).text,
                 (unsigned long long)reception->copy.visited_names,
                 (unsigned long long)((env_now_ns() - start_ns) / NS_PER_MS));
    /* Nobody waits for a snapshot's last pass. */
    reception->is_caught_up = ret == 0 && (*reception->move.entry ||
                                           env_now_ns() - start_ns < SHORT_PASS_S * NS_PER_S);
    reception->long_passes = reception->is_caught_up ? 0 : reception->long_passes + (ret == 0);
    if (ret == 0 && !reception->is_caught_up)
        log_info("placement", 0, "a pass over %s:%s visited %llu names in %llu ms",
                 reception->source.host, reception->move.from,
                 (unsigned long long)reception->copy.visited_names,
                 (unsigned long long)((env_now_ns() - start_ns) / NS_PER_MS));
    reception->rests_until_ns = *reception->move.entry
                                    ? UINT64_MAX
                                    : MAX(reception->rests_until_ns,
                                          env_now_ns() + CAUGHT_UP_MS * NS_PER_MS);
    return ret < 0 ? FAILURE_PAUSE_MS : 0;
}

/* false: no move leads to this server. */
static bool move_receive(struct glusterd *glusterd)
{
    static const struct job_type type = { .name = "move-brick", .unit = "bytes" };
    struct placement_work *work = glusterd->placement;
    struct reception reception = { glusterd, .copy = { .work = -1, .blocks = -1, .similar = -1 } };
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = move_find(config, &reception.move);
    AUTO_FREE struct disk_list *disks = volume ? disk_list_load(config) : NULL;
    const struct pool_disk *source = disks ? disk_list_find(disks, reception.move.source) : NULL;
    const struct pool_disk *target = source ? disk_list_find(disks, reception.move.target) : NULL;

    if (!target || !gfid_equal(&target->node, &config->node))
        return false;
    reception.source = *source;
    reception.target = *target;
    reception.volume = volume->name;
    pacer_init(&reception.pacer);
    job_begin(&reception.job, &type,
              &(struct job_target){ .volume = volume->name, .subject = reception.move.from });
    work->reception = &reception;
    for (unsigned pause_ms = 0; alarm_wait(&work->receiver, env_now_ns() + pause_ms * NS_PER_MS) &&
                                move_reload(&reception) != -ECANCELED;)
        pause_ms = turn_run(&reception);
    work->reception = NULL;
    job_end(&reception.job);
    pacer_fini(&reception.pacer);
    if (!is_stopped(&reception))
        period_begin(&reception, 0);
    work_run(&reception, copy_close);
    alarm_ring(&work->disk_worker);
    return true;
}

static void receiver_run(void *arg)
{
    struct glusterd *glusterd = arg;
    struct placement_work *work = glusterd->placement;

    for (unsigned pause_s = 0; alarm_wait(&work->receiver, env_now_ns() + pause_s * NS_PER_S);)
        pause_s = move_receive(glusterd) ? 0 : IDLE_S;
}

/* --- for the others --------------------------------------------------------------------------- */

static struct reception *reception_of(const struct glusterd *glusterd)
{
    return glusterd->placement ? glusterd->placement->reception : NULL;
}

json_t *move_state_here(const json_t *request, void *arg)
{
    struct reception *reception = reception_of(arg);

    if (!reception || !field_is(request, "id", reception->move.id))
        return command_ok();
    if (reception->is_published)
        return json_pack("{s:i, s:s, s:I}", "ret", 0, "sealed-for", reception->sealed_for, "fsid",
                         (json_int_t)reception->fsid);
    /* The brick's last list would replace the one that a pass is reading. */
    if (reception->is_caught_up && command_truth(request, "closes"))
        reception->rests_until_ns = MAX(reception->rests_until_ns,
                                        env_now_ns() + CLOSING_S * NS_PER_S);
    return json_pack("{s:i, s:b, s:b, s:b, s:b, s:b, s:s*}", "ret", 0, "full",
                     reception->error == -ENOSPC, "in-pass", reception->is_in_pass, "caught-up",
                     reception->is_caught_up, "outrun", reception->long_passes >= LONG_PASSES_MAX,
                     "failed", reception->failures >= FAILURES_MAX, "message",
                     reception->error ? strerror(-reception->error) : NULL);
}

int receiver_percent(const struct glusterd *glusterd)
{
    const struct reception *reception = reception_of(glusterd);

    return reception ? reception->percent : 100;
}

int receiver_start(struct glusterd *glusterd)
{
    return alarm_start(&glusterd->placement->receiver, "move receiver", receiver_run, glusterd);
}
