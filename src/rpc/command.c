/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/command.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "rpc/command_watch.h"
#include "rpc/json_name.h"

/* --- JSON ------------------------------------------------------------------------------------- */

/* How deeply text nests; braces inside strings do not count. */
static unsigned depth_of(const char *text, size_t bytes)
{
    unsigned depth = 0, deepest = 0;
    bool in_string = false;

    for (size_t i = 0; i < bytes; i++) {
        if (in_string && text[i] == '\\') {
            i++;
        } else if (text[i] == '"') {
            in_string = !in_string;
        } else if (!in_string && (text[i] == '{' || text[i] == '[')) {
            depth++;
            deepest = MAX(deepest, depth);
        } else if (!in_string && (text[i] == '}' || text[i] == ']') && depth > 0) {
            depth--;
        }
    }
    return deepest;
}

int command_parse(const char *text, size_t bytes, json_t **ret_value)
{
    json_error_t error;

    if (depth_of(text, bytes) > COMMAND_DEPTH_MAX)
        return -E2BIG;
    json_t *value = json_loadb(text, bytes, JSON_REJECT_DUPLICATES, &error);
    if (!value)
        return -EBADMSG;
    *ret_value = value;
    return 0;
}

const char *command_text(const json_t *object, const char *key, const char *fallback)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text ? text : fallback;
}

int64_t command_number(const json_t *object, const char *key, int64_t fallback)
{
    const json_t *value = json_object_get(object, key);
    return json_is_integer(value) ? json_integer_value(value) : fallback;
}

bool command_truth(const json_t *object, const char *key)
{
    return json_is_true(json_object_get(object, key));
}

/* --- serving ---------------------------------------------------------------------------------- */

json_t *command_ok(void)
{
    return json_pack("{s:i}", "ret", 0);
}

json_t *command_error(int ret, int error, const char *format, ...)
{
    va_list args;
    char *text = NULL;

    va_start(args, format);
    int bytes = vasprintf(&text, format, args);
    va_end(args);
    json_t *message = bytes < 0 ? NULL : json_string(text);
    if (bytes >= 0 && !message) /* somebody's name is no UTF-8 */
        message = name_to_json(text);
    if (bytes >= 0)
        free(text);
    return json_pack("{s:i, s:i, s:o}", "ret", ret, "errno", error, "message", message);
}

static json_t *command_run(const json_t *request, const struct command *commands, void *arg,
                           bool reads_only, struct command_outcome *outcome)
{
    const char *name = command_text(request, "command", "");

    for (const struct command *command = commands; command->name; command++) {
        if (strcmp(command->name, name) != 0)
            continue;
        if (reads_only && !(command->flags & COMMAND_READS))
            return command_error(-1, EPERM, "%s is not allowed on this connection", name);
        json_t *reply = command->run(request, arg);
        *outcome = (struct command_outcome){ command, command_number(reply, "ret", -1) == 0 };
        return reply;
    }
    return command_error(-1, EOPNOTSUPP, "unknown command '%.100s'", name);
}

struct command_outcome command_serve(struct rpc_request *req, const struct command *commands,
                                     void *arg, bool reads_only)
{
    struct command_outcome outcome = { 0 };
    json_t *request = NULL;
    uint8_t *bytes;
    uint32_t count;

    int ret = reader_opaque(&req->body, COMMAND_REQUEST_BYTES_MAX, &bytes, &count);
    if (ret == 0)
        ret = command_parse((const char *)bytes, count, &request);
    if (ret < 0) {
        rpc_reply_error(req, RPC_GARBAGE_ARGS);
        return outcome;
    }
    if (reads_only) /* a stranger's words go into no log */
        json_object_del(request, "line");
    json_t *reply = command_run(request, commands, arg, reads_only, &outcome);
    char *text = reply ? json_dumps(reply, JSON_COMPACT) : NULL;
    json_decref(reply);
    json_decref(request);
    if (!text || strlen(text) > COMMAND_REPLY_BYTES_MAX) {
        free(text);
        rpc_reply_error(req, RPC_SYSTEM_ERR);
        return outcome;
    }
    writer_opaque(rpc_reply_begin(req), text, (uint32_t)strlen(text));
    free(text);
    rpc_reply_send(req, NULL);
    return outcome;
}

/* --- calling ---------------------------------------------------------------------------------- */

static int reply_read(struct rpc_call *call, json_t **ret_reply)
{
    json_t *reply = NULL;
    uint8_t *bytes;
    uint32_t count;

    int ret = reader_opaque(&call->body, COMMAND_REPLY_BYTES_MAX, &bytes, &count);
    if (ret == 0)
        ret = command_parse((const char *)bytes, count, &reply);
    if (ret == 0 && !json_is_object(reply)) {
        json_decref(reply);
        ret = -EBADMSG;
    }
    if (ret == 0)
        *ret_reply = reply;
    return ret;
}

int command_call(struct rpc_client *client, const json_t *request, uint64_t until_ns,
                 json_t **ret_reply)
{
    static const struct rpc_cred cred = { .flavor = RPC_AUTH_V2 };
    AUTO(rpc_call) call =
        rpc_call_new(client, COMMAND_PROGRAM, COMMAND_VERSION, COMMAND_RUN, &cred);
    char *text = json_dumps(request, JSON_COMPACT);

    if (!call || !text) {
        free(text);
        return -ENOMEM;
    }
    call->is_patient = until_ns == COMMAND_NO_LIMIT;
    call->until_ns = call->is_patient ? 0 : until_ns;
    writer_opaque(rpc_call_writer(call), text, (uint32_t)strlen(text));
    free(text);
    int ret = rpc_call_run(call);
    return ret < 0 ? ret : reply_read(call, ret_reply);
}
