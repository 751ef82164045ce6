/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/leases/lease_io.h"

#include "core/env.h"

enum {
    DIRECT_ALIGNMENT = 512,
};

bool lease_io_fits(const struct held_lease *lease, uint32_t flags)
{
    return !(flags & O_APPEND) && !((flags ^ lease->flags) & O_DIRECT) &&
           !(flags & O_SYNC & ~lease->flags);
}

bool lease_io_is_aligned(const struct held_lease *lease, const struct iovec *iov, int count)
{
    uintptr_t bits = 0;

    for (int i = 0; i < count; i++)
        bits |= (uintptr_t)iov[i].iov_base | iov[i].iov_len;
    return !(lease->flags & O_DIRECT) || bits % DIRECT_ALIGNMENT == 0;
}

static struct timespec timespec_of(struct lease_time time)
{
    return (struct timespec){ time.sec, time.nsec };
}

static bool is_same_time(struct timespec a, struct lease_time b)
{
    return a.tv_sec == b.sec && a.tv_nsec == b.nsec;
}

static void fill_stat(const struct held_lease *lease, struct stat *st, struct iatt *ret_stat)
{
    st->st_atim = timespec_of(lease->times.atime);
    st->st_nlink -= st->st_nlink > 0; /* the link in .glusterfs */
    iatt_from_stat(ret_stat, st, &lease->gfid);
}

int lease_io_stat(const struct held_lease *lease, struct iatt *ret_stat)
{
    struct stat st;
    int ret = env_fstat(lease->fd, &st);

    if (ret < 0)
        return ret;
    if (is_same_time(st.st_mtim, lease->times.backing_mtime))
        st.st_mtim = timespec_of(lease->times.mtime);
    if (is_same_time(st.st_ctim, lease->times.backing_ctime))
        st.st_ctim = timespec_of(lease->times.ctime);
    fill_stat(lease, &st, ret_stat);
    return 0;
}

static int64_t wallclock_ns(void)
{
    struct timespec now = env_wallclock();

    return now.tv_sec * (int64_t)NS_PER_S + now.tv_nsec;
}

int lease_io_stat_cheaply(const struct held_lease *lease, struct iatt *ret_stat)
{
    const int64_t second = NS_PER_S;
    int64_t written_ns = lease->written_ns;
    struct stat st;

    if (!written_ns || wallclock_ns() - written_ns > second)
        return lease_io_stat(lease, ret_stat);
    int ret = env_fstat_timeless(lease->fd, &st);
    if (ret < 0)
        return ret;
    st.st_mtim = st.st_ctim = (struct timespec){ written_ns / second, written_ns % second };
    fill_stat(lease, &st, ret_stat);
    return 0;
}

void lease_io_note_write(struct held_lease *lease)
{
    lease->written_ns = wallclock_ns();
}
