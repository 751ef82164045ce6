/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Reads the log of earlier releases, which was in the files of libraft's libuv back end. */
#pragma once

#include <jansson.h>

#include "core/auto.h"

/* *ret_log is {"snapshot": text, "entries": [[term, text], ...]}; either may be absent. That log
 * had one server, so all its entries are committed. -ENOENT: there is none; -EBUSY: a glusterd is
 * using it; -EBADMSG: damaged. */
must_check int log_legacy_read(const char *dir, json_t **ret_log);
/* Atomically, as far as log_legacy_read can tell. */
must_check int log_legacy_remove(const char *dir);
