/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Long tasks: where they resume, what they must still notice, and what they report. */
#include <fcntl.h>
#include <unistd.h>

#include "bulk.h"
#include "core/env_internal.h"
#include "fop/fop_codec.h"
#include "fop/fragments.h"
#include "fop/migration.h"
#include "mgmt/volume/bricks/rebalance.h"

/* --- remove-brick commit ---------------------------------------------------------------------- */

static struct env_ops slow_ops;
static unsigned slow_jobs;
static uint64_t job_skew_ns;
static bool is_in_job;

struct slow_job {
    hop_fn *fn;
    void *arg;
};

/* Within a job, each look at the clock finds it a second later. */
static uint64_t skewed_now_ns(void)
{
    job_skew_ns += is_in_job ? NS_PER_S : 0;
    return env_sim.now_ns() + (is_in_job ? job_skew_ns : 0);
}

static void slow_job_run(void *arg)
{
    const struct slow_job *job = arg;
    const uint64_t before_ns = job_skew_ns;

    is_in_job = true;
    job->fn(job->arg);
    is_in_job = false;
    slow_jobs += job_skew_ns > before_ns;
}

static void slow_hop(struct pool *pool, hop_fn *fn, void *arg)
{
    if (strcmp(fiber_name(fiber_self()), "call") != 0 || sim_self() == MANAGER)
        env_sim.hop(pool, fn, arg);
    else
        env_sim.hop(pool, slow_job_run, &(struct slow_job){ fn, arg });
}

static const char *leaving_path(const char *below)
{
    static char path[512];

    snprintf(path, sizeof(path), "%s/.glusterfs/%s", disk_path(admin_server(1)), below);
    return path;
}

/* A file in the last handle folder stops a commit. Returns the number of parts until then. */
static unsigned search_nearly_all(void)
{
    begin(two_bricks);
    make_file(ROOT, NAME_A, 0);
    demand(admin_remove_set(1, "start") && admin_await_task(60), "remove-brick start");
    (void)mkdir(leaving_path("ff/ff"), 0700);
    AUTO_FD dir = open(leaving_path("ff/ff"), O_RDONLY);
    demand(mknodat(dir, "a", S_IFREG, 0) == 0 && linkat(dir, "a", dir, "b", 0) == 0, "a file");
    slow_ops = env_sim;
    slow_ops.hop = slow_hop;
    slow_ops.now_ns = skewed_now_ns;
    env_ops = &slow_ops;
    demand(!admin_remove_set(1, "commit") && slow_jobs > 100, "the refusal");
    const unsigned parts = slow_jobs;
    demand(!admin_remove_set(1, "commit"), "the same refusal again");
    demand(unlinkat(dir, "a", 0) == 0 && unlinkat(dir, "b", 0) == 0, "removing the file");
    slow_jobs = 0;
    return parts;
}

static void crash_at_two_thirds(void *parts)
{
    while (slow_jobs < *(unsigned *)parts * 2 / 3)
        env_sleep(20 * NS_PER_US);
    fault_crash(admin_server(1), false);
}

static void a_killed_commit_resumes_its_search(void)
{
    unsigned parts = search_nearly_all();

    demand(unlink(leaving_path("unlink/" SEARCH_POSITION_FILE)) == 0, "forgetting the position");
    run_later(0, crash_at_two_thirds, &parts);
    demand(!admin_remove_set(1, "commit"), "the interruption");
    env_ops = &env_sim;
    boot_brick(1);
    env_ops = &slow_ops;
    demand(admin_remove_set(1, "commit") && slow_jobs >= parts, "remove-brick commit");
    at_most(slow_jobs, parts + parts / 10, "parts of the search");
    run_verify();
}

/* As a client with an old layout would. Its name and its handle lie before the position. */
static void create_on_leaving_brick(void *unused)
{
    const struct graph *graph = program_graph(&first.client->program);
    AUTO(inode) root = inode_get(graph->inodes, &gfid_root);
    AUTO(dict) xdata = dict_new();
    const struct mknod_args args = {
        .parent = root, .name = "late", .mode = S_IFREG | 0644, .xdata = xdata
    };
    struct mknod_reply reply = { 0 };

    (void)unused;
    must(dict_set_gfid(xdata, "gfid-req", &(gfid_t){ { 1, 2, 3 } }), "a gfid");
    must(fop_mknod(graph_find(graph, VOLUME "-client-1"), &(struct call){ 0 }, &args, &reply),
         "mknod");
    mknod_reply_fini(&reply);
}

static void a_resumed_commit_finds_a_file_that_came_meanwhile(void)
{
    search_nearly_all();
    env_ops = &env_sim;
    if (world_seed % 2) {
        crash_brick(1);
        boot_brick(1);
        client_await_bricks(first.client);
    }
    demand(host_call(first.client->program.host, create_on_leaving_brick, NULL), "the file");
    demand(!admin_remove_set(1, "commit"), "the refusal");
}

/* --- rebalance -------------------------------------------------------------------------------- */

static struct rebalance_state progress(void)
{
    const struct paths paths = { .work_dir = (char *)(uintptr_t)disk_work_path(MANAGER) };
    struct rebalance_state state;
    struct volume_task task;

    demand(task_get(pool_volume(), &task), "a task");
    task_state(&paths, VOLUME, &task, &state);
    return state;
}

static void delay_linkto(const struct call *call, enum fop op, const void *args)
{
    (void)call, (void)args;
    if (op == FOP_MKNOD)
        sleep_ms(1000);
}

/* The estimate comes from a sample of the handles, so the gfids are spread evenly. */
static void the_link_pass_shows_its_progress(void)
{
    char name[16];

    begin(one_brick);
    for (unsigned i = 0; i < 512; i++) {
        AUTO(dict) xdata = dict_new();
        const struct mknod_args args = {
            .parent = app_inode(&first, ROOT), .name = name, .mode = S_IFREG | 0644, .xdata = xdata
        };
        snprintf(name, sizeof(name), "bulk%u", i);
        must(dict_set_gfid(xdata, "gfid-req",
                           &(gfid_t){ { (uint8_t)i, 1, [8] = (uint8_t)i, (uint8_t)(i >> 8), 7 } }),
             "a gfid");
        must(app_run(&first, FOP_MKNOD, &args), "mknod");
    }
    before_serving = delay_linkto;
    demand(admin_add_set() && admin_rebalance("fix-layout"), "fix-layout");
    for (unsigned i = 0; i < 600 && progress().scanned < 256; i++)
        sleep_ms(200);
    const uint64_t percent = progress().percent, left_s = progress().left_s;
    demand(percent >= 50 && percent < 75, "the share at half of the files");
    sleep_ms(left_s * 500);
    demand(progress().scanned < 512 && admin_await_task(2 * (unsigned)left_s), "the estimate");
}

static bool has_refused;

/* What the migrator meets while self-heal recovers its target: a mark, and a refused write. */
static int refuse_first_copy(struct xlator *xl, struct call *call, enum fop op, const void *args,
                             void *reply)
{
    const uint64_t running[2] = { DIRTY_RUNNING, DIRTY_RUNNING };
    struct xattrop_reply marked = { 0 };
    AUTO(dict) dict = NULL;

    if (has_refused || op != FOP_WRITEV || call->pid != PID_REBALANCE)
        return request_serve(xl, call, op, args, reply);
    has_refused = true;
    must(words_put(&dict, FRAGMENT_DIRTY_XATTR, running, sizeof(running)), "a mark");
    const struct xattrop_args mark = { fop_subject(op, args), XATTROP_ADD_64, dict, NULL };
    must(request_serve(xl, call, FOP_XATTROP, &mark, &marked), "marking the target");
    xattrop_reply_fini(&marked);
    return -EIO;
}

static void a_recovery_of_the_target_fails_no_migration(void)
{
    begin((struct shape){ 2, 3, 0, 1 });
    bulk_create(0, 16, 100);
    sleep_ms(5000);
    request_hook = refuse_first_copy;
    demand(admin_remove_set(1, "start"), "remove-brick start");
    while (!admin_await_task(1))
        demand(progress().failures == 0 && progress().run_ms < 300000, "the migration");
    demand(has_refused && admin_remove_set(1, "commit"), "remove-brick commit");
}

/* --- listings beside other work --------------------------------------------------------------- */

static void listing_expect(unsigned files, unsigned grown)
{
    struct fd *fd = fd_anonymous(app_inode(&first, ROOT));
    const struct readdirp_args args = { .fd = fd, .size = 1 << 17 };
    union fop_reply reply;

    counting_begin();
    must(app_call(&first, FOP_READDIRP, &args, &reply), "the listing");
    at_most(served[FOP_STAT], files, "STATs");
    for (const struct dirent_entry *entry = reply.readdirp.entries.first; entry;
         entry = entry->next) {
        files -= S_ISREG(entry->stat->mode);
        grown -= S_ISREG(entry->stat->mode) && entry->stat->size == 5000;
    }
    demand(files == 0 && grown == 0, "the sizes");
    fop_reply_fini(FOP_READDIRP, &reply);
    app_release(&first, fd, first.client->mount);
}

/* In one of three seeds, the brick that is listed has missed the change. */
static void a_dispersed_listing_fetches_only_indexed_files_again(void)
{
    begin_unhealed((struct shape){ 1, 3, 0, 1 });
    const unsigned file = make_file(ROOT, NAME_A, 0);
    bulk_create(0, 39, 100);
    sleep_ms(5000);
    crash_brick(world_seed % 3);
    must(app_run(&first, FOP_TRUNCATE,
                 &(struct truncate_args){ .inode = app_inode(&first, file), .offset = 5000 }),
         "truncate");
    sleep_ms(5000);
    boot_brick(world_seed % 3);
    client_await_bricks(first.client);
    listing_expect(40, 1);
}

const struct scenario long_task_scenarios[] = {
    { "commit-resumes", a_killed_commit_resumes_its_search },
    { "commit-late-file", a_resumed_commit_finds_a_file_that_came_meanwhile },
    { "link-progress", the_link_pass_shows_its_progress },
    { "recovered-target", a_recovery_of_the_target_fails_no_migration },
    { "indexed-listing", a_dispersed_listing_fetches_only_indexed_files_again },
    { 0 },
};
