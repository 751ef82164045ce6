/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "georep/points/tools.h"

#include "core/env.h"
#include "georep/secondary/agent.h"
#include "journal/client.h"
#include "rpc/json_fields.h"

static int name_count(void *count, const char *name, const struct iatt *stat)
{
    (void)name, (void)stat;
    ++*(json_int_t *)count;
    return 0;
}

/* How far a secondary has come. */
static json_t *inspect_run(const json_t *request, void *arg)
{
    static struct volume_client client = { .kind = "gsyncd" };
    char error[CLIENT_ERROR_SIZE];
    struct agent_mark mark;
    json_int_t staged = 0;

    (void)arg;
    client.volume = field_text(request, "volume");
    client.socket = field_text(request, "socket");
    if (volume_client_open(&client, error) < 0)
        return command_error(-1, EIO, "%s", error);
    const int ret = agent_mark_load(client.graph, &mark);
    if (ret < 0)
        return command_error(-1, -ret, "%s", strerror(-ret));
    (void)tree_list(client.graph, &geo_staging, name_count, &staged); /* it is usually absent */
    return json_pack("{s:i, s:I, s:I, s:I, s:b}", "ret", 0, "grant", (json_int_t)mark.grant,
                     "synced", (json_int_t)mark.clean_s, "staged", staged, "holds-deletes",
                     (mark.flags & GEO_HOLDS_DELETES) != 0);
}

/* For the other site's glusterd, which has logged in as root. */
static json_t *relay_run(const json_t *request, void *arg)
{
    (void)arg;
    return glusterd_await(GLUSTERD_SOCKET, json_deep_copy(request));
}

command_fn *tool_find(const char *name)
{
    static const struct command tools[] = { { "inspect", inspect_run, 0 },
                                            { "relay", relay_run, 0 },
                                            { "revert", revert_run, 0 },
                                            { "unsent", unsent_run, 0 } };

    for (size_t i = 0; i < ARRAY_SIZE(tools); i++)
        if (strcmp(tools[i].name, name) == 0)
            return tools[i].run;
    return NULL;
}

struct invocation {
    command_fn *tool;
    json_t *request;
};

static void tool_fiber(void *arg)
{
    const struct invocation *invocation = arg;
    const json_t *reply = invocation->tool(invocation->request, NULL);

    _exit(json_dumpf(reply, stdout, JSON_COMPACT) < 0 || fflush(stdout) != 0);
}

int tool_main(command_fn *tool)
{
    struct invocation invocation = { tool, json_loadf(stdin, 0, NULL) };

    if (!json_is_object(invocation.request))
        return fail_with("The input must be a JSON object. Only glusterd starts this program");
    if (env_init(NULL, 0) == 0)
        (void)lanes_run(tool_fiber, &invocation); /* it returns only if it cannot start */
    return fail_with("gsyncd cannot start its event loop");
}
