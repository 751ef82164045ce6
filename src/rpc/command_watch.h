/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A command that may take any time, as long as the server shows signs of progress. */
#pragma once

#include "rpc/command.h"

/* For command_call's until_ns: it waits as long as the connection lasts. */
#define COMMAND_NO_LIMIT UINT64_MAX

struct command_watch {
    const char *probe;   /* the command that asks for a sign, every few seconds */
    uint64_t silence_ns; /* how long the signs may fail */
    /* Judges a successful reply to the probe. NULL: each is a sign. */
    bool (*is_progress)(const json_t *reply, void *arg);
    void *arg;
};

/* As command_call. It disconnects the client. -ETIMEDOUT: the signs have failed. */
must_check int command_call_watched(struct rpc_client *client, const json_t *request,
                                    const struct command_watch *watch, json_t **ret_reply);
