/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "find/arguments.h"

#include <getopt.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/quantity.h"

enum {
    STATUS_USAGE = 2
};

static const char usage[] =
    "usage: glusterfind create SESSION VOLUME [--force] [--reset-session-time]\n"
    "       glusterfind pre SESSION VOLUME OUTFILE [--regenerate-outfile] [OPTIONS]\n"
    "       glusterfind post SESSION VOLUME\n"
    "       glusterfind delete SESSION VOLUME\n"
    "       glusterfind list [--session SESSION] [--volume VOLUME]\n"
    "       glusterfind query VOLUME OUTFILE (--since-time T [--end-time T] | --full) [OPTIONS]\n"
    "OPTIONS: --full, --no-encode, --disable-partial, --output-prefix PREFIX,\n"
    "         -N|--only-namespace-changes, --tag-for-full-find TAG, --type f|d|both,\n"
    "         --field-separator SEPARATOR, --debug\n"
    "T: seconds since 1970, or " DATE_FORMS "\n";

/* operands: s, v and o for the session, volume and output file. flags: `val` of struct option. */
static const struct {
    const char *name, *operands, *flags;
} commands[] = {
    [FIND_CREATE] = { "create", "sv", "Dfr" },   [FIND_DELETE] = { "delete", "sv", "D" },
    [FIND_LIST] = { "list", "", "Dsv" },         [FIND_POST] = { "post", "sv", "D" },
    [FIND_PRE] = { "pre", "svo", "DFnpPNTtSg" }, [FIND_QUERY] = { "query", "vo", "DFnpPNTtSbe" },
};

static const struct option options[] = {
    { "help", no_argument, NULL, 'h' },
    { "debug", no_argument, NULL, 'D' },
    { "force", no_argument, NULL, 'f' },
    { "reset-session-time", no_argument, NULL, 'r' },
    { "session", required_argument, NULL, 's' },
    { "volume", required_argument, NULL, 'v' },
    { "full", no_argument, NULL, 'F' },
    { "no-encode", no_argument, NULL, 'n' },
    { "disable-partial", no_argument, NULL, 'p' },
    { "output-prefix", required_argument, NULL, 'P' },
    { "only-namespace-changes", no_argument, NULL, 'N' },
    { "tag-for-full-find", required_argument, NULL, 'T' },
    { "type", required_argument, NULL, 't' },
    { "field-separator", required_argument, NULL, 'S' },
    { "regenerate-outfile", no_argument, NULL, 'g' },
    { "since-time", required_argument, NULL, 'b' },
    { "end-time", required_argument, NULL, 'e' },
    { 0 },
};

static int misuse(const char *what, const char *word)
{
    fprintf(stderr, "%sglusterfind: error: %s%s\n", usage, what, word);
    return STATUS_USAGE;
}

static bool time_parse(const char *text, int64_t *ret_s)
{
    if (quantity_date(text, ZONE_LOCAL, ret_s) == 0)
        return *ret_s < UINT32_MAX;
    *ret_s = strtoll(text, NULL, 10);
    return *text && !text[strspn(text, "0123456789")] && *ret_s < UINT32_MAX;
}

static bool value_take(struct arguments *arguments, int flag, const char *value)
{
    const struct {
        int flag;
        const char **text;
        bool *is_set;
    } rows[] = {
        { 's', .text = &arguments->session },      { 'v', .text = &arguments->volume },
        { 'o', .text = &arguments->outfile },      { 'P', .text = &arguments->prefix },
        { 'T', .text = &arguments->tag },          { 'S', .text = &arguments->separator },
        { 't', .text = &arguments->type },         { 'D', .is_set = &arguments->is_debugged },
        { 'f', .is_set = &arguments->is_forced },  { 'r', .is_set = &arguments->resets_time },
        { 'F', .is_set = &arguments->is_full },    { 'n', .is_set = &arguments->is_raw },
        { 'N', .is_set = &arguments->only_names }, { 'g', .is_set = &arguments->regenerates },
    };

    for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
        if (rows[i].flag == flag && rows[i].text)
            *rows[i].text = value;
        else if (rows[i].flag == flag)
            *rows[i].is_set = true;
    if (flag == 'b' || flag == 'e')
        return time_parse(value, flag == 'b' ? &arguments->since_s : &arguments->end_s);
    if (flag == 't')
        return strcmp(value, "f") == 0 || strcmp(value, "d") == 0 || strcmp(value, "both") == 0;
    if (flag == 's' || flag == 'v') /* they name directories */
        return *value && *value != '.' && !strpbrk(value, "/\n") && strlen(value) <= NAME_MAX;
    return true;
}

static int words_parse(int argc, char **argv, struct arguments *arguments)
{
    const char *operand = commands[arguments->command].operands;

    opterr = 0;
    for (int flag; (flag = getopt_long(argc, argv, "hN", options, NULL)) != -1;) {
        if (flag == 'h')
            return fputs(usage, stdout) < 0;
        if (!strchr(commands[arguments->command].flags, flag))
            return misuse("unrecognized or incomplete argument: ", argv[optind - 1]);
        if (!value_take(arguments, flag, optarg))
            return misuse("invalid value: ", optarg);
    }
    for (; *operand && optind < argc; operand++, optind++)
        if (!value_take(arguments, *operand, argv[optind]))
            return misuse("invalid name: ", argv[optind]);
    if (*operand)
        return misuse("too few arguments", "");
    return optind < argc ? misuse("unrecognized argument: ", argv[optind]) : ARGUMENTS_OK;
}

int arguments_parse(int argc, char **argv, struct arguments *ret_arguments)
{
    *ret_arguments = (struct arguments){
        .prefix = ".", .tag = "NEW", .separator = " ", .type = "both", .since_s = -1, .end_s = -1
    };
    if (argc < 2)
        return misuse("too few arguments", "");
    if (strcmp(argv[1], "-h") == 0 || strcmp(argv[1], "--help") == 0)
        return fputs(usage, stdout) < 0;
    for (unsigned i = 0; i < ARRAY_SIZE(commands); i++)
        if (strcmp(commands[i].name, argv[1]) == 0) {
            ret_arguments->command = i;
            return words_parse(argc - 1, argv + 1, ret_arguments);
        }
    return misuse("invalid command: ", argv[1]);
}
