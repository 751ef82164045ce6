/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Goes through all handles in gfid order, which renames do not disturb. A scrub checks every
 * file, and goes on after a restart. A scan only does what the closer's queue may have missed. It
 * goes on after a restart too, and then wraps around, because the queue was lost. */
#include <endian.h>
#include <errno.h>

#include "brick/contents.h"
#include "brick/continuity.h"
#include "brick/own_files.h"
#include "core/age.h"
#include "xlators/features/bitrot/bitrot.h"

enum {
    HEAL_FIRST_S =
        20, /* after a crash: it restores the redundancy, and replaces most stale blocks */
    PROGRESS_WORDS = offsetof(struct progress, last) / sizeof(uint64_t),
    SUMS_FORMAT = 9,
    YIELDING_PERCENT_MAX = 25,
    SAVE_MS = 10000,
    SAVE_FILES = 16,
    RETRY_S = 60,
    FRESH_S = 24 * 3600,
    LOOK_EVERY_S = 600, /* the clock may be set */
};
static_assert(sizeof(struct progress) == 200, "as on disk");

/* Earlier releases have stored 0 or 1. */
enum ending {
    ENDING_OPEN = 8, /* files may be doubted, or without checksums */
    ENDING_CLOSED,
};

static uint64_t now_s(void)
{
    return wallclock_ns() / NS_PER_S;
}

/* A clock that was set back must not date a doubt before the scrub that it concerns. */
void progress_doubt_locked(struct progress *progress)
{
    progress->doubted_s = MAX(now_s(), progress->began_s);
}

/* --- the progress file ------------------------------------------------------------------------ */

static void progress_swap(struct progress *progress)
{
    uint64_t words[PROGRESS_WORDS];

    memcpy(words, progress, sizeof(words));
    for (unsigned i = 0; i < PROGRESS_WORDS; i++)
        words[i] = htobe64(words[i]);
    memcpy(progress, words, sizeof(words));
    progress->doubted_s = htobe64(progress->doubted_s);
    progress->scan_bucket = htobe64(progress->scan_bucket);
    progress->format = htobe64(progress->format);
    progress->comparing = htobe64(progress->comparing);
    progress->compared_s = htobe64(progress->compared_s);
    progress->scrubbed_s = htobe64(progress->scrubbed_s);
    progress->is_alone = htobe64(progress->is_alone);
    progress->converted = htobe64(progress->converted);
    progress->bad_blocks = htobe64(progress->bad_blocks);
    progress->earlier_bad_blocks = htobe64(progress->earlier_bad_blocks);
    progress->has_new_dispute = htobe64(progress->has_new_dispute);
    progress->damaged_s = htobe64(progress->damaged_s);
}

static int progress_write(struct bitrot *bitrot)
{
    AUTO_FD fd = env_openat(bitrot->home.dir, SUMS_PROGRESS_FILE, O_WRONLY | O_CREAT | O_CLOEXEC,
                            0600);
    struct progress stored;

    {
        HOLD(&bitrot->mutex);
        stored = bitrot->progress;
    }
    progress_swap(&stored);
    return fd < 0 ? fd : file_write_at(fd, &stored, sizeof(stored), 0) ?: env_fsync(fd, true);
}

int progress_open(struct bitrot *bitrot)
{
    struct sums_home *home = &bitrot->home;
    struct progress *progress = &bitrot->progress;
    AUTO_FD fd = env_openat(home->dir, SUMS_PROGRESS_FILE, O_RDONLY | O_CLOEXEC, 0);

    *progress = (struct progress){ 0 }; /* earlier releases have stored less */
    if (fd >= 0 && file_read_at(fd, progress, sizeof(*progress), 0) >=
                       (ssize_t)offsetof(struct progress, doubted_s))
        progress_swap(progress);
    else
        *progress = (struct progress){ .began_s = now_s() };
    const bool was_earlier_release = progress->ending < ENDING_OPEN;
    if (was_earlier_release && progress->format == SUMS_FORMAT) { /* it has ignored our checksums */
        env_random(&home->salt, sizeof(home->salt));
        home->salt |= 1;
        home->is_salt_unsaved = true;
    }
    if (home->is_salt_unsaved)
        progress->converted = 0;
    if (home->fs_has_sums || (!progress->converted && brick_has_data(home->root) == 0))
        progress->converted = CENSUS_BUCKETS;
    if (!progress->run || continuity_check(home->root, home->dir) != CONTINUITY_STOPPED) {
        bitrot->has_crashed = progress->run != 0;
        env_random(&progress->run, sizeof(progress->run));
        progress->run |= 1;
        progress->ending = ENDING_OPEN;
    }
    home->run = progress->run;
    bitrot->needs_scan = progress->ending != ENDING_CLOSED;
    progress->ending = ENDING_OPEN;
    progress->format = SUMS_FORMAT;
    return salt_save(home) ?: progress_write(bitrot) ?: continuity_begin(home->root, home->dir);
}

/* A stop syncs all, and the run goes on. So files that are still queued are no reason to search the
 * brick: their next change or the next scrub closes them. */
void progress_close(struct bitrot *bitrot)
{
    bitrot->progress.ending = bitrot->needs_scan ? ENDING_OPEN : ENDING_CLOSED;
    bitrot->progress.run = bitrot->home.run;
    const int ret = salt_save(&bitrot->home)
                        ?: progress_write(bitrot)
                        ?: continuity_end(bitrot->home.root, bitrot->home.dir);
    if (ret < 0)
        log_warn(bitrot->xl, ret, "cannot save the scrubber's state");
}

static void save_hop(void *bitrot)
{
    (void)progress_write(bitrot); /* after a restart, some files are checked twice */
}

void progress_note_bad(struct bitrot *bitrot, unsigned blocks)
{
    bool is_news;

    if (blocks == 0)
        return;
    count_add(&bitrot->detected, blocks);
    {
        HOLD(&bitrot->mutex);
        is_news = bitrot->progress.bad_blocks == bitrot->progress.earlier_bad_blocks;
        bitrot->progress.bad_blocks += blocks;
        bitrot->progress.damaged_s = blocks ? now_s() : bitrot->progress.damaged_s;
    }
    if (is_news)
        save_hop(bitrot);
}

void progress_save(struct bitrot *bitrot)
{
    hop(pool_default(), save_hop, bitrot);
}

static void position_save(struct job *job)
{
    progress_save(container_of(job, struct bitrot, job));
}

static const struct job_type scrub_job = { "scrub", .save = position_save, .save_steps = SAVE_FILES,
                                           .save_ms = SAVE_MS };
static const struct job_type scan_job = { "signing", .save = position_save,
                                          .save_steps = SAVE_FILES, .save_ms = SAVE_MS };

/* --- passes ----------------------------------------------------------------------------------- */

struct sweep {
    struct bitrot *bitrot;
    bool is_scrub;
    gfid_t last;
    uint32_t first;  /* bucket */
    unsigned pruned; /* first bytes of gfids */
    bool has_skipped;
};

static void progress_note(struct bitrot *bitrot, const gfid_t *gfid, int ret)
{
    HOLD(&bitrot->mutex);

    bitrot->progress.last = *gfid;
    bitrot->progress.scrubbed += ret == 0;
    bitrot->progress.skipped += ret != 0 && ret != -ENOENT;
    if (ret < 0 && ret != -ENOENT)
        progress_doubt_locked(&bitrot->progress);
}

struct unreadable {
    struct bitrot *bitrot;
    const gfid_t *gfid;
};

/* The listing shows the file for as long as its checksums cannot be read. */
static void unreadable_hop(void *arg)
{
    const struct unreadable *file = arg;

    damage_note(file->bitrot, file->gfid);
}

static void position_note(const struct sweep *sweep, uint32_t bucket)
{
    struct bitrot *bitrot = sweep->bitrot;
    const uint32_t origin = sweep->is_scrub ? 0 : sweep->first;
    HOLD(&bitrot->mutex);

    if (!sweep->is_scrub)
        bitrot->progress.scan_bucket = bucket;
    bitrot->passed = (bucket + CENSUS_BUCKETS - origin) % CENSUS_BUCKETS;
    bitrot->progress.converted = MAX(bitrot->progress.converted, bitrot->passed);
    job_progress(&bitrot->job, bitrot->passed, CENSUS_BUCKETS);
}

static bool is_stopping(void *bitrot)
{
    return ((const struct bitrot *)bitrot)->is_stopping;
}

bool sweep_pace(struct bitrot *bitrot, uint64_t bytes, bool may_pause)
{
    const int64_t percent = bitrot->load_percent;

    pacer_pause(&bitrot->pacer, &(struct pace){ .owner = bitrot->xl,
                                                .bytes = bytes,
                                                .is_urgent = percent > YIELDING_PERCENT_MAX,
                                                .must_end = is_stopping,
                                                .arg = bitrot,
                                                .is_in_brick = true,
                                                .share_percent = percent == 100 ? 100 : 0 });
    HOLD(&bitrot->mutex);
    while (may_pause && bitrot->is_paused && !bitrot->is_stopping) {
        job_pause(&bitrot->job);
        fcond_wait(&bitrot->changed, &bitrot->mutex, "scrub resume");
        job_resume(&bitrot->job);
        pacer_restart(&bitrot->pacer);
    }
    return !bitrot->is_stopping;
}

static int record_visit(struct sweep *sweep, const struct census_record *record)
{
    struct bitrot *bitrot = sweep->bitrot;
    char text[UUID_TEXT_SIZE];

    if (!S_ISREG(record->type) || (record->is_linkto && !record->is_sealed) ||
        memcmp(&record->gfid, &sweep->last, sizeof(gfid_t)) <= 0)
        return 0;
    const int ret = file_pass(bitrot, &record->gfid,
                              PASS_IS_THROTTLED | (sweep->is_scrub ? PASS_VERIFIES : 0));
    if (ret == -ECANCELED)
        return ret;
    sweep->has_skipped |= ret < 0 && ret != -ENOENT;
    if (ret < 0 && ret != -ENOENT)
        log_warn(bitrot->xl, ret, "cannot check gfid %s", gfid_format(&record->gfid, text));
    if (ret == -EIO)
        hop(pool_default(), unreadable_hop, &(struct unreadable){ bitrot, &record->gfid });
    if (sweep->is_scrub)
        progress_note(bitrot, &record->gfid, ret);
    position_note(sweep, census_bucket_of(&record->gfid));
    job_step(&bitrot->job);
    return 0;
}

static void prune_hop(void *arg)
{
    struct sweep *sweep = arg;

    tables_prune(&sweep->bitrot->home, sweep->pruned++);
}

static int buckets_visit(struct sweep *sweep, uint32_t bucket, uint32_t end)
{
    struct bitrot *bitrot = sweep->bitrot;
    int ret = 0;

    while (ret == 0 && bucket < end) {
        struct census_batch batch;
        ret = census_scan(bitrot->census, &bucket, end, &batch);
        while (sweep->is_scrub && sweep->pruned < bucket >> 8)
            hop(pool_default(), prune_hop, sweep);
        if (!sweep_pace(bitrot, 0, sweep->is_scrub))
            ret = -ECANCELED;
        for (size_t i = 0; ret == 0 && i < batch.count; i++)
            ret = record_visit(sweep, &batch.records[i]);
        census_batch_fini(&batch);
    }
    return ret;
}

static int sweep_run(struct sweep *sweep)
{
    struct bitrot *bitrot = sweep->bitrot;

    job_end(&bitrot->job); /* a paused scrub */
    job_begin(&bitrot->job, sweep->is_scrub ? &scrub_job : &scan_job, &(struct job_target){ 0 });
    pacer_restart(&bitrot->pacer);
    position_note(sweep, sweep->first);
    const int ret = buckets_visit(sweep, sweep->first, CENSUS_BUCKETS);
    return ret < 0 || sweep->is_scrub ? ret : buckets_visit(sweep, 0, sweep->first);
}

static struct sweep sweep_begin_locked(struct bitrot *bitrot, bool is_scrub)
{
    const struct progress *progress = &bitrot->progress;

    return (struct sweep){
        .bitrot = bitrot,
        .is_scrub = is_scrub,
        .last = is_scrub ? progress->last : gfid_null,
        .first = is_scrub ? census_bucket_of(&progress->last)
                          : (uint32_t)(progress->scan_bucket % CENSUS_BUCKETS),
    };
}

/* For a scrub that was paused before this process began it. */
static void pause_show_locked(struct bitrot *bitrot)
{
    if (!bitrot->progress.is_scrubbing || !bitrot->is_paused || job_is_active(&bitrot->job))
        return;
    job_begin(&bitrot->job, &scrub_job, &(struct job_target){ 0 });
    job_progress(&bitrot->job, census_bucket_of(&bitrot->progress.last), CENSUS_BUCKETS);
    job_pause(&bitrot->job);
}

/* What a scrub has checked before a long pause may have gone bad since. */
static void doubt_after_pause_locked(struct bitrot *bitrot)
{
    struct progress *progress = &bitrot->progress;

    if (now_s() > MAX(bitrot->stopped_s, progress->began_s) + FRESH_S)
        progress->doubted_s = MAX(progress->doubted_s, progress->began_s);
}

static void scrub_begin_locked(struct progress *progress)
{
    if (progress->is_scrubbing)
        return;
    progress->is_scrubbing = true;
    progress->began_s = now_s();
    if (progress->doubted_s >= progress->began_s) /* just now, or the clock has been set back */
        progress->doubted_s = progress->began_s - 1;
    progress->scrubbed = progress->skipped = 0;
    progress->earlier_bad_blocks = progress->bad_blocks;
    progress->last = gfid_null;
}

void scan_request(struct bitrot *bitrot)
{
    HOLD(&bitrot->mutex);

    bitrot->needs_scan |= !bitrot->is_scanning;
    fcond_wake_all(&bitrot->changed);
}

bool sweep_is_running(struct bitrot *bitrot)
{
    HOLD(&bitrot->mutex);

    return bitrot->needs_scan || bitrot->is_scanning ||
           (bitrot->progress.is_scrubbing && !bitrot->is_paused);
}

void scrub_request(struct bitrot *bitrot)
{
    {
        HOLD(&bitrot->mutex);
        scrub_begin_locked(&bitrot->progress);
        fcond_wake_all(&bitrot->changed);
    }
    progress_save(bitrot);
}

/* Waits until there is one to run. A scrub from its start also does a scan's work. One that
 * goes on waits for the scan, which ends the doubts that a crash has left. */
static bool sweep_await(struct bitrot *bitrot, uint64_t not_before_ns, struct sweep *ret_sweep)
{
    struct progress *progress = &bitrot->progress;
    HOLD(&bitrot->mutex);

    while (!bitrot->is_stopping) {
        const uint64_t due_s = progress->began_s + (uint64_t)bitrot->period_s;
        const bool is_due = now_s() >= due_s || progress->began_s > now_s() + AGE_SKEW_S;
        const bool may_run = bitrot->is_inserted && !bitrot->defers_sweeps &&
                             env_now_ns() >= not_before_ns;
        if (may_run && !bitrot->is_paused && is_due)
            scrub_begin_locked(progress);
        const bool scrubs = progress->is_scrubbing && !bitrot->is_paused &&
                            (!bitrot->needs_scan || gfid_is_null(&progress->last));
        if (may_run && (scrubs || bitrot->needs_scan)) {
            *ret_sweep = sweep_begin_locked(bitrot, scrubs);
            bitrot->needs_scan &= !gfid_is_null(&ret_sweep->last);
            bitrot->is_scanning = !scrubs;
            if (scrubs)
                doubt_after_pause_locked(bitrot);
            return true;
        }
        pause_show_locked(bitrot);
        const uint64_t wait_s = due_s > now_s() ? MIN(due_s - now_s(), LOOK_EVERY_S) : LOOK_EVERY_S;
        (void)fcond_wait_until(&bitrot->changed, &bitrot->mutex, "next scrub",
                               MAX(not_before_ns,
                                   env_now_ns() + (may_run ? wait_s * NS_PER_S : NS_PER_S / 10)));
    }
    return false;
}

static void sweep_end(const struct sweep *sweep, int ret)
{
    struct progress *progress = &sweep->bitrot->progress;
    HOLD(&sweep->bitrot->mutex);

    sweep->bitrot->is_scanning = false;
    sweep->bitrot->passed = 0;
    sweep->bitrot->needs_scan |= ret < 0 && gfid_is_null(&sweep->last);
    if (ret < 0 && sweep->is_scrub)
        sweep->bitrot->stopped_s = now_s();
    if (ret == 0)
        progress->converted = MAX(progress->converted,
                                  (uint64_t)CENSUS_BUCKETS - sweep->has_skipped);
    if (ret == 0 && (atomic_exchange(&sweep->bitrot->has_converted, false) || sweep->is_scrub))
        comparing_begin_locked(sweep->bitrot);
    if (ret < 0 || !sweep->is_scrub)
        return;
    progress->scrubbed_s = progress->began_s;
    progress->bad_blocks -= progress->earlier_bad_blocks;
    progress->earlier_bad_blocks = 0;
    progress->is_scrubbing = false;
    progress->ended_s = now_s();
    progress->duration_s = progress->ended_s - MIN(progress->began_s, progress->ended_s);
}

bool scrub_is_fresh(struct bitrot *bitrot)
{
    const struct progress *progress = &bitrot->progress;
    HOLD(&bitrot->mutex);

    return age_distance((int64_t)progress->ended_s, (int64_t)now_s()) < FRESH_S &&
           progress->doubted_s < progress->ended_s - progress->duration_s;
}

void scrubber_run(void *arg)
{
    struct bitrot *bitrot = arg;
    const uint64_t delay_s = bitrot->has_crashed ? MIN((int64_t)bitrot->signing_s, HEAL_FIRST_S)
                                                 : 0;
    uint64_t not_before_ns = env_now_ns() + delay_s * NS_PER_S;
    struct sweep sweep;

    while (sweep_await(bitrot, not_before_ns, &sweep)) {
        int ret = sweep_run(&sweep);
        sweep_end(&sweep, ret);
        job_save(&bitrot->job);
        job_end(&bitrot->job);
        if (ret < 0 && ret != -ECANCELED) {
            log_warn(bitrot->xl, ret, "cannot list the brick's files: trying again in a minute");
            not_before_ns = env_now_ns() + RETRY_S * NS_PER_S;
        }
    }
    job_end(&bitrot->job);
}
