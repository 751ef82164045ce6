/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Lays a report out as lines, for a screen of any size or for a pipe. */
#include <stdarg.h>
#include <stdlib.h>

#include "cli/top/text.h"
#include "cli/top/top.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

#define CUT ".."

enum {
    COLUMNS_MAX = 10,
    NARROWEST = 8, /* to which a column of names is cut */
    WARNINGS_MAX = 3,
};

struct printer {
    const struct top_page *page;
    size_t lines_left;
};

static void line_print(struct printer *printer, enum top_line kind, const char *format, ...)
    printf_like(3, 4);

static void line_print(struct printer *printer, enum top_line kind, const char *format, ...)
{
    va_list args;

    if (printer->lines_left == 0)
        return;
    printer->lines_left--;
    va_start(args, format);
    json_auto_t *line = json_vsprintf(format, args);
    va_end(args);
    AUTO_FREE char *text = text_printable(json_string_value(line) ?: "");
    if (text && printer->page->columns)
        text[text_head_bytes(text, printer->page->columns)] = '\0';
    printer->page->print(kind, text ?: "");
}

/* --- tables ----------------------------------------------------------------------------------- */

enum column_kind {
    COLUMN_NUMBER,
    COLUMN_NAME, /* may lose its end */
    COLUMN_PATH, /* may lose its start */
};

struct table {
    unsigned count;
    enum column_kind kinds[COLUMNS_MAX];
    size_t widths[COLUMNS_MAX];
    json_t *rows; /* of printable cells; the first has the headings */
};

static void cell_add(struct table *table, json_t *row, enum column_kind kind, const char *text)
{
    const size_t index = json_array_size(row);
    AUTO_FREE char *printable = text_printable(*text ? text : "-");

    assert(index < COLUMNS_MAX);
    table->count = MAX(table->count, (unsigned)index + 1);
    table->kinds[index] = kind;
    table->widths[index] = MAX(table->widths[index], text_width(printable ?: ""));
    json_array_append_new(row, json_string_nocheck(printable ?: ""));
}

static json_t *row_add(struct table *table)
{
    json_t *row = json_array();

    return json_array_append_new(table->rows, row) == 0 ? row : NULL;
}

/* Narrows the widest column of names until the table fits. A path is worth two other names. */
static void table_fit(struct table *table, size_t columns, size_t gap)
{
    size_t width = gap * (table->count - 1);

    for (unsigned i = 0; i < table->count; i++)
        width += table->widths[i];
    for (; columns && width > columns; width--) {
        size_t *widest = NULL, most = 0;
        for (unsigned i = 0; i < table->count; i++) {
            const size_t excess = table->widths[i] * (table->kinds[i] == COLUMN_PATH ? 1 : 2);
            if (table->kinds[i] != COLUMN_NUMBER && table->widths[i] > NARROWEST && excess > most) {
                widest = &table->widths[i];
                most = excess;
            }
        }
        if (!widest)
            return;
        --*widest;
    }
}

/* Returns the blanks that must follow it. */
static size_t cell_write(FILE *out, enum column_kind kind, size_t width, const char *text)
{
    if (kind == COLUMN_NUMBER) {
        fprintf(out, "%*s", (int)width, text);
        return 0;
    }
    if (text_width(text) <= width) {
        fputs(text, out);
        return width - text_width(text);
    }
    width -= strlen(CUT);
    AUTO_FREE char *part = kind == COLUMN_PATH ? strdup(text_tail(text, width))
                                               : strndup(text, text_head_bytes(text, width));
    fprintf(out, kind == COLUMN_PATH ? CUT "%s" : "%s" CUT, part ?: "");
    return width - text_width(part ?: "");
}

/* Frees the rows. */
static void table_print(struct printer *printer, struct table *table)
{
    const size_t columns = printer->page->columns, gap = columns && columns < 100 ? 1 : 2;

    table_fit(table, columns, gap);
    for (size_t i = 0; i < json_array_size(table->rows); i++) {
        const json_t *row = json_array_get(table->rows, i);
        char *line = NULL;
        size_t bytes, blanks = 0;
        FILE *out = open_memstream(&line, &bytes);
        for (size_t j = 0; out && j < json_array_size(row); j++) {
            fprintf(out, "%*s", (int)blanks, "");
            blanks = gap + cell_write(out, table->kinds[j], table->widths[j],
                                      json_string_value(json_array_get(row, j)));
        }
        if (out && fclose(out) == 0)
            line_print(printer, i == 0 ? LINE_HEADINGS : LINE_PLAIN, "%s", line);
        free(line);
    }
    json_decref(table->rows);
}

/* --- the load --------------------------------------------------------------------------------- */

static struct human number_text(long long number, const char *unit)
{
    struct human result;

    snprintf(result.text, sizeof(result.text), "%lld%s", number, unit);
    return result;
}

/* At most five columns wide. */
static struct human bytes_text(long long bytes)
{
    const char *unit = " KMGTPE";
    double value = (double)bytes;
    struct human result;

    if (bytes < 1000)
        return number_text(bytes, "");
    for (; value >= 1000; value /= 1024)
        unit++;
    snprintf(result.text, sizeof(result.text), "%.*f%c", value < 99.95, value, *unit);
    return result;
}

static struct human figure_text(const json_t *report, const json_t *row, const char *field)
{
    const long long value = field_number(row, field);
    const long long total = field_number(json_object_get(report, "total"), field);

    if (strcmp(field, "load") == 0)
        return number_text(total > 0 ? (long long)(100 * (double)value / (double)total + 0.5) : 0,
                           "%");
    if (strcmp(field, "read") == 0 || strcmp(field, "written") == 0)
        return bytes_text(value);
    return number_text(value, "");
}

static void load_print(struct printer *printer, const struct top_settings *settings,
                       const json_t *report, size_t rows_max)
{
    static const char *const figures[TOP_SORTS] = { "LOAD", "OPS/s", "READ/s", "WRITE/s",
                                                    "WAIT ms" };
    static const char *const names[][2] = { { "client", "CLIENT" },
                                            { "user", "USER" },
                                            { "process", "PROCESS" },
                                            { "volume", "VOLUME" },
                                            { "directory", "DIRECTORY" } };
    const json_t *list = json_object_get(report, settings->view->field);
    struct table table = { .rows = json_array() };

    for (size_t i = 0; i <= MIN(json_array_size(list), rows_max); i++) {
        const json_t *item = i > 0 ? json_array_get(list, i - 1) : NULL;
        json_t *row = row_add(&table);
        for (unsigned j = 0; j < TOP_SORTS; j++)
            cell_add(&table, row, COLUMN_NUMBER,
                     item ? figure_text(report, item, top_sorts[j].field).text : figures[j]);
        for (size_t j = 0; j < ARRAY_SIZE(names); j++)
            if (!settings->volume || strcmp(names[j][0], "volume") != 0)
                cell_add(&table, row, j + 1 < ARRAY_SIZE(names) ? COLUMN_NAME : COLUMN_PATH,
                         item ? field_text(item, names[j][0]) : names[j][1]);
    }
    table_print(printer, &table);
    if (json_array_size(list) == 0)
        line_print(printer, LINE_PLAIN, "No requests.");
}

void top_sort(const json_t *report, const struct top_choice *sort)
{
    for (unsigned view = 0; view < TOP_VIEWS; view++) {
        json_t *list = json_object_get(report, top_views[view].field);
        for (size_t i = 1; i < json_array_size(list); i++) {
            json_auto_t *row = json_incref(json_array_get(list, i));
            size_t place = i;
            for (; place > 0; place--) {
                const json_t *above = json_array_get(list, place - 1);
                if (command_truth(row, "remainder") != command_truth(above, "remainder") ||
                    field_number(above, sort->field) >= field_number(row, sort->field))
                    break;
            }
            json_array_remove(list, i);
            json_array_insert(list, place, row);
        }
    }
}

/* --- locks ------------------------------------------------------------------------------------ */

static void party_add(struct table *table, json_t *row, const json_t *party)
{
    const char *user = field_text(party, "user"), *process = field_text(party, "process");
    json_auto_t *text = json_sprintf("%s%s%s%s%s", user, *user ? "@" : "",
                                     field_text(party, "client"), *process ? " " : "", process);

    cell_add(table, row, COLUMN_NAME, json_string_value(text) ?: "");
}

static void locks_print(struct printer *printer, const struct top_settings *settings,
                        const json_t *report, size_t rows_max)
{
    struct table table = { .rows = json_array() };
    json_t *row = row_add(&table);

    cell_add(&table, row, COLUMN_NUMBER, "WAITED");
    cell_add(&table, row, COLUMN_NAME, "WAITER");
    cell_add(&table, row, COLUMN_NAME, "LOCK HOLDER");
    cell_add(&table, row, COLUMN_PATH, "FILE");
    for_each_in(lock, report, "locks") {
        if (lock_index >= rows_max)
            break;
        json_auto_t *file = json_sprintf("%s%s%s%s",
                                         settings->volume ? "" : field_text(lock, "volume"),
                                         settings->volume ? "" : ":", field_text(lock, "path"),
                                         command_truth(lock, "internal") ? " (internal)" : "");
        const long long ms = field_number(lock, "milliseconds");
        struct human waited = human_seconds(field_number(lock, "seconds"));
        if (ms > 0 && ms < 1000)
            snprintf(waited.text, sizeof(waited.text), "%lld ms", ms);
        row = row_add(&table);
        cell_add(&table, row, COLUMN_NUMBER, waited.text);
        party_add(&table, row, json_object_get(lock, "waiter"));
        party_add(&table, row, json_object_get(lock, "holder"));
        cell_add(&table, row, COLUMN_PATH, json_string_value(file) ?: "");
    }
    line_print(printer, LINE_PLAIN, "%s", "");
    table_print(printer, &table);
}

/* --- the page --------------------------------------------------------------------------------- */

static void head_print(struct printer *printer, const struct top_settings *settings,
                       const json_t *report)
{
    const json_t *total = json_object_get(report, "total");
    const size_t gaps = field_count(report, "incomplete");
    const size_t shown = printer->page->lines && gaps > WARNINGS_MAX ? WARNINGS_MAX - 1 : gaps;

    line_print(printer, LINE_PLAIN, "Each second: %s, %s read, %s written",
               human_count(field_number(total, "operations"), "operation", "operations").text,
               human_bytes(field_number(total, "read")).text,
               human_bytes(field_number(total, "written")).text);
    for_each_in(gap, report, "incomplete")
        if (gap_index < shown)
            line_print(printer, LINE_WARNING, "%s", json_string_value(gap) ?: "");
    if (shown < gaps)
        line_print(printer, LINE_WARNING, "%zu more are not counted: see 'gluster --json top%s%s'.",
                   gaps - shown, settings->volume ? " " : "", settings->volume ?: "");
    line_print(printer, LINE_PLAIN, "%s", "");
}

void top_page_print(const struct top_page *page, const struct top_settings *settings,
                    const json_t *report, const char *trouble)
{
    enum {
        FRAME_LINES = 2
    }; /* of the locks: a blank line and the headings */
    struct printer printer = { page, page->lines ?: SIZE_MAX };

    line_print(&printer, LINE_TITLE, "%s%s by %s, sorted by %s",
               settings->volume ? "Volume " : "All volumes", settings->volume ?: "",
               settings->view->word, settings->sort->word);
    if (trouble)
        line_print(&printer, LINE_WARNING, "%s", trouble);
    if (!report) {
        line_print(&printer, LINE_PLAIN, "Measuring...");
        return;
    }
    head_print(&printer, settings, report);
    const size_t rows = printer.lines_left - MIN(printer.lines_left, 1);
    const size_t spare = rows - MIN(rows, MAX(field_count(report, settings->view->field), 1));
    const size_t room = MAX(spare, rows / 2);
    const size_t locks = MIN(field_count(report, "locks"), room - MIN(room, FRAME_LINES));
    load_print(&printer, settings, report, rows - (locks ? locks + FRAME_LINES : 0));
    if (locks)
        locks_print(&printer, settings, report, locks);
}
