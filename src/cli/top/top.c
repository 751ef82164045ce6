/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/top/top.h"

#include <errno.h>
#include <locale.h>
#include <unistd.h>

#include "cli/health/health.h"
#include "cli/health/terminal.h"
#include "cli/table.h"
#include "rpc/json_fields.h"

const struct top_choice top_views[TOP_VIEWS] = {
    { "process", "processes", 'p' },
    { "client", "clients", 'c' },
    { "user", "users", 'u' },
    { "directory", "directories", 'd' },
};

const struct top_choice top_sorts[TOP_SORTS] = {
    { "load", "load", 'l' },       { "operations", "operations", 'o' }, { "read", "read", 'r' },
    { "written", "written", 'w' }, { "waiting", "waiting", 't' },
};

static const struct top_choice *choice_named(const struct top_choice *choices, unsigned count,
                                             const char *word)
{
    for (unsigned i = 0; i < count; i++)
        if (strcmp(choices[i].word, word) == 0)
            return &choices[i];
    return NULL;
}

/* The other words come in pairs, so a volume may be named "by" or "sort". */
static bool settings_parse(const struct order *order, struct top_settings *ret_settings)
{
    struct top_settings settings = { order->count % 2 ? order->args[0] : NULL, top_views,
                                     top_sorts };

    for (unsigned i = order->count % 2; i < order->count; i += 2) {
        if (strcmp(order->args[i], "by") == 0)
            settings.view = choice_named(top_views, TOP_VIEWS, order->args[i + 1]);
        else if (strcmp(order->args[i], "sort") == 0)
            settings.sort = choice_named(top_sorts, TOP_SORTS, order->args[i + 1]);
        else
            return false;
        if (!settings.view || !settings.sort)
            return false;
    }
    *ret_settings = settings;
    return true;
}

static void line_print(enum top_line kind, const char *text)
{
    (void)kind;
    say("%s", text);
}

static int once_run(const struct order *order, const struct top_settings *settings)
{
    json_auto_t *report = reply_fetch(order, TOP_LIMIT_S);

    top_sort(report, settings->sort);
    if (order->cli->is_json)
        return reply_print_json(report) == 0 && !reply_has_failed(report) ? 0 : STATUS_FAILED;
    if (!reply_has_failed(report)) {
        top_page_print(&(struct top_page){ .print = line_print }, settings, report, NULL);
        return 0;
    }
    top_complain(report);
    return STATUS_FAILED;
}

void top_complain(const json_t *reply)
{
    complain("top: failed: %s", field_text(reply, "message"));
    if (field_number(reply, "errno") == EPERM)
        complain("Hint: it names users and files, so run it as root on a server");
    else if (*field_text(reply, "hint"))
        complain("Hint: %s", field_text(reply, "hint"));
}

int top_run(struct order *order)
{
    struct top_settings settings;
    int status = -1;

    if (order->cli->is_xml || !settings_parse(order, &settings)) {
        usage_print(order->kind);
        return STATUS_FAILED;
    }
    if (settings.volume)
        order_set(order, "volume", json_string(settings.volume));
    setlocale(LC_CTYPE, "");
    if (!order->cli->is_json && !order->cli->is_script && terminal_is_present() &&
        isatty(STDIN_FILENO))
        status = top_screen_run(order, settings);
    return status < 0 ? once_run(order, &settings) : status;
}
