/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Commands in JSON: what `gluster` asks glusterd, and glusterd its bricks. One procedure; a request
 * is an object with the name of a command, the answer says first how it went:
 *
 *     {"command": "volume-start", "volume": "test", "force": false}
 *     {"ret": 0, ...}    or    {"ret": -1, "errno": 30800, "message": "Volume test does not exist"}
 *
 *     static const struct command commands[] = {
 *         { "volume-list", volume_list, COMMAND_READS },
 *         { 0 },
 *     };
 *     static void run(struct rpc_request *req)          // the handler of COMMAND_RUN
 *     {
 *         command_serve(req, commands, mgmt, false);
 *     }
 *
 *     ret = command_call(client, request, until_ns, &reply);
 *
 * The fields of each command are in docs/management.md. */
#pragma once

#include <jansson.h>

#include "rpc/client.h"
#include "rpc/server.h"

enum { COMMAND_PROGRAM = 1297044052, COMMAND_VERSION = 1, COMMAND_RUN = 1 }; /* "MORT" */

enum {
    COMMAND_REFRESH_LIMIT_S = 3, /* for a brick to apply a new volume file */
    COMMAND_REQUEST_BYTES_MAX = 1 << 20,
    COMMAND_REPLY_BYTES_MAX = 32 << 20,
    COMMAND_DEPTH_MAX = 16, /* of nested objects: the parser's recursion fits a fiber's stack */
};

enum command_flags {
    COMMAND_READS = 1, /* changes nothing: served to strangers too */
};

/* Runs on a fiber; may wait. Returns the answer (owned by the caller), made by command_ok or
 * command_error; NULL: no memory. */
typedef json_t *command_fn(const json_t *request, void *arg);
struct command {
    const char *name; /* NULL ends a table */
    command_fn *run;
    unsigned flags;
};

struct command_outcome {
    const struct command *command; /* NULL: none of the table ran */
    bool is_done;                  /* its answer says "ret": 0 */
};
/* Answers req. reads_only: commands without COMMAND_READS are refused with -EPERM. */
struct command_outcome command_serve(struct rpc_request *req, const struct command *commands,
                                     void *arg, bool reads_only);

/* {"ret": 0}, to be filled. */
json_t *command_ok(void) nowait;
/* ret: what gluster ends with (its low byte, negated); error: the number that --xml shows. */
json_t *command_error(int ret, int error, const char *format, ...) printf_like(3, 4) nowait;

/* Sends request (borrowed) and waits. *ret_reply is the caller's. -EBADMSG: the answer is no JSON
 * object; else as rpc_call_run. */
must_check int command_call(struct rpc_client *client, const json_t *request, uint64_t until_ns,
                            json_t **ret_reply);

/* Hostile text to JSON: -EBADMSG, -E2BIG: nested too deeply. */
must_check int command_parse(const char *text, size_t bytes, json_t **ret_value) nowait;
/* A field of a request, or its fallback when it is missing or of another type. */
const char *command_text(const json_t *object, const char *key, const char *fallback) nowait;
int64_t command_number(const json_t *object, const char *key, int64_t fallback) nowait;
bool command_truth(const json_t *object, const char *key) nowait;
