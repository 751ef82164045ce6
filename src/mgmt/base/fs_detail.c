/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick may be down because its disk does not answer any more: then statvfs(2) does not either,
 * and its worker stays behind with what it needs. Later callers wait for that worker, so polling a
 * dead disk does not use up the others. */
#include "mgmt/base/fs_detail.h"

#include <errno.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/sync.h"

enum {
    MOUNT_LINE_BYTES = 8192
};

struct looking { /* shared by who waits and who looks: the last one frees it */
    LIST_ENTRY(looking) link;
    pthread_mutex_t mutex;
    struct fcond done;
    _Atomic unsigned refs;
    bool is_done;
    char *key;
    fs_look_fn *look;
    json_t *input, *detail;
};

static LIST_HEAD(, looking) unfinished; /* glusterd has one lane */

static void looking_unref(struct looking *looking)
{
    if (--looking->refs > 0)
        return;
    pthread_mutex_destroy(&looking->mutex);
    json_decref(looking->detail);
    json_decref(looking->input);
    free(looking->key);
    free(looking);
}

/* The mount that holds path: the longest directory above it, of those the latest. */
void fs_mount_find(const char *path, json_t *detail)
{
    AUTO_FREE char *line = malloc(MOUNT_LINE_BYTES), *real = realpath(path, NULL);
    FILE *mounts = setmntent("/proc/self/mounts", "r");
    struct mntent entry;
    size_t best = 0;

    while (line && mounts && getmntent_r(mounts, &entry, line, MOUNT_LINE_BYTES)) {
        size_t bytes = strcmp(entry.mnt_dir, "/") == 0 ? 0 : strlen(entry.mnt_dir);
        const char *at = real ? real : path;
        if (bytes < best || strncmp(at, entry.mnt_dir, bytes) != 0 ||
            (at[bytes] && at[bytes] != '/'))
            continue;
        best = bytes;
        json_object_set_new(detail, "device", json_string(entry.mnt_fsname));
        json_object_set_new(detail, "file-system", json_string(entry.mnt_type));
        json_object_set_new(detail, "mount-options", json_string(entry.mnt_opts));
    }
    if (mounts)
        endmntent(mounts);
}

static json_t *detail_make(const json_t *input)
{
    const char *path = json_string_value(input);
    struct statvfs fs;
    AUTO_FD fd = env_openat(AT_FDCWD, path, O_PATH | O_CLOEXEC, 0);

    if (fd < 0 || env_fstatvfs(fd, &fs) < 0)
        return json_object();
    json_t *detail = json_pack("{s:I, s:I, s:I, s:I, s:I}", "block-size", (json_int_t)fs.f_bsize,
                               "size-total", (json_int_t)(fs.f_blocks * fs.f_frsize), "size-free",
                               (json_int_t)(fs.f_bfree * fs.f_frsize), "inodes-total",
                               (json_int_t)fs.f_files, "inodes-free", (json_int_t)fs.f_ffree);
    if (detail)
        fs_mount_find(path, detail);
    return detail;
}

static void look_job(void *arg)
{
    struct looking *looking = arg;
    json_t *detail = looking->look(looking->input);

    HOLD(&looking->mutex);
    looking->detail = detail;
    looking->is_done = true;
    fcond_wake_all(&looking->done);
}

static void look_fiber(void *arg)
{
    struct looking *looking = arg;

    hop(pool_default(), look_job, looking);
    LIST_REMOVE(looking, link);
    looking_unref(looking);
}

static json_t *look_wait(struct looking *looking, uint64_t until_ns)
{
    HOLD(&looking->mutex);
    while (!looking->is_done)
        if (fcond_wait_until(&looking->done, &looking->mutex, "a brick's file system", until_ns) <
            0)
            return json_object();
    return json_incref(looking->detail);
}

/* Returns a reference; NULL: no memory. */
static struct looking *look_begin(const char *key, fs_look_fn *look, json_t *input)
{
    struct looking *looking;

    LIST_FOREACH(looking, &unfinished, link)
    {
        if (looking->look == look && strcmp(looking->key, key) == 0) {
            looking->refs++;
            return looking;
        }
    }
    looking = calloc(1, sizeof(*looking));
    if (!looking)
        return NULL;
    pthread_mutex_init(&looking->mutex, NULL);
    fcond_init(&looking->done);
    looking->refs = 2;
    looking->key = strdup(key);
    looking->look = look;
    looking->input = json_incref(input);
    if (!looking->key || fiber_start("look at a disk", look_fiber, looking) < 0) {
        looking->refs = 1;
        looking_unref(looking);
        return NULL;
    }
    LIST_INSERT_HEAD(&unfinished, looking, link);
    return looking;
}

json_t *fs_look(const char *key, fs_look_fn *look, json_t *input, uint64_t until_ns)
{
    json_auto_t *owned = input;

    if (owned && env_kind() == ENV_SIM) /* its servers would share the list */
        return look(owned);
    struct looking *looking = owned ? look_begin(key, look, owned) : NULL;
    if (!looking)
        return json_object();
    json_t *detail = look_wait(looking, until_ns);
    looking_unref(looking);
    return detail ? detail : json_object();
}

json_t *fs_detail(const char *path, uint64_t until_ns)
{
    return fs_look(path, detail_make, json_string_nocheck(path), until_ns);
}
