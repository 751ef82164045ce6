/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/host/ledger.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include "core/env.h"
#include "core/log.h"
#include "xlators/mount/fuse/host/owner.h"

/* Only the pages that have had records take memory. */
#define LEDGER_BYTES (sizeof(struct ledger) + LEDGER_RECORDS_MAX * sizeof(struct ledger_record))
#define FILE_BYTES (LEDGER_BYTES + LEDGER_CONTACTS_SIZE)

static int descriptor = -1;
static struct ledger *_Atomic ledger;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* of the next, and record_count */
static struct ledger_record *first_free;

static int ledger_map(void)
{
    AUTO_FD file = memfd_create("mortar-ledger", MFD_CLOEXEC);
    struct rlimit limit;

    if (getrlimit(RLIMIT_FSIZE, &limit) == 0 && limit.rlim_cur < FILE_BYTES)
        return -EFBIG; /* ftruncate would raise a signal */
    if (file < 0 || ftruncate(file, FILE_BYTES) < 0)
        return -errno;
    void *shared = mmap(NULL, LEDGER_BYTES, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (shared == MAP_FAILED)
        return -errno;
    /* A core dump would fill the holes, and a huge page would be mostly unused. */
    (void)madvise(shared, LEDGER_BYTES, MADV_DONTDUMP);
    (void)madvise(shared, LEDGER_BYTES, MADV_NOHUGEPAGE);
    descriptor = TAKE_FD(file);
    ledger = shared;
    return 0;
}

struct ledger *ledger_open(void)
{
    assert(descriptor < 0);
    const int ret = ledger_map();
    if (ret < 0)
        log_warn("fuse", ret, "cannot share the mount's state: a crash will end the mount");
    return ledger;
}

int ledger_descriptor(void)
{
    return descriptor;
}

void ledger_abandon(void)
{
    owner_forbid_recovery();
    ledger = NULL;
}

void ledger_store_contacts(const char *text)
{
    const struct iovec iov = { (void *)(uintptr_t)text,
                               MIN(strlen(text) + 1, (size_t)LEDGER_CONTACTS_SIZE) };

    (void)env_pwritev(descriptor, &iov, 1, LEDGER_BYTES, 0); /* the command line's remain */
}

char *ledger_read_contacts(int fd)
{
    AUTO_FREE char *text = calloc(1, LEDGER_CONTACTS_SIZE + 1);
    const struct iovec iov = { text, LEDGER_CONTACTS_SIZE };

    return text && env_preadv(fd, &iov, 1, LEDGER_BYTES) > 0 ? TAKE(text) : NULL;
}

static struct ledger_record *record_take(struct ledger *current)
{
    HOLD(&mutex);
    struct ledger_record *record = first_free;

    if (record)
        first_free = record->next_free;
    else if (current->record_count < LEDGER_RECORDS_MAX)
        record = &current->records[current->record_count++];
    return record;
}

struct ledger_record *ledger_add(const gfid_t *gfid)
{
    struct ledger *current = ledger;
    struct ledger_record *record = current ? record_take(current) : NULL;

    if (record) {
        memset(record, 0, sizeof(*record));
        record->gfid = *gfid;
    } else if (current) {
        ledger_abandon();
        log_warn("fuse", 0, "more than %d files are in use: a crash will end the mount",
                 LEDGER_RECORDS_MAX);
    }
    return record;
}

void ledger_remove(struct ledger_record *record)
{
    if (!record)
        return;
    record->kind = RECORD_NONE;
    HOLD(&mutex);
    record->next_free = first_free;
    first_free = record;
}

void ledger_mark(struct ledger_record *record, uint32_t marks, bool is_set)
{
    if (!record || (record->marks & marks) == (is_set ? marks : 0))
        return;
    if (is_set)
        record->marks |= marks;
    else
        record->marks &= ~marks;
}
