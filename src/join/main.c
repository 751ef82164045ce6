/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* gluster-join's command line. */

/* getopt has a struct option too */
#define option long_option
#include <getopt.h>
#undef option
#include <errno.h>
#include <grp.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>

#include "core/fiber.h"
#include "core/version.h"
#include "join/join.h"
#include "rpc/mgmt.h"

enum {
    STATUS_USAGE = 2,
    LINE_SIZE = 4096,
    INPUT_BYTES_MAX = 1 << 20,
};

static const char usage[] =
    "Usage: gluster-join [OPTION]... SERVER {TOKEN | - | --token-file FILE}\n"
    "       gluster-join --group GROUP SERVER\n"
    "       gluster-join --leave SERVER\n"
    "Makes this host a client of a secured pool. 'gluster client add' prints the token.\n"
    "With -, it is read from standard input. SERVER may be a list with commas.\n\n"
    "  --group GROUP     let this group use the key, besides root; later, without a token\n"
    "  --directory DIR   write the key and the certificates there, for GlusterFS or a container\n"
    "  --port PORT       glusterd's port, if it is not 24007\n"
    "  --leave           delete this host's key for the pool of that server\n";

struct arguments {
    struct join_request request;
    const char *token_file;
    bool leaves;
    int status;
};

int join_fail(const char *format, ...)
{
    va_list args;

    va_start(args, format);
    fputs("gluster-join: ", stderr);
    vfprintf(stderr, format, args);
    fputc('\n', stderr);
    va_end(args);
    return 1;
}

static int token_take(struct join_request *request, const char *text)
{
    if (token_find(text, request->token) && token_parse(request->token, request->authority))
        return 0;
    return join_fail("that is not a token from 'gluster client add', which has %d characters",
                     TOKEN_SIZE - 1);
}

/* Reads no further than that line, because a terminal has no end. Dropping NULs decodes UTF-16. */
static bool token_line_read(FILE *file, char line[LINE_SIZE])
{
    char token[TOKEN_SIZE];

    for (size_t total = 0, used = 0; total < INPUT_BYTES_MAX; total++) {
        const int byte = getc(file);
        if (byte > 0 && used < LINE_SIZE - 1)
            line[used++] = (char)byte;
        if (byte != EOF && byte != '\n')
            continue;
        line[used] = '\0';
        if (token_find(line, token))
            return true;
        if (byte == EOF)
            break;
        used = 0;
    }
    return false;
}

static int token_read(struct join_request *request, const char *path)
{
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    char line[LINE_SIZE];

    if (!file)
        return join_fail("cannot read %s: %s", path, strerror(errno));
    const bool has_token = token_line_read(file, line);
    if (file != stdin)
        fclose(file);
    return has_token ? token_take(request, line) : join_fail("the input has no token");
}

static int option_take(struct arguments *arguments, int option, const char *value)
{
    const struct group *group;
    int64_t number = 0;

    switch (option) {
    case 'd':
        arguments->request.directory = value;
        return *value && strlen(value) < PATH_MAX ? 0 : join_fail("that is not a directory's name");
    case 'f':
        arguments->token_file = value;
        return 0;
    case 'g':
        if (!(group = getgrnam(value)) &&
            (option_parse_int(value, &number) < 0 || number < 0 || number >= UINT32_MAX))
            return join_fail("there is no group %s", value);
        arguments->request.group = group ? group->gr_gid : (gid_t)number;
        return 0;
    case 'l':
        arguments->leaves = true;
        return 0;
    case 'p':
        if (option_parse_int(value, &number) < 0 || number < 1 || number > UINT16_MAX)
            return join_fail("%s is not a port", value);
        arguments->request.port = (uint16_t)number;
        return 0;
    case 'h':
    case 'V':
        fputs(option == 'h' ? usage : "gluster-join (Mortar) " MORTAR_VERSION "\n", stdout);
        exit(0);
    default:
        fputs(usage, stderr);
        return 1;
    }
}

static int arguments_parse(struct arguments *arguments, int argc, char **argv)
{
    static const struct long_option options[] = {
        { "directory", required_argument, NULL, 'd' },
        { "token-file", required_argument, NULL, 'f' },
        { "group", required_argument, NULL, 'g' },
        { "leave", no_argument, NULL, 'l' },
        { "port", required_argument, NULL, 'p' },
        { "help", no_argument, NULL, 'h' },
        { "version", no_argument, NULL, 'V' },
        { 0 },
    };
    struct join_request *request = &arguments->request;

    for (int option; (option = getopt_long(argc, argv, "h", options, NULL)) != -1;)
        if (option_take(arguments, option, optarg ?: ""))
            return 1;
    const bool needs_token = !arguments->leaves && (request->group == (gid_t)-1 ||
                                                    arguments->token_file || argc - optind != 1);
    if (argc - optind != (needs_token && !arguments->token_file ? 2 : 1) ||
        !argv[optind][strspn(argv[optind], ", ")] || (!needs_token && request->directory)) {
        fputs(usage, stderr);
        return 1;
    }
    request->servers = argv[optind];
    if (!needs_token)
        return 0;
    if (arguments->token_file || strcmp(argv[optind + 1], "-") == 0)
        return token_read(request, arguments->token_file ?: "-");
    const int status = token_take(request, argv[optind + 1]);
    memset(argv[optind + 1], 'x', strlen(argv[optind + 1])); /* ps shows it */
    return status;
}

static void main_fiber(void *arg)
{
    struct arguments *arguments = arg;
    const struct join_request *request = &arguments->request;

    arguments->status = arguments->leaves   ? leave_run(request)
                        : request->token[0] ? join_run(request)
                                            : share_run(request);
    lanes_stop();
}

int main(int argc, char **argv)
{
    struct arguments arguments = { .request = { .port = GLUSTERD_PORT, .group = (gid_t)-1 } };

    if (arguments_parse(&arguments, argc, argv))
        return STATUS_USAGE;
    umask(022); /* a group must reach its key */
    signal(SIGPIPE, SIG_IGN);
    log_fix_level(LOG_NONE);
    const int ret = env_init(NULL, 0) ?: lanes_run(main_fiber, &arguments);
    return ret < 0 ? join_fail("cannot start: %s", strerror(-ret)) : arguments.status;
}
