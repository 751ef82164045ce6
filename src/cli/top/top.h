/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `gluster top`: a live screen on a terminal, and otherwise one table or JSON. */
#pragma once

#include "cli/order.h"

enum {
    TOP_LIMIT_S = 10, /* for glusterd's reply */
    TOP_VIEWS = 4,
    TOP_SORTS = 5,
};

struct top_choice {
    const char *word;  /* on the command line */
    const char *field; /* of the reply */
    int key;           /* on the screen */
};

/* The first of each is the default. */
extern const struct top_choice top_views[TOP_VIEWS], top_sorts[TOP_SORTS];

struct top_settings {
    const char *volume; /* NULL: the pool */
    const struct top_choice *view, *sort;
};

int top_run(struct order *order);
/* Says why glusterd has refused. */
void top_complain(const json_t *reply);

/* screen.c. Returns a status, or -1 if the terminal cannot be used. */
int top_screen_run(const struct order *order, struct top_settings settings);

/* page.c */
enum top_line {
    LINE_PLAIN,
    LINE_TITLE,
    LINE_HEADINGS,
    LINE_WARNING
};

struct top_page {
    unsigned columns, lines; /* 0: no limit */
    /* Gets each line, which is printable in the locale and no wider than `columns`. */
    void (*print)(enum top_line kind, const char *text);
};

/* report NULL: none has come yet. trouble: a warning, or NULL. */
void top_page_print(const struct top_page *page, const struct top_settings *settings,
                    const json_t *report, const char *trouble);
/* Sorts the report's lists. */
void top_sort(const json_t *report, const struct top_choice *sort);
