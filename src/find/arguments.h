/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* glusterfind's command line. */
#pragma once

#include "core/auto.h"

enum find_command {
    FIND_CREATE,
    FIND_DELETE,
    FIND_LIST,
    FIND_POST,
    FIND_PRE,
    FIND_QUERY,
};

struct arguments {
    enum find_command command;
    const char *session, *volume, *outfile; /* NULL: not given */
    const char *prefix, *tag, *separator, *type;
    int64_t since_s, end_s; /* -1: not given */
    bool is_forced, resets_time, regenerates, is_full, is_raw, only_names, is_debugged;
};

enum {
    ARGUMENTS_OK = -1
};

/* Returns ARGUMENTS_OK, or the exit status after it has printed the help or what is wrong. */
must_check int arguments_parse(int argc, char **argv, struct arguments *ret_arguments);
