/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps the real clock out of a seed. A new brick's root has no stored times yet, so it reports
 * those of its directory, and heal compares them with the other bricks'. Whether two were equal
 * would depend on the kernel's ticks. */
#include "disks.h"
#include "life_cycle.h"
#include "servers.h"

typeof(env_fstat) __real_env_fstat;
typeof(env_fstatat) __real_env_fstatat;

static bool is_brick_root(ino_t ino)
{
    static const struct config *known;
    static ino_t roots[2 * SERVERS];
    static unsigned count;
    struct stat st;

    if (known != pool_config) {
        known = pool_config;
        count = 0;
        for (unsigned i = 0; i < known->volume_count; i++)
            for (unsigned j = 0; j < known->volumes[i]->brick_count; j++)
                if (count < ARRAY_SIZE(roots) && stat(known->volumes[i]->bricks[j].path, &st) == 0)
                    roots[count++] = st.st_ino;
    }
    for (unsigned i = 0; i < count; i++)
        if (roots[i] == ino)
            return true;
    return false;
}

static int times_fix(int ret, struct stat *st)
{
    static const struct timespec fixed = { .tv_sec = 1800000000 }; /* before any simulated clock */

    if (ret == 0 && S_ISDIR(st->st_mode) && is_brick_root(st->st_ino))
        st->st_atim = st->st_mtim = st->st_ctim = fixed;
    return ret;
}

REPLACE(env_fstat);
int __wrap_env_fstat(int fd, struct stat *ret_stat)
{
    return times_fix(__real_env_fstat(fd, ret_stat), ret_stat);
}

/* A disk of the pool is a mount point, so what lies above it has another device. */
static bool is_above_disk(const struct stat *st)
{
    struct stat above;

    return servers_run_features && sim_self() >= FIRST_SERVER && sim_self() < MANAGER &&
           stat(disk_path(sim_self()), &above) == 0 && above.st_ino == st->st_ino;
}

REPLACE(env_fstatat);
int __wrap_env_fstatat(int dir, const char *path, struct stat *ret_stat, int flags)
{
    const int ret = __real_env_fstatat(dir, path, ret_stat, flags);

    if (ret == 0 && S_ISDIR(ret_stat->st_mode) && is_above_disk(ret_stat))
        ret_stat->st_dev++;
    return times_fix(ret, ret_stat);
}
