/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/leases/lease_journal.h"

#include <errno.h>
#include <stdlib.h>

#include "fop/keys.h"
#include "graph/bypass.h"

static const char name[] = LEASES_FILE;

/* Opened for each use: a writable descriptor would prevent a read-only remount of an idle brick. */
int lease_journal_write(const struct posix *posix, uint32_t slot, const struct lease_record *record)
{
    struct lease_record copy = *record;
    const struct iovec iov = { &copy, sizeof(copy) };

    assert(slot < LEASE_SLOTS);
    AUTO_FD fd = env_openat(posix->mortar_fd, name, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC,
                            0600);
    if (fd < 0)
        return fd;
    ssize_t bytes = env_pwritev(fd, &iov, 1, slot * sizeof(copy), 0);
    if (bytes < 0)
        return (int)bytes;
    return bytes == sizeof(copy) ? 0 : -ENOSPC;
}

int lease_journal_read(const struct posix *posix, struct lease_record **ret_records)
{
    return lease_records_read(posix->mortar_fd, name, ret_records);
}

bool lease_journal_has_writer(const struct posix *posix, const gfid_t *gfid)
{
    AUTO_FREE struct lease_record *records = NULL;
    int count = lease_journal_read(posix, &records);

    for (int i = 0; i < count; i++)
        if ((records[i].rights & BYPASS_WRITE) && gfid_equal(&records[i].gfid, gfid))
            return true;
    return count < 0;
}
