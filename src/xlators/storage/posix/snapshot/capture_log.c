/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/snapshot/capture_log.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>

#include "brick/continuity.h"
#include "brick/own_files.h"
#include "xlators/storage/posix/foreign_stay.h"
#include "xlators/storage/posix/unlinked.h"

#define CONTINUITY_DIR "capture"

enum {
    EVENT_BYTES_MAX = PATH_MAX + 128
};

void copy_event_encode(const struct copy_event *event, struct writer *w)
{
    const size_t start = w->used;

    writer_u32(w, 0);
    writer_u32(w, event->kind);
    writer_u32(w, event->flag);
    writer_gfid(w, &event->gfid);
    writer_gfid(w, &event->parent);
    writer_str(w, event->name);
    writer_u64(w, event->names_done);
    for (size_t i = 0; i < ARRAY_SIZE(event->times); i++) {
        writer_u64(w, (uint64_t)event->times[i].tv_sec);
        writer_u32(w, (uint32_t)event->times[i].tv_nsec);
    }
    writer_patch_u32(w, start, (uint32_t)(w->used - start - sizeof(uint32_t)));
}

static int time_decode(struct reader *r, struct timespec *ret_time)
{
    int64_t seconds;
    uint32_t ns;

    if (reader_i64(r, &seconds) < 0 || reader_u32(r, &ns) < 0 || ns >= NS_PER_S)
        return -EBADMSG;
    *ret_time = (struct timespec){ seconds, ns };
    return 0;
}

int copy_event_decode(struct reader *r, struct copy_event *ret_event)
{
    uint32_t bytes, kind, flag;
    uint8_t *data;
    char *name;

    if (reader_u32(r, &bytes) < 0)
        return -ENODATA;
    if (bytes > EVENT_BYTES_MAX)
        return -EBADMSG;
    if (reader_raw(r, bytes, &data) < 0)
        return -ENODATA;
    struct reader body = reader_of(data, bytes);
    if (reader_u32(&body, &kind) < 0 || kind < COPY_PREPARED || kind > COPY_REGION_SAVED ||
        reader_u32(&body, &flag) < 0 || reader_gfid(&body, &ret_event->gfid) < 0 ||
        reader_gfid(&body, &ret_event->parent) < 0 || reader_str(&body, PATH_MAX, &name) < 0 ||
        reader_u64(&body, &ret_event->names_done) < 0)
        return -EBADMSG;
    ret_event->kind = kind;
    ret_event->flag = flag;
    ret_event->name = name;
    return time_decode(&body, &ret_event->times[0]) ?: time_decode(&body, &ret_event->times[1]);
}

void capture_log_init(struct capture_log *log, struct posix *posix)
{
    *log = (struct capture_log){ .posix = posix, .fd = -1 };
    pthread_mutex_init(&log->mutex, NULL);
}

void capture_log_fini(struct capture_log *log)
{
    close_auto(&log->fd);
}

int capture_log_create(struct capture_log *log)
{
    struct posix *posix = log->posix;
    AUTO_FD dir = own_dir_open(posix->root_fd, CONTINUITY_DIR);
    const int ret = MIN(dir, 0) ?: unlinked_remove_own(posix, CAPTURE_LOG_FILE)
                                       ?: continuity_begin(posix->root_fd, dir);

    log->fd = ret
                  ?: env_openat(posix->unlink_fd, CAPTURE_LOG_FILE,
                                O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return MIN(log->fd, 0);
}

int capture_log_append(struct capture_log *log, const struct copy_event *event)
{
    __attribute__((cleanup(writer_fini))) struct writer w = { 0 };

    copy_event_encode(event, &w);
    pthread_mutex_lock(&log->mutex);
    if (!log->error)
        log->error = writer_ok(&w) ? file_write_at(log->fd, w.data, w.used, log->bytes) : -ENOMEM;
    log->bytes += w.used;
    const int ret = log->error;
    pthread_mutex_unlock(&log->mutex);
    return ret;
}

/* A disk that refuses both ways refuses the change too, and is trusted no more after a mount. */
void capture_log_void(struct capture_log *log)
{
    pthread_mutex_lock(&log->mutex);
    log->error = log->error ?: -ECANCELED;
    if (!log->is_void && log->fd >= 0 && unlinked_remove_own(log->posix, CAPTURE_LOG_FILE) < 0)
        best_effort(env_ftruncate(log->fd, 0));
    log->is_void = true;
    pthread_mutex_unlock(&log->mutex);
}

void capture_log_suspend(struct capture_log *log)
{
    AUTO_FD dir = own_dir_find(log->posix->root_fd, CONTINUITY_DIR);

    pthread_mutex_lock(&log->mutex);
    if (!log->error && dir >= 0) /* a failure makes it a kill */
        best_effort(continuity_end(log->posix->root_fd, dir));
    log->error = log->error ?: -ECANCELED;
    pthread_mutex_unlock(&log->mutex);
}

/* A kill can cut the last event short. Its change has then not begun. */
static int events_read(struct capture_log *log, copy_event_fn *fn, void *arg)
{
    for (;;) {
        uint8_t data[2 * EVENT_BYTES_MAX];
        struct copy_event event;
        const ssize_t bytes = file_read_at(log->fd, data, sizeof(data), log->bytes);
        const uint64_t start = log->bytes;
        struct reader r = reader_of(data, (size_t)MAX(bytes, 0));
        int ret = (int)MIN(bytes, 0);
        while (ret == 0 && (ret = copy_event_decode(&r, &event)) == 0) {
            log->bytes = start + (size_t)bytes - reader_left(&r);
            ret = fn(&event, arg);
        }
        if (ret != -ENODATA)
            return ret;
        if ((size_t)bytes < sizeof(data))
            return env_ftruncate(log->fd, log->bytes);
    }
}

int capture_log_replay(struct capture_log *log, copy_event_fn *fn, void *arg)
{
    struct posix *posix = log->posix;
    AUTO_FD dir = own_dir_find(posix->root_fd, CONTINUITY_DIR);

    if (dir < 0 || continuity_check(posix->root_fd, dir) == CONTINUITY_BROKEN ||
        brick_may_have_changed(posix))
        return -ESTALE;
    log->fd = env_openat(posix->unlink_fd, CAPTURE_LOG_FILE, O_RDWR | O_CLOEXEC, 0);
    return MIN(log->fd, 0) ?: continuity_begin(posix->root_fd, dir) ?: events_read(log, fn, arg);
}
