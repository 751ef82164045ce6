/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* .glusterfs/mortar/leases: one record for each descriptor that is lent. It is written without a
 * sync, since no descriptor lease outlives the host. All functions run inside hop. */
#pragma once

#include "brick/lease_record.h"
#include "xlators/storage/posix/posix.h"

must_check int lease_journal_write(const struct posix *posix, uint32_t slot,
                                   const struct lease_record *record);
/* Returns the number of slots in *ret_records, which the caller frees. */
must_check int lease_journal_read(const struct posix *posix, struct lease_record **ret_records);
/* Whether the file was lent for writing. True also if the journal cannot be read. */
bool lease_journal_has_writer(const struct posix *posix, const gfid_t *gfid);
