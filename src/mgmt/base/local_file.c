/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/base/local_file.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "mgmt/base/store_dir.h"
#include "rpc/command.h"

struct access {
    const char *work_dir, *dir, *name;
    char *text; /* to write; NULL: read it */
    int ret;
    bool removes;
};

static int file_remove(int dir, const char *name)
{
    const int ret = env_unlinkat(dir, name, 0);

    return ret < 0 ? ret : env_fsync(dir, false);
}

static void access_job(void *arg)
{
    struct access *access = arg;
    AUTO_FD work = dir_open(AT_FDCWD, access->work_dir, 0);
    AUTO_FD dir = work < 0 ? work : dir_open(work, access->dir, access->text ? 0700 : 0);

    if (dir < 0)
        access->ret = dir;
    else if (access->removes)
        access->ret = file_remove(dir, access->name);
    else if (access->text)
        access->ret = dir_replace(dir, access->name, access->text);
    else
        access->ret = dir_read(dir, access->name, &access->text);
}

int local_file_read(const char *work_dir, const char *dir, const char *name, json_t **ret_value)
{
    struct access access = { work_dir, dir, name, NULL, 0, false };

    hop(pool_default(), access_job, &access);
    AUTO_FREE char *text = access.text;
    return access.ret < 0 ? access.ret : command_parse(text, strlen(text), ret_value);
}

int local_file_write(const char *work_dir, const char *dir, const char *name, const json_t *value)
{
    AUTO_FREE char *text = json_dumps(value, JSON_INDENT(2));
    struct access access = { work_dir, dir, name, text, 0, false };

    if (!text)
        return -ENOMEM;
    hop(pool_default(), access_job, &access);
    return MIN(access.ret, 0);
}

int local_file_remove(const char *work_dir, const char *dir, const char *name)
{
    struct access access = { work_dir, dir, name, NULL, 0, true };

    hop(pool_default(), access_job, &access);
    return access.ret == -ENOENT ? 0 : access.ret;
}
