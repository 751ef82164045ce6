/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "vhost/arguments.h"

#include <err.h>
#include <getopt.h>
#include <linux/virtio_blk.h>
#include <stdlib.h>
#include <string.h>

#include "core/version.h"

#define SCHEME "gluster://"
#define URL_FORM SCHEME "HOST[:PORT][,HOST...]/VOLUME/PATH"

enum {
    EXIT_USAGE = 2,
    PORT_DEFAULT = 24007,
    LOCK_WAIT_S_DEFAULT = 30,
    LOCK_WAIT_S_MAX = 3600,
};

static const char usage[] =
    "Usage: gluster-vhost-user-blk [OPTION...] --socket PATH\n"
    "           " URL_FORM "\n"
    "Serves a raw image to one virtual machine.\n\n"
    "  --socket PATH        the unix socket to create\n"
    "  --read-only          refuse writes, and share the image with other readers\n"
    "  --serial TEXT        the disk's serial number, up to 20 bytes\n"
    "  --raw                serve the image even if it begins like a qcow2 file\n"
    "  --lock-wait SECONDS  how long a guest waits for an image that is in use (30)\n"
    "  --log-level LEVEL    ERROR, WARNING, INFO (the default) or DEBUG\n"
    "  --help, --version\n";

static unsigned parse_number(const char *text, const char *what, unsigned min, unsigned max)
{
    char *end;
    const unsigned long number = strtoul(text, &end, 10);

    if (end == text || *end || number < min || number > max)
        errx(EXIT_USAGE, "%s must be a number from %u to %u, not '%s'", what, min, max, text);
    return (unsigned)number;
}

static bool parse_host(char *text, struct arguments *arguments)
{
    const bool has_brackets = text[0] == '[';
    char *rest = text + has_brackets;
    const char *name = strsep(&rest, has_brackets ? "]" : ":");

    if (arguments->host_count == HOSTS_MAX)
        errx(EXIT_USAGE, "at most %d hosts can be named", HOSTS_MAX);
    if (has_brackets && (!rest || *strsep(&rest, ":")))
        return false;
    arguments->hosts[arguments->host_count].name = name;
    arguments->hosts[arguments->host_count++].port = rest ? (int)parse_number(rest, "the port", 1,
                                                                              UINT16_MAX)
                                                          : PORT_DEFAULT;
    return *name;
}

static bool parse_url(const char *url, struct arguments *arguments)
{
    if (strncmp(url, SCHEME, strlen(SCHEME)) != 0)
        return false;
    char *rest = arguments->url = strdup(url + strlen(SCHEME));
    char *hosts = strsep(&rest, "/");
    arguments->volume = strsep(&rest, "/");
    arguments->path = rest;
    bool is_valid = rest && *rest && *arguments->volume;
    while (is_valid && hosts)
        is_valid = parse_host(strsep(&hosts, ","), arguments);
    return is_valid;
}

static void apply_option(int option, struct arguments *arguments)
{
    switch (option) {
    case 's':
        arguments->socket = optarg;
        break;
    case 'r':
        arguments->is_read_only = true;
        break;
    case 'R':
        arguments->is_raw = true;
        break;
    case 'n':
        if (strlen(optarg) > VIRTIO_BLK_ID_BYTES)
            errx(EXIT_USAGE, "--serial takes at most %d bytes", VIRTIO_BLK_ID_BYTES);
        arguments->serial = optarg;
        break;
    case 'w':
        arguments->lock_wait_s = parse_number(optarg, "--lock-wait", 0, LOCK_WAIT_S_MAX);
        break;
    case 'l':
        if (log_level_parse(optarg, &arguments->log_level) < 0)
            errx(EXIT_USAGE, "unknown log level '%s'", optarg);
        break;
    case 'h':
        fputs(usage, stdout);
        exit(EXIT_SUCCESS);
    case 'V':
        version_print(stdout);
        exit(EXIT_SUCCESS);
    default:
        errx(EXIT_USAGE, "see --help");
    }
}

void arguments_parse(int argc, char **argv, struct arguments *ret_arguments)
{
    static const struct option options[] = {
        { "socket", required_argument, NULL, 's' },
        { "read-only", no_argument, NULL, 'r' },
        { "raw", no_argument, NULL, 'R' },
        { "serial", required_argument, NULL, 'n' },
        { "lock-wait", required_argument, NULL, 'w' },
        { "log-level", required_argument, NULL, 'l' },
        { "help", no_argument, NULL, 'h' },
        { "version", no_argument, NULL, 'V' },
        { 0 },
    };

    *ret_arguments = (struct arguments){
        .socket = "", .serial = "", .lock_wait_s = LOCK_WAIT_S_DEFAULT, .log_level = LOG_INFO
    };
    for (int option; (option = getopt_long(argc, argv, "", options, NULL)) != -1;)
        apply_option(option, ret_arguments);
    if (!*ret_arguments->socket)
        errx(EXIT_USAGE, "--socket is required; see --help");
    if (optind != argc - 1 || !parse_url(argv[optind], ret_arguments))
        errx(EXIT_USAGE, "expected exactly one " URL_FORM);
}
