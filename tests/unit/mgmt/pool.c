/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The pool's configuration: who wins, what is left after failures and restarts. */
#include "mgmt/pool/pool.h"

#include "../core/backends.h"
#include "fake_store.h"
#include "folder.h"

#include <errno.h>
#include <malloc.h>
#include <sched.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/resource.h>

#include "core/lane.h"
#include "core/log.h"
#include "mgmt/pool/change.h"

static bool has_mounts;
static struct {
    unsigned count;
    uint64_t last, node_changes;
    bool is_in_order;
} seen;

static void sees(const struct config *before, const struct config *now, void *arg)
{
    check(arg == &seen);
    seen.is_in_order &= now->index > before->index &&
                        (seen.last == 0 || before->index == seen.last);
    seen.last = now->index;
    seen.count++;
    fiber_yield(); /* it may wait */
}

static struct pool *begin(void)
{
    const struct pool_settings settings = { .work_dir = folder, .changed = sees, .arg = &seen };
    char error[POOL_ERROR_SIZE];
    struct pool *pool = NULL;

    memset(&seen, 0, sizeof(seen));
    seen.is_in_order = true;
    if (pool_open(&settings, &pool, error) < 0) {
        fprintf(stderr, "%s\n", error);
        abort();
    }
    return pool;
}

/* A volume of one brick, or what there is of that name, with an option. */
static struct volume *volume_with(const struct config *now, const char *name, const char *value)
{
    const struct volume *old = config_volume(now, name);
    struct volume *volume = old ? volume_copy(old) : volume_new(name);

    if (!old) {
        gfid_generate(&volume->id);
        struct brick *brick = volume_add_brick(volume, "server", "/bricks/one");
        brick->node = now->node;
    }
    check_equal(volume_set_option(volume, "user.value", value), 0);
    return volume;
}

static int set(struct pool *pool, const char *name, const char *value)
{
    AUTO(config) now = pool_get(pool);
    AUTO(config) next = config_copy(now);

    check_equal(config_put_volume(next, volume_with(now, name, value)), 0);
    return pool_commit(pool, next);
}

static bool is_set(struct pool *pool, const char *name, const char *value)
{
    AUTO(config) now = pool_get(pool);
    const struct volume *volume = config_volume(now, name);

    return volume && strcmp(volume_option(volume, "user.value"), value) == 0;
}

static bool files_say(struct pool *pool)
{
    AUTO(config) now = pool_get(pool);
    return store_holds(folder, NULL, now) == 1;
}

/* --- cases ------------------------------------------------------------------------------------ */

static void what_was_committed_is_there_after_a_restart(void)
{
    folder_begin();
    struct pool *pool = begin();
    AUTO(config) first = pool_get(pool);
    check(!gfid_is_null(&first->node) && first->volume_count == 0);
    check_equal(set(pool, "a", "1"), 0);
    check_equal(set(pool, "b", "1"), 0);
    check_equal(set(pool, "a", "2"), 0);
    check_equal(set(pool, "a", "2"), 0); /* says nothing new */
    AUTO(config) before = pool_get(pool);
    check_equal(config_volume(before, "a")->version, 2);
    check_equal(config_volume(before, "b")->version, 1);
    AUTO(config) next = config_copy(before);
    config_drop_volume(next, "b");
    gfid_generate(&next->node); /* `gluster system:: uuid reset` */
    check_equal(option_set_put(&next->options, "cluster.brick-multiplex", "off"), 0);
    check_equal(pool_commit(pool, next), 0);
    check_equal(seen.count, 4);
    check(seen.is_in_order && files_say(pool));
    pool_close(pool);

    fake_store.written = 0;
    pool = begin();
    AUTO(config) after = pool_get(pool);
    check(gfid_equal(&after->node, &next->node) && !gfid_equal(&after->node, &first->node));
    check(is_set(pool, "a", "2") && after->volume_count == 1);
    check_equal(after->index, before->index + 1);
    check_equal(after->options_version, 1);
    check_equal(fake_store.written, 0);
    check_equal(seen.count, 0);
    pool_close(pool);
    folder_end();
}

static void same_text(const struct config *from, const struct config *to)
{
    AUTO_FREE char *text = change_text(from, to);
    json_t *change = change_between(from, to);
    AUTO_FREE char *expected = json_dumps(change, JSON_COMPACT);

    json_decref(change);
    check(text && strcmp(text, expected) == 0);
}

static void a_snapshot_says_what_a_change_says(void)
{
    AUTO(config) nothing = config_new();
    AUTO(config) one = config_copy(nothing);
    check_equal(config_put_volume(one, volume_with(one, "a", "]}}")), 0);
    AUTO(config) two = config_copy(one);
    check_equal(config_put_volume(two, volume_with(two, "b", "1")), 0);
    check_equal(option_set_put(&two->options, "cluster.brick-multiplex", "off"), 0);
    same_text(nothing, nothing);
    same_text(nothing, one);
    same_text(nothing, two);
    same_text(two, one);
}

static void lines_edit(struct option_set *lines, unsigned number)
{
    char key[16];

    snprintf(key, sizeof(key), "line-%u", number * 37 % 400);
    if (number % 3 == 0)
        option_set_drop(lines, key);
    else
        check_equal(option_set_put(lines, key, number % 3 == 1 ? "one" : "two"), 0);
}

static uint64_t version_after(struct pool *pool, int status, const char *value)
{
    AUTO(config) now = pool_get(pool);
    AUTO(config) next = config_copy(now);
    struct volume *volume = volume_with(now, "a", value);

    volume->status = status;
    check_equal(config_put_volume(next, volume), 0);
    check_equal(pool_commit(pool, next), 0);
    AUTO(config) after = pool_get(pool);
    check_equal(config_volume(after, "a")->status, status);
    check(files_say(pool));
    return config_volume(after, "a")->version;
}

static void a_stop_or_restart_keeps_the_version(void)
{
    folder_begin();
    struct pool *pool = begin();
    check_equal(version_after(pool, VOLUME_CREATED, "1"), 1);
    check_equal(version_after(pool, VOLUME_STARTED, "1"), 2);
    check_equal(version_after(pool, VOLUME_STOPPED, "1"), 2);
    check_equal(version_after(pool, VOLUME_STARTED, "1"), 2);
    check_equal(version_after(pool, VOLUME_STOPPED, "2"), 3);
    pool_close(pool);
    folder_end();
}

static void a_patch_has_the_size_of_the_change(void)
{
    AUTO(config) now = config_new();

    check_equal(config_put_volume(now, volume_with(now, "a", "1")), 0);
    for (unsigned i = 0; i < 600; i += 2) {
        AUTO(config) before = TAKE(now);
        AUTO(config) next = config_copy(before);
        struct volume *volume = volume_with(before, "a", i % 4 ? "1" : "2");
        lines_edit(&volume->others, i);
        lines_edit(&volume->others, i + 1);
        lines_edit(&next->options, i);
        check_equal(config_put_volume(next, volume), 0);
        AUTO_FREE char *text = change_patch_text(before, next);
        json_auto_t *change = json_loads(text, 0, NULL);
        check(strlen(text) < 400);
        check_equal(change_apply(before, change, &now), 0);
        check(config_equal(now, next));
    }
    check(now->volumes[0]->others.count > 200);
}

static void a_patch_that_does_not_fit_is_refused(void)
{
    static const char *const steps[] = { "[2]", "[-2]", "[0]", "[1, {}]", "[null]" };
    AUTO(config) now = config_new();
    AUTO(config) next = NULL;

    check_equal(config_put_volume(now, volume_with(now, "a", "1")), 0);
    for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
        json_auto_t *change = json_pack("{s:{s:{s:{s:o}}}, s:[s], s:i, s:[]}", "patch", "keys",
                                        "volumes", "steps", json_loads(steps[i], 0, NULL), "edited",
                                        "a", "base", 0, "dropped");
        check(change && change_apply(now, change, &next) == -EBADMSG);
    }
}

enum {
    RIVALS = 8
};
static struct race {
    struct pool *pool;
    struct config *from;
    unsigned running, won, stale;
    char value[16];
} race;

static void competes(void *arg)
{
    char name[16];
    AUTO(config) next = config_copy(race.from);

    snprintf(name, sizeof(name), "v%u", (unsigned)(uintptr_t)arg);
    check_equal(config_put_volume(next, volume_with(race.from, name, race.value)), 0);
    int ret = pool_commit(race.pool, next);
    check(ret == 0 || ret == -ESTALE);
    race.won += ret == 0;
    race.stale += ret == -ESTALE;
    race.running--;
}

static void of_those_who_began_alike_one_wins(void)
{
    folder_begin();
    race = (struct race){ .pool = begin() };
    for (unsigned round = 1; round <= 5; round++) {
        race.from = pool_get(race.pool);
        race.won = race.stale = 0;
        snprintf(race.value, sizeof(race.value), "%u", round);
        race.running = RIVALS;
        for (unsigned i = 0; i < RIVALS; i++)
            check_equal(fiber_start("rival", competes, (void *)(uintptr_t)i), 0);
        while (race.running > 0)
            env_sleep(NS_PER_MS);
        check_equal(race.won, 1);
        check_equal(race.stale, RIVALS - 1);
        check_equal(seen.count, round);
        config_unref(race.from);
    }
    check(seen.is_in_order);
    pool_close(race.pool);
    folder_end();
}

static void what_another_program_changed_is_taken_over(void)
{
    folder_begin();
    struct pool *pool = begin();
    check_equal(set(pool, "mine", "1"), 0);
    check_equal(set(pool, "gone", "1"), 0);
    AUTO(config) ours = pool_get(pool);
    pool_close(pool);

    AUTO(config) theirs = config_copy(ours);
    struct volume *changed = volume_with(ours, "mine", "2");
    changed->version = 7;
    check_equal(config_put_volume(theirs, changed), 0);
    check_equal(config_put_volume(theirs, volume_with(ours, "new", "1")), 0);
    config_drop_volume(theirs, "gone");
    check_equal(store_write(folder, ours, theirs), 0);

    for (unsigned i = 0; i < 2; i++) { /* the second time there is nothing new */
        fake_store.written = 0;
        pool = begin();
        AUTO(config) now = pool_get(pool);
        check_equal(now->index, ours->index + 1);
        check(is_set(pool, "mine", "2") && is_set(pool, "new", "1") && now->volume_count == 2);
        check_equal(config_volume(now, "mine")->version, 7);
        check_equal(fake_store.written, 0); /* their files stay as they are */
        pool_close(pool);
    }
    folder_end();
}

/* `gluster pool adopt` */
static void what_was_taken_over_can_be_taken_back(void)
{
    folder_begin();
    struct pool *pool = begin();
    check_equal(set(pool, "a", "1"), 0);
    AUTO(config) ours = pool_get(pool);
    check(pool_files_hold(pool) && !pool_replaced(pool));
    AUTO(config) theirs = config_copy(ours);
    check_equal(config_put_volume(theirs, volume_with(ours, "a", "2")), 0);
    check_equal(store_write(folder, ours, theirs), 0);
    check(!pool_files_hold(pool) && is_set(pool, "a", "1"));
    check_equal(pool_files_write(pool), 0);
    check(pool_files_hold(pool));
    check_equal(store_write(folder, ours, theirs), 0);
    pool_close(pool);

    pool = begin();
    AUTO(config) replaced = pool_replaced(pool);
    check(is_set(pool, "a", "2") && replaced && config_equal(replaced, ours));
    check_equal(set(pool, "b", "1"), 0);
    check(!pool_replaced(pool));
    pool_close(pool);
    folder_end();
}

static int drop(struct pool *pool, const char *name)
{
    AUTO(config) now = pool_get(pool);
    AUTO(config) next = config_copy(now);

    config_drop_volume(next, name);
    return pool_commit(pool, next);
}

static int set_pool_option(struct pool *pool, const char *value)
{
    AUTO(config) now = pool_get(pool);
    AUTO(config) next = config_copy(now);

    check_equal(option_set_put(&next->options, "cluster.brick-multiplex", value), 0);
    return pool_commit(pool, next);
}

/* Whatever our last change was: files that say what they said before it are not taken for files
 * that we were killed over. */
static void what_another_program_changed_back_is_taken_over(void)
{
    enum { CREATE, SET, DROP, SET_POOL, KINDS };

    for (unsigned kind = 0; kind < KINDS; kind++) {
        folder_begin();
        struct pool *pool = begin();
        check_equal(set(pool, "a", "old"), 0);
        check_equal(set_pool_option(pool, "off"), 0);
        AUTO(config) before = pool_get(pool);
        check_equal(kind == CREATE ? set(pool, "b", "1")
                    : kind == SET  ? set(pool, "a", "new")
                    : kind == DROP ? drop(pool, "a")
                                   : set_pool_option(pool, "on"), 0);
        AUTO(config) ours = pool_get(pool);
        check(ours->index > before->index);
        pool_close(pool);
        check_equal(store_write(folder, ours, before), 0);
        for (unsigned i = 0; i < 2; i++) {
            pool = begin();
            AUTO(config) now = pool_get(pool);
            check(config_equal(now, before));
            check_equal(now->index, ours->index + 1);
            pool_close(pool);
        }
        folder_end();
    }
}

static void what_another_program_began_is_taken_over(void)
{
    folder_begin();
    AUTO(config) theirs = config_new();
    gfid_generate(&theirs->node);
    check_equal(config_put_volume(theirs, volume_with(theirs, "old", "1")), 0);
    check_equal(store_write(folder, NULL, theirs), 0);
    struct pool *pool = begin();
    AUTO(config) now = pool_get(pool);
    check(is_set(pool, "old", "1") && gfid_equal(&now->node, &theirs->node));
    pool_close(pool);
    folder_end();
}

/* The files fail after each number of writes that a change can need. */
static void a_change_that_cannot_be_written_leaves_nothing(void)
{
    folder_begin();
    struct pool *pool = begin();
    check_equal(set(pool, "a", "old"), 0);
    for (int left = 0; left < 2; left++) {
        AUTO(config) before = pool_get(pool);
        seen.count = 0;
        fake_store.writes_left = left;
        check_equal(set(pool, "a", "new"), -ENOSPC);
        AUTO(config) after = pool_get(pool);
        check(after == before && seen.count == 0);
        fake_store.writes_left = -1;
        pool_close(pool);
        pool = begin(); /* what is half new in the files is ours, and is mended */
        check(is_set(pool, "a", "old") && files_say(pool));
        fake_store.writes_left = left;
        check_equal(set(pool, "a", "new"), -ENOSPC);
        fake_store.writes_left = -1;
        check_equal(set(pool, "b", left ? "1" : "0"), 0); /* there is room again */
        check(is_set(pool, "a", "old") && files_say(pool));
    }
    pool_close(pool);
    folder_end();
}

static void a_damaged_log_is_begun_anew_from_the_files(void)
{
    char path[PATH_MAX];

    folder_begin();
    struct pool *pool = begin();
    AUTO(config) before = pool_get(pool);
    check_equal(set(pool, "a", "1"), 0);
    pool_close(pool);
    FILE *file = fopen(folder_path("mortar/raft/journal", path), "r+");
    check(file && fseek(file, 40, SEEK_SET) == 0 && fputs("damage", file) >= 0);
    fclose(file);
    pool = begin();
    AUTO(config) now = pool_get(pool);
    check(is_set(pool, "a", "1") && gfid_equal(&now->node, &before->node));
    check_equal(set(pool, "a", "2"), 0);
    pool_close(pool);
    folder_end();
}

/* The log's own files may not grow. */
static void a_log_that_cannot_be_written_leaves_nothing(void)
{
    struct rlimit small = { 4096, RLIM_INFINITY }, all = { RLIM_INFINITY, RLIM_INFINITY };
    char value[16] = "";
    int ret = 0;

    folder_begin();
    struct pool *pool = begin();
    check_equal(setrlimit(RLIMIT_FSIZE, &small), 0);
    for (unsigned i = 0; ret == 0; i++) {
        AUTO(config) before = pool_get(pool);
        char next[16];
        snprintf(next, sizeof(next), "%u", i);
        ret = set(pool, "a", next);
        AUTO(config) after = pool_get(pool);
        check((ret == 0) == (after != before));
        if (ret == 0)
            strcpy(value, next);
    }
    check(ret == -ENOSPC || ret == -EIO);
    check(set(pool, "a", "again") < 0);
    check(is_set(pool, "a", value) && files_say(pool));
    check_equal(setrlimit(RLIMIT_FSIZE, &all), 0);
    check_equal(set(pool, "b", "1"), 0);
    pool_close(pool);
    pool = begin();
    check(is_set(pool, "a", value) && is_set(pool, "b", "1"));
    pool_close(pool);
    folder_end();
}

/* The second change fails over files that the first one's failure had left half new. */
static void failures_on_failures_leave_nothing(void)
{
    enum { ENOUGH = 4 }; /* two that are mended, two that change */

    for (int left = 0; left <= ENOUGH; left++) {
        folder_begin();
        struct pool *pool = begin();
        check_equal(set(pool, "b", "old"), 0);
        fake_store.writes_left = 1;
        check_equal(set(pool, "b", "new"), -ENOSPC);
        fake_store.writes_left = left;
        check_equal(set(pool, "a", "new"), left < ENOUGH ? -ENOSPC : 0);
        fake_store.writes_left = -1;
        pool_close(pool);
        pool = begin();
        AUTO(config) now = pool_get(pool);
        check(is_set(pool, "b", "old") && files_say(pool));
        check_equal(now->volume_count, left < ENOUGH ? 1 : 2);
        pool_close(pool);
        folder_end();
    }
}

/* In a mount namespace of this process. */
static void a_full_disk_refuses_changes_and_lets_us_start(void)
{
    char path[PATH_MAX];
    static const char zeros[4096];

    if (!has_mounts) {
        fprintf(stderr, "# skipped: no mounts here\n");
        return;
    }
    folder_begin();
    check_equal(mount("mortar", folder, "tmpfs", 0, "size=8m"), 0);
    struct pool *pool = begin();
    check_equal(set(pool, "a", "1"), 0);
    int fill = open(folder_path("fill", path), O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
    while (write(fill, zeros, sizeof(zeros)) > 0)
        ;
    check_equal(set(pool, "a", "2"), -ENOSPC);
    pool_close(pool);
    while (write(fill, zeros, sizeof(zeros)) > 0)
        ;
    for (unsigned i = 0; i < 3; i++) {
        pool = begin();
        check(is_set(pool, "a", "1") && files_say(pool));
        check_equal(set(pool, "a", "2"), -ENOSPC);
        if (i == 2)
            check_equal(ftruncate(fill, 0), 0);
        check_equal(set(pool, "a", "3"), i == 2 ? 0 : -ENOSPC);
        pool_close(pool);
    }
    close(fill);
    check_equal(umount(folder), 0);
    folder_end();
}

static uint64_t disk_bytes;

static int add_bytes(const char *path, const struct stat *stat, int type, struct FTW *at)
{
    (void)path;
    (void)type;
    (void)at;
    disk_bytes += (uint64_t)stat->st_blocks * 512;
    return 0;
}

static long resident_bytes(void)
{
    long all, resident = 0;
    FILE *file = fopen("/proc/self/statm", "r");

    check(file && fscanf(file, "%ld %ld", &all, &resident) == 2);
    fclose(file);
    return resident * sysconf(_SC_PAGESIZE);
}

static void changes(struct pool *pool, unsigned count)
{
    char value[16];
    uint64_t start_ns = env_now_ns();

    for (unsigned i = 0; i < count; i++) {
        snprintf(value, sizeof(value), "%u-%u", seen.count, i);
        check_equal(set(pool, "a", value), 0);
    }
    printf("# %.2f ms a change\n", (double)(env_now_ns() - start_ns) / (double)NS_PER_MS / count);
}

static void thousands_of_changes_grow_nothing(void)
{
    enum {
        VOLUMES = 100,
        FIRST = 500,
        GROWTH_MAX = 1 << 20,
        DISK_MAX = 6 << 20
    };
    const char *length = getenv("MORTAR_ROUNDS");
    const unsigned more = length && strcmp(length, "soak") == 0 ? 10000 : 1500;

    folder_begin_in("/dev/shm");
    struct pool *pool = begin();
    AUTO(config) now = pool_get(pool);
    AUTO(config) next = config_copy(now);
    for (unsigned i = 0; i < VOLUMES; i++) {
        char name[16];
        snprintf(name, sizeof(name), "other%u", i);
        check_equal(config_put_volume(next, volume_with(now, name, "1")), 0);
    }
    check_equal(pool_commit(pool, next), 0);
    changes(pool, FIRST);
    size_t used = mallinfo2().uordblks;
    long resident = resident_bytes();
    changes(pool, more);
    long grown = (long)(mallinfo2().uordblks - used);
    resident = resident_bytes() - resident;
    check_equal(nftw(folder, add_bytes, 8, FTW_PHYS), 0);
    printf("# memory: %ld KiB more in use, %ld KiB resident; disk: %llu KiB\n", grown / 1024,
           resident / 1024, (unsigned long long)disk_bytes / 1024);
    if (!CORE_ASAN && !CORE_TSAN)
        check(grown < GROWTH_MAX && resident < GROWTH_MAX);
    check(disk_bytes < DISK_MAX);
    pool_close(pool);
    uint64_t start_ns = env_now_ns();
    pool = begin();
    printf("# start: %.1f ms\n", (double)(env_now_ns() - start_ns) / (double)NS_PER_MS);
    pool_close(pool);
    folder_end();
}

static const struct fiber_case cases[] = {
    FIBER_CASE(what_was_committed_is_there_after_a_restart, REAL),
    FIBER_CASE(a_stop_or_restart_keeps_the_version, URING_ONLY),
    FIBER_CASE(a_patch_has_the_size_of_the_change, URING_ONLY),
    FIBER_CASE(a_patch_that_does_not_fit_is_refused, URING_ONLY),
    FIBER_CASE(a_snapshot_says_what_a_change_says, URING_ONLY),
    FIBER_CASE(of_those_who_began_alike_one_wins, REAL),
    FIBER_CASE(what_another_program_changed_is_taken_over, URING_ONLY),
    FIBER_CASE(what_was_taken_over_can_be_taken_back, URING_ONLY),
    FIBER_CASE(what_another_program_changed_back_is_taken_over, URING_ONLY),
    FIBER_CASE(what_another_program_began_is_taken_over, URING_ONLY),
    FIBER_CASE(a_change_that_cannot_be_written_leaves_nothing, URING_ONLY),
    FIBER_CASE(a_damaged_log_is_begun_anew_from_the_files, URING_ONLY),
    FIBER_CASE(a_log_that_cannot_be_written_leaves_nothing, URING_ONLY),
    FIBER_CASE(failures_on_failures_leave_nothing, URING_ONLY),
    FIBER_CASE(a_full_disk_refuses_changes_and_lets_us_start, URING_ONLY),
    FIBER_CASE(thousands_of_changes_grow_nothing, URING_ONLY),
};

int main(void)
{
    signal(SIGXFSZ, SIG_IGN);
    has_mounts = unshare(CLONE_NEWNS) == 0 &&
                 mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0;
    return on_backends(cases, ARRAY_SIZE(cases));
}
