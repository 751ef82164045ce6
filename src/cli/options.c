/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/options.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "cli/names.h"
#include "cli/table.h"
#include "core/env.h"
#include "core/option.h"
#include "core/paths.h"
#include "core/quantity.h"
#include "core/version.h"
#include "rpc/tls.h"

enum {
    TIMEOUT_MAX_S = 7 * 24 * 3600
};

/* Each returns OPTIONS_GO_ON or a status; STATUS_BAD_OPTION: the value is none. */
typedef int option_fn(struct cli *cli, const char *value);

static int take_help(struct cli *cli, const char *value)
{
    (void)cli, (void)value;
    help_general();
    return 0;
}

static int take_version(struct cli *cli, const char *value)
{
    (void)cli, (void)value;
    version_print(stdout);
    return 0;
}

static int take_print_logdir(struct cli *cli, const char *value)
{
    (void)cli, (void)value;
    say(LOG_DIR);
    return 0;
}

static int take_print_statedumpdir(struct cli *cli, const char *value)
{
    (void)cli, (void)value;
    say(STATEDUMP_DIR);
    return 0;
}

static int take_mode(struct cli *cli, const char *value)
{
    cli->is_script = strcmp(value, "script") == 0;
    return cli->is_script || strcmp(value, "interactive") == 0 ? OPTIONS_GO_ON : STATUS_BAD_OPTION;
}

static int take_xml(struct cli *cli, const char *value)
{
    (void)value;
    cli->is_xml = true;
    cli->is_json = false;
    return OPTIONS_GO_ON;
}

static int take_json(struct cli *cli, const char *value)
{
    (void)value;
    cli->is_json = true;
    cli->is_xml = false;
    return OPTIONS_GO_ON;
}

static int take_watch(struct cli *cli, const char *value)
{
    (void)value;
    cli->watches = true;
    return OPTIONS_GO_ON;
}

static int take_wignore(struct cli *cli, const char *value)
{
    (void)value;
    cli->ignores_bricks = true;
    return OPTIONS_GO_ON;
}

/* For what is not here: a log of heal info's own; add-brick, which is refused. */
static int take_nothing(struct cli *cli, const char *value)
{
    (void)cli, (void)value;
    return OPTIONS_GO_ON;
}

static int take_host(struct cli *cli, const char *value)
{
    cli->host = *value ? value : NULL;
    return OPTIONS_GO_ON;
}

static int take_inet6(struct cli *cli, const char *value)
{
    (void)value;
    cli->family = AF_INET6;
    return OPTIONS_GO_ON;
}

static int take_socket(struct cli *cli, const char *value)
{
    cli->socket = value;
    return OPTIONS_GO_ON;
}

static int take_secure(struct cli *cli, const char *value)
{
    bool is_secure;

    (void)cli;
    if (option_parse_bool(value, &is_secure) < 0)
        complain("invalid secure-mgmt value (ignored)");
    else
        tls_management_set(is_secure ? TLS_ALWAYS : TLS_NEVER);
    return OPTIONS_GO_ON;
}

static int take_log_file(struct cli *cli, const char *value)
{
    cli->log_path = value;
    return OPTIONS_GO_ON;
}

static int take_log_level(struct cli *cli, const char *value)
{
    return log_level_parse(value, &cli->log_level) < 0 ? STATUS_BAD_OPTION : OPTIONS_GO_ON;
}

static int take_timeout(struct cli *cli, const char *value)
{
    uint64_t timeout_s;

    if ((number_parse(value, &timeout_s) < 0 &&
         quantity_duration_in(value, NS_PER_S, &timeout_s) < 0) || timeout_s == 0) {
        complain("timeout value should be a positive integer");
        complain("Hint: it takes " DURATION_FORMS ".");
        return STATUS_BAD_TIMEOUT;
    }
    cli->timeout_s = (unsigned)MIN(timeout_s, TIMEOUT_MAX_S);
    return OPTIONS_GO_ON;
}

static const struct {
    const char *name; /* with "=": a value follows */
    option_fn *take;
} options[] = {
    { "--help", take_help },
    { "--version", take_version },
    { "--print-logdir", take_print_logdir },
    { "--print-statedumpdir", take_print_statedumpdir },
    { "--mode=", take_mode },
    { "--xml", take_xml },
    { "--json", take_json },
    { "--watch", take_watch },
    { "--nolog", take_nothing },
    { "--wignore", take_wignore },
    { "--wignore-partition", take_nothing },
    { "--remote-host=", take_host },
    { "--inet6", take_inet6 },
    { "--glusterd-sock=", take_socket },
    { "--secure-mgmt=", take_secure },
    { "--log-file=", take_log_file },
    { "--log-level=", take_log_level },
    { "--timeout=", take_timeout },
};

static int option_index(const char *word)
{
    for (unsigned i = 0; i < ARRAY_SIZE(options); i++) {
        size_t bytes = strlen(options[i].name);
        bool has_value = options[i].name[bytes - 1] == '=';
        if (strncmp(word, options[i].name, bytes) == 0 && (has_value || !word[bytes]))
            return (int)i;
    }
    return -1;
}

static int option_take(struct cli *cli, const char *word)
{
    const int i = option_index(word);
    int ret = i < 0 ? STATUS_BAD_OPTION : options[i].take(cli, word + strlen(options[i].name));

    if (ret == STATUS_BAD_OPTION) {
        say("unrecognized option %s\n", word);
        usage_general();
    }
    return ret;
}

/* `volume geo-replication V S::V config ...` has options of its own. */
static bool are_for_another(char **words, unsigned count)
{
    return count > 4 && strncmp(words[1], "geo", 3) == 0 && strncmp(words[4], "co", 2) == 0;
}

int options_take(struct cli *cli, char **words, unsigned *count)
{
    unsigned kept = 0;
    bool is_over = are_for_another(words, *count);

    for (unsigned i = 0; i < *count; i++) {
        if (is_over || strncmp(words[i], "--", 2) != 0) {
            words[kept++] = words[i];
            continue;
        }
        if (!words[i][2]) {
            is_over = true;
            continue;
        }
        if (are_for_another(words, kept) && option_index(words[i]) < 0) {
            words[kept++] = words[i]; /* one of ours came first, such as --mode=script */
            continue;
        }
        int status = option_take(cli, words[i]);
        if (status != OPTIONS_GO_ON)
            return status;
    }
    words[kept] = NULL;
    *count = kept;
    return OPTIONS_GO_ON;
}
