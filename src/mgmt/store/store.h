/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The configuration as the files of spec/disk.md 7, which tools and a genuine glusterd read.
 * Each file is replaced whole and durably; nothing here knows of the log.
 *
 *     ret = store_write(dir, before, now);       // only what differs
 *     ret = store_read(dir, &config, error);     // files of ours or of a genuine one
 */
#pragma once

#include "mgmt/config/config.h"

enum { STORE_ERROR_SIZE = 512 };

/* before: what the files hold already; NULL: unknown, all is looked at. Volumes that are gone
 * are removed. Volume files (*.vol) are written too. -ENOSPC, ...: some files may be new; call
 * it again. What store_check refuses is refused here too. */
must_check int store_write(const char *dir, const struct config *before, const struct config *now);
/* Before a volume goes into the log: whether files can hold it. -EINVAL, -EEXIST or -ENAMETOOLONG,
 * and why: a value of two lines, bricks whose names differ in dashes and slashes only, ... */
must_check int store_check(const struct config *config, const struct volume *volume,
                           char error[STORE_ERROR_SIZE]) nowait;
/* -ENOENT: an empty directory. Peers come without keys or epoch. error names file and
 * line. With known (or NULL) what is damaged is as known says, where that has it: the log tells,
 * and a damaged vols/X/info stays as X.info.damaged. */
must_check int store_read(const char *dir, const struct config *known, struct config **ret_config,
                          char error[STORE_ERROR_SIZE]);
/* Whether the files say what config says: 1 or 0, or -errno. With before also 1 when a crash of
 * ours left them half way from there: each file says the one or the other. What changes while
 * bricks run (ports, the state of a rebalance) does not count, nor does the order of options,
 * which a genuine glusterd turns round when it starts. Volume files are no part of it. */
must_check int store_holds(const char *dir, const struct config *before,
                           const struct config *config);
/* The port where a brick listened last: kept in its file, part of no digest. */
must_check int store_set_port(const char *dir, const struct volume *volume, unsigned brick,
                              uint16_t port);
uint16_t store_get_port(const char *dir, const struct volume *volume, unsigned brick);
/* The op-version that a client needs to mount the volume, as its file says. */
unsigned store_client_op_version(const struct volume *volume) nowait;
unsigned store_op_version(const struct volume *volume) nowait; /* that its servers need */
