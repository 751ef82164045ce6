/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/records/journal.h"

uint64_t journal_generation(const struct volume *volume)
{
    return volume_has(volume, JOURNAL_OPTION) ? generation_get(volume, JOURNAL_LINE) : 0;
}
