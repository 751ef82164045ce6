/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/store/undo.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "brick/standing_file.h"
#include "core/env.h"
#include "core/log.h"
#include "fop/journal.h"
#include "rpc/command.h"

#define JOURNAL "mortar/new-bricks" /* in the working directory */

enum {
    JOURNAL_BYTES_MAX = 32 << 20
};

/* --- the journal ------------------------------------------------------------------------------ */

static json_t *dir_to_json(const struct brick_dir *dir)
{
    char label[UUID_TEXT_SIZE];

    return json_pack("{s:s, s:s, s:b, s:b}", "path", dir->path, "label-before",
                     gfid_format(&dir->label_before, label), "is-new", dir->is_new, "has-new-store",
                     dir->has_new_store);
}

/* Durable, before the disk is touched. */
static int journal_write(const struct brick_dirs *dirs)
{
    char id[UUID_TEXT_SIZE];
    json_t *list = json_array();

    for (unsigned i = 0; i < dirs->count; i++)
        json_array_append_new(list, dir_to_json(&dirs->dirs[i]));
    json_t *json = json_pack("{s:s, s:o}", "volume", gfid_format(&dirs->volume, id), "bricks",
                             list);
    AUTO_FREE char *text = json ? json_dumps(json, JSON_COMPACT) : NULL;
    json_decref(json);
    if (!text)
        return -ENOMEM;
    AUTO_FD fd = env_openat(AT_FDCWD, dirs->journal, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC,
                            0600);
    if (fd < 0)
        return fd;
    struct iovec iov = { text, strlen(text) };
    ssize_t bytes = env_pwritev(fd, &iov, 1, 0, 0);
    return bytes < 0 ? (int)bytes : env_fsync(fd, false);
}

static int dir_of_json(const json_t *json, struct brick_dir *ret_dir)
{
    const char *path = command_text(json, "path", "");

    *ret_dir = (struct brick_dir){ .is_new = command_truth(json, "is-new"),
                                   .has_new_store = command_truth(json, "has-new-store") };
    int ret = gfid_parse(command_text(json, "label-before", ""), &ret_dir->label_before);
    if (ret < 0 || path[0] != '/')
        return -EBADMSG;
    ret_dir->path = strdup(path);
    return ret_dir->path ? 0 : -ENOMEM;
}

static int journal_read(const char *path, json_t **ret_json)
{
    struct stat st;
    AUTO_FD fd = env_openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0);
    int ret = fd < 0 ? fd : env_fstat(fd, &st);

    if (ret < 0)
        return ret;
    if (st.st_size > JOURNAL_BYTES_MAX)
        return -E2BIG;
    AUTO_FREE char *text = malloc((size_t)st.st_size + 1);
    struct iovec iov = { text, (size_t)st.st_size };
    ssize_t bytes = text ? env_preadv(fd, &iov, 1, 0) : -ENOMEM;
    return bytes < 0 ? (int)bytes : command_parse(text, (size_t)bytes, ret_json);
}

int brick_dirs_note(struct brick_dirs *dirs, const char *work_dir, const gfid_t *volume,
                    const char *path)
{
    struct brick_dir *all = realloc(dirs->dirs, (dirs->count + 1) * sizeof(*all));
    struct stat st;

    if (!all)
        return -ENOMEM;
    dirs->dirs = all;
    dirs->volume = *volume;
    if (!dirs->journal && asprintf(&dirs->journal, "%s/" JOURNAL, work_dir) < 0)
        return -ENOMEM;
    struct brick_dir *dir = &all[dirs->count];
    *dir = (struct brick_dir){ .path = strdup(path) };
    if (!dir->path)
        return -ENOMEM;
    dirs->count++;
    dir->is_new = env_fstatat(AT_FDCWD, path, &st, AT_SYMLINK_NOFOLLOW) == -ENOENT;
    AUTO_FD fd = brick_dir_open(path);
    if (fd >= 0)
        (void)brick_dir_label(fd, &dir->label_before); /* none: null */
    dir->has_new_store = fd < 0 || env_fstatat(fd, BRICK_STORE, &st, 0) == -ENOENT;
    return journal_write(dirs);
}

/* --- undoing ---------------------------------------------------------------------------------- */

int brick_dir_open(const char *path)
{
    return env_openat(AT_FDCWD, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
}

int brick_dir_label(int fd, gfid_t *ret_label)
{
    gfid_t label;
    ssize_t bytes = env_fgetxattr(fd, BRICK_LABEL, &label, sizeof(label));

    if (bytes != sizeof(label))
        return bytes < 0 ? (int)bytes : -ENODATA;
    *ret_label = label;
    return 0;
}

int brick_dir_open_labelled(const char *path, gfid_t volume_id)
{
    AUTO_FD fd = brick_dir_open(path);
    gfid_t label;
    const int ret = fd < 0 ? fd : brick_dir_label(fd, &label);

    if (ret < 0)
        return ret;
    return gfid_equal(&label, &volume_id) ? TAKE_FD(fd) : -ESTALE;
}

/* What bears another label than ours was not touched, but for being made. */
static void dir_undo(const struct brick_dir *dir, const gfid_t *ours)
{
    gfid_t label;
    AUTO_FD fd = brick_dir_open(dir->path);
    int ret = fd < 0 ? 0 : brick_dir_label(fd, &label);

    if (fd >= 0 && ret == 0 && gfid_equal(&label, ours)) {
        (void)env_unlinkat(fd, JOURNAL_UNUSED_FILE, 0); /* only a volume with a journal has it */
        if (dir->has_new_store && standing_discard(fd) == 0)
            (void)env_unlinkat(fd, BRICK_STORE, AT_REMOVEDIR); /* not made yet; or in use */
        ret = gfid_is_null(&dir->label_before)
                  ? env_fremovexattr(fd, BRICK_LABEL)
                  : env_fsetxattr(fd, BRICK_LABEL, &dir->label_before, sizeof(gfid_t), 0);
    }
    if (fd >= 0 && dir->is_new)
        ret = env_unlinkat(AT_FDCWD, dir->path, AT_REMOVEDIR);
    if (ret < 0 && ret != -ENODATA)
        log_warn("management", ret, "cannot restore %s to its state before the failed command",
                 dir->path);
}

static void journal_remove(void *arg)
{
    struct brick_dirs *dirs = arg;

    if (dirs->journal)
        (void)env_unlinkat(AT_FDCWD, dirs->journal, 0); /* left over, it changes nothing */
    free(dirs->journal);
    dirs->journal = NULL;
}

static void undo_job(void *arg)
{
    struct brick_dirs *dirs = arg;

    while (dirs->count > 0) {
        dir_undo(&dirs->dirs[--dirs->count], &dirs->volume);
        free(dirs->dirs[dirs->count].path);
    }
    journal_remove(dirs);
}

void brick_dirs_undo(struct brick_dirs *dirs)
{
    if (dirs->count > 0)
        hop(pool_default(), undo_job, dirs);
}

void brick_dirs_settle(struct brick_dirs *dirs)
{
    if (dirs->journal)
        hop(pool_default(), journal_remove, dirs);
}

void brick_dirs_keep(struct brick_dirs *dirs)
{
    while (dirs->count > 0)
        free(dirs->dirs[--dirs->count].path);
}

void brick_dirs_fini(struct brick_dirs *dirs)
{
    assert(dirs->count == 0);
    free(dirs->dirs);
    free(dirs->journal);
}

static bool is_brick(const struct config *now, const gfid_t *id, const char *path)
{
    for (unsigned i = 0; now && i < now->volume_count; i++) {
        const struct volume *volume = now->volumes[i];
        for (unsigned j = 0; gfid_equal(&volume->id, id) && j < volume->brick_count; j++)
            if (gfid_equal(&volume->bricks[j].node, &now->node) &&
                strcmp(volume->bricks[j].path, path) == 0)
                return true;
    }
    return false;
}

void brick_dirs_resolve(const char *journal, const struct config *now)
{
    json_auto_t *json = NULL;
    struct brick_dir dir;

    if (journal_read(journal, &json) == -ENOENT) /* if it is half written, nothing was done yet */
        return;
    const json_t *list = json_object_get(json, "bricks");
    const gfid_t id = uuid_field(json, "volume");
    for (size_t i = 0; !gfid_is_null(&id) && i < json_array_size(list); i++) {
        if (dir_of_json(json_array_get(list, i), &dir) < 0)
            continue;
        if (!is_brick(now, &id, dir.path)) {
            log_info("management", 0, "releasing %s after an unfinished command", dir.path);
            dir_undo(&dir, &id);
        }
        free(dir.path);
    }
    (void)env_unlinkat(AT_FDCWD, journal, 0); /* left over, it finds nothing to undo */
}

struct recovery {
    char *journal;
    const struct config *now;
};

static void recover_job(void *arg)
{
    struct recovery *recovery = arg;
    brick_dirs_resolve(recovery->journal, recovery->now);
}

void brick_dirs_recover(const char *work_dir, const struct config *now)
{
    struct recovery recovery = { .now = now };

    if (asprintf(&recovery.journal, "%s/" JOURNAL, work_dir) < 0)
        return;
    hop(pool_default(), recover_job, &recovery);
    free(recovery.journal);
}
