/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/top/meter.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "graph/client_label.h"
#include "rpc/command.h"
#include "xlators/protocol/server/top/records.h"

enum {
    WINDOW_MIN_MS = TOP_WINDOW_MS * 4 / 5, /* questions do not come evenly */
    INTERNAL_WAIT_MIN_MS = 10,
};

static struct top_window window_new(uint64_t began_ns)
{
    return (struct top_window){ began_ns, map_of(sizeof(int64_t)),
                                map_of(sizeof(struct top_record)) };
}

static void window_clear(struct top_window *window)
{
    map_clear(&window->clients, NULL);
    map_clear(&window->records, NULL);
}

static void expire_locked(struct top_meter *meter, uint64_t now_ns)
{
    if (now_ns < meter->window.began_ns + TOP_TERM_MS * NS_PER_MS)
        return;
    meter->is_on = false;
    window_clear(&meter->window);
    json_decref(TAKE(meter->latest));
}

void top_meter_init(struct top_meter *meter, struct xlator *server)
{
    fmutex_init(&meter->asking);
    pthread_mutex_init(&meter->mutex, NULL);
    top_paths_init(&meter->paths, server);
    meter->window = window_new(0);
}

void top_meter_stop(struct top_meter *meter)
{
    top_paths_stop(&meter->paths);
}

void top_meter_fini(struct top_meter *meter)
{
    window_clear(&meter->window);
    json_decref(TAKE(meter->latest));
    top_paths_fini(&meter->paths);
}

void top_meter_dump(struct top_meter *meter, struct dump *dump)
{
    uint64_t questions, counted;
    size_t records;

    {
        HOLD(&meter->mutex);
        questions = meter->questions;
        counted = meter->counted;
        records = meter->window.records.count;
    }
    dump_value(dump, "top-questions", "%lu", (unsigned long)questions);
    dump_value(dump, "top-requests-counted", "%lu", (unsigned long)counted);
    dump_value(dump, "top-records", "%zu", records);
}

/* --- what a request counts as ----------------------------------------------------------------- */

static bool is_internal_lock(enum fop op)
{
    return op == FOP_INODELK || op == FOP_FINODELK || op == FOP_ENTRYLK || op == FOP_FENTRYLK;
}

static bool goes_to_one_replica(enum fop op)
{
    return op == FOP_READV || op == FOP_READDIR || op == FOP_READDIRP || op == FOP_STAT ||
           op == FOP_FSTAT || op == FOP_READLINK || op == FOP_ACCESS || op == FOP_GETXATTR ||
           op == FOP_FGETXATTR || op == FOP_SEEK;
}

/* The marks and locks of a set are no operations, but a long wait for such a lock is a wait.
 * Returns whether anything counts. */
static bool counters_fill(const struct top_request *request, uint64_t waited_ns,
                          uint64_t counters[TOP_COUNTERS])
{
    const enum fop op = request->op;
    const bool is_single = goes_to_one_replica(op);

    if (op == FOP_IPC || op == FOP_XATTROP || op == FOP_FXATTROP)
        return false;
    counters[is_single ? TOP_SINGLE_WAIT_US : TOP_COPIED_WAIT_US] = waited_ns / NS_PER_US;
    if (is_internal_lock(op))
        return waited_ns >= INTERNAL_WAIT_MIN_MS * NS_PER_MS;
    counters[is_single ? TOP_SINGLE_OPERATIONS : TOP_COPIED_OPERATIONS] = request->result !=
                                                                          -FOP_LATER;
    if (request->result < 0)
        return true;
    if (op == FOP_READV)
        counters[TOP_READ_BYTES] = (uint64_t)request->result;
    else if (op == FOP_WRITEV)
        counters[TOP_WRITTEN_BYTES] = ((const struct writev_args *)request->args)->payload.bytes;
    else if (op == FOP_COPY_FILE_RANGE)
        counters[TOP_WRITTEN_BYTES] = (uint64_t)request->result;
    return true;
}

/* A write that a client has held back has no pid. Its lock owner may be the writer's; otherwise it
 * counts for whoever opened the file. */
static int64_t pid_of(const struct top_request *request, const struct fd *fd)
{
    const struct call *call = request->call;
    uint32_t owner = 0;

    if (call->pid > 0)
        return call->pid;
    if (request->op == FOP_WRITEV && call->owner.bytes == sizeof(owner))
        memcpy(&owner, call->owner.data, sizeof(owner));
    if (owner && le32toh(owner) <= INT32_MAX)
        return le32toh(owner);
    return fd && fd->pid > 0 ? fd->pid : 0;
}

static void place_fill(const struct top_request *request, const struct fd *fd,
                       struct top_record *record)
{
    const struct lookup_args *lookup = request->op == FOP_LOOKUP ? request->args : NULL;
    const struct inode *inode = fd ? fd->inode : NULL;
    const char *name = fop_subject_name(request->op, request->args);

    if (lookup) {
        record->is_directory = lookup->parent && lookup->name[0];
        inode = record->is_directory ? lookup->parent : lookup->inode;
    } else if (request->op == FOP_CREATE || !inode) {
        inode = fop_subject(request->op, request->args);
        record->is_directory = name && fop_info[request->op].class_ == CLASS_ENTRY &&
                               request->op != FOP_LINK;
    }
    if (inode)
        record->key.place = inode->gfid;
}

/* --- the open window -------------------------------------------------------------------------- */

static int64_t client_number(struct top_window *window, const struct client_label *label)
{
    int64_t *number = map_get(&window->clients, label, sizeof(*label));

    if (!number && window->clients.count < TOP_CLIENTS_MAX &&
        (number = map_put(&window->clients, label, sizeof(*label))))
        *number = (int64_t)window->clients.count - 1;
    return number ? *number : TOP_SEVERAL;
}

/* Without memory, it is not counted. */
static void record_put(struct top_window *window, const struct top_record *record)
{
    const size_t count = window->records.count;
    struct top_record *kept = map_put(&window->records, &record->key, sizeof(record->key));

    if (kept && window->records.count > count)
        *kept = *record;
    else if (kept)
        top_record_add(kept, record);
}

struct top_record *top_window_fold(const struct top_window *window, size_t limit, size_t *ret_count)
{
    struct top_record *records = calloc(window->records.count + 1, sizeof(*records));
    const struct top_record *record;
    size_t count = 0;

    if (!records)
        return NULL;
    map_each(&window->records, record)
        records[count++] = *record;
    *ret_count = top_records_fold(records, count, limit);
    return records;
}

static void window_make_room(struct top_window *window)
{
    size_t count = 0;
    AUTO_FREE struct top_record *records = top_window_fold(window, TOP_RECORDS_MAX / 2, &count);

    map_clear(&window->records, NULL);
    for (size_t i = 0; i < count; i++)
        record_put(window, &records[i]);
}

void top_meter_count(struct top_meter *meter, const struct top_request *request)
{
    const struct client_label label = client_label_of(request->call->client);
    const struct fd *fd = fop_subject_fd(request->op, request->args);
    struct top_window *window = &meter->window;
    struct top_record record = { .key = { .uid = request->call->uid, .pid = pid_of(request, fd) } };

    place_fill(request, fd, &record);
    if (record.key.uid == 0 && fd && fd->pid == record.key.pid)
        record.key.uid = fd->uid; /* GlusterFS and the kernel write back as root */
    HOLD(&meter->mutex);
    const uint64_t now_ns = env_now_ns(), began_ns = MAX(request->began_ns, window->began_ns);
    expire_locked(meter, now_ns);
    if (!meter->is_on || !counters_fill(request, now_ns - MIN(began_ns, now_ns), record.counters))
        return;
    record.span = (struct top_span){ (uint32_t)((began_ns - window->began_ns) / NS_PER_MS),
                                     (uint32_t)((now_ns - window->began_ns) / NS_PER_MS) };
    record.at_place = record.span;
    record.key.client = client_number(window, &label);
    if (record.key.client == TOP_SEVERAL)
        record.key.uid = record.key.pid = TOP_SEVERAL;
    if (window->records.count >= TOP_RECORDS_MAX)
        window_make_room(window);
    record_put(window, &record);
    meter->counted++;
}

/* --- questions -------------------------------------------------------------------------------- */

/* Starts counting if necessary. Returns whether the open window is old enough to close. */
static bool question_note(struct top_meter *meter)
{
    HOLD(&meter->mutex);
    const uint64_t now_ns = env_now_ns();

    meter->questions++;
    expire_locked(meter, now_ns);
    if (!meter->is_on)
        meter->window.began_ns = now_ns;
    meter->is_on = true;
    return now_ns >= meter->window.began_ns + WINDOW_MIN_MS * NS_PER_MS;
}

static void window_close(struct top_meter *meter, size_t rows_max)
{
    struct top_window closed;
    uint64_t now_ns;
    bool has_expired;

    {
        HOLD(&meter->mutex);
        now_ns = env_now_ns();
        has_expired = !meter->is_on;
        closed = meter->window;
        meter->window = window_new(now_ns);
        meter->is_on = true;
    }
    json_t *report = has_expired ? NULL
                                 : top_window_report(&closed, now_ns, rows_max, &meter->paths);
    window_clear(&closed);
    HOLD(&meter->mutex);
    json_decref(meter->latest);
    meter->latest = report;
}

int top_meter_ask(struct top_meter *meter, void (*count_waiting)(struct xlator *server),
                  const json_t *request, json_t *answer)
{
    const int64_t rows = command_number(request, "rows", TOP_ROWS_MAX);
    FLOCK(&meter->asking);

    if (question_note(meter)) {
        count_waiting(meter->paths.server);
        window_close(meter, (size_t)MIN(MAX(rows, TOP_ROWS_MIN), TOP_ROWS_MAX));
    }
    HOLD(&meter->mutex);
    if (!meter->latest)
        return json_object_set_new(answer, "starting", json_true()) < 0 ? -ENOMEM : 0;
    return json_object_update_new(answer, json_deep_copy(meter->latest)) < 0 ? -ENOMEM : 0;
}
