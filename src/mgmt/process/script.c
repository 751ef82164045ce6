/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/process/script.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "core/child.h"
#include "core/process.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/process/brick_process.h"

enum {
    LIMIT_S = 60,
    PLACES = 2, /* the administrator's scripts, then the installed ones */
};

static void folder_path(const struct paths *paths, unsigned place, char path[PATH_MAX / 2])
{
    if (place == 0)
        snprintf(path, PATH_MAX / 2, "%s/snapshot-methods", paths->work_dir);
    else
        snprintf(path, PATH_MAX / 2, "%s/../libexec/glusterd-snapshot-methods", paths->sbin_dir);
}

/* --- running one ------------------------------------------------------------------------------ */

static void output_read(int fd, char output[SCRIPT_OUTPUT_SIZE])
{
    ssize_t bytes = MAX(pread(fd, output, SCRIPT_OUTPUT_SIZE - 1, 0), 0); /* of memory */

    while (bytes > 0 && output[bytes - 1] == '\n')
        bytes--;
    output[bytes] = '\0';
}

int script_run(const struct paths *paths, const char *method, const char *verb, const char *first,
               const char *second, char output[SCRIPT_OUTPUT_SIZE])
{
    char folder[PATH_MAX / 2], path[PATH_MAX];
    const char *words[] = { path, verb, first, second, NULL };
    AUTO_FD fd = memfd_create("output", MFD_CLOEXEC);
    const struct process_program program = { .words = (char *const *)(uintptr_t)words,
                                             .output = fd,
                                             .leads_session = true };
    int ret = fd < 0 ? -errno : -ENOENT;
    pid_t pid = 0;

    for (unsigned place = 0; place < PLACES && ret == -ENOENT; place++) {
        folder_path(paths, place, folder);
        snprintf(path, sizeof(path), "%s/%s", folder, method);
        if (snapshot_name_is_valid(method))
            ret = process_spawn(&program, &pid);
    }
    output[0] = '\0';
    if (ret == 0) {
        const int status = child_await(pid, env_now_ns() + LIMIT_S * NS_PER_S);
        ret = status > 0 ? -EIO : status;
        output_read(fd, output);
    }
    if (ret == -ETIMEDOUT && !output[0])
        snprintf(output, SCRIPT_OUTPUT_SIZE, "the script '%.100s %s' did not end within %d s",
                 method, verb, LIMIT_S);
    else if (ret < 0 && !output[0])
        snprintf(output, SCRIPT_OUTPUT_SIZE, "the script '%.100s %s' failed: %s", method, verb,
                 strerror(-ret));
    return ret;
}

/* --- finding one ------------------------------------------------------------------------------ */

struct listing {
    char path[PATH_MAX / 2];
    struct dirent **names;
    int count;
};

static int is_script(const struct dirent *entry)
{
    return snapshot_name_is_valid(entry->d_name) && !strchr(entry->d_name, '.');
}

static void listing_read(void *arg)
{
    struct listing *listing = arg;

    listing->count = scandir(listing->path, &listing->names, is_script, alphasort);
}

/* The script prints two lines: the new device, and the brick's path in its file system. */
static json_t *method_probe(const struct paths *paths, const char *method, const char *brick,
                            const char *id, size_t number)
{
    char output[SCRIPT_OUTPUT_SIZE], name[SNAPSHOT_ID_SIZE + 24];

    snprintf(name, sizeof(name), "%s_%zu", id, number - 1);
    if (script_run(paths, method, "probe", brick, name, output) < 0)
        return NULL;
    char *subdir = strchr(output, '\n');
    if (!subdir || subdir == output || subdir[1] != '/' || strchr(subdir + 1, '\n'))
        return NULL;
    *subdir++ = '\0';
    return json_pack("{s:s, s:s, s:s, s:o}", "method", method, "device", output, "subdir", subdir,
                     "copy",
                     json_sprintf("%s/snaps/%s/brick%zu%s", paths->run_dir, id, number,
                                  subdir[1] ? subdir : ""));
}

json_t *script_probe(const struct paths *paths, const char *brick, const char *id, size_t number)
{
    json_t *found = NULL;

    for (unsigned place = 0; place < PLACES && !found && env_kind() != ENV_SIM; place++) {
        struct listing listing = { 0 };
        folder_path(paths, place, listing.path);
        hop(pool_default(), listing_read, &listing);
        for (int i = 0; i < listing.count; i++) {
            found = found ?: method_probe(paths, listing.names[i]->d_name, brick, id, number);
            free(listing.names[i]);
        }
        free(listing.names);
    }
    return found;
}

/* --- mounts ----------------------------------------------------------------------------------- */

char *script_mount_point(const char *path, const char *subdir)
{
    const size_t bytes = strlen(path), below = strcmp(subdir, "/") == 0 ? 0 : strlen(subdir);

    if (below >= bytes || strncmp(path + bytes - below, subdir, below) != 0)
        return NULL;
    return strndup(path, bytes - below);
}

struct mount_test {
    const char *point;
    bool is_mounted;
};

static void mount_test_run(void *arg)
{
    struct mount_test *test = arg;
    struct statx statx;

    test->is_mounted = env_statx(AT_FDCWD, test->point, AT_SYMLINK_NOFOLLOW, 0, &statx) == 0 &&
                       (statx.stx_attributes & STATX_ATTR_MOUNT_ROOT);
}

static bool is_mounted(const char *point)
{
    struct mount_test test = { point, false };

    hop(pool_default(), mount_test_run, &test);
    return test.is_mounted;
}

int script_mount(const struct paths *paths, const char *method, const char *device,
                 const char *point, char output[SCRIPT_OUTPUT_SIZE])
{
    output[0] = '\0';
    if (!point || is_mounted(point))
        return point ? 0 : -EINVAL;
    int ret = directory_make(point) ?: script_run(paths, method, "mount", device, point, output);
    return ret < 0 && is_mounted(point) ? 0 : ret; /* another request was first */
}

static void point_remove(void *arg)
{
    char *point = arg;

    if (env_unlinkat(AT_FDCWD, point, AT_REMOVEDIR) < 0)
        return;
    *strrchr(point, '/') = '\0';
    (void)env_unlinkat(AT_FDCWD, point, AT_REMOVEDIR); /* unless it has other bricks */
}

int script_unmount(const struct paths *paths, const char *method, const char *device,
                   const char *point, char output[SCRIPT_OUTPUT_SIZE])
{
    AUTO_FREE char *path = point ? strdup(point) : NULL;

    output[0] = '\0';
    if (!path)
        return -EINVAL;
    int ret = is_mounted(point) ? script_run(paths, method, "unmount", device, point, output) : 0;
    if (ret == 0)
        hop(pool_default(), point_remove, path);
    return ret;
}
