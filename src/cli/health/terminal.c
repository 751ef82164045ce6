/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/health/terminal.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/ioctl.h>

#include "core/env.h"

enum {
    WIDTH_MIN = 40,
    WIDTH_MAX = 100,
    COLUMNS_MAX = 12,
    COLUMN_GAP = 2
};

bool terminal_is_present(void)
{
    const char *kind = env_variable("TERM");

    return isatty(fileno(stdout)) && !(kind && strcmp(kind, "dumb") == 0);
}

static size_t terminal_width(void)
{
    struct winsize size;

    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) < 0 || size.ws_col == 0)
        return WIDTH_MAX;
    return MAX(MIN(size.ws_col, WIDTH_MAX), WIDTH_MIN);
}

enum style style_of(const char *word)
{
    static const struct {
        const char *word;
        enum style style;
    } rows[] = {
        { "healthy", STYLE_GOOD },    { "up", STYLE_GOOD },          { "degraded", STYLE_WARNING },
        { "warning", STYLE_WARNING }, { "unknown", STYLE_WARNING },  { "slow", STYLE_WARNING },
        { "filling", STYLE_WARNING }, { "critical", STYLE_BAD },     { "down", STYLE_BAD },
        { "unreachable", STYLE_BAD }, { "unresponsive", STYLE_BAD }, { "rejected", STYLE_BAD },
        { "diverged", STYLE_BAD },    { "too-old", STYLE_BAD },      { "notice", STYLE_NOTICE },
        { "stopped", STYLE_DIM },     { "created", STYLE_DIM },      { "sidelined", STYLE_WARNING },
    };

    for (unsigned i = 0; i < ARRAY_SIZE(rows); i++)
        if (strcasecmp(rows[i].word, word) == 0)
            return rows[i].style;
    return STYLE_PLAIN;
}

static size_t width_of(const char *text, size_t bytes)
{
    size_t width = 0;

    for (size_t i = 0; i < bytes; i++)
        width += (text[i] & 0xc0) != 0x80;
    return width;
}

static void piece_print(enum style style, const char *text, size_t bytes)
{
    static const char *const codes[] = {
        [STYLE_BOLD] = "1",       [STYLE_DIM] = "2",    [STYLE_GOOD] = "1;32",
        [STYLE_WARNING] = "1;33", [STYLE_BAD] = "1;31", [STYLE_NOTICE] = "1;36",
    };
    const bool is_styled = style != STYLE_PLAIN && terminal_is_present() &&
                           !env_variable("NO_COLOR");
    const unsigned char *at = (const unsigned char *)text, *end = at + bytes;

    if (is_styled)
        printf("\033[%sm", codes[style]);
    for (; at < end; at++) {
        const bool is_c1 = at[0] == 0xc2 && at + 1 < end && at[1] < 0xa0;
        putchar(*at < ' ' || *at == 0x7f || is_c1 ? '?' : *at);
        at += is_c1;
    }
    if (is_styled)
        fputs("\033[0m", stdout);
}

void styled_print(enum style style, const char *text)
{
    piece_print(style, text, strlen(text));
}

void paragraph_print(unsigned indent, enum style style, const char *text)
{
    const size_t width = terminal_width() - indent;

    while (*text) {
        size_t bytes = strcspn(text, " ");
        while (text[bytes]) {
            const size_t longer = bytes + 1 + strcspn(text + bytes + 1, " ");
            if (width_of(text, longer) > width)
                break;
            bytes = longer;
        }
        printf("%*s", (int)indent, "");
        piece_print(style, text, bytes);
        putchar('\n');
        text += bytes + (text[bytes] == ' ');
    }
}

/* --- tables ----------------------------------------------------------------------------------- */

struct column {
    const char *heading;
    size_t heading_bytes, width; /* width 0: it is left out */
    char kind;
};

struct grid grid_begin(const char *headings)
{
    struct grid grid = { json_array(), headings, 1 };

    for (; *headings; headings++)
        grid.columns += *headings == '|';
    assert(grid.columns <= COLUMNS_MAX);
    return grid;
}

void grid_row(struct grid *grid, const char *const cells[])
{
    json_t *row = json_array();

    for (unsigned i = 0; i < grid->columns; i++)
        json_array_append_new(row, json_string_nocheck(cells[i]));
    json_array_append_new(grid->rows, row);
}

static const char *cell_of(const json_t *row, unsigned column)
{
    const char *text = json_string_value(json_array_get(row, column));

    return text ? text : "";
}

static void columns_measure(const struct grid *grid, struct column columns[COLUMNS_MAX])
{
    const char *heading = grid->headings;

    for (unsigned i = 0; i < grid->columns; i++) {
        const size_t bytes = strcspn(heading, "|>*");
        struct column column = { heading, bytes, 0, heading[bytes] };
        for (size_t row = 0; row < json_array_size(grid->rows); row++) {
            const char *cell = cell_of(json_array_get(grid->rows, row), i);
            if (*cell)
                column.width = MAX(column.width, MAX(width_of(cell, strlen(cell)), bytes));
        }
        columns[i] = column;
        heading += strcspn(heading, "|") + 1;
    }
}

/* row NULL: the headings. Blanks are printed only when text follows them. */
static void line_print(const struct grid *grid, const struct column *columns, const json_t *row)
{
    size_t blanks = 0;

    for (unsigned i = 0; i < grid->columns; i++) {
        const struct column *column = &columns[i];
        const char *text = row ? cell_of(row, i) : column->heading;
        const size_t bytes = row ? strlen(text) : column->heading_bytes;
        if (column->width == 0)
            continue;
        const size_t spare = column->width - width_of(text, bytes);
        blanks += column->kind == '>' ? spare : 0;
        if (bytes > 0) {
            printf("%*s", (int)blanks, "");
            piece_print(!row                  ? STYLE_DIM
                        : column->kind == '*' ? style_of(text)
                                              : STYLE_PLAIN,
                        text, bytes);
            blanks = 0;
        }
        blanks += COLUMN_GAP + (column->kind == '>' ? 0 : spare);
    }
    putchar('\n');
}

void grid_end(struct grid *grid)
{
    struct column columns[COLUMNS_MAX];

    columns_measure(grid, columns);
    if (json_array_size(grid->rows) > 0) {
        putchar('\n');
        line_print(grid, columns, NULL);
    }
    for (size_t row = 0; row < json_array_size(grid->rows); row++)
        line_print(grid, columns, json_array_get(grid->rows, row));
    json_decref(TAKE(grid->rows));
}
