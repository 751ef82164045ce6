/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Geo-replication serves a new snapshot every few minutes. Its worker must not see one half
 * removed, and the files of its processes must not pile up. */
#include <errno.h>
#include <fcntl.h>

#include "mgmt/config/records/served.h"
#include "mgmt/features/snapshots/step.h"
#include "mgmt/process/brick_process.h"
#include "mgmt/process/services/services.h"

enum {
    ENDING_LIMIT_S = 10
};

/* What stays does no harm. */
static void run_directory_remove(const struct paths *paths, const char *kind, const char *id)
{
    json_auto_t *path = json_sprintf("%s/%s/%s", paths->run_dir, kind, id);

    if (path)
        (void)env_unlinkat(AT_FDCWD, json_string_value(path), AT_REMOVEDIR);
}

int step_retire(struct step *step)
{
    const struct snapshot *record = step->slot.record;
    const struct paths *paths = &step->glusterd->paths;
    const uint64_t until_ns = env_now_ns() + ENDING_LIMIT_S * NS_PER_S;
    char error[BRICKS_ERROR_SIZE];
    struct brick_files files;

    if (!snapshot_is_geo(record) || record->active == ANSWER_NONE || record->part_of)
        return 0;
    AUTO(volume) volume = snapshot_volume(step->config, record);
    if (!volume || bricks_wait(step->glusterd->bricks, volume, until_ns, error) < 0)
        return -EAGAIN;
    services_wait(step->glusterd->services, volume, until_ns);
    if (brick_files_make(paths, volume, (unsigned)step->index, &files) == 0) {
        (void)env_unlinkat(AT_FDCWD, files.log, 0); /* an earlier attempt may have */
        brick_files_fini(&files);
    }
    run_directory_remove(paths, "vols", record->id);
    run_directory_remove(paths, "shd", record->id);
    return 0;
}
