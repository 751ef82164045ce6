/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Runs ssh and gsyncd for commands. */
#include "mgmt/features/georep/georep.h"

#include <errno.h>
#include <sys/mman.h>

#include "brick/own_files.h"
#include "core/child.h"
#include "core/process.h"
#include "rpc/georep.h"

static void last_line_read(int fd, char line[GEO_LINE_SIZE])
{
    ssize_t length = pread(fd, line, GEO_LINE_SIZE - 1,
                           MAX(lseek(fd, 0, SEEK_END) - GEO_LINE_SIZE + 1, 0));

    for (line[MAX(length, 0)] = '\0'; length > 0 && strchr("\r\n", line[length - 1]);)
        line[--length] = '\0';
    const char *last = strrchr(line, '\n');
    if (last)
        memmove(line, last + 1, strlen(last));
    for (char *at = line; *at; at++)
        *at = *at < ' ' || *at > '~' ? '?' : *at;
}

/* ssh keeps no order between output and errors. */
static int program_run(const json_t *words, const char *input, unsigned limit_s, int out,
                       char line[GEO_LINE_SIZE])
{
    AUTO_FREE char **argv = geo_argv(words);
    AUTO_FD in = memfd_create("input", MFD_CLOEXEC);
    AUTO_FD errors = memfd_create("errors", MFD_CLOEXEC);
    struct process_program program = {
        .words = argv, .input = in, .output = out, .errors = errors, .leads_session = true
    };
    pid_t pid;

    *line = '\0';
    if (!argv || in < 0 || out < 0 || errors < 0 ||
        pwrite(in, input, strlen(input), 0) != (ssize_t)strlen(input))
        return -ENOMEM;
    int ret = process_spawn(&program, &pid);
    if (ret < 0)
        return ret;
    ret = child_await(pid, limit_s ? env_now_ns() + limit_s * NS_PER_S : 0);
    last_line_read(ret == 0 || lseek(errors, 0, SEEK_END) == 0 ? out : errors, line);
    return ret;
}

int geo_program_run(const json_t *words, const char *input, unsigned limit_s,
                    char line[GEO_LINE_SIZE])
{
    AUTO_FD out = memfd_create("output", MFD_CLOEXEC);

    return program_run(words, input, limit_s, out, line);
}

json_t *geo_program_ask(const json_t *words, const json_t *request, unsigned limit_s)
{
    AUTO_FD out = memfd_create("output", MFD_CLOEXEC);
    AUTO_FREE char *input = json_dumps(request, JSON_COMPACT);
    AUTO_FREE uint8_t *output = NULL;
    char line[GEO_LINE_SIZE];
    json_t *reply = NULL;
    size_t bytes = 0;

    if (program_run(words, input ?: "", limit_s, out, line) != 0 ||
        file_read_all(out, &output, &bytes) < 0 ||
        command_parse((const char *)output, bytes, &reply) < 0)
        return command_error(-1, EIO, "%s", *line ? line : "gsyncd ended without a reply");
    return reply;
}

json_t *geo_tool_words(const struct paths *paths, const char *verb)
{
    return json_pack("[s+ss]", paths->sbin_dir, "/glusterfs", GSYNCD_VERB, verb);
}

json_t *geo_login_words(const json_t *session, const char *user, const char *host,
                        const char *command)
{
    json_auto_t *config = geo_config(session);

    return json_pack("[sssssss ssss sss+]", "/usr/bin/env", "ssh", "-T", "-oBatchMode=yes",
                     "-oStrictHostKeyChecking=accept-new", "-oConnectTimeout=20",
                     "-oServerAliveInterval=10", "-p", field_text(config, "ssh_port"), "-l", user,
                     "--", host, "env PATH=\"$PATH\":/usr/sbin:/usr/local/sbin ", command);
}
