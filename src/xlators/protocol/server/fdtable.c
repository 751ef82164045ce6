/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/fdtable.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "core/env.h"

/* --- hosts: who may have how many ------------------------------------------------------------- */
struct fdhost {
    LIST_ENTRY(fdhost) link;
    uint32_t refs;
    _Atomic uint32_t files; /* in its clients' tables, and about to be */
    _Atomic uint64_t quiet_until_ns; /* one was refused, and the log says so */
    char name[];
};
static LIST_HEAD(, fdhost) hosts = LIST_HEAD_INITIALIZER(hosts);
static pthread_mutex_t hosts_mutex = PTHREAD_MUTEX_INITIALIZER;
static struct fdhost unknown = { .refs = 1 };
static _Atomic uint32_t all_files;

static struct fdhost *host_get_locked(const char *name, size_t bytes)
{
    struct fdhost *host;
    LIST_FOREACH (host, &hosts, link)
        if (strncmp(host->name, name, bytes) == 0 && host->name[bytes] == '\0')
            return host;
    host = calloc(1, sizeof(*host) + bytes + 1);
    if (!host)
        return &unknown;
    memcpy(host->name, name, bytes);
    LIST_INSERT_HEAD(&hosts, host, link);
    return host;
}

void fdtable_set_host(struct fdtable *table, const char *peer)
{
    const char *port = strrchr(peer, ':');
    HOLD(&hosts_mutex);
    table->host = host_get_locked(peer, port ? (size_t)(port - peer) : strlen(peer));
    table->host->refs++;
}

static void host_unref(struct fdhost *host)
{
    HOLD(&hosts_mutex);
    if (host == &unknown || --host->refs > 0)
        return;
    LIST_REMOVE(host, link);
    free(host);
}

static void count_files(struct fdtable *table, int n)
{
    table->files += (uint32_t)n;
    table->host->files += (uint32_t)n;
    all_files += (uint32_t)n;
}

/* --- a client's table ------------------------------------------------------------------------- */
void fdtable_init(struct fdtable *table)
{
    *table = (struct fdtable){ .host = &unknown };
    pthread_mutex_init(&table->mutex, NULL);
}

static int grow_locked(struct fdtable *table)
{
    uint32_t room = table->room ? table->room * 2 : 16;
    if (room > FDTABLE_MAX)
        return -EMFILE;
    struct fd **fds = realloc(table->fds, room * sizeof(struct fd *));
    if (!fds)
        return -ENOMEM;
    memset(fds + table->room, 0, (room - table->room) * sizeof(struct fd *));
    table->fds = fds;
    table->room = room;
    return 0;
}

int64_t fdtable_add(struct fdtable *table, struct fd *fd)
{
    HOLD(&table->mutex);
    if (table->closed)
        return -ENOTCONN;
    while (table->lowest < table->room && table->fds[table->lowest])
        table->lowest++;
    if (table->lowest == table->room) {
        int ret = grow_locked(table);
        if (ret < 0)
            return ret;
    }
    table->fds[table->lowest] = fd;
    table->count++;
    count_files(table, 1);
    return table->lowest++;
}

static bool has_room(const struct fdtable *table)
{
    uint64_t most = env_files_max() / FDTABLE_PART;
    uint64_t taken = (uint64_t)table->host->files + all_files;
    uint64_t left = most > taken ? most - taken : 0; /* to the host */
    bool has_few = table->files < most / FDTABLE_FEW_PART && all_files < most;
    return table->files < 2 * left || has_few;
}

bool fdtable_reserve(struct fdtable *table)
{
    enum { ALWAYS_FIT = 16 }; /* under any limit that lets a brick start; spares a system call */

    if (all_files >= ALWAYS_FIT && !has_room(table))
        return false;
    count_files(table, 1);
    return true;
}

bool fdtable_is_news(struct fdtable *table)
{
    uint64_t now_ns = env_now_ns(), until_ns = table->host->quiet_until_ns;
    return now_ns >= until_ns &&
           atomic_compare_exchange_strong(&table->host->quiet_until_ns, &until_ns,
                                          now_ns + FDTABLE_TELL_S * NS_PER_S);
}

void fdtable_unreserve(struct fdtable *table)
{
    count_files(table, -1);
}

struct fd *fdtable_get(struct fdtable *table, int64_t number)
{
    HOLD(&table->mutex);
    if (number < 0 || number >= table->room || !table->fds[number])
        return NULL;
    return fd_ref(table->fds[number]);
}

struct fd *fdtable_take(struct fdtable *table, int64_t number)
{
    HOLD(&table->mutex);
    if (number < 0 || number >= table->room || !table->fds[number])
        return NULL;
    struct fd *fd = table->fds[number];
    table->fds[number] = NULL;
    table->count--;
    count_files(table, -1);
    table->lowest = MIN(table->lowest, (uint32_t)number);
    return fd;
}

static bool is_set(const uint8_t *bits, uint32_t bytes, uint32_t number)
{
    return number / 8 < bytes && bits[number / 8] >> (number % 8) & 1;
}

static bool has_all(struct fdtable *table, const uint8_t *bits, uint32_t bytes)
{
    HOLD(&table->mutex);
    for (uint32_t i = 0; i < bytes * 8; i++)
        if (is_set(bits, bytes, i) && (i >= table->room || !table->fds[i]))
            return false;
    return true;
}

bool fdtable_keep(struct fdtable *table, const uint8_t *bits, uint32_t bytes)
{
    bool is_complete = has_all(table, bits, bytes);
    for (uint32_t i = 0; i < table->room; i++)
        if (!is_complete || !is_set(bits, bytes, i))
            fd_unref(fdtable_take(table, i));
    return is_complete;
}

void fdtable_close(struct fdtable *table)
{
    {
        HOLD(&table->mutex);
        table->closed = true; /* nothing is added from here on */
    }
    for (uint32_t i = 0; i < table->room; i++)
        fd_unref(fdtable_take(table, i));
}

void fdtable_fini(struct fdtable *table)
{
    free(table->fds);
    host_unref(table->host);
    pthread_mutex_destroy(&table->mutex);
}
