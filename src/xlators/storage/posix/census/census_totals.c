/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Totals that outlast a clean stop. Every start takes them off the disk, also one without quota,
 * because that run will outdate them. */
#include <errno.h>
#include <stdlib.h>

#include "brick/evidence.h"
#include "brick/handover.h"
#include "brick/layout.h"
#include "core/env_clone.h"
#include "xlators/storage/posix/census/census.h"
#include "xlators/storage/posix/foreign_stay.h"

/* Not under HANDOVER_PREFIX, which a release spares even if it does not know the file. */
#define TOTALS_FILE "mortar-served.quota"

int census_totals_load(struct posix *posix)
{
    const int ret = handover_take(posix->root_fd, TOTALS_FILE, &posix->totals,
                                  &posix->totals_bytes);

    if (ret < 0)
        log_error(posix->xl, ret, "cannot remove %s/" HANDLE_DIR "/unlink/" TOTALS_FILE,
                  posix->root_path);
    if (posix->totals && brick_may_have_changed(posix))
        free(TAKE(posix->totals));
    return ret;
}

uint8_t *census_totals_take(struct census *census, size_t *ret_bytes)
{
    struct posix *posix = census_posix(census);

    *ret_bytes = posix->totals_bytes;
    return TAKE(posix->totals);
}

/* New times keep the restore of a backup from this run from skipping the seal as unchanged. The
 * evidence of a restore that has already happened must stay. */
static int seal_renew(int root)
{
    const char *path = BRICK_UNLINK_DIR "/" FOREIGN_STAY_SEAL;
    struct stat seal;

    const int ret = env_fstatat(root, path, &seal, 0);
    return ret < 0 || brick_file_was_restored(&seal) ? ret : env_utimensat(root, path, NULL, 0);
}

struct put {
    int root;
    const void *data;
    size_t bytes;
    int ret;
};

/* A power cut after the stop must not take back writes that the totals include. */
static void put_hop(void *arg)
{
    struct put *put = arg;

    put->ret = seal_renew(put->root)
                   ?: env_syncfs(put->root)
                   ?: handover_put(put->root, TOTALS_FILE, put->data, put->bytes);
}

int census_totals_put(struct census *census, const void *data, size_t bytes)
{
    const struct posix *posix = census_posix(census);
    struct put put = { .root = posix->root_fd, .data = data, .bytes = bytes, .ret = -EBUSY };

    if (posix->is_sole)
        hop(pool_default(), put_hop, &put);
    return put.ret;
}
