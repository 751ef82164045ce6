/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/store/store_setup.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "core/env.h"
#include "mgmt/config/config.h"
#include "mgmt/base/store_dir.h"

enum {
    DIRECTORY_MODE = 0755
};

static const char *const directories[] = {
    "bitd",  "geo-replication", "glustershd", "groups", "hooks",    "hooks/1",
    "peers", "quotad",          "scrub",      "snaps",  "ss_brick", "vols",
};

/* Scripts of the administrator's, run before and after a command. */
static const char *const hooks[] = { "add-brick",    "create",       "delete",
                                     "gsync-create", "remove-brick", "reset",
                                     "set",          "start",        "stop" };

/* Profiles that `volume set VOLUME group NAME` knows; the administrator may change them. */
static const struct {
    const char *name, *text;
} groups[] = {
#include "mgmt/groups_table.h"
};

static int write_group(int root, const char *name, const char *text)
{
    struct stat st;
    int ret = env_fstatat(root, name, &st, 0);

    return ret == -ENOENT ? dir_replace(root, name, text) : ret;
}

static int make_directory(int root, const char *name)
{
    int ret = env_mkdirat(root, name, DIRECTORY_MODE);
    return ret == -EEXIST ? 0 : ret;
}

static int make_hooks(int root, const char *command)
{
    static const char *const parts[] = { "", "/pre", "/post" };
    char name[64];
    int ret = 0;

    for (unsigned i = 0; i < ARRAY_SIZE(parts) && ret == 0; i++) {
        snprintf(name, sizeof(name), "hooks/1/%s%s", command, parts[i]);
        ret = make_directory(root, name);
    }
    return ret;
}

/* With it, a genuine one does not make all volume files anew when it starts. */
static int write_upgrade(int root)
{
    char text[64];

    snprintf(text, sizeof(text), "maximum-operating-version=%d\n", OP_VERSION_MAX);
    return dir_replace(root, "glusterd.upgrade", text);
}

int store_setup(int root)
{
    int ret = 0;

    for (unsigned i = 0; i < ARRAY_SIZE(directories) && ret == 0; i++)
        ret = make_directory(root, directories[i]);
    for (unsigned i = 0; i < ARRAY_SIZE(hooks) && ret == 0; i++)
        ret = make_hooks(root, hooks[i]);
    for (unsigned i = 0; i < ARRAY_SIZE(groups) && ret >= 0; i++)
        ret = write_group(root, groups[i].name, groups[i].text);
    return ret < 0 ? ret : MIN(write_upgrade(root), 0);
}
