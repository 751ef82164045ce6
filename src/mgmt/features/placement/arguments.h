/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Checks that the placement commands share. Each refuses the change when it fails. */
#pragma once

#include "mgmt/command/change.h"
#include "mgmt/config/records/placement.h"

/* These leave the value alone if the request lacks the key. "none" and "off" clear it. */
must_check int argument_label(struct change *change, const char *key, char label[DISK_LABEL_SIZE]);
must_check int argument_seconds(struct change *change, const char *key, uint64_t *seconds);
must_check int argument_size(struct change *change, uint64_t *bytes);
/* The disks that "disk" names, as HOST or HOST:/path. There is at least one. */
must_check int argument_disks(struct change *change, const struct disk_list *disks,
                              bool is_named[DISKS_MAX]);
