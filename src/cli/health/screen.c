/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The health report as one screen: a summary line, which is all that a monitoring system shows,
 * then servers, volumes and findings. */
#include <ctype.h>
#include <stdarg.h>

#include "cli/health/health.h"
#include "cli/health/terminal.h"
#include "cli/placement/placement.h"
#include "rpc/human.h"
#include "rpc/json_fields.h"

enum {
    ROWS_MAX = 10,    /* of a longer table, only the rows that need attention are shown */
    FINDINGS_MAX = 4, /* with one code */
    INDENT = 2
};

struct cell {
    char text[128];
};

static struct cell cell(const char *format, ...) printf_like(1, 2);

static struct cell cell(const char *format, ...)
{
    struct cell result;
    va_list args;

    va_start(args, format);
    vsnprintf(result.text, sizeof(result.text), format, args);
    va_end(args);
    return result;
}

static struct cell upper(const char *word)
{
    struct cell result = cell("%s", word);

    for (char *at = result.text; *at; at++)
        *at = (char)toupper((unsigned char)*at);
    return result;
}

/* Empty if it is zero or not known. */
static struct cell count_cell(long long count)
{
    return cell("%s", count > 0 ? human_count(count, "", "").text : "");
}

static struct cell share_cell(long long used, long long all)
{
    return all > 0 ? cell("%.0f%%", 100.0 * (double)used / (double)all) : cell("%s", "");
}

static struct cell size_cell(const json_t *object)
{
    return cell("%s", field_is_known(object, "size")
                          ? human_bytes(field_number(object, "size")).text
                          : "");
}

static struct cell redundancy_cell(const json_t *object)
{
    const long long count = field_number(object, "redundancy");

    if (!field_is_known(object, "redundancy") || count < 0)
        return cell("-");
    const long long servers = command_number(object, "server-redundancy", count);
    const long long disks = command_number(object, "disk-redundancy", count);
    if (servers < count)
        return cell("%s, %s", human_count(count, "brick", "bricks").text,
                    disks == 0 ? "0 disks" : human_count(servers, "server", "servers").text);
    return cell("%s", count ? human_count(count, "brick", "bricks").text : "none");
}

static void omitted_print(size_t count, const char *one, const char *many)
{
    if (count > 0)
        paragraph_print(0, STYLE_DIM,
                        cell("%s not shown", human_count((long long)count, one, many).text).text);
}

/* --- the pool --------------------------------------------------------------------------------- */

static void summary_print(const json_t *report)
{
    long long servers_up = 0, slow = 0, bricks = 0, bricks_up = 0;

    for_each_in(server, report, "servers") {
        servers_up += field_is(server, "state", "up");
        slow += field_is(server, "state", "slow");
        bricks += field_number(server, "bricks");
        bricks_up += field_number(server, "bricks-up");
    }
    styled_print(style_of(field_text(report, "status")), upper(field_text(report, "status")).text);
    printf(": %lld of %s %s", servers_up + slow,
           human_count((long long)field_count(report, "servers"), "server", "servers").text,
           slow ? "connected" : "up");
    if (slow)
        printf(" (%lld slow to reply)", slow);
    if (bricks > 0)
        printf(", %lld of %s up", bricks_up, human_count(bricks, "brick", "bricks").text);
    if (field_count(report, "findings") > 0)
        printf(", %s",
               human_count((long long)field_count(report, "findings"), "finding", "findings").text);
    putchar('\n');
    if (field_is(report, "keys", "enforced"))
        puts("Keys are enforced.");
}

static struct cell version_cell(const json_t *server)
{
    if (field_is_known(server, "version"))
        return cell("%s (%s)", field_text(server, "version"), field_text(server, "commit"));
    return cell("%s", "");
}

static void servers_print(const json_t *report)
{
    struct grid grid = grid_begin("SERVER|STATE*|BRICKS UP>|VERSION|");
    size_t omitted = 0;

    for_each_in(server, report, "servers") {
        const long long bricks = field_number(server, "bricks");
        const long long up = field_number(server, "bricks-up");
        if (field_count(report, "servers") > ROWS_MAX && field_is(server, "state", "up") &&
            up == bricks) {
            omitted++;
            continue;
        }
        grid_row(&grid, (const char *[]){ field_text(server, "name"), field_text(server, "state"),
                                          bricks ? cell("%lld/%lld", up, bricks).text : "",
                                          version_cell(server).text,
                                          command_truth(server, "local") ? "this server" : "" });
    }
    grid_end(&grid);
    omitted_print(omitted, "healthy server is", "healthy servers are");
}

static struct cell left_cell(const json_t *work)
{
    if (field_number(work, "seconds-left") <= 0)
        return cell("%s", "");
    return cell(", %s left", human_seconds(field_number(work, "seconds-left")).text);
}

static struct cell activity_cell(const json_t *volume)
{
    const json_t *heal = json_object_get(volume, "heal");
    const json_t *task = json_object_get(volume, "rebalance");
    struct cell healing = { "" }, moving = { "" };

    if (field_number(heal, "pending") > 0)
        healing = cell("%s to heal%s", count_cell(field_number(heal, "pending")).text,
                       left_cell(heal).text);
    if (field_is(task, "state", "running"))
        moving = cell("%s %lld%%%s", field_text(task, "kind"), field_number(task, "percent"),
                      left_cell(task).text);
    else if (field_is(task, "state", "completed") && field_is(task, "kind", "remove-brick"))
        moving = cell("remove-brick awaits commit");
    return cell("%s%s%s", healing.text, *healing.text && *moving.text ? "; " : "", moving.text);
}

static void volumes_print(const json_t *report)
{
    struct grid grid = grid_begin("VOLUME|STATUS*|LAYOUT|CAN LOSE|SIZE>|USED>|CLIENTS>|ACTIVITY");
    size_t omitted = 0;

    for_each_in(volume, report, "volumes") {
        const bool is_started = field_is(volume, "state", "started");
        const struct cell activity = activity_cell(volume);
        if (field_count(report, "volumes") > ROWS_MAX && field_is(volume, "status", "healthy") &&
            !*activity.text) {
            omitted++;
            continue;
        }
        grid_row(&grid,
                 (const char *[]){
                     field_text(volume, "name"),
                     field_text(volume, is_started ? "status" : "state"),
                     field_text(volume, "layout"), is_started ? redundancy_cell(volume).text : "",
                     size_cell(volume).text,
                     share_cell(field_number(volume, "used"), field_number(volume, "size")).text,
                     is_started ? cell("%zu", field_count(volume, "clients")).text : "",
                     activity.text });
    }
    grid_end(&grid);
    omitted_print(omitted, "healthy volume is", "healthy volumes are");
}

/* --- one volume ------------------------------------------------------------------------------- */

static void brick_add(struct grid *grid, const char *set, const char *redundancy,
                      const json_t *brick)
{
    const long long size = field_number(brick, "size"), inodes = field_number(brick, "inodes");
    const bool is_filling = field_is(brick, "state", "up") && !command_truth(brick, "filled");

    grid_row(grid, (const char *[]){
                       set, redundancy, field_text(brick, "name"),
                       field_is(brick, "role", "arbiter") ? "arbiter" : "",
                       is_filling ? "filling" : field_text(brick, "state"), size_cell(brick).text,
                       share_cell(size - field_number(brick, "free"), size).text,
                       share_cell(inodes - field_number(brick, "inodes-free"), inodes).text,
                       count_cell(field_number(brick, "pending")).text });
}

static void bricks_print(const json_t *volume)
{
    struct grid grid = grid_begin("SET>|CAN LOSE|BRICK|ROLE|STATE*|SIZE>|USED>|INODES>|TO HEAL>");
    const bool has_sets = !field_is(volume, "type", "distribute") &&
                          field_count(volume, "sets") > 1;

    for_each_in(set, volume, "sets")
        for_each_in(brick, set, "bricks") {
            const bool heads_set = has_sets && brick_index == 0;
            brick_add(&grid, heads_set ? cell("%zu", set_index + 1).text : "",
                      heads_set ? redundancy_cell(set).text : "", brick);
        }
    grid_end(&grid);
}

static void addresses_print(const json_t *report)
{
    struct grid grid = grid_begin("FLOATING ADDRESS|STATE*|SERVER");

    for_each_in(row, report, "addresses")
        grid_row(&grid, (const char *[]){ field_text(row, "address"), field_text(row, "state"),
                                          field_text(row, "server") });
    grid_end(&grid);
}

static void points_print(const json_t *volume)
{
    for_each_in(row, volume, "recovery-points")
        if (field_is_known(row, "age"))
            say("Recovery point of %s at %s: %s old", field_text(volume, "name"),
                command_text(row, "secondary", "this site"),
                human_seconds(field_number(row, "age")).text);
}

static void snapshots_print(const json_t *volume)
{
    struct grid grid = grid_begin("SNAPSHOT|STATE*|COPIES>|CAN LOSE");

    for_each_in(row, json_object_get(volume, "snapshots"), "all")
        grid_row(
            &grid,
            (const char *[]){
                field_text(row, "name"), field_text(row, "state"),
                cell("%lld/%lld", field_number(row, "copies"), field_number(row, "bricks")).text,
                redundancy_cell(row).text });
    grid_end(&grid);
}

static void clients_print(const json_t *volume)
{
    struct grid grid = grid_begin("CLIENT|NAME|PID>|KIND|VERSION|READ>|WRITTEN>");

    for_each_in(client, volume, "clients")
        grid_row(&grid, (const char *[]){ field_text(client, "address"), field_text(client, "name"),
                                          field_is_known(client, "pid")
                                              ? cell("%lld", field_number(client, "pid")).text
                                              : "",
                                          field_text(client, "kind"), field_text(client, "version"),
                                          human_bytes(field_number(client, "read")).text,
                                          human_bytes(field_number(client, "written")).text });
    grid_end(&grid);
}

/* --- findings --------------------------------------------------------------------------------- */

static bool have_same(const json_t *a, const json_t *b, const char *key)
{
    return b && field_is(a, key, field_text(b, key));
}

/* What the next finding with this code would repeat is left to that one. */
static void finding_print(const json_t *finding, const json_t *next)
{
    paragraph_print(INDENT, STYLE_PLAIN, field_text(finding, "text"));
    if (field_is_known(finding, "fix") &&
        !(have_same(finding, next, "fix") && have_same(finding, next, "fix-on"))) {
        printf("%*sFix%s", INDENT, "", field_is_known(finding, "fix-on") ? " on " : "");
        styled_print(STYLE_PLAIN, field_text(finding, "fix-on"));
        fputs(": ", stdout);
        styled_print(STYLE_BOLD, field_text(finding, "fix")); /* on one line, to be copied */
        putchar('\n');
    }
    if (!have_same(finding, next, "advice"))
        paragraph_print(INDENT, STYLE_DIM, field_text(finding, "advice"));
    const json_t *last_resort = json_object_get(finding, "last-resort");
    if (last_resort) {
        paragraph_print(INDENT, style_of("warning"), field_text(last_resort, "warning"));
        printf("%*sLast resort: ", INDENT, "");
        styled_print(STYLE_PLAIN, field_text(last_resort, "command"));
        putchar('\n');
    }
}

static void findings_print(const json_t *findings, size_t most)
{
    for (size_t first = 0, end = 0; first < json_array_size(findings); first = end) {
        const json_t *head = json_array_get(findings, first);
        while (have_same(head, json_array_get(findings, end), "code"))
            end++;
        const size_t last = first + MIN(end - first, most) - 1;
        putchar('\n');
        styled_print(style_of(field_text(head, "severity")),
                     upper(field_text(head, "severity")).text);
        putchar(' ');
        styled_print(STYLE_BOLD, field_text(head, "code"));
        putchar('\n');
        for (size_t i = first; i <= last; i++)
            finding_print(json_array_get(findings, i),
                          i < last ? json_array_get(findings, i + 1) : NULL);
        if (last + 1 < end)
            printf("%*s%zu more: see 'gluster health VOLUME' or --json.\n", INDENT, "",
                   end - last - 1);
    }
}

static void gaps_print(const json_t *report)
{
    const size_t count = field_count(report, "incomplete");

    if (count == 0)
        return;
    putchar('\n');
    styled_print(STYLE_WARNING, "INCOMPLETE");
    putchar('\n');
    for_each_in(gap, report, "incomplete")
        if (gap_index < FINDINGS_MAX && json_is_string(gap))
            paragraph_print(INDENT, STYLE_PLAIN, json_string_value(gap));
    if (count > FINDINGS_MAX)
        printf("%*s%zu more: see --json.\n", INDENT, "", count - FINDINGS_MAX);
}

void health_screen_print(const json_t *report, bool is_detailed)
{
    summary_print(report);
    servers_print(report);
    volumes_print(report);
    addresses_print(report);
    for_each_in(volume, report, "volumes")
        points_print(volume);
    placement_tables_print(json_object_get(report, "placement"));
    for_each_in(volume, report, "volumes") {
        if (is_detailed) {
            bricks_print(volume);
            snapshots_print(volume);
            clients_print(volume);
        }
    }
    findings_print(json_object_get(report, "findings"), is_detailed ? SIZE_MAX : FINDINGS_MAX);
    gaps_print(report);
}
