/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A request to glusterd, whoever sends it: the first byte chooses the command unless the request
 * names one, and the rest is its JSON. No crash, an answer each time, and a configuration that can
 * be written down and read again. */
#include <errno.h>
#include <semaphore.h>
#include <stdlib.h>
#include <string.h>

#include "../unit/mgmt/commands_doubles.h"
#include "core/env.h"
#include "core/env_names.h"
#include "core/lane.h"
#include "mgmt/command/dispatch.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct {
    sem_t is_ready, is_done;
    const uint8_t *data;
    size_t size;
} turn;

/* The names in lists of hosts do not reach a name server. */
void env_name_refresh(const char *host)
{
    (void)host;
}

int env_resolve_listed(const char *host, struct env_address *ret_addresses, int max)
{
    (void)host, (void)ret_addresses, (void)max;
    return -ENOENT;
}

/* A volume with a brick on another server: nothing of this one's disks is touched. */
static void stage_begin(void)
{
    struct volume *volume = volume_new("v");

    doubles_begin("/nonexistent", "/nonexistent");
    doubles.is_alone = true;
    struct brick *brick = volume ? volume_add_brick(volume, "h2", "/b") : NULL;
    assert(brick);
    gfid_generate(&brick->node);
    volume->status = VOLUME_STARTED;
    int ret = config_put_volume(doubles.now, volume);
    assert(ret == 0);
}

static void config_check(void)
{
    struct config *again = NULL;
    json_t *json = config_to_json(doubles.now);

    assert(json);
    int ret = config_of_json(json, &again);
    assert(ret == 0 && again->volume_count == doubles.now->volume_count);
    config_unref(again);
    json_decref(json);
}

/* The corpus names its commands, because their numbers change. */
static const char *command_choose(const json_t *request)
{
    const struct command *commands = glusterd_commands();
    unsigned count = 0;

    for (; commands[count].name; count++)
        if (strcmp(commands[count].name, command_text(request, "command", "")) == 0)
            return commands[count].name;
    return commands[turn.data[0] % count].name;
}

static void one_input(void *arg)
{
    json_t *request = NULL;
    const int ret = command_parse((const char *)turn.data + 1, turn.size - 1, &request);
    const char *name = command_choose(request);

    (void)arg;
    if (ret == 0 && json_is_object(request) &&
        strcmp(name, "peer-probe") != 0) { /* it would call other hosts */
        stage_begin();
        json_object_del(request, "line");
        json_t *reply = command(name, request);
        assert(json_is_object(reply) && json_is_integer(json_object_get(reply, "ret")));
        json_decref(reply);
        config_check();
        doubles_end();
    } else {
        json_decref(request);
    }
    sem_post(&turn.is_done);
}

static void lane_is_ready(void *arg)
{
    (void)arg;
    sem_post(&turn.is_ready);
}

static void *lane_thread(void *arg)
{
    (void)arg;
    int ret = env_init("plain", 1);
    assert(ret == 0);
    ret = lanes_run(lane_is_ready, NULL);
    assert(ret == 0);
    return NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static pthread_t thread;

    if (size == 0)
        return 0;
    if (!thread) {
        sem_init(&turn.is_ready, 0, 0);
        sem_init(&turn.is_done, 0, 0);
        int ret = pthread_create(&thread, NULL, lane_thread, NULL);
        assert(ret == 0);
        sem_wait(&turn.is_ready);
    }
    turn.data = data;
    turn.size = size;
    int ret = fiber_start_on(lane_get(0), "input", one_input, NULL);
    assert(ret == 0);
    while (sem_wait(&turn.is_done) < 0)
        ; /* libFuzzer's alarm */
    return 0;
}
