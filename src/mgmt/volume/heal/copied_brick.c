/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volume/heal/copied_brick.h"

#include <errno.h>
#include <string.h>

#include "brick/undo_dir.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/servers.h"
#include "mgmt/volume/lifecycle/brick_list.h"

struct job {
    const json_t *request;
    int ret;
};

static void accept_job(void *arg)
{
    struct job *job = arg;
    AUTO_FD root = brick_dir_open_labelled(command_text(job->request, "path", ""),
                                           uuid_field(job->request, "id"));

    job->ret = root < 0 ? root : undo_dir_accept(root);
}

json_t *copied_brick_accept_here(const json_t *request, void *arg)
{
    struct job job = { .request = request };

    (void)arg;
    hop(pool_default(), accept_job, &job);
    if (job.ret == 0)
        return command_ok();
    return command_error(-1, -job.ret, "%s",
                         job.ret == -EALREADY ? "only a copied brick of a dispersed volume needs a "
                                                "decision, and this one is none"
                         : job.ret == -ENODATA ? "a copy without extended attributes cannot be "
                                                 "used: empty it, and self-heal rebuilds it"
                         : job.ret == -ESTALE  ? "the directory is not a brick of this volume"
                                               : strerror(-job.ret));
}

json_t *copied_brick_accept(struct glusterd *glusterd, const struct volume *volume,
                            const struct brick *brick)
{
    json_t *request = json_pack("{s:s, s:s, s:o}", "command", "brick-accept-copy", "path",
                                brick->path, "id", uuid_to_json(&volume->id));
    json_auto_t *reply = server_call(glusterd, &brick->node, request,
                                     env_now_ns() + ASK_LIMIT_S * NS_PER_S);

    if (command_number(reply, "ret", -1) == 0)
        return command_ok();
    return command_error(-1, (int)command_number(reply, "errno", ENOMEM), "%s:%s: %s", brick->host,
                         brick->path, command_text(reply, "message", strerror(ENOMEM)));
}
