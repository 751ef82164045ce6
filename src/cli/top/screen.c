/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The live screen. Another thread asks glusterd, so keys work even while nothing replies. */
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>

#include "cli/health/health.h"
#include "cli/top/top.h"
#include "core/env.h"
#include "rpc/json_fields.h"
#include "rpc/top_wire.h"

#define NCURSES_NOMACROS
#include <curses.h>

#define KEYS "By Process Client User Directory   Sort Load Ops Read Written Time   Quit"

enum {
    KEY_WAIT_MS = 100,
    STEP_MS = 50,
    LATE_S = 4,
    KEY_INTERRUPT = 3,
    KEY_END_OF_FILE = 4,
    KEY_STOP = 26,
    PAIR_WARNING = 1,
};

/* --- the thread that asks --------------------------------------------------------------------- */

struct feed {
    const struct order *order;
    _Atomic bool must_stop;
    json_t *_Atomic reply; /* the latest one that the screen has not taken */
};

static void *feed_run(void *arg)
{
    struct feed *feed = arg;

    while (!feed->must_stop) {
        const uint64_t next_ns = env_now_ns() + TOP_WINDOW_MS * NS_PER_MS;
        json_decref(atomic_exchange(&feed->reply, reply_fetch(feed->order, TOP_LIMIT_S)));
        do
            env_sleep(STEP_MS * NS_PER_MS);
        while (!feed->must_stop && env_now_ns() < next_ns);
    }
    return NULL;
}

/* Signals, such as that of a resize, must interrupt the screen's wait. */
static int feed_start(struct feed *feed, pthread_t *ret_thread)
{
    sigset_t all, before;

    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    const int ret = -pthread_create(ret_thread, NULL, feed_run, feed);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return ret;
}

/* --- drawing ---------------------------------------------------------------------------------- */

struct state {
    struct top_settings settings;
    json_t *report;  /* the latest, or NULL */
    json_t *failure; /* a later reply, or NULL */
    uint64_t heard_ns;
};

static int next_line;

static void line_draw(enum top_line kind, const char *text)
{
    static const attr_t looks[] = {
        [LINE_TITLE] = A_BOLD, [LINE_HEADINGS] = A_REVERSE, [LINE_WARNING] = A_BOLD
    };
    const attr_t colour = kind == LINE_WARNING ? (attr_t)COLOR_PAIR(PAIR_WARNING) : 0;

    attrset((int)(looks[kind] | colour));
    mvhline(next_line, 0, ' ' | looks[kind], COLS);
    mvaddstr(next_line++, 0, text);
    attrset(A_NORMAL);
}

/* The words that begin with a capital are the keys, but for the two labels. */
static void keys_draw(void)
{
    move(LINES - 1, 0);
    for (const char *at = KEYS; *at && at - KEYS < COLS - 1; at++) {
        const bool is_label = strncmp(at, "By ", 3) == 0 || strncmp(at, "Sort ", 5) == 0;
        const bool is_key = *at >= 'A' && *at <= 'Z' && !is_label;
        addch(is_key ? (chtype)(*at - 'A' + 'a') | A_BOLD | A_UNDERLINE : (chtype)*at);
    }
}

static void draw(const struct state *state)
{
    const long long age_s = (long long)((env_now_ns() - state->heard_ns) / NS_PER_S);
    const struct top_page page = { (unsigned)MAX(COLS, 1), (unsigned)MAX(LINES - 1, 1), line_draw };
    json_auto_t *trouble = state->failure || age_s >= LATE_S
                               ? json_sprintf("No new figures for %lld s: %s", age_s,
                                              command_text(state->failure, "message",
                                                           "waiting for glusterd"))
                               : NULL;

    erase();
    next_line = 0;
    top_sort(state->report, state->settings.sort);
    top_page_print(&page, &state->settings, state->report, json_string_value(trouble));
    if (LINES > 1)
        keys_draw();
    refresh();
}

/* --- input ------------------------------------------------------------------------------------ */

/* Returns whether to go on. */
static bool key_take(struct top_settings *settings, int key)
{
    for (unsigned i = 0; i < TOP_VIEWS; i++)
        if (key == top_views[i].key)
            settings->view = &top_views[i];
    for (unsigned i = 0; i < TOP_SORTS; i++)
        if (key == top_sorts[i].key)
            settings->sort = &top_sorts[i];
    if (key == KEY_STOP)
        raise(SIGTSTP);
    return key != 'q' && key != KEY_INTERRUPT && key != KEY_END_OF_FILE;
}

/* Ends at a key, when the terminal is gone, or if the very first reply is a failure. */
static void screen_loop(struct feed *feed, struct state *state)
{
    uint64_t drawn_ns = 0;

    for (int key = KEY_RESIZE; key_take(&state->settings, key) && isatty(STDIN_FILENO);
         key = getch()) {
        json_t *reply = atomic_exchange(&feed->reply, NULL);
        if (reply) {
            json_decref(state->failure);
            state->failure = reply_has_failed(reply) ? reply : NULL;
        }
        if (reply && !state->failure) {
            json_decref(state->report);
            state->report = reply;
            state->heard_ns = env_now_ns();
        }
        if (state->failure && !state->report)
            return;
        if (reply || key != ERR || env_now_ns() >= drawn_ns + NS_PER_S) {
            draw(state);
            drawn_ns = env_now_ns();
        }
    }
}

static void terminal_prepare(void)
{
    raw();
    noecho();
    curs_set(0);
    keypad(stdscr, true);
    timeout(KEY_WAIT_MS);
    if (!env_variable("NO_COLOR") && has_colors() && start_color() == OK &&
        use_default_colors() == OK)
        init_pair(PAIR_WARNING, COLOR_YELLOW, -1);
}

int top_screen_run(const struct order *order, struct top_settings settings)
{
    struct feed feed = { .order = order };
    struct state state = { .settings = settings, .heard_ns = env_now_ns() };
    SCREEN *screen = newterm(NULL, stdout, stdin);
    pthread_t thread;

    if (!screen)
        return -1;
    terminal_prepare();
    const bool has_thread = feed_start(&feed, &thread) == 0;
    if (has_thread)
        screen_loop(&feed, &state);
    endwin();
    delscreen(screen);
    if (!has_thread)
        return -1;
    feed.must_stop = true;
    while (pthread_tryjoin_np(thread, NULL) != 0) {
        lanes_stop(); /* abandons a request that is under way */
        env_sleep(STEP_MS * NS_PER_MS);
    }
    const bool has_failed = state.failure && !state.report;
    if (has_failed)
        top_complain(state.failure);
    json_decref(feed.reply);
    json_decref(state.report);
    json_decref(state.failure);
    return has_failed ? STATUS_FAILED : 0;
}
