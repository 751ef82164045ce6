/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "files.h"

#include <fcntl.h>
#include <stdlib.h>

#include "core/buf.h"
#include "fop/keys.h"
#include "names.h"

#define SPACE_BYTES UINT64_C(32768) /* whole pages also in each fragment */

uint64_t cell_distance = 4096;

static struct file *files; /* never freed, so that their addresses identify them in the history */
static unsigned disturbances, disturbances_running;

void disturbance_begin(void)
{
    disturbances++;
    disturbances_running++;
}

void disturbance_end(void *unused)
{
    (void)unused;
    disturbances++;
    disturbances_running--;
}

static struct variable *cell_of(const struct file *file, unsigned cell)
{
    return &objects[file->object].cells[cell];
}

bool file_is_open(const struct file *file)
{
    return file->fd && file->mount == file->app->client->mount &&
           program_graph(&file->app->client->program);
}

static int file_run(struct file *file, enum fop op, const void *args)
{
    return file_is_open(file) ? app_run(file->app, op, args) : -ENOTCONN;
}

/* --- opening ---------------------------------------------------------------------------------- */

static struct file *file_new(struct app *app, unsigned object, struct fd *fd, unsigned mount)
{
    struct file *file = malloc(sizeof(*file));

    assert(file);
    *file = (struct file){ .app = app, .object = object, .mount = mount, .fd = fd, .next = files };
    return files = file;
}

struct file *file_open(struct app *app, unsigned object)
{
    struct inode *inode = app_inode(app, object);
    unsigned mount = app->client->mount;
    if (!inode)
        return NULL;

    struct fd *fd = fd_new(inode, O_RDWR, app->call.pid);
    const struct open_args args = { .inode = inode, .fd = fd, .flags = O_RDWR };
    if (app_tell(app, app_run(app, FOP_OPEN, &args), "open #%u", object) >= 0)
        return file_new(app, object, fd, mount);
    app_release(app, fd, mount);
    return NULL;
}

struct file *file_by_handle(struct app *app, unsigned object)
{
    struct inode *inode = app_inode(app, object);

    return inode ? file_new(app, object, fd_anonymous(inode), app->client->mount) : NULL;
}

struct file *file_create(struct app *app, unsigned dir, unsigned name)
{
    unsigned mount = app->client->mount;
    struct fd *fd = NULL;
    int object = name_create(app, dir, name, &fd);

    return object < 0 ? NULL : file_new(app, (unsigned)object, fd, mount);
}

/* --- writing ---------------------------------------------------------------------------------- */

/* Write-behind acknowledges early, so a write ends with the next flush. An error of any operation
 * on the file may be that of an earlier write, which may even still be queued. */
static void writes_end(struct file *file, int ret)
{
    for (unsigned cell = 0; cell <= OWNER; cell++) {
        for (struct update *update = cell_of(file, cell)->updates; update; update = update->next)
            if (update->owner == file && update->outcome == OUTCOME_OPEN && ret >= 0)
                update_end(update, OUTCOME_APPLIED);
        if (ret < 0)
            variable_disown(cell_of(file, cell), file);
    }
}

/* Whatever became of its writes, none is on its way any more. */
static void writes_settle(struct file *file)
{
    for (unsigned cell = 0; cell <= OWNER; cell++)
        for (struct update *update = cell_of(file, cell)->updates; update; update = update->next)
            if (update->writer == file)
                update->ended = MIN(update->ended, history_now());
}

static struct update *write_begin(struct file *file, unsigned cell, unsigned value)
{
    struct update *update = update_begin(cell_of(file, cell), VALUE(value), file->mount);

    update->owner = update->writer = file;
    if (file->is_fenced && object_must_exist(file->object)) {
        update->outcome = OUTCOME_REFUSED;
        file->has_fenced_write = true;
    }
    return update;
}

static int change_owner(struct file *file, unsigned value)
{
    const struct fsetattr_args args = { .fd = file->fd, .stat.uid = value, .valid = VALID_UID };

    return file_run(file, FOP_FSETATTR, &args);
}

static int write_value(struct file *file, unsigned cell, unsigned value)
{
    struct writev_args args = { .fd = file->fd, .offset = cell * cell_distance };
    const uint32_t bytes[] = { value, file->object };

    payload_add_borrowed(&args.payload, (void *)(uintptr_t)bytes, sizeof(bytes));
    return file_run(file, FOP_WRITEV, &args);
}

int file_write(struct file *file, unsigned cell)
{
    unsigned value = ++objects[file->object].values_used;
    if (value >= VALUES_MAX)
        return -E2BIG;

    struct update *update = write_begin(file, cell, value);
    int ret = cell == OWNER ? change_owner(file, value) : write_value(file, cell, value);
    app_tell(file->app, ret, "write %u to cell %u of #%u", value, cell, file->object);
    update->returned = history_now();
    if (cell == OWNER)
        update_end(update, ret < 0 ? OUTCOME_OPEN : OUTCOME_APPLIED);
    if (ret < 0)
        writes_end(file, ret);
    return ret;
}

int file_truncate(struct file *file, unsigned first)
{
    const struct ftruncate_args args = { .fd = file->fd, .offset = first * cell_distance };
    struct update *updates[CELLS];

    for (unsigned cell = first; cell < CELLS; cell++)
        updates[cell] = write_begin(file, cell, 0);
    int ret = file_run(file, FOP_FTRUNCATE, &args);
    app_tell(file->app, ret, "truncate #%u before cell %u", file->object, first);
    for (unsigned cell = first; cell < CELLS; cell++)
        update_end(updates[cell], ret < 0 ? OUTCOME_OPEN : OUTCOME_APPLIED);
    if (ret < 0)
        writes_end(file, ret);
    return ret;
}

int file_discard(struct file *file, unsigned cell)
{
    const struct discard_args args = { .fd = file->fd,
                                       .offset = cell * cell_distance,
                                       .size = MIN(cell_distance, SPACE_BYTES) };
    struct update *update = write_begin(file, cell, 0);
    const int ret = file_run(file, FOP_DISCARD, &args);

    app_tell(file->app, ret, "discard cell %u of #%u", cell, file->object);
    update_end(update, ret < 0 ? OUTCOME_OPEN : OUTCOME_APPLIED);
    if (ret < 0)
        writes_end(file, ret);
    return ret;
}

int file_reserve(struct file *file, unsigned cell)
{
    const struct fallocate_args args = { .fd = file->fd,
                                         .offset = cell * cell_distance,
                                         .size = MIN(cell_distance, SPACE_BYTES) };
    history_note_reservation();
    const int ret = file_run(file, FOP_FALLOCATE, &args);

    history_note_reservation();
    app_tell(file->app, ret, "reserve cell %u of #%u", cell, file->object);
    if (ret < 0)
        writes_end(file, ret);
    return ret;
}

int file_sync(struct file *file)
{
    uint64_t begun = history_now();
    int ret = file_run(file, FOP_FSYNC, &(struct fsync_args){ .fd = file->fd });

    app_tell(file->app, ret, "fsync #%u", file->object);
    if (ret >= 0 && file->has_fenced_write && object_must_exist(file->object))
        wrong("two lock holders: application %d writes and syncs #%u after another got its lock",
              file->app->call.pid, file->object);
    file->has_fenced_write = false;
    writes_end(file, ret);
    writes_settle(file);
    for (unsigned cell = 0; ret >= 0 && cell <= OWNER; cell++)
        variable_note_sync(cell_of(file, cell), begun, file->mount, file);
    return ret;
}

int file_close(struct file *file)
{
    if (!file)
        return 0;
    /* Closing releases the application's lock, through whichever descriptor it was taken. */
    for (struct file *other = files; other; other = other->next)
        if (other->app == file->app && other->object == file->object)
            other->is_locked = other->is_fenced = false;
    int ret = file_run(file, FOP_FLUSH, &(struct flush_args){ .fd = file->fd });
    app_tell(file->app, ret, "close #%u", file->object);
    writes_end(file, ret);
    writes_settle(file);
    app_release(file->app, TAKE(file->fd), file->mount);
    return ret;
}

/* --- reading ---------------------------------------------------------------------------------- */

static int read_value(struct file *file, unsigned cell, uint32_t found[2])
{
    const struct readv_args read = { .fd = file->fd, .offset = cell * cell_distance, .size = 8 };
    const struct fstat_args stat = { .fd = file->fd };
    enum fop op = cell == OWNER ? FOP_FSTAT : FOP_READV;
    union fop_reply reply;

    if (!file_is_open(file))
        return -ENOTCONN;
    int ret = app_call(file->app, op, cell == OWNER ? (const void *)&stat : &read, &reply);
    if (cell == OWNER)
        found[0] = reply.fstat.stat.uid;
    else if (ret > 0)
        payload_copy_out(&reply.readv.payload, found);
    fop_reply_fini(op, &reply);
    return MIN(ret, 0);
}

int file_read(struct file *file, unsigned cell)
{
    uint32_t found[2] = { 0 };
    uint64_t begun = history_now();
    int ret = read_value(file, cell, found);
    unsigned value = found[0];

    app_tell(file->app, ret, "read cell %u of #%u = %u", cell, file->object, value);
    if (ret < 0)
        writes_end(file, ret);
    /* A file without a name is not healed, and its shards are deleted. */
    if (ret < 0 || !(must_succeed || object_must_exist(file->object)))
        return ret;
    value_set allowed = variable_allowed(cell_of(file, cell), begun);
    if (value >= VALUES_MAX || !(allowed & VALUE(value)) ||
        (found[1] && found[1] != file->object)) {
        variable_tell(cell_of(file, cell));
        wrong("data is wrong: cell %u of #%u reads %u, but it can only be %#llx", cell,
              file->object, value, (unsigned long long)allowed);
    }
    variable_note_read(cell_of(file, cell), value, file->mount);
    return ret;
}

/* --- locks ------------------------------------------------------------------------------------ */

static int lock_request(struct file *file, uint32_t type)
{
    const struct call *call = &file->app->call;
    const struct lk_args args = {
        .fd = file->fd,
        .cmd = LOCK_TRY,
        .type = type,
        .lock = { .type = type, .pid = (uint32_t)call->pid, .owner = call->owner },
    };

    return file_run(file, FOP_LK, &args);
}

static bool was_disturbed(const struct file *file)
{
    return disturbances_running > 0 || file->disturbances != disturbances;
}

/* What it wrote before has arrived by now or never will, and what it writes later is refused. */
static void fence(struct file *file)
{
    tell("application %d has lost its lock", file->app->call.pid);
    file->is_fenced = true;
    writes_settle(file);
}

int file_lock(struct file *file)
{
    uint64_t begun = history_now();

    file->disturbances = disturbances;
    int ret = app_tell(file->app, lock_request(file, RANGE_WRITE), "lock #%u", file->object);
    if (ret < 0 && ret != -EAGAIN)
        writes_end(file, ret);
    if (ret < 0)
        return ret;
    for (struct file *other = files; other; other = other->next) {
        if (other->object != file->object || other->app == file->app || !other->is_locked ||
            other->is_fenced || !(file_is_open(other) || other->outlasts_mount) ||
            !object_must_exist(file->object))
            continue;
        if (!was_disturbed(other) && !was_disturbed(file))
            wrong("two lock holders: applications %d and %d on #%u", other->app->call.pid,
                  file->app->call.pid, file->object);
        if (other->granted < begun) /* otherwise ours may be the older grant, delivered late */
            fence(other);
    }
    file->is_locked = true;
    file->granted = history_now();
    return 0;
}

int file_unlock(struct file *file)
{
    file->is_locked = file->is_fenced = false;
    int ret = app_tell(file->app, lock_request(file, RANGE_UNLOCK), "unlock #%u", file->object);

    if (ret < 0)
        writes_end(file, ret);
    return ret;
}

int file_inherit(struct file *file, struct file *former, uint64_t length)
{
    const struct call *call = &file->app->call;
    struct dict *xdata = dict_new(); /* never freed: a request may outlast its caller */
    const struct lk_args args = {
        .fd = file->fd,
        .cmd = LOCK_TRY,
        .type = RANGE_WRITE,
        .lock = { .type = RANGE_WRITE, .len = length, .owner = call->owner },
        .xdata = xdata,
    };

    must(dict_set_int(xdata, INHERIT_KEY, 1), "make a request");
    const int ret = app_tell(file->app, file_run(file, FOP_LK, &args), "inherit #%u", file->object);
    if (ret < 0)
        return ret;
    if (former->is_fenced)
        wrong("two lock holders: application %d inherits #%u after another got its lock", call->pid,
              file->object);
    file->is_locked = file->outlasts_mount = true;
    file->granted = former->granted;
    file->disturbances = former->disturbances;
    former->is_locked = false;
    return 0;
}
