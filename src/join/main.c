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
    STATUS_USAGE = 2
};

static const char usage[] =
    "Usage: gluster-join [OPTION]... SERVER {TOKEN | - | --token-file FILE}\n"
    "       gluster-join --leave SERVER\n"
    "Makes this host a client of a secured pool. 'gluster client add' prints the token.\n"
    "With -, it is read from standard input.\n\n"
    "  --group GROUP     let this group use the key, besides root\n"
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
    if (!token_parse(text, request->authority))
        return join_fail("that is not a token from 'gluster client add', which has %d characters",
                         TOKEN_SIZE - 1);
    memcpy(request->token, text, TOKEN_SIZE);
    return 0;
}

static int token_read(struct join_request *request, const char *path)
{
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");
    char word[128];

    if (!file)
        return join_fail("cannot read %s: %s", path, strerror(errno));
    const bool has_word = fscanf(file, "%127s", word) == 1;
    if (file != stdin)
        fclose(file);
    return has_word ? token_take(request, word) : join_fail("the input has no token");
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
    if (argc - optind != (arguments->leaves || arguments->token_file ? 1 : 2) || !*argv[optind] ||
        (arguments->leaves && request->directory)) {
        fputs(usage, stderr);
        return 1;
    }
    request->server = argv[optind];
    if (arguments->leaves)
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

    arguments->status = arguments->leaves ? leave_run(arguments->request.server)
                                          : join_run(&arguments->request);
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
