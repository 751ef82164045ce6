/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A sidelined brick gets no work, and steps in whenever the others do not suffice. */
#include <glob.h>

#include "streams.h"

enum moment {
    MOMENT_LEAVING,
    MOMENT_OUT,
    MOMENT_RETURNING,
    MOMENT_HEALING,
    MOMENTS,
};

enum failure {
    FAILURE_CRASH,
    FAILURE_POWER,
    FAILURE_CUT, /* from the writer only, so that nobody else notices */
    FAILURE_HANG,
    FAILURES,
};

static unsigned watched_host, requests, commits;
static bool is_writing, may_doubt;
static uint64_t hang_until_ns;

static void request_count(const struct call *call, enum fop op, const void *args)
{
    (void)call;
    (void)args;
    requests += sim_self() == watched_host &&
                (op == FOP_WRITEV || op == FOP_READV || op == FOP_FSYNC || op == FOP_XATTROP ||
                 op == FOP_MKDIR);
}

static void disk_hang(const struct call *call, enum fop op, const void *args)
{
    (void)call;
    (void)args;
    while (env_now_ns() < hang_until_ns && sim_self() == watched_host &&
           (op == FOP_WRITEV || op == FOP_FSYNC))
        sleep_ms(100);
}

static void commit(struct file *file)
{
    must(file_write(file, 0), "write");
    const int ret = file_sync(file);
    if (ret == -EIO && may_doubt)
        may_doubt = false;
    else
        must(ret, "sync");
    must(file_read(file, 0), "read");
    commits++;
}

static void guest_run(void *file)
{
    for (unsigned round = 0; is_writing; sleep_ms(++round < 8 ? chance(3) : 2000)) {
        must(file_write(file, 1), "write");
        sleep_ms(chance(2) ? 0 : chance(chance(2) ? 300 : 9000));
        commit(file);
    }
}

static void a_sidelined_brick_gets_no_work(void)
{
    begin(replica_3);
    struct file *file = open_file(&first, make_file(ROOT, NAME_A, 0));
    commit(file);
    demand(admin_sideline(world_seed % 3), "sideline");
    sleep_ms(5000);
    watched_host = admin_server(world_seed % 3);
    requests = 0;
    before_serving = request_count;
    for (unsigned i = 0; i < 5; i++, sleep_ms(8000))
        commit(file);
    must(file_read(open_file(&second, make_file(make_directory(ROOT), NAME_B, 0)), 0), "read");
    at_most(requests, 0, "requests to the sidelined brick");
    admin_end_sideline();
    run_verify();
    at_least(requests, 1, "requests after its return");
}

/* The writer holds a lock: from before, or of a file that is new to the sidelined brick. */
static void a_second_brick_may_fail_at_any_moment(void)
{
    const enum moment moment = world_seed % MOMENTS;
    const enum failure failure = world_seed / MOMENTS % FAILURES;
    const unsigned slow = chance(3), failing = (slow + 1 + chance(2)) % 3;
    const bool is_new = moment != MOMENT_LEAVING && chance(2);

    begin(replica_3);
    disturbance_begin();
    if (is_new)
        demand(admin_sideline(slow), "sideline");
    sleep_ms(3000);
    struct file *file = open_file(&first, make_file(make_directory(ROOT), NAME_A, 0));
    must(file_lock(file), "lock");
    commit(file);
    demand(admin_sideline(slow), "sideline");
    for (unsigned i = 0; moment >= MOMENT_OUT && i < 5; i++, sleep_ms(900))
        commit(file);
    is_writing = true;
    run_later(0, guest_run, file);
    if (moment >= MOMENT_RETURNING)
        admin_end_sideline();
    sleep_ms(chance(moment == MOMENT_HEALING ? 1500 : 20));
    watched_host = admin_server(failing);
    /* The writer cannot know from which copy self-heal has taken its unsynced writes. */
    may_doubt = moment >= MOMENT_RETURNING && failure >= FAILURE_CUT;
    /* Self-heal waits for a disk that hangs, and holds the file's lock meanwhile. */
    hang_until_ns = env_now_ns() + (moment >= MOMENT_RETURNING ? 8 : 40) * NS_PER_S;
    if (failure == FAILURE_HANG)
        before_serving = disk_hang;
    else if (failure == FAILURE_CUT)
        network_cut(FIRST_CLIENT, watched_host);
    else
        fault_crash(watched_host, failure == FAILURE_POWER);
    commits = 0;
    sleep_ms(40000);
    at_least(commits, 3, "commits without the failed brick");
    demand(file_lock(open_file(&second, file->object)) < 0, "refusing a second lock");
    is_writing = may_doubt = false;
    if (failure == FAILURE_CUT)
        network_mend(FIRST_CLIENT, watched_host);
    else if (failure != FAILURE_HANG)
        boot_brick(failing);
    sleep_ms(15000);
    admin_end_sideline();
    run_verify();
}

/* Each of the others has missed a write. Odd seeds leave it to the heal daemon. */
static void the_only_current_copy_is_used(void)
{
    begin_without_heal(replica_3);
    struct file *file = open_file(&first, make_file(ROOT, NAME_A, 0));
    for (unsigned brick = 0; brick < 2; brick++) {
        sleep_ms(5000);
        crash_brick(brick);
        commit(file);
        boot_brick(brick);
    }
    sleep_ms(5000);
    demand(admin_sideline(2), "sideline");
    sleep_ms(5000);
    at_least(dumped(&second.client->program, "sidelined-bricks"), 1, "sidelined bricks");
    if (world_seed % 2 == 0)
        commit(open_file(&second, file->object));
    server_boot(HEALER);
    sleep_ms(20000);
    crash_brick(2);
    commit(file);
    boot_brick(2);
    admin_end_sideline();
    run_verify();
}

/* Only the first file has a request that hangs. Self-heal finds the second one unlocked. */
static void self_heal_avoids_a_hung_disk(void)
{
    begin(replica_3);
    disturbance_begin();
    struct file *stuck = open_file(&first, make_file(ROOT, NAME_A, 0));
    struct file *other = open_file(&first, make_file(ROOT, NAME_B, 0));
    commit(stuck);
    commit(other);
    sleep_ms(5000);
    watched_host = admin_server(world_seed % 3);
    hang_until_ns = env_now_ns() + 60 * NS_PER_S;
    before_serving = disk_hang;
    commit(stuck);
    for (unsigned i = 0; i < 4; i++, sleep_ms(7000)) {
        commit(other);
        commit(stuck);
    }
    demand(env_now_ns() < hang_until_ns, "commits while the disk hangs");
    sleep_ms(40000);
    run_verify();
}

static enum fop fatal_op;

static void disk_hang_at_name(const struct call *call, enum fop op, const void *args)
{
    (void)call;
    (void)args;
    if (sim_self() != watched_host || op != fatal_op)
        return;
    requests++;
    network_cut(FIRST_CLIENT, watched_host);
    sleep_ms(chance(2) ? 0 : 8000);
}

/* Afterwards the brick that applied the change loses its power. */
static void a_change_of_names_outlasts_a_second_failure(void)
{
    static const enum fop ops[] = { FOP_CREATE, FOP_LINK, FOP_RENAME, FOP_UNLINK, FOP_MKDIR };
    const unsigned slow = chance(3), failing = (slow + 1 + chance(2)) % 3;

    begin(replica_3);
    disturbance_begin();
    const unsigned dir = make_directory(ROOT), file = make_file(dir, NAME_A, 0);
    demand(admin_sideline(slow), "sideline");
    sleep_ms(5000);
    watched_host = admin_server(failing);
    fatal_op = ops[world_seed % ARRAY_SIZE(ops)];
    requests = 0;
    before_serving = disk_hang_at_name;
    must(fatal_op == FOP_LINK     ? name_link(&first, file, dir, NAME_B)
         : fatal_op == FOP_RENAME ? name_rename(&first, dir, NAME_A, chance(2) ? dir : ROOT, NAME_B)
         : fatal_op == FOP_UNLINK
             ? name_remove(&first, dir, NAME_A)
             : name_create(&first, dir, fatal_op == FOP_MKDIR ? NAME_P : NAME_B, NULL),
         "change");
    at_least(requests, 1, "requests that met the failure");
    before_serving = NULL;
    must(directory_sync(&first, dir), "sync");
    must(directory_sync(&first, ROOT), "sync");
    fault_crash(admin_server(3 - slow - failing), true);
    network_mend(FIRST_CLIENT, watched_host);
    sleep_ms(10000);
    boot_brick(3 - slow - failing);
    admin_end_sideline();
    run_verify();
}

static size_t blocks_on(unsigned brick)
{
    char pattern[600];
    glob_t found = { 0 };

    snprintf(pattern, sizeof(pattern), "%s/.shard/*", disk_path(admin_server(brick)));
    const size_t count = glob(pattern, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
    globfree(&found);
    return count;
}

/* By seed: the file is older than the sidelining, it is open, and its directory goes too. */
static void a_deleted_image_frees_its_blocks(void)
{
    const unsigned slow = chance(3), other = (slow + 1) % 3;

    plugins_enable("shard");
    begin(chance(2) ? replica_3 : (struct shape){ 2, 3, 0, 0 });
    if (world_seed & 1)
        demand(admin_sideline(slow), "sideline");
    sleep_ms(3000);
    const unsigned dir = make_directory(ROOT), object = make_file(dir, NAME_A, 3);
    struct file *file = world_seed & 2 ? open_file(&second, object) : NULL;
    demand(admin_sideline(slow), "sideline");
    sleep_ms(5000);
    must(name_remove(&first, dir, NAME_A), "remove");
    if (world_seed & 4)
        must(name_remove(&first, ROOT, NAME_P), "remove the directory");
    sleep_ms(3000);
    if (file)
        must(file_read(file, 3), "read");
    file_close(file);
    sleep_ms(90000);
    at_most(blocks_on(other) + (admin_set_count() > 1 ? blocks_on(3) : 0), 0, "blocks");
    at_least(dumped(&first.client->program, "sidelined-bricks"), 1, "sidelined bricks");
    admin_end_sideline();
    run_verify();
}

static int unlink_lose(struct xlator *xl, struct call *call, enum fop op, const void *args,
                       void *reply)
{
    if (op != FOP_UNLINK || sim_self() != watched_host)
        return request_serve(xl, call, op, args, reply);
    requests++;
    sleep_ms(2000);
    return -EIO;
}

static void image_remove(void *unused)
{
    (void)unused;
    name_remove(&first, ROOT, NAME_A);
}

/* The client dies before it can blame the brick that has kept the name. */
static void an_image_that_self_heal_may_restore_keeps_its_blocks(void)
{
    const unsigned slow = world_seed % 3;

    plugins_enable("shard");
    begin_without_heal(replica_3);
    make_file(ROOT, NAME_A, 3);
    sleep_ms(5000);
    watched_host = admin_server(slow);
    request_hook = unlink_lose;
    run_later(0, image_remove, NULL);
    while (!requests)
        sleep_ms(100);
    sleep_ms(100);
    fault_crash(FIRST_CLIENT, false);
    fault_crash(FIRST_CLIENT + 1, false);
    demand(admin_sideline(slow), "sideline");
    sleep_ms(10000);
    request_hook = NULL;
    client_mount(&clients[0]);
    client_await_bricks(&clients[0]);
    sleep_ms(3000);
    name_lookup(&first, ROOT, NAME_B); /* the mount's first operation starts its deleter */
    sleep_ms(10000);
    at_least(blocks_on((slow + 1) % 3), 1, "blocks");
    admin_end_sideline();
    server_boot(HEALER);
    run_verify();
}

const struct scenario sideline_scenarios[] = {
    { "sideline-idle", a_sidelined_brick_gets_no_work },
    { "sideline-second-failure", a_second_brick_may_fail_at_any_moment },
    { "sideline-names", a_change_of_names_outlasts_a_second_failure },
    { "sideline-only-copy", the_only_current_copy_is_used },
    { "sideline-hung-disk", self_heal_avoids_a_hung_disk },
    { "sideline-deleted-image", a_deleted_image_frees_its_blocks },
    { "sideline-half-deleted-image", an_image_that_self_heal_may_restore_keeps_its_blocks },
    { 0 },
};
