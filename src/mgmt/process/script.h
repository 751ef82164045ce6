/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Snapshot methods that are scripts, such as those for thin LVM and ZFS. The guide describes their
 * interface. These functions wait for the script. */
#pragma once

#include "mgmt/glusterd.h"

#define METHOD_LVM "lvm"
#define METHOD_ZFS "zfs"

enum {
    SCRIPT_OUTPUT_SIZE = 1024
};

/* Runs `METHOD VERB FIRST [SECOND]`. `output` gets what it printed, or why it failed. */
must_check int script_run(const struct paths *paths, const char *method, const char *verb,
                          const char *first, const char *second, char output[SCRIPT_OUTPUT_SIZE]);
/* Asks each script about the brick. Returns the first one's fields for the brick's entry, or NULL.
 * `number` is the brick's, from 1. */
json_t *script_probe(const struct paths *paths, const char *brick, const char *id, size_t number);
/* Where the device is mounted, given a brick's path and the part of it that is on the device. NULL:
 * they do not match. Free it. */
char *script_mount_point(const char *path, const char *subdir) nowait;
/* Both do nothing if it is so already. */
must_check int script_mount(const struct paths *paths, const char *method, const char *device,
                            const char *point, char output[SCRIPT_OUTPUT_SIZE]);
must_check int script_unmount(const struct paths *paths, const char *method, const char *device,
                              const char *point, char output[SCRIPT_OUTPUT_SIZE]);
