/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The new process. It first runs as an ordinary client, to prove that the bricks admit it. Then it
 * loads the state into a second graph, and starts that only after COMMIT. */
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/metrics.h"
#include "daemon/handover/channel.h"
#include "daemon/handover/contacts.h"
#include "daemon/handover/handover.h"
#include "daemon/metrics.h"
#include "xlators/mount/fuse/recovery/recovery.h"
#include "xlators/mount/fuse/sync/bell.h"

#define BRICKS_LIMIT_NS (10 * NS_PER_S)
#define PORT_RETRY_NS (200 * NS_PER_MS)

enum {
    CHANNEL = STDIN_FILENO,
    PREDECESSOR_LIMIT_S = 24 * 3600, /* it has the limits, and its end closes the channel */
    LEFT_LIMIT_S = 1,
    PORT_ATTEMPTS = 10,
};

static struct handover offer = { .is_loading = true };

enum service_origin successor_detect(int *argc, char ***argv)
{
    char **words = *argv;
    const char *first = *argc < 2 ? "" : words[1];
    const bool has_crashed = strncmp(first, RECOVER_OPTION, strlen(RECOVER_OPTION)) == 0;

    if (!has_crashed && strncmp(first, TAKE_OVER_OPTION, strlen(TAKE_OVER_OPTION)) != 0)
        return ORIGIN_COMMAND;
    env_variable_remove("MORTAR_TIMEOUT_MAX"); /* it was meant for the mount command */
    if (has_crashed)
        recovery_detach();
    (void)!chdir(strchr(first, '=') + 1); /* only relative paths need it */
    words[1] = words[0];
    ++*argv;
    --*argc;
    return has_crashed ? ORIGIN_CRASH : ORIGIN_HAND_OVER;
}

/* No cleanup: the files, and their backing files in the kernel, may still be the predecessor's. */
static void require(const struct handover *state, int ret)
{
    if (ret == 0)
        return;
    log_error("fuse", 0, "cannot take over: %s", state->error ? state->why : strerror(-ret));
    log_flush(true);
    _exit(1);
}

static bool is_up(struct service *service)
{
    HOLD(&service->mutex);
    return service->child_is_up;
}

/* Returns the name of what is still missing, or NULL. */
static const char *bricks_await(struct service *service, const bool *wanted)
{
    const uint64_t until_ns = env_now_ns() + BRICKS_LIMIT_NS;
    const struct graph *graph = service->graph;

    for (;; env_sleep(NS_PER_MS)) {
        const char *missing = is_up(service) ? NULL : "the volume";
        for (uint32_t i = 0; i < graph->count; i++)
            if (wanted[i] && graph->xlators[i]->told != EVENT_CHILD_UP)
                missing = graph->xlators[i]->name;
        if (!missing || env_now_ns() >= until_ns)
            return missing;
    }
}

void successor_inherit(struct service *service)
{
    require(&offer, channel_receive_state(CHANNEL, &offer, PREDECESSOR_LIMIT_S));
    offer_transfer_head(&offer, &service->inherited_text, &service->contacts);
    require(&offer, offer.error);
}

/* Returns the bricks that the predecessor is connected to, owned. */
static bool *trial_run(struct service *service)
{
    bool *connected = offer_transfer_graph(&offer, service->graph);

    require(&offer, offer.error ?: graph_start(service->graph));
    const char *missing = bricks_await(service, connected);
    if (missing)
        require(&offer, handover_fail(&offer, -ENOTCONN, "no connection to %s", missing));
    handover_fini(&offer);
    return connected;
}

/* The predecessor has the port until it has ended. The mount matters more than its metrics. */
void successor_take_metrics(struct service *service)
{
    const char *port = service->args->metrics_port;

    for (int i = 0; port && i < PORT_ATTEMPTS; i++) {
        env_sleep(PORT_RETRY_NS);
        if (metrics_new(port, service_page, service, &service->metrics) == 0)
            return;
    }
}

void successor_run(struct service *service, const struct fuse_mount_config *config)
{
    struct handover state = { .is_loading = true };
    AUTO_FREE bool *connected = trial_run(service);

    require(&state, chdir("/") < 0 ? -errno : service_graph_replace(service));
    struct fuse *fuse = service->graph->top->state;
    fuse_recovery_enable(fuse, recovery_command);
    bell_enable(fuse);
    contacts_store(service);
    require(&state, channel_send(CHANNEL, MESSAGE_READY));
    require(&state, channel_receive_state(CHANNEL, &state, PREDECESSOR_LIMIT_S));
    require(&state, fuse_handover_transfer(fuse, &state));
    handover_fini(&state);
    require(&state, fuse_handover_guard(fuse));
    require(&state, channel_send(CHANNEL, MESSAGE_LOADED));
    require(&state, channel_expect(CHANNEL, MESSAGE_COMMIT, PREDECESSOR_LIMIT_S));

    require(&state, fuse_handover_accept(fuse, config));
    (void)channel_expect(CHANNEL, MESSAGE_LEFT, LEFT_LIMIT_S); /* otherwise its leases expire */
    require(&state, graph_start(service->graph));
    const char *missing = bricks_await(service, connected);
    if (missing)
        log_warn("fuse", 0, "no connection to %s yet: the mount goes on without it", missing);
    service->fuse = fuse;
    require(&state, fuse_handover_serve(fuse));
    (void)channel_send(CHANNEL, MESSAGE_SERVING); /* it may have been killed */
    successor_take_metrics(service);
}
