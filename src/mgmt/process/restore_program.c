/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/process/restore_program.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#include "core/child.h"
#include "core/process.h"

int restore_words_add(const struct paths *paths, const char *volume, json_t *words)
{
    json_auto_t *fixed = json_pack("[s, o, s, o]", paths->bind ? paths->bind : "localhost",
                                   json_sprintf("%u", paths->listen_port), volume,
                                   json_sprintf("%s/%s-restore.log", paths->log_dir, volume));

    return json_array_extend(words, fixed) < 0 ? -ENOMEM : 0;
}

int restore_program_run(const struct paths *paths, const json_t *words, int input, int output)
{
    json_auto_t *program = json_sprintf("%s/gluster-restore", paths->sbin_dir);
    AUTO_FREE char **list = calloc(json_array_size(words) + 2, sizeof(*list));
    AUTO_FD errors = env_openat(AT_FDCWD, "/dev/null", O_WRONLY | O_CLOEXEC, 0);
    pid_t pid;

    if (!list || !program || errors < 0)
        return errors < 0 ? errors : -ENOMEM;
    list[0] = (char *)json_string_value(program);
    for (size_t i = 0; i < json_array_size(words); i++)
        list[i + 1] = (char *)json_string_value(json_array_get(words, i));
    const int ret = process_spawn(&(struct process_program){ .words = list,
                                                             .input = input,
                                                             .output = output,
                                                             .errors = errors },
                                  &pid);
    return ret < 0 ? ret : child_await(pid, 0);
}
