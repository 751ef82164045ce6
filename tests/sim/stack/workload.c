/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "workload.h"

#include "files.h"
#include "names.h"
#include "plugins.h"

enum {
    APPS_PER_CLIENT = 2,
    OBJECTS_SPARE = 16,
    SLOW_STEPS_MAX = 6,
    DIR_P = FILE_NAMES,
};

struct worker {
    struct app app;
    struct file *file; /* kept open across steps */
    bool is_for_names;
};

enum focus focus;

static struct worker workers[CLIENTS * APPS_PER_CLIENT];
static unsigned step_count, workers_running, first_file;
static bool is_stopping;
static void (*before_step)(void);

/* --- names ------------------------------------------------------------------------------------ */

static unsigned any_directory_name(void)
{
    return chance(4) ? DIR_P : DIR_P + 1;
}

/* Walks down as far as chance and the tree allow. */
static unsigned any_directory(struct app *app)
{
    unsigned dir = ROOT;

    for (unsigned depth = chance(3); depth > 0; depth--) {
        int found = name_lookup(app, dir, any_directory_name());
        if (found < 0)
            break;
        dir = (unsigned)found;
    }
    return dir;
}

/* /a is left to the applications that work on data. */
static unsigned any_file_name(unsigned dir)
{
    return dir == ROOT ? 1 + chance(FILE_NAMES - 1) : chance(2);
}

static void create_file(struct app *app, unsigned dir, unsigned name)
{
    struct file *file = file_create(app, dir, name);

    if (file && chance(4)) {
        file_write(file, chance(CELLS));
        if (chance(2))
            file_sync(file);
    }
    file_close(file);
}

static void rename_file(struct app *app, unsigned dir, unsigned name)
{
    unsigned to_dir = chance(2) ? dir : any_directory(app), to_name = any_file_name(to_dir);

    if (to_dir == dir && to_name == name)
        return;
    if (chance(2))
        name_lookup(app, to_dir, to_name);
    if (name_rename(app, dir, name, to_dir, to_name) >= 0 && to_dir != dir && chance(2))
        directory_sync(app, to_dir);
}

static void change_file_name(struct app *app, unsigned dir)
{
    unsigned name = any_file_name(dir), choice = chance(8);
    int file = name_lookup(app, dir, name);

    if (file < 0 || choice == 0) {
        create_file(app, dir, name);
    } else if (choice <= 4) {
        rename_file(app, dir, name);
    } else if (choice == 5) {
        dir = any_directory(app);
        name_link(app, (unsigned)file, dir, any_file_name(dir));
    } else {
        name_remove(app, dir, name);
    }
}

static void change_directory_name(struct app *app, unsigned dir)
{
    unsigned name = any_directory_name();

    if (dir != ROOT && objects[dir].parent != ROOT)
        dir = objects[dir].parent;
    if (name_lookup(app, dir, name) < 0 || chance(8) == 0)
        name_create(app, dir, name, NULL);
    else if (chance(3))
        name_remove(app, dir, name);
    else
        name_rename(app, dir, name, dir, name == DIR_P ? DIR_P + 1 : DIR_P);
}

static void name_step(struct app *app)
{
    unsigned dir = any_directory(app), choice = chance(10);

    if (choice == 0 || object_count > VALUES_MAX - OBJECTS_SPARE) {
        directory_list(app, dir);
        return;
    }
    (choice <= 3 ? change_directory_name : change_file_name)(app, dir);
    if (chance(2))
        directory_sync(app, dir);
}

/* --- data and locks --------------------------------------------------------------------------- */

static struct file *open_any(struct app *app)
{
    if (focus != FOCUS_NONE || chance(3))
        return file_open(app, first_file);
    unsigned dir = any_directory(app);
    int file = name_lookup(app, dir, any_file_name(dir));
    return file < 0 ? NULL : file_open(app, (unsigned)file);
}

static int change_data(struct file *file)
{
    unsigned choice = chance(10);
    int ret = choice == 8       ? file_discard(file, chance(CELLS))
              : choice == 9     ? file_reserve(file, chance(CELLS))
              : choice % 4 == 0 ? file_truncate(file, chance(CELLS))
                                : file_write(file, choice == 1 ? OWNER : chance(CELLS));

    return ret >= 0 && chance(2) ? file_sync(file) : ret;
}

static int read_data(struct file *file)
{
    int ret = 0;

    for (unsigned cell = 0; cell <= OWNER && ret >= 0; cell++)
        ret = file_read(file, cell);
    return ret >= 0 && chance(2) ? file_sync(file) : ret;
}

static int lock_and_change(struct file *file)
{
    int ret = file_lock(file);

    return ret >= 0 && chance(2) ? change_data(file) : ret;
}

static void data_step(struct worker *worker)
{
    struct file *file = worker->file = worker->file ? worker->file : open_any(&worker->app);
    unsigned choice = chance(10);
    int ret;

    if (!file)
        return;
    if (choice <= (focus == FOCUS_DATA ? 4 : 1))
        ret = read_data(file);
    else if (!file->is_locked && (focus == FOCUS_LOCKS || (focus == FOCUS_NONE && choice <= 4)))
        ret = lock_and_change(file);
    else if (file->is_locked && choice == 2)
        ret = file_unlock(file);
    else
        ret = change_data(file);
    if ((ret < 0 && ret != -EAGAIN) || (!file->is_locked && chance(3) == 0))
        file_close(TAKE(worker->file));
}

/* --- applications ----------------------------------------------------------------------------- */

static void step(struct worker *worker)
{
    if (chance(4) == 0 && plugins_operate(&worker->app))
        return;
    if (worker->is_for_names)
        name_step(&worker->app);
    else
        data_step(worker);
}

static void worker_main(void *arg)
{
    struct worker *worker = arg;

    for (unsigned i = 0; i < step_count; i++) {
        env_sleep(chance(2) ? chance(NS_PER_MS) : chance(2500) * NS_PER_MS);
        before_step();
        step(worker);
    }
    for (unsigned i = 0; i < SLOW_STEPS_MAX && !is_stopping; i++) {
        sleep_ms(chance(4000));
        step(worker);
    }
    /* A holder that has lost its lock gives itself away by a last write. */
    if (worker->file && worker->file->is_locked && file_write(worker->file, 0) >= 0)
        file_sync(worker->file);
    file_close(TAKE(worker->file));
    workers_running--;
}

void workload_start(unsigned steps, void (*hook)(void))
{
    step_count = steps;
    before_step = hook;
    for (unsigned i = 0; i < client_count * APPS_PER_CLIENT; i++, workers_running++) {
        workers[i].app = app_new(&clients[i / APPS_PER_CLIENT]);
        workers[i].is_for_names = focus == FOCUS_NONE ? i % APPS_PER_CLIENT : focus == FOCUS_NAMES;
        run_later(0, worker_main, &workers[i]);
    }
}

void workload_stop(void)
{
    is_stopping = true;
    while (workers_running > 0)
        sleep_ms(200);
}

void workload_run(struct client_host *client, unsigned steps)
{
    struct worker worker = { .app = app_new(client) };

    for (unsigned i = 0; i < steps; i++) {
        if (chance(2))
            name_step(&worker.app);
        else
            data_step(&worker);
    }
    file_close(worker.file);
}

void workload_rewrite(struct client_host *client)
{
    struct app app = app_new(client);
    struct file *file = file_open(&app, first_file);

    if (file && file_write(file, chance(CELLS)) >= 0 && file_write(file, OWNER) >= 0 && chance(2))
        file_sync(file);
    file_close(file);
}

/* On so few names, a link often meets the removal of the file's last name. */
static void link_step(struct app *app)
{
    const unsigned name = 1 + chance(2);
    const int file = name_lookup(app, ROOT, name);

    if (file >= 0 && chance(2))
        name_link(app, (unsigned)file, ROOT, 3 - name);
    else if (file >= 0)
        name_remove(app, ROOT, name);
    else if (object_count <= VALUES_MAX - OBJECTS_SPARE)
        file_close(file_create(app, ROOT, name));
}

static void racer_main(void *arg)
{
    struct worker *worker = arg;

    for (unsigned i = 0; i < step_count; i++)
        (worker->is_for_names ? name_step : link_step)(&worker->app);
    workers_running--;
}

void workload_race(unsigned steps)
{
    const bool is_for_names = chance(2);

    step_count = steps;
    for (unsigned i = 0; i < client_count * APPS_PER_CLIENT; i++, workers_running++) {
        workers[i].app = app_new(&clients[i / APPS_PER_CLIENT]);
        workers[i].is_for_names = is_for_names;
        run_later(0, racer_main, &workers[i]);
    }
    workload_stop();
}

static unsigned prepare_file(struct app *app, unsigned dir, unsigned name)
{
    struct file *file = file_create(app, dir, name);

    file_write(file, 1 + chance(CELLS - 1));
    file_sync(file);
    file_close(file);
    return file->object;
}

void workload_prepare(void)
{
    struct app app = app_new(&clients[0]);

    must_succeed = true;
    first_file = prepare_file(&app, ROOT, 0);
    prepare_file(&app, ROOT, 1);
    unsigned dir = (unsigned)must(name_create(&app, ROOT, DIR_P, NULL), "make a directory");
    if (chance(2))
        prepare_file(&app, dir, 0);
    if (chance(2))
        name_create(&app, dir, DIR_P, NULL);
    directory_sync(&app, ROOT);
    directory_sync(&app, dir);
    must_succeed = false;
}
