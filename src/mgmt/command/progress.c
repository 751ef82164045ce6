/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/progress.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "core/fiber.h"
#include "rpc/human.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, progress) running;

void progress_begin(struct progress *progress, struct rpc_conn *conn)
{
    *progress = (struct progress){ .fiber = fiber_self(), .conn = conn };
    HOLD(&mutex);
    LIST_INSERT_HEAD(&running, progress, link);
}

void progress_end(struct progress *progress)
{
    HOLD(&mutex);
    LIST_REMOVE(progress, link);
}

/* NULL: nobody watches this fiber. */
static struct progress *own_locked(void)
{
    struct progress *progress = LIST_FIRST(&running);

    while (progress && progress->fiber != fiber_self())
        progress = LIST_NEXT(progress, link);
    return progress;
}

int progress_note(const char *format, ...)
{
    HOLD(&mutex);
    struct progress *progress = own_locked();
    va_list args;

    if (!progress)
        return 0;
    va_start(args, format);
    vsnprintf(progress->text, sizeof(progress->text), format, args);
    va_end(args);
    progress->steps++;
    progress->is_waiting = false;
    return rpc_conn_is_open(progress->conn) ? 0 : -ECANCELED;
}

int progress_note_estimate(const char *doing, double share, uint64_t left_s)
{
    if (left_s == 0)
        return progress_note("%s", doing);
    return progress_note("%s: %d%%, about %s left", doing, (int)(100 * share),
                         human_seconds((long long)left_s).text);
}

void progress_wait(const char *text)
{
    HOLD(&mutex);
    struct progress *progress = own_locked();

    if (!progress)
        return;
    snprintf(progress->text, sizeof(progress->text), "%s", text);
    progress->is_waiting = true;
}

json_t *progress_command(const json_t *request, void *arg)
{
    HOLD(&mutex);
    const struct progress *own = own_locked();

    (void)request;
    (void)arg;
    for (struct progress *other = LIST_FIRST(&running); own && other;
         other = LIST_NEXT(other, link)) {
        if (other->conn != own->conn || !other->text[0])
            continue;
        other->steps += other->is_waiting;
        return json_pack("{s:i, s:I, s:s}", "ret", 0, "steps", (json_int_t)other->steps, "text",
                         other->text);
    }
    return command_ok();
}
