/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volume/bricks/dispersed_member.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "brick/contents.h"
#include "brick/own_files.h"
#include "fop/fragments.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/servers.h"
#include "mgmt/process/bricks/fragment_place.h"

enum {
    LEAVING_TRIES = 3 /* a file that is being closed or synced differs for a moment */
};

struct job {
    const json_t *request;
    char found[FRAGMENT_PLACE_SIZE];
    int dir;
    json_t *files;
    int ret;
};

static json_t *server_ask(struct change *change, const struct brick *brick, const char *command,
                          const char *place)
{
    json_t *request = json_pack("{s:s, s:s, s:s*}", "command", command, "path", brick->path,
                                "place", place);

    return server_call(change->glusterd, &brick->node, request,
                       env_now_ns() + ASK_LIMIT_S * NS_PER_S);
}

/* --- joining ---------------------------------------------------------------------------------- */

static void check_place_job(void *arg)
{
    struct job *job = arg;
    AUTO_FD root = brick_dir_open(command_text(job->request, "path", ""));

    job->ret = root < 0 ? root
                        : fragment_place_check(root, command_text(job->request, "place", ""),
                                               job->found);
}

json_t *brick_fits_place_here(const json_t *request, void *arg)
{
    struct job job = { .request = request };

    (void)arg;
    hop(pool_default(), check_place_job, &job);
    if (job.ret == -EXDEV)
        return command_error(-1, EXDEV, "it holds fragment %s", job.found);
    if (job.ret == -ENODATA)
        return command_error(-1, ENODATA,
                             "it is not empty, and does not say which fragment it holds");
    return job.ret < 0 ? command_error(-1, -job.ret, "%s", strerror(-job.ret)) : command_ok();
}

int dispersed_check_joining(struct change *change, const struct volume *volume, unsigned index)
{
    const struct brick *brick = &volume->bricks[index];
    char place[FRAGMENT_PLACE_SIZE];
    json_auto_t *reply = server_ask(change, brick, "brick-fits-place",
                                    fragment_place_format(volume, index, place));

    if (command_number(reply, "ret", -1) == 0)
        return 0;
    return refuse(change, "%s:%s cannot store fragment %s: %s", brick->host, brick->path, place,
                  command_text(reply, "message", "no reply"));
}

/* --- leaving ---------------------------------------------------------------------------------- */

/* What has no version is no regular file, or has just been closed. */
static int deleted_file_add(const char *name, void *arg)
{
    struct job *job = arg;
    AUTO_FD fd = env_openat(job->dir, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0);
    uint64_t version[2];

    if (fd < 0 ||
        env_fgetxattr(fd, FRAGMENT_VERSION_XATTR, version, sizeof(version)) != sizeof(version))
        return 0;
    return json_object_set_new(job->files, name, json_sprintf("%" PRIx64, version[0])) < 0 ? -ENOMEM
                                                                                           : 0;
}

static void list_deleted_job(void *arg)
{
    struct job *job = arg;
    AUTO_FD root = brick_dir_open(command_text(job->request, "path", ""));
    AUTO_FD dir = root < 0 ? root : brick_folder_open(root, ".glusterfs/unlink");

    job->dir = dir;
    job->ret = dir < 0 ? dir : dir_names_each(dir, deleted_file_add, job);
}

/* "files" has the data version of each gfid. */
json_t *brick_deleted_files_here(const json_t *request, void *arg)
{
    json_auto_t *files = json_object();
    struct job job = { .request = request, .files = files, .ret = -ENOMEM };

    (void)arg;
    if (files)
        hop(pool_default(), list_deleted_job, &job);
    if (job.ret < 0)
        return command_error(-1, -job.ret, "%s", strerror(-job.ret));
    return json_pack("{s:i, s:O}", "ret", 0, "files", files);
}

/* Whether the brick has one of exactly k equal fragments. One that cannot be asked has none. */
static bool is_needed_by_deleted(struct change *change, unsigned index)
{
    const struct volume *volume = change->volume;
    const unsigned first = index - index % volume->disperse;
    json_auto_t *own = server_ask(change, &volume->bricks[index], "brick-deleted-files", NULL);
    json_auto_t *replies = json_array();
    json_t *files = json_object_get(own, "files"), *version;
    const char *gfid;

    for (unsigned i = first; json_object_size(files) > 0 && i < first + volume->disperse; i++)
        if (i != index)
            json_array_append_new(replies, server_ask(change, &volume->bricks[i],
                                                      "brick-deleted-files", NULL));
    json_object_foreach(files, gfid, version)
    {
        unsigned holders = 1;
        for (size_t i = 0; i < json_array_size(replies); i++) {
            const json_t *theirs = json_object_get(json_array_get(replies, i), "files");
            holders += json_equal(json_object_get(theirs, gfid), version) != 0;
        }
        if (holders == volume->disperse - volume->redundancy)
            return true;
    }
    return false;
}

int dispersed_check_leaving(struct change *change, unsigned index)
{
    for (unsigned tries = 1; is_needed_by_deleted(change, index); tries++) {
        if (tries == LEAVING_TRIES)
            return refuse(change, "The remaining bricks have too few fragments of a deleted file "
                                  "that is still open. Retry once it is closed.");
        env_sleep(NS_PER_S);
    }
    return 0;
}
