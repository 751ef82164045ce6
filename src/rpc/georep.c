/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "rpc/georep.h"

#include <stdlib.h>

#define FIRST_OPTIONS "-T -oBatchMode=yes -oControlPath=none -oIdentitiesOnly=yes"
#define LAST_OPTIONS                                                                               \
    "-oStrictHostKeyChecking=accept-new -oConnectTimeout=20 -oServerAliveInterval=10 "             \
    "-oServerAliveCountMax=6"

static void words_append(json_t *words, const char *text, const char *separators)
{
    while (*(text += strspn(text, separators))) {
        const size_t length = strcspn(text, separators);
        json_array_append_new(words, json_stringn(text, length));
        text += length;
    }
}

json_t *geo_words(const char *text)
{
    json_t *words = json_array();

    words_append(words, text, " ");
    return words;
}

json_t *geo_hosts(const json_t *session)
{
    json_t *hosts = json_pack("[s]", field_text(session, "host"));

    words_append(hosts, field_text(json_object_get(session, "config"), "other_hosts"), ",");
    return hosts;
}

const char *geo_user(const json_t *session)
{
    return command_text(session, "user", "root");
}

bool geo_is_root(const json_t *session)
{
    return strcmp(geo_user(session), "root") == 0;
}

/* A shared connection would have been made with another key, and would not run the agent. */
json_t *geo_ssh_words(const json_t *settings, const char *host, const char *command)
{
    const json_t *config = json_object_get(settings, "config");
    json_auto_t *text = json_sprintf("/usr/bin/env %s " FIRST_OPTIONS " %s " LAST_OPTIONS,
                                     field_text(config, "ssh_command"),
                                     field_text(config, "ssh_options"));
    json_auto_t *words = text ? geo_words(json_string_value(text)) : NULL;
    json_auto_t *rest = json_pack("[sssssssss]", "-i", field_text(settings, "key-file"), "-p",
                                  field_text(config, "ssh_port"), "-l", geo_user(settings), "--",
                                  host, command);

    return json_array_extend(words, rest) == 0 ? TAKE(words) : NULL;
}

char **geo_argv(const json_t *words)
{
    char **argv = words ? calloc(json_array_size(words) + 1, sizeof(*argv)) : NULL;

    for (size_t i = 0; argv && i < json_array_size(words); i++)
        argv[i] = (char *)(uintptr_t)json_string_value(json_array_get(words, i));
    return argv;
}
