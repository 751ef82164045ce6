/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/history.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "core/env.h"
#include "core/log.h"

enum {
    STAMP_SIZE = 80
};

struct noting {
    const char *folder, *text;
    int ret;
};

static void note_job(void *arg)
{
    struct noting *noting = arg;
    AUTO_FREE char *path = NULL;

    if (asprintf(&path, "%s/cmd_history.log", noting->folder) < 0)
        return;
    AUTO_FD fd = env_openat(AT_FDCWD, path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    struct iovec iov = { (char *)(uintptr_t)noting->text, strlen(noting->text) };
    ssize_t bytes = fd < 0 ? fd : env_writev(fd, &iov, 1); /* one write: lines do not mix */
    noting->ret = (int)MIN(bytes, 0);
}

static void stamp_make(char stamp[STAMP_SIZE])
{
    struct timespec now = env_wallclock();
    struct tm tm;
    char date[32];

    gmtime_r(&now.tv_sec, &tm);
    strftime(date, sizeof(date), "%Y-%m-%d %H:%M:%S", &tm);
    snprintf(stamp, STAMP_SIZE, "%s.%06ld +0000", date, now.tv_nsec / 1000);
}

/* What would begin a line of its own is made a blank. */
static char *line_make(const char *text)
{
    char *line = strdup(text);

    for (char *at = line; at && *at; at++)
        if (iscntrl((unsigned char)*at))
            *at = ' ';
    return line;
}

json_t *history_note(const struct glusterd *glusterd, const json_t *request, json_t *reply)
{
    char stamp[STAMP_SIZE];

    if (!json_object_get(request, "line"))
        return reply;
    bool is_done = command_number(reply, "ret", -1) == 0;
    AUTO_FREE char *line = line_make(command_text(request, "line", "")), *text = NULL;
    AUTO_FREE char *message = line_make(command_text(reply, is_done ? "note" : "message", ""));

    stamp_make(stamp);
    if (!line || !message || asprintf(&text, "[%s]  : %s : %s%s%s\n", stamp, line,
                          is_done ? "SUCCESS" : "FAILED", message[0] ? " : " : "", message) < 0)
        return reply;
    struct noting noting = { .folder = glusterd->paths.log_dir, .text = text };
    hop(pool_default(), note_job, &noting);
    if (noting.ret < 0)
        log_warn("management", noting.ret, "cannot write to cmd_history.log in %s", noting.folder);
    return reply;
}
