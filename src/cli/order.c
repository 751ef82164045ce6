/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/order.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/json.h"
#include "cli/server.h"
#include "cli/table.h"
#include "cli/xml.h"
#include "core/env.h"
#include "core/process.h"
#include "rpc/command.h"
#include "rpc/human.h"

enum {
    LONG_TIMEOUT_S = 600
};

void order_set(struct order *order, const char *key, json_t *value)
{
    if (json_object_set_new(order->request, key, value) == 0)
        return;
    complain("gluster: out of memory"); /* all words were seen to be UTF-8 */
    exit(STATUS_FAILED);
}

const char *order_text(const struct order *order, const char *key)
{
    return command_text(order->request, key, "");
}

const char *order_volume(const struct order *order)
{
    return command_text(order->request, "volume", command_text(order->reply, "volume", ""));
}

static void line_fill(const struct order *order, FILE *file, const char *line)
{
    const char *message = command_text(order->reply, "message", "");

    for (const char *at = line; *at; at++) {
        if (at[0] != '$' || !at[1]) {
            fputc(*at, file);
            continue;
        }
        switch (*++at) {
        case 'V':
            fputs(order_volume(order), file);
            break;
        case 'M':
            fprintf(file, "%s%s", *message ? ": " : "", message);
            break;
        case 'N':
            fprintf(file, "%s%s", *message ? "\n" : "", message);
            break;
        case 'm':
            fputs(message, file);
            break;
        case 'd':
            fputs(order->doing ? order->doing : "", file);
            break;
        default:
            assert(!"a line of the table names something unknown");
        }
    }
}

char *order_line(const struct order *order, const char *line)
{
    char *text = NULL;
    size_t bytes;
    FILE *file = open_memstream(&text, &bytes);

    if (file)
        line_fill(order, file, line);
    if (file && fclose(file) == 0)
        return text;
    complain("gluster: out of memory");
    exit(STATUS_FAILED);
}

/* --- the way there ---------------------------------------------------------------------------- */

/* As typed, for cmd_history.log. NULL: no UTF-8, which JSON cannot hold. */
static json_t *line_join(char **words, unsigned count)
{
    AUTO_FREE char *text = process_command_line((int)count, words);

    return text ? json_string(text) : NULL;
}

/* --- the way back ----------------------------------------------------------------------------- */

static int failure_show(const struct order *order, int status)
{
    const struct order_kind *kind = order->kind;

    if (kind->failed) {
        AUTO_FREE char *line = order_line(order, kind->failed);
        if (*line)
            complain("%s", line);
    }
    if (kind->failed_too) {
        AUTO_FREE char *line = order_line(order, kind->failed_too);
        say("%s", line);
    }
    if (*command_text(order->reply, "hint", "") && !order->cli->is_json)
        complain("Hint: %s", command_text(order->reply, "hint", ""));
    return status;
}

static int status_of(const struct order *order)
{
    int64_t ret = command_number(order->reply, "ret", -1);
    int64_t error = command_number(order->reply, "errno", 0);
    uint8_t low = (uint8_t)(0 - (uint64_t)ret);

    if (ret >= 0)
        return 0;
    if (order->kind->flags & ORDER_ERRNO_ENDS && error > 0 && error <= UINT8_MAX)
        low = (uint8_t)(0 - (uint64_t)error);
    return low ? low : STATUS_FAILED;
}

enum order_next order_absent(const struct order *order, const char *message)
{
    json_t *reply = json_pack("{s:i, s:i, s:s}", "ret", -1, "errno", EOPNOTSUPP, "message",
                              message);

    if (!order->cli->is_xml || xml_print(xml_new(reply, NULL)) != 0)
        complain("%s", message);
    json_decref(reply);
    return ORDER_FAILED;
}

/* glusterd says that this version has no such thing: whoever asked for XML reads it there, also
 * where no success of the command would have any. */
static int absence_show(const struct order *order, int status)
{
    int printed = xml_print(xml_new(order->reply, NULL));

    return printed == 0 && !(order->kind->flags & ORDER_XML_FAILS) ? 0 : status;
}

void order_repeat_size(struct order *order, const char *name, uint64_t bytes)
{
    json_object_set_new(order->quantities, name, json_string(human_bytes((long long)bytes).text));
}

void order_repeat_seconds(struct order *order, const char *name, uint64_t seconds)
{
    json_object_set_new(order->quantities, name,
                        json_string(human_duration(seconds * NS_PER_S).text));
}

/* Only for people: what programs read stays as GlusterFS has it. */
static void quantities_show(const struct order *order)
{
    json_t *all = order->quantities;

    if (order->cli->is_xml || order->cli->is_json)
        return;
    for (void *at = json_object_iter(all); at; at = json_object_iter_next(all, at))
        complain("Note: %s is %s", json_object_iter_key(at),
                 json_string_value(json_object_iter_value(at)) ?: "");
}

static int reply_show(const struct order *order)
{
    const struct order_kind *kind = order->kind;
    int status = status_of(order);

    if (order->cli->is_xml && !kind->show_xml && status &&
        json_is_true(json_object_get(order->reply, "absent")))
        return absence_show(order, status);
    if (order->cli->is_xml && kind->show_xml && !(status && kind->flags & ORDER_FAILS_AS_TEXT)) {
        int printed = kind->show_xml(order);
        return printed ? printed : kind->flags & ORDER_XML_FAILS ? status : 0;
    }
    if (status)
        return failure_show(order, status);
    if (kind->show)
        return kind->show(order);
    if (kind->done) {
        AUTO_FREE char *line = order_line(order, kind->done);
        say("%s", line);
    }
    const char *notes = command_text(order->reply, "notes", "");
    if (*notes)
        complain("%s", notes); /* not on stdout, which scripts compare */
    return 0;
}

/* Of a question that was not answered. */
static int silence_show(const struct order *order, int ret)
{
    if (ret == -ETIMEDOUT) {
        say("Error : Request timed out");
        return STATUS_BAD_OPTION;
    }
    if (ret == -EREMOTEIO || ret == -EBADMSG)
        complain("gluster: the server at %s is not a compatible glusterd",
                 order->cli->host ? order->cli->host : order->cli->socket);
    else if (ret == -ENOTCONN)
        complain("gluster: glusterd closed the connection before it replied: check whether the "
                 "command took effect");
    else
        complain("gluster: cannot send the command to glusterd: %s", strerror(-ret));
    return STATUS_FAILED;
}

/* Only --timeout limits the total time. */
static int order_ask(const struct order *order, json_t **ret_reply)
{
    if (order->kind->flags & ORDER_IS_LONG)
        return server_await(order->cli, order->request, LONG_TIMEOUT_S, ret_reply);
    if (order->cli->timeout_s)
        return server_ask(order->cli, order->request, order->cli->timeout_s, ret_reply);
    return server_await(order->cli, order->request, TIMEOUT_S, ret_reply);
}

static int order_send(struct order *order)
{
    json_t *reply = NULL;

    order_set(order, "can-ask", json_true());
    int ret = order_ask(order, &reply);
    if (ret == 0 && *command_text(reply, "question", "")) { /* glusterd has done nothing yet */
        complain("%s", command_text(reply, "question", ""));
        json_decref(TAKE(reply));
        if (!ask(order->cli, "Do you want to continue?"))
            return STATUS_FAILED;
        json_object_del(order->request, "can-ask");
        ret = order_ask(order, &reply);
    }
    if (ret < 0)
        return silence_show(order, ret);
    order->reply = reply;
    json_object_update(order->quantities, json_object_get(reply, "quantities"));
    if (order->cli->is_json)
        cli_json_set_reply(order->kind->json, order->request, reply);
    int status = reply_show(order);
    json_decref(reply);
    return status;
}

static int order_go(struct order *order)
{
    if (order->kind->run)
        return order->kind->run(order);
    enum order_next next = order->kind->parse ? order->kind->parse(order) : ORDER_SEND;

    switch (next) {
    case ORDER_SEND:
        return order_send(order);
    case ORDER_USAGE:
        usage_print(order->kind);
        return STATUS_FAILED;
    case ORDER_FAILED:
        return STATUS_FAILED;
    case ORDER_OVER:
        json_object_clear(order->quantities);
        return 0;
    }
    return STATUS_FAILED;
}

static int order_dispatch(const struct cli *cli, char **words, unsigned count)
{
    struct order order = { .cli = cli };
    unsigned fixed;

    order.kind = table_find(words, count, &fixed);
    if (!order.kind)
        return STATUS_FAILED;
    order.args = words + fixed;
    order.count = count - fixed;
    json_t *line = line_join(words, count);
    if (!line) {
        complain("gluster: the command line is not valid UTF-8");
        return STATUS_FAILED;
    }
    /* First of all, so that nobody answers questions in vain. */
    if (!(order.kind->flags & ORDER_IS_LOCAL) && server_reach(cli, 0) < 0) {
        json_decref(line);
        say("Connection failed. Please check if gluster daemon is operational.");
        return STATUS_FAILED;
    }
    order.request = json_object();
    order_set(&order, "command", json_string(order.kind->command ? order.kind->command : ""));
    order_set(&order, "line", line);
    order.quantities = json_object();
    int status = order_go(&order);
    if (status == 0)
        quantities_show(&order);
    json_decref(order.quantities);
    json_decref(order.request);
    return status;
}

int order_run(const struct cli *cli, char **words, unsigned count)
{
    if (!cli->is_json)
        return order_dispatch(cli, words, count);
    cli_json_begin();
    return cli_json_end(order_dispatch(cli, words, count));
}
