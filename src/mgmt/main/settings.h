/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What glusterd is started with: its command line, and the options of glusterd.vol.
 *
 *     settings_parse(&settings, argc, argv);              // ends the process on a mistake
 *     ret = settings_load(&settings, error);              // reads glusterd.vol; fills paths
 */
#pragma once

#include "core/log.h"
#include "core/option.h"
#include "mgmt/glusterd.h"

enum { SETTINGS_OVERRIDES_MAX = 64, SETTINGS_ERROR_SIZE = 1024 };

struct settings_override { /* --xlator-option GLOB.KEY=VALUE */
    const char *glob, *key, *value;
};

/* The fields of the options table; paths is made from them. */
struct settings_options {
    char *work_dir, *run_dir, *log_dir, *socket, *bind, *family, *metrics_port, *accepted_hosts;
    int64_t listen_port, base_port, max_port;
    int64_t keepalive_s, keepalive_interval_s, keepalive_count;
    bool allow_insecure, is_witness;
};

struct settings {
    const char *name;                  /* base name of argv[0] */
    char *command_line;                /* as typed, joined by blanks */
    char *volfile;                     /* absolute; NULL: the usual one, if it is there */
    char *log_path, *pid_file;         /* absolute; NULL: the usual ones */
    struct log_config log;
    struct settings_override overrides[SETTINGS_OVERRIDES_MAX];
    unsigned override_count;
    const char *env;                   /* --io-engine; NULL: as the kernel allows */
    bool no_daemon, debug;

    struct settings_options options;
    struct option_set accounts;        /* the options with BROKER_OPTION_PREFIX */
    struct paths paths;                /* without node */
};

void settings_parse(struct settings *ret_settings, int argc, char **argv);
/* -EINVAL, -ENOENT, ...: error says which file and what about it. */
must_check int settings_load(struct settings *settings, char error[SETTINGS_ERROR_SIZE]);
/* The same from a volume file's text, for tests. */
must_check int settings_apply(struct settings *settings, const char *text, size_t bytes,
                              char error[SETTINGS_ERROR_SIZE]);
/* Nothing may use paths any more. */
void settings_fini(struct settings *settings) nowait;
