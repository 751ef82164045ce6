/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `gluster top` names who is busy, counts each request once, and is free while nobody watches. */
#include "top.h"

#include <fcntl.h>
#include <sys/stat.h>

#include "bulk.h"
#include "fop/lock_commands.h"
#include "rpc/json_fields.h"
#include "xlators/protocol/server/session.h"

enum {
    BUSY = 20,
    BUSY_PAUSE_MS = 50,
    RUNAWAY_PAUSE_MS = 2,
    RUNAWAY_UID = 1234,
    CROWD = 10000,
    CROWD_FIBERS = 50,
    BLOCK_BYTES = 8192,
};

static const char *const views[] = { "processes", "clients", "users", "directories" };
static const char *const figures[] = { "operations", "read", "written", "waiting" };
static bool must_stop;

/* --- the invariant ---------------------------------------------------------------------------- */

static const struct top_meter *meter_of(unsigned host)
{
    const struct graph *graph = program_graph(server_brick(host));

    return graph ? &((const struct server *)graph->top->state)->top : NULL;
}

/* Each complete view adds up to the total, but for rounding; and the bricks keep their bounds. */
static json_t *top_ask(void)
{
    json_t *report = server_command(MANAGER, json_pack("{s:s}", "command", "top"));

    demand(command_number(report, "ret", -1) == 0, "top");
    for (size_t i = 0; i < ARRAY_SIZE(views); i++) {
        const long long rows = (long long)field_count(report, views[i]);
        for (size_t j = 0; rows < 100 && j < ARRAY_SIZE(figures); j++) {
            long long rest = field_number(json_object_get(report, "total"), figures[j]);
            for_each_in(row, report, views[i])
                rest -= field_number(row, figures[j]);
            if (llabs(rest) > rows)
                wrong("top: the %s miss the total of %s by %lld", views[i], figures[j], rest);
        }
    }
    for (unsigned host = FIRST_SERVER; host < MANAGER; host++)
        if (meter_of(host) && meter_of(host)->window.records.count > TOP_RECORDS_MAX)
            wrong("top: a brick keeps too many records");
    return report;
}

static void watch(void *unused)
{
    (void)unused;
    for (;; sleep_ms(chance(8) ? chance(1500) : TOP_TERM_MS))
        if (pool_config && config_volume(pool_config, VOLUME))
            json_decref(top_ask());
}

void top_watch_begin(void)
{
    run_later(NS_PER_S, watch, NULL);
}

/* --- applications ----------------------------------------------------------------------------- */

static void begin_any_layout(void)
{
    static const struct shape shapes[] = {
        { 1, 3, 0, 0 }, { 1, 1, 0, 0 }, { 1, 3, 1, 0 }, { 2, 3, 0, 0 }, { 1, 3, 0, 1 },
    };

    begin(shapes[world_seed % ARRAY_SIZE(shapes)]);
}

static struct inode *directory_make(struct app *app, struct inode *parent, const char *name)
{
    AUTO(dict) xdata = gfid_request();
    const struct mkdir_args args = { .parent = parent, .name = name, .mode = 0777, .xdata = xdata };
    gfid_t gfid;

    must(dict_get_gfid(xdata, "gfid-req", &gfid), "request a gfid");
    must(app_run(app, FOP_MKDIR, &args), "mkdir");
    return inode_get(parent->table, &gfid);
}

static struct inode *home_make(struct app *app, const char *name)
{
    struct app root = app_new(app->client);

    umask(0); /* as a brick's process has it */
    return directory_make(&root, app_inode(app, ROOT), name);
}

static struct fd *file_make(struct app *app, struct inode *parent)
{
    AUTO(dict) xdata = gfid_request();
    const struct create_args args = { .parent = parent,
                                      .name = "file",
                                      .fd = fd_new(NULL, O_RDWR, app->call.pid),
                                      .flags = O_RDWR | O_CREAT | O_EXCL,
                                      .mode = S_IFREG | 0666,
                                      .xdata = xdata };

    must(app_run(app, FOP_CREATE, &args), "create");
    return args.fd;
}

static void block_write(struct app *app, struct fd *fd)
{
    static char block[BLOCK_BYTES];
    struct writev_args args = { .fd = fd };

    payload_add_borrowed(&args.payload, block, sizeof(block));
    must(app_run(app, FOP_WRITEV, &args), "write");
}

struct worker {
    struct app app;
    struct inode *home;
    struct fd *fd;
    uint64_t pause_ms;
    bool forks;
    unsigned steps;
};

/* With a file it writes, and otherwise it makes ever new directories with one inside each. */
static void worker_run(void *arg)
{
    struct worker *worker = arg;
    char name[32];

    for (; !must_stop; sleep_ms(worker->pause_ms), worker->steps++) {
        if (worker->forks)
            worker->app.call.pid = app_new(worker->app.client).call.pid;
        if (worker->fd) {
            block_write(&worker->app, worker->fd);
            continue;
        }
        snprintf(name, sizeof(name), "%u", worker->steps);
        AUTO(inode) made = directory_make(&worker->app, worker->home, name);
        inode_unref(directory_make(&worker->app, made, "inner"));
    }
}

static void worker_init(struct worker *worker, unsigned client, uint32_t uid, const char *home,
                        uint64_t pause_ms)
{
    *worker = (struct worker){ app_new(&clients[client]), .pause_ms = pause_ms };
    worker->app.call.uid = worker->app.call.gid = uid;
    worker->home = home_make(&worker->app, home);
}

static const json_t *first_row(const json_t *report, const char *view)
{
    return json_array_get(json_object_get(report, view), 0);
}

static void row_demand(bool holds, const json_t *row, const char *what)
{
    if (!holds)
        wrong("top: %s: %s", what, json_dumps(row, 0) ?: "no row");
}

/* --- scenarios -------------------------------------------------------------------------------- */

/* If they fork, all loops are one user's on one client. */
static void runaway_find(bool forks)
{
    static struct worker busy[BUSY], runaway;
    char name[16];

    begin_any_layout();
    set_option("performance.write-behind", "off");
    for (unsigned i = 0; i < BUSY; i++) {
        snprintf(name, sizeof(name), "busy%u", i);
        worker_init(&busy[i], forks ? 1 : i % 2, forks ? RUNAWAY_UID : 2000 + i % 3, name,
                    BUSY_PAUSE_MS);
        busy[i].fd = file_make(&busy[i].app, busy[i].home);
        busy[i].forks = forks;
        run_later(0, worker_run, &busy[i]);
    }
    worker_init(&runaway, 1, RUNAWAY_UID, "runaway", RUNAWAY_PAUSE_MS);
    runaway.forks = forks;
    json_decref(top_ask());
    const uint64_t began_ns = env_now_ns() + chance(1000) * NS_PER_MS;
    run_later(began_ns - env_now_ns(), worker_run, &runaway);
    json_auto_t *report = NULL;
    for (uint64_t due_ns = env_now_ns(); (due_ns += NS_PER_S) < began_ns + 5 * NS_PER_S / 2;) {
        env_sleep(due_ns - MIN(due_ns, env_now_ns()));
        json_decref(report);
        report = top_ask();
    }
    must_stop = true;
    at_most((env_now_ns() - began_ns) / NS_PER_MS, 3000, "ms until the runaway is shown");
    const json_t *row = first_row(report, "processes");
    const struct client_host *client = runaway.app.client;
    json_auto_t *suffix = json_sprintf(".%u", client->program.host);
    row_demand(field_number(row, "uid") == RUNAWAY_UID && field_is(row, "directory", "/runaway") &&
                   field_number(row, "pid") == (forks ? 0 : runaway.app.call.pid) &&
                   strcmp(strrchr(field_text(row, "address"), '.') ?: "",
                          json_string_value(suffix)) == 0,
               row, "the first process is not the runaway");
    row = first_row(report, "directories");
    row_demand(field_is(row, "directory", "/runaway"), row, "the first directory");
}

static void a_runaway_is_the_first_row(void)
{
    runaway_find(false);
}

static void so_is_one_that_forks(void)
{
    runaway_find(true);
}

static void rate_check(const struct worker *worker, size_t gaps)
{
    json_decref(top_ask());
    sleep_ms(1000);
    json_decref(top_ask());
    const unsigned before = worker->steps;
    const uint64_t began_ns = env_now_ns();
    sleep_ms(2000);
    const double rate = (worker->steps - before) * 1e9 / (double)(env_now_ns() - began_ns);
    json_auto_t *report = top_ask();
    const json_t *row = first_row(report, "processes");
    const double operations = (double)field_number(row, "operations") / rate;
    const double bytes = (double)field_number(row, "written") / (rate * BLOCK_BYTES);

    tell("COUNT: %.0f writes a second", rate);
    row_demand(operations > 0.9 && operations < 1.1 && bytes > 0.9 && bytes < 1.1 &&
                   field_number(row, "pid") == worker->app.call.pid,
               row, "not what the application has done");
    row_demand(field_count(report, "incomplete") == gaps, report, "the notes on what is missing");
}

static void copies_count_once(void)
{
    static struct worker writer;

    begin_any_layout();
    set_option("performance.write-behind", "off");
    worker_init(&writer, 0, RUNAWAY_UID, "home", 10);
    writer.fd = file_make(&writer.app, writer.home);
    run_later(0, worker_run, &writer);
    rate_check(&writer, 0);
    if (volume_set_size(pool_volume()) > 1) {
        crash_brick(0);
        sleep_ms(10000);
        rate_check(&writer, 1);
    }
    must_stop = true;
}

static unsigned crowd_calls;

static void crowd_run(void *unused)
{
    struct app app = app_new(&clients[0]);

    (void)unused;
    while (!must_stop) {
        app.call.uid = 100000 + crowd_calls % CROWD;
        app.call.pid = (int32_t)(100000 + crowd_calls++);
        must(app_run(&app, FOP_STATFS, &(struct statfs_args){ .inode = app_inode(&app, ROOT) }),
             "statfs");
        sleep_ms(1);
    }
}

static void ten_thousand_users_fit(void)
{
    static struct worker runaway;

    begin(one_brick);
    worker_init(&runaway, 0, RUNAWAY_UID, "runaway", RUNAWAY_PAUSE_MS);
    json_decref(top_ask());
    const uint64_t began_ns = env_now_ns();
    run_later(0, worker_run, &runaway);
    for (unsigned i = 0; i < CROWD_FIBERS; i++)
        run_later(0, crowd_run, NULL);
    for (; crowd_calls < CROWD; sleep_ms(1))
        demand(meter_of(admin_server(0))->window.records.count <= TOP_RECORDS_MAX, "the bound");
    must_stop = true;
    sleep_ms(800);
    const double seconds = (double)(env_now_ns() - began_ns) / 1e9;
    json_auto_t *report = top_ask();
    const json_t *row = first_row(report, "processes"), *total = json_object_get(report, "total");
    row_demand(field_number(row, "uid") == RUNAWAY_UID && field_is(row, "directory", "/runaway"),
               row, "the first process is not the runaway");
    row_demand((double)field_number(total, "operations") * seconds > 0.95 * CROWD, total,
               "requests are lost");
    at_most(field_count(report, "users"), 250, "rows of users");
}

static void a_hung_disk_costs_only_the_paths(void)
{
    static struct worker writer;

    begin(one_brick);
    set_option("performance.write-behind", "off");
    worker_init(&writer, 0, RUNAWAY_UID, "home", 100);
    writer.fd = file_make(&writer.app, writer.home);
    set_option("delay-gen.enable", "getxattr");
    set_option("delay-gen.delay-percentage", "100");
    set_option("delay-gen.delay-duration", "6000000");
    set_option("debug.delay-gen", "posix");
    run_later(0, worker_run, &writer);
    for (unsigned round = 0; round < 10; round++, sleep_ms(1000)) {
        const uint64_t began_ns = env_now_ns();
        json_auto_t *report = top_ask();
        const json_t *row = first_row(report, "processes");
        at_most((env_now_ns() - began_ns) / NS_PER_MS, round ? 500 : 1500, "ms for a reply");
        row_demand(field_number(row, "pid") == writer.app.call.pid &&
                       !field_is_known(row, "directory"),
                   row, "the writer, without its directory");
    }
    must_stop = true;
}

static unsigned surveys;

static void survey_note(const json_t *request)
{
    surveys += field_is(request, "command", "top-survey");
}

static void nobody_watches_and_nothing_is_counted(void)
{
    static struct worker writer;

    pool_stepping = survey_note;
    begin(replica_3);
    const struct top_meter *meter = meter_of(admin_server(0));
    set_option("performance.write-behind", "off");
    worker_init(&writer, 0, RUNAWAY_UID, "home", 100);
    writer.fd = file_make(&writer.app, writer.home);
    run_later(0, worker_run, &writer);
    sleep_ms(10000);
    at_most(surveys + meter->questions + meter->counted, 0, "questions and counts before top");
    json_decref(top_ask());
    demand(surveys > 0 && meter->counted > 0, "counting");
    sleep_ms(TOP_TERM_MS + 500);
    const uint64_t before = surveys + meter->questions + meter->counted;
    sleep_ms(10000);
    at_most(surveys + meter->questions + meter->counted - before, 0, "of those after top");
    demand(!meter->is_on && !meter->latest && meter->window.records.count == 0, "the end");
    must_stop = true;
}

static void lock_await(void *arg)
{
    struct file *file = arg;
    const struct lk_args args = { .fd = file->fd,
                                  .cmd = LOCK_CMD_WAIT,
                                  .type = RANGE_WRITE,
                                  .lock = { .type = RANGE_WRITE,
                                            .pid = (uint32_t)file->app->call.pid,
                                            .owner = file->app->call.owner } };

    must(app_run(file->app, FOP_LK, &args), "the lock");
}

static void a_waiter_and_the_holder_are_named(void)
{
    begin_any_layout();
    const unsigned object = make_file(ROOT, NAME_A, 0);
    struct file *held = open_file(&first, object), *wanted = open_file(&second, object);
    first.call.uid = 1001;
    second.call.uid = 1002;
    must(file_lock(held), "lock");
    run_later(0, lock_await, wanted);
    sleep_ms(5000);
    json_auto_t *report = top_ask();
    const json_t *lock = first_row(report, "locks"), *row = first_row(report, "processes");
    const json_t *waiter = json_object_get(lock, "waiter");
    const json_t *holder = json_object_get(lock, "holder");
    row_demand(field_count(report, "locks") == 1 && field_number(lock, "seconds") >= 3 &&
                   strcmp(field_text(lock, "path") + 1, name_texts[NAME_A]) == 0 &&
                   field_number(waiter, "pid") == second.call.pid &&
                   field_number(waiter, "uid") == 1002 &&
                   field_number(holder, "pid") == first.call.pid &&
                   field_number(holder, "uid") == 1001,
               report, "the lock");
    for_each_in(other, report, "processes")
        row = field_number(other, "pid") == second.call.pid ? other : row;
    row_demand(llabs(field_number(row, "waiting") - 1000) < 50, row, "a second's wait a second");
    must(file_unlock(held), "unlock");
    sleep_ms(1000);
    json_auto_t *after = top_ask();
    row_demand(field_count(after, "locks") == 0, after, "a wait that has ended");
}

static void job_await(const char *job)
{
    for (unsigned seconds = 0; seconds < 30; seconds++, sleep_ms(1000)) {
        json_auto_t *report = top_ask();
        for_each_in(row, report, "processes")
            if (field_is(row, "job", job) && field_number(row, "written") > 0)
                return;
    }
    wrong("top: no row for %s", job);
}

static void heal_is_a_row(void)
{
    begin_unhealed(replica_3);
    crash_brick(2);
    bulk_create(0, 1, 4 << 20);
    sleep_ms(3000);
    boot_brick(2);
    json_decref(top_ask());
    json_decref(heal_rows("enable", ""));
    job_await("self-heal");
}

static void rebalance_is_a_row(void)
{
    begin(one_brick);
    bulk_create(0, 1, 8 << 20);
    set_option("cluster.background-rate-max", "1MB");
    demand(admin_add_set() && admin_remove_set(0, "start"), "remove-brick start");
    job_await("rebalance");
}

const struct scenario top_scenarios[] = {
    { "top-runaway", a_runaway_is_the_first_row },
    { "top-forks", so_is_one_that_forks },
    { "top-copies", copies_count_once },
    { "top-crowd", ten_thousand_users_fit },
    { "top-hung-disk", a_hung_disk_costs_only_the_paths },
    { "top-unwatched", nobody_watches_and_nothing_is_counted },
    { "top-locks", a_waiter_and_the_holder_are_named },
    { "top-heal", heal_is_a_row },
    { "top-rebalance", rebalance_is_a_row },
    { 0 },
};
