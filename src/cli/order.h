/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A command line on its way: found in the table of commands, parsed, sent, answered, shown.
 *
 *     status = order_run(&cli, words, count);
 *
 * A row of the table (table.c) is all that there is to know of a command. */
#pragma once

#include <jansson.h>
#include <stdio.h>

#include "cli/cli.h"
#include "cli/json/view.h"

enum order_next {
    ORDER_SEND,
    ORDER_USAGE,  /* what is wrong was said, or is plain from the usage that follows */
    ORDER_FAILED, /* what is wrong was said, and the usage would not help */
    ORDER_OVER,   /* the user said no, or has the answer */
};

enum order_flags {
    ORDER_IS_LOCAL = 1,      /* needs no glusterd */
    ORDER_IS_LONG = 2,       /* may take ten minutes */
    ORDER_ERRNO_ENDS = 16,   /* the status of a failure is its errno, negated */
    ORDER_FAILS_AS_TEXT = 8, /* --xml is for success only */
    ORDER_XML_FAILS = 4,     /* --xml does not hide a failure from the exit status */
    ORDER_IN_FULL = 32,      /* its first word has no abbreviations: they are another's */
    ORDER_NO_INITIAL = 64,   /* the first letter of its second word means another command */
    ORDER_VERB_IN_FULL = 128, /* its second word has no abbreviations */
};

enum help_list {
    HELP_PEER,
    HELP_VOLUME,
    HELP_BITROT,
    HELP_QUOTA,
    HELP_SNAPSHOT,
    HELP_GLOBAL,
    HELP_SYSTEM,
    HELP_MONITORING,
    HELP_CLIENT,
    HELP_NONE
};

struct order {
    const struct cli *cli;
    const struct order_kind *kind;
    char **args; /* what follows the fixed words; NULL behind the last */
    unsigned count;
    const char *doing; /* "$d" of the kind's lines; static */
    json_t *request;
    json_t *quantities;  /* {NAME: TEXT}, to be repeated; a reply may add more */
    const json_t *reply; /* when it is shown */
};

struct order_kind {
    const char *pattern; /* the usage, and the line of help; its first words are fixed */
    const char *help;
    enum help_list list;
    unsigned flags;
    const char *command; /* of docs/management.md */
    /* Makes order->request from order->args, and asks. NULL: there is nothing to parse. */
    enum order_next (*parse)(struct order *order);
    /* In place of parse and all below, for a command that sends its own requests: a status. */
    int (*run)(struct order *order);
    /* Lines for stdout and stderr, where $V is the volume, $m glusterd's message, $M the same
     * behind a colon, $N the same on a line of its own, $d what parse said that it is doing. */
    const char *done, *failed;
    const char *failed_too;                 /* the same for stdout */
    int (*show)(const struct order *order); /* in place of done: a status */
    /* Success and failure alike, as XML. NULL: this command has none, and prints text. */
    int (*show_xml)(const struct order *order);
    const char *element, *xml_done, *xml_failed; /* for the shapes of show.h that many share */
    const struct view_field *json;               /* for --json; NULL: the text, as "message" */
};

/* Runs one command line, without its global options: a status. */
int order_run(const struct cli *cli, char **words, unsigned count);

/* For parsers. The value is taken over. */
void order_set(struct order *order, const char *key, json_t *value);
/* For parsers: a success repeats the value with its unit. */
void order_repeat_size(struct order *order, const char *name, uint64_t bytes);
void order_repeat_seconds(struct order *order, const char *name, uint64_t seconds);
/* The request's field, for whoever shows the answer. */
const char *order_text(const struct order *order, const char *key);
/* The volume that the request names, or else the reply. */
const char *order_volume(const struct order *order);
/* For parsers of what this version does not have, where glusterd need not be asked: the message, as
 * XML for who wants that. */
enum order_next order_absent(const struct order *order, const char *message);
/* One of the kind's lines, filled in; the caller's. */
char *order_line(const struct order *order, const char *line);
