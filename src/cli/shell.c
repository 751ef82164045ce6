/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/shell.h"

#include <editline/readline.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/names.h"
#include "cli/options.h"
#include "cli/order.h"
#include "cli/server.h"
#include "cli/table.h"
#include "core/bom.h"

static int line_run(const struct cli *cli, char *line, bool *ret_is_over)
{
    AUTO_FREE char **words = NULL;
    struct cli own = *cli; /* options of this line are this line's */

    int words_count = line_split(line, &words);
    if (words_count < 0)
        return STATUS_FAILED;
    unsigned count = (unsigned)words_count;
    *ret_is_over = count > 0 && (strcmp(words[0], "quit") == 0 || strcmp(words[0], "exit") == 0);
    if (count == 0 || *ret_is_over)
        return 0;
    int status = options_take(&own, words, &count);
    if (status == OPTIONS_GO_ON)
        status = count ? order_run(&own, words, count) : 0;
    fflush(stdout);
    return status;
}

/* --- from a pipe ------------------------------------------------------------------------------ */

static int pipe_run(const struct cli *cli)
{
    AUTO_FREE char *line = NULL;
    size_t size = 0;
    struct cli script = *cli;
    bool is_over = false, is_reached = false;
    int status = 0;

    script.is_script = true;
    while (status == 0 && !is_over && getline(&line, &size, stdin) >= 0) {
        if (!is_reached && server_reach(cli, cli->timeout_s ? cli->timeout_s : TIMEOUT_S) < 0) {
            say("Connection failed. Please check if gluster daemon is operational.");
            return STATUS_TIMED_OUT;
        }
        is_reached = true;
        status = line_run(&script, line + bom_bytes(line, strlen(line)), &is_over);
    }
    return status;
}

/* --- at a prompt ------------------------------------------------------------------------------ */

struct completions {
    char **words; /* as readline wants them: the common beginning first, NULL last */
    size_t count;
};

static void completion_add(const char *word, void *arg)
{
    struct completions *all = arg;
    char **words = realloc(all->words, (all->count + 3) * sizeof(*words));

    if (!words)
        return;
    all->words = words;
    if (all->count == 0)
        words[0] = strdup(word);
    size_t same = 0;
    while (words[0] && word[same] && words[0][same] == word[same])
        same++;
    if (words[0])
        words[0][same] = '\0';
    words[++all->count] = strdup(word);
    words[all->count + 1] = NULL;
}

static char **complete(const char *start, int from, int to)
{
    AUTO_FREE char *before = strndup(rl_line_buffer, (size_t)from);
    AUTO_FREE char **words = NULL;
    struct completions all = {};

    (void)to;
    rl_attempted_completion_over = 1; /* names of files are no words of commands */
    int count = before ? line_split(before, &words) : -1;
    if (count >= 0)
        table_complete(words, (unsigned)count, start, completion_add, &all);
    return all.words;
}

static int prompt_run(const struct cli *cli)
{
    bool is_over = false;
    char *line;

    rl_readline_name = "gluster";
    rl_attempted_completion_function = complete;
    using_history();
    while (!is_over && (line = readline("gluster> "))) {
        if (line[strspn(line, " \t")])
            add_history(line);
        (void)line_run(cli, line,
                       &is_over); /* a command that fails has said so, and ends nothing */
        free(line);
    }
    if (!is_over)
        say("%s", "");
    return 0;
}

int shell_run(const struct cli *cli)
{
    complain("Welcome to gluster prompt, type 'help' to see the available commands.");
    return isatty(STDIN_FILENO) ? prompt_run(cli) : pipe_run(cli);
}
