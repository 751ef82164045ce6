/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The change journal in a volume's configuration. */
#pragma once

#include "mgmt/config/volume.h"

#define JOURNAL_OPTION "changelog.changelog"
#define JOURNAL_LINE "mortar-journal" /* its generation */

/* 0: it is off, or GlusterFS turned it on. */
uint64_t journal_generation(const struct volume *volume) nowait;
