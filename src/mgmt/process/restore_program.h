/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Runs gluster-restore, as a client of this server. */
#pragma once

#include "mgmt/glusterd.h"

/* Appends SERVER PORT VOLUME LOG to the array. -ENOMEM */
must_check int restore_words_add(const struct paths *paths, const char *volume, json_t *words)
    nowait;
/* Waits for it, and returns its status as from waitpid(2). input 0: none. */
must_check int restore_program_run(const struct paths *paths, const json_t *words, int input,
                                   int output);
