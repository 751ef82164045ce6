/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/restart/restart_state.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/base/store_dir.h"

#define STATE_DIR "mortar"
#define STATE_FILE "restart"

struct access {
    const char *work_dir;
    bool writes;
    char *text;
    int ret;
};

static int file_remove(int dir)
{
    int ret = env_unlinkat(dir, STATE_FILE, 0);

    return ret < 0 && ret != -ENOENT ? ret : dir_sync(dir);
}

static void access_job(void *arg)
{
    struct access *access = arg;
    AUTO_FD root = dir_open(AT_FDCWD, access->work_dir, 0);
    AUTO_FD dir = root < 0 ? root : dir_open(root, STATE_DIR, 0);

    if (dir < 0)
        access->ret = dir;
    else if (!access->writes)
        access->ret = dir_read(dir, STATE_FILE, &access->text);
    else
        access->ret = access->text ? dir_replace(dir, STATE_FILE, access->text) : file_remove(dir);
}

const gfid_t *restart_coordinator(const struct config *config)
{
    return config->members.count > 0 ? &config->members.list[0].node : &config->node;
}

/* A damaged record counts as none: the restart then begins again, which does no harm. */
json_t *restart_state_read(const struct glusterd *glusterd, const struct config *config)
{
    struct access access = { .work_dir = glusterd->paths.work_dir };
    json_auto_t *done = NULL;

    if (!gfid_equal(restart_coordinator(config), &config->node))
        return NULL;
    hop(pool_default(), access_job, &access);
    AUTO_FREE char *text = access.text;
    if (access.ret < 0 || command_parse(text, strlen(text), &done) < 0)
        return NULL;
    return json_is_object(done) ? TAKE(done) : NULL;
}

int restart_state_write(const struct glusterd *glusterd, const json_t *done)
{
    AUTO_FREE char *text = done ? json_dumps(done, JSON_COMPACT) : NULL;
    struct access access = { .work_dir = glusterd->paths.work_dir, .writes = true, .text = text };

    if (done && !text)
        return -ENOMEM;
    hop(pool_default(), access_job, &access);
    return MIN(access.ret, 0);
}
