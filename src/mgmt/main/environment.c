/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/main/environment.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/env.h"

#define SYSTEM_PATH "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

static bool is_harmful(const char *name)
{
    static const char *const patterns[] = {
        /* They change how a shell runs a script. */
        "TMOUT",
        "ENV",
        "BASH*",
        "SHELLOPTS",
        "CDPATH",
        "IFS",
        "GLOBIGNORE",
        "EXECIGNORE",
        "FUNCNEST",
        /* They change the arguments or output of its tools. */
        "POSIXLY_CORRECT",
        "GREP_OPTIONS",
        "*BLOCK_SIZE",
        "BLOCKSIZE",
        "QUOTING_STYLE",
        "TIME_STYLE",
        "ZFS_COLOR",
        "LIBMOUNT_*",
        /* They belong to a login session. ssh would use its agent, or ask on its screen. */
        "SSH_AUTH_SOCK",
        "SSH_ASKPASS*",
        "DISPLAY",
        "WAYLAND_DISPLAY",
    };

    for (size_t i = 0; i < ARRAY_SIZE(patterns); i++)
        if (fnmatch(patterns[i], name, 0) == 0)
            return true;
    return false;
}

/* The caller's directories come first, as they may have a ZFS that is installed elsewhere. */
static int path_complete(void)
{
    const char *own = env_variable("PATH") ?: "";
    char *text;

    if (asprintf(&text, "%s%s" SYSTEM_PATH, own, *own ? ":" : "") < 0)
        return -ENOMEM;
    AUTO_FREE char *path = text;
    return setenv("PATH", path, 1) < 0 ? -errno : 0;
}

int environment_clean(void)
{
    size_t kept = 0;

    for (size_t i = 0; environ[i]; i++) {
        AUTO_FREE char *name = strndup(environ[i], strcspn(environ[i], "="));
        if (!name)
            return -ENOMEM;
        if (!is_harmful(name))
            environ[kept++] = environ[i];
    }
    environ[kept] = NULL;
    return path_complete();
}
