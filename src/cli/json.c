/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cli/json.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cli.h"
#include "rpc/command.h"
#include "rpc/json_name.h"

static struct capture {
    FILE *real_stdout; /* NULL: nothing is captured */
    char *text;
    size_t bytes;
    json_t *fields; /* of the view */
    json_t *error;
    bool is_printed;
} capture;

[[noreturn]] static void out_of_memory(void)
{
    complain("gluster: out of memory");
    _Exit(STATUS_FAILED);
}

bool cli_json_is_capturing(void)
{
    return capture.real_stdout != NULL;
}

void cli_json_begin(void)
{
    assert(!cli_json_is_capturing());
    FILE *stream = open_memstream(&capture.text, &capture.bytes);
    if (!stream)
        out_of_memory();
    capture.real_stdout = stdout;
    stdout = stream; /* glibc documents this as an ordinary variable */
}

int cli_json_print(json_t *document)
{
    FILE *out = cli_json_is_capturing() ? capture.real_stdout : stdout;
    /* 15 digits print 0.1 as 0.1. */
    AUTO_FREE char *text = json_dumps(document, JSON_INDENT(2) | JSON_REAL_PRECISION(15));

    json_decref(document);
    if (!text)
        out_of_memory();
    capture.is_printed = true;
    return fprintf(out, "%s\n", text) < 0 || fflush(out) != 0 ? STATUS_FAILED : 0;
}

static void error_set(int64_t number, json_t *message)
{
    json_decref(capture.error);
    capture.error = json_pack("{s:o, s:o}", "errno", number ? json_integer(number) : json_null(),
                              "message", message);
    if (!capture.error)
        out_of_memory();
}

void cli_json_set_declined(void)
{
    error_set(ECANCELED, json_string("The command was not confirmed"));
}

void cli_json_set_reply(const struct view_field *view, json_t *request, const json_t *reply)
{
    if (command_number(reply, "ret", -1) < 0) {
        error_set(command_number(reply, "errno", 0),
                  json_string(command_text(reply, "message", "")));
        return;
    }
    if (!view)
        return;
    json_auto_t *both = json_copy((json_t *)reply); /* a reply does not repeat the volume's name */
    json_decref(capture.fields);
    capture.fields = json_object_update_missing(both, request) == 0 ? view_apply(view, both) : NULL;
    if (!capture.fields)
        out_of_memory();
}

static json_t *captured_text(void)
{
    while (capture.bytes > 0 && isspace((unsigned char)capture.text[capture.bytes - 1]))
        capture.text[--capture.bytes] = '\0';
    const char *text = capture.text + strspn(capture.text, " \n");
    json_t *string = json_string(text); /* names from glusterd are escaped already */

    return string ? string : name_to_json(text);
}

static json_t *document_make(int status)
{
    if ((status != 0 || capture.error) && !*command_text(capture.error, "message", ""))
        error_set(command_number(capture.error, "errno", 0), captured_text());
    json_auto_t *document = json_pack("{s:b, s:O*}", "success", !capture.error, "error",
                                      capture.error);
    int ret = 0;

    if (capture.fields)
        ret = json_object_update(document, capture.fields);
    else if (!capture.error)
        ret = json_object_set_new(document, "message", captured_text());
    return ret == 0 ? TAKE(document) : NULL;
}

int cli_json_end(int status)
{
    FILE *stream = stdout;

    assert(cli_json_is_capturing());
    stdout = TAKE(capture.real_stdout);
    if (fclose(stream) != 0)
        out_of_memory();
    int printed = capture.is_printed ? 0 : cli_json_print(document_make(status));
    free(capture.text);
    json_decref(capture.fields);
    json_decref(capture.error);
    capture = (struct capture){ 0 };
    return status ? status : printed;
}
