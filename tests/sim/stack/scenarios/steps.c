/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "steps.h"

const struct shape one_brick = { 1, 1, 0, 0 }, two_bricks = { 2, 1, 0, 0 },
                   replica_3 = { 1, 3, 0, 0 };
struct app first, second;

static void begin_with(struct shape shape, bool per_server_healers)
{
    run_begin(shape, per_server_healers);
    first = app_new(&clients[0]);
    second = app_new(&clients[1]);
}

void begin(struct shape shape)
{
    begin_with(shape, world_seed % 2);
}

void begin_without_heal(struct shape shape)
{
    begin_with(shape, false);
    fault_crash(HEALER, false);
}

unsigned make_file(unsigned dir, unsigned name, unsigned cell)
{
    struct file *file = file_create(&first, dir, name);

    if (!file)
        wrong("unavailable: cannot create a file");
    must(file_write(file, cell), "write");
    must(file_sync(file), "sync");
    must(file_close(file), "close");
    must(directory_sync(&first, dir), "sync a directory");
    return file->object;
}

unsigned make_directory(unsigned dir)
{
    int made = must(name_create(&first, dir, NAME_P, NULL), "make a directory");

    must(directory_sync(&first, dir), "sync a directory");
    return (unsigned)made;
}

struct file *open_file(struct app *app, unsigned object)
{
    struct file *file = file_open(app, object);

    if (!file)
        wrong("unavailable: cannot open #%u", object);
    return file;
}

void demand(bool has_succeeded, const char *command)
{
    if (!has_succeeded)
        wrong("unavailable: %s fails", command);
}

void crash_brick(unsigned brick)
{
    fault_crash(admin_server(brick), false);
    sleep_ms(1000);
}

void boot_brick(unsigned brick)
{
    server_boot(admin_server(brick));
    sleep_ms(5000);
}

void write_and_sync(void *file)
{
    if (file_write(file, 0) >= 0)
        file_sync(file);
}
