/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One text, as a list of hosts and as a brick's report of a refusal. Names are resolved by the
 * simulator, so no input reaches a name server. */
#include "mgmt/config/records/access.h"
#include "fop/uid_list.h"

#include <stdlib.h>
#include <string.h>

#include "rpc/json_fields.h"
#include "rpc/refusals.h"

#define HOST "192.0.2.1"

static void as_user_list(const char *text)
{
    struct uid_list users;

    if (uid_list_parse(text, &users) == 0)
        assert(users.count <= UID_LIST_MAX && !uid_list_has(&users, 0));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void as_rules(const char *list)
{
    struct env_address peer;
    const struct admission_caller caller = { .peer = &peer, .subdir = "/a" };
    const int count = env_resolve(HOST, 1023, AF_INET, &peer, 1);

    assert(count == 1);
    const bool is_listed = admission_list_match(list, &caller) > 0;
    assert(is_listed ==
           (admission_decide(&(struct admission_rules){ .allow = list }, &caller) == ADMITTED));
    assert(admission_decide(&(struct admission_rules){ .allow = list, .reject = list }, &caller) !=
           ADMITTED);
    address_set_port(&peer, 1024);
    assert(admission_decide(&(struct admission_rules){ .allow = list, .servers = list }, &caller) ==
           REFUSED_USER);
}

static void as_edited_list(const char *text)
{
    AUTO_FREE char *list = strdup(text);

    if (!list || host_list_add(&list, HOST) < 0)
        return;
    assert(host_list_has(list, HOST) && host_list_is_open(list) == host_list_is_open(text));
    json_auto_t *items = host_list_items(list);
    assert(json_array_size(items) > 0);
    if (host_list_drop(&list, HOST) == 0)
        assert(*list && !host_list_has(list, HOST));
}

static void as_refusal(const json_t *row)
{
    char text[REFUSAL_TEXT_SIZE], command[REFUSAL_TEXT_SIZE];
    struct refusal refusal;

    if (!refusal_of_json(row, &refusal))
        return;
    refusal_describe(&refusal, text, sizeof(text));
    assert(strstr(text, refusal.volume));
    if (refusal.reason > REFUSAL_SERVER_USER)
        return;
    refusal_explain(&refusal, text, sizeof(text));
    refusal_command(&refusal, command, sizeof(command));
    assert(strcmp(text + strlen(text) - strlen(command), command) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static bool has_env;
    AUTO_FREE char *text = strndup(size ? (const char *)data : "", size);
    json_auto_t *json = NULL;

    has_env = has_env || env_init("sim", 0) == 0;
    assert(has_env);
    if (!text)
        return 0;
    as_rules(text);
    as_edited_list(text);
    as_user_list(text);
    if (command_parse((const char *)data, size, &json) == 0)
        as_refusal(json);
    return 0;
}
