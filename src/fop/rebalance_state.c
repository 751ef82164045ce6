/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The file has the task's UUID, a "key=number" line for each field below, and the note. */
#include "fop/rebalance_state.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/env.h"
#include "core/small_file.h"

enum {
    TEXT_SIZE = 2048
};

#define FIELD(name)                                                                                \
    {                                                                                              \
        "\n" #name "=", offsetof(struct rebalance_state, name)                                     \
    }
static const struct {
    const char *key;
    size_t offset;
} fields[] = { FIELD(status),  FIELD(files),  FIELD(bytes),   FIELD(scanned), FIELD(failures),
               FIELD(skipped), FIELD(run_ms), FIELD(percent), FIELD(left_s) };

int rebalance_state_parse(const char *text, struct rebalance_state *ret_state)
{
    char task[UUID_TEXT_SIZE] = "", *end;

    memcpy(task, text, strnlen(text, sizeof(task) - 1));
    if (gfid_parse(task, &ret_state->task) < 0)
        return -EINVAL;
    text += strlen(task);
    for (size_t i = 0; i < ARRAY_SIZE(fields); i++, text = end) {
        if (strncmp(text, fields[i].key, strlen(fields[i].key)) != 0)
            return -EINVAL;
        uint64_t number = strtoull(text + strlen(fields[i].key), &end, 10);
        memcpy((char *)ret_state + fields[i].offset, &number, sizeof(number));
    }
    if (*text != '\n' || ret_state->status < REBALANCE_RUNNING ||
        ret_state->status > REBALANCE_FAILED)
        return -EINVAL;
    snprintf(ret_state->note, sizeof(ret_state->note), "%.1023s", text + 1);
    return 0;
}

void rebalance_state_load(const char *path, const gfid_t *task, struct rebalance_state *ret_state)
{
    char text[TEXT_SIZE] = "";
    struct iovec iov = { text, sizeof(text) - 1 };
    AUTO_FD fd = env_openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0);

    if (fd < 0 || env_preadv(fd, &iov, 1, 0) < 0 || rebalance_state_parse(text, ret_state) < 0 ||
        !gfid_equal(&ret_state->task, task))
        *ret_state = (struct rebalance_state){ .task = *task, .status = REBALANCE_RUNNING };
}

/* Not synced: a task whose file is lost is run again. */
int rebalance_state_save(const char *path, const struct rebalance_state *state)
{
    char text[TEXT_SIZE];
    struct iovec iov = { text, strlen(gfid_format(&state->task, text)) };
    unsigned long long number;

    for (size_t i = 0; i < ARRAY_SIZE(fields); i++) {
        memcpy(&number, (const char *)state + fields[i].offset, sizeof(number));
        iov.iov_len += (size_t)snprintf(text + iov.iov_len, sizeof(text) - iov.iov_len, "%s%llu",
                                        fields[i].key, number);
    }
    iov.iov_len += (size_t)snprintf(text + iov.iov_len, sizeof(text) - iov.iov_len, "\n%s",
                                    state->note);
    return small_file_replace(
        &(struct small_file){ AT_FDCWD, path, text, iov.iov_len, .skips_sync = true });
}
