/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `gluster client add`, `token`, `remove` and `list`. */
#include <ctype.h>
#include <errno.h>
#include <stdio.h>

#include "core/quantity.h"
#include "mgmt/features/secure/records.h"
#include "rpc/json_fields.h"

enum {
    TOKEN_S_MAX = 30 * 86400
};

struct editing {
    struct change change;
    const char *name;
    struct client_record client;
    bool has_lost_rights;
    char token[TOKEN_SIZE]; /* "": none was issued */
};

static bool name_is_valid(const char *name)
{
    for (const char *at = name; *at; at++)
        if (!isalnum((unsigned char)*at) && (at == name || !strchr("._-", *at)))
            return false;
    return *name && strlen(name) < CLIENT_NAME_SIZE;
}

static int client_load(struct editing *editing)
{
    if (client_by_name(editing->change.next, editing->name, &editing->client))
        return 0;
    return refuse(&editing->change, "Client %s does not exist", editing->name);
}

static int client_begin(struct editing *editing)
{
    struct change *change = &editing->change;
    unsigned count = 0;

    if (!name_is_valid(editing->name))
        return refuse(change,
                      "A client's name has up to %d letters, digits, dots, dashes and "
                      "underscores, and begins with a letter or digit",
                      CLIENT_NAME_SIZE - 1);
    for_each_client(client, change->next) {
        if (strcasecmp(client.name, editing->name) == 0)
            return refuse(change, "Client %s exists. Use that spelling, or another name",
                          client.name);
        count++;
    }
    if (count >= CLIENTS_MAX)
        return refuse(change, "A pool can have at most %d clients", CLIENTS_MAX);
    editing->client = (struct client_record){ 0 };
    snprintf(editing->client.name, sizeof(editing->client.name), "%s", editing->name);
    return 0;
}

static int token_issue(struct editing *editing)
{
    struct change *change = &editing->change;
    const char *text = command_text(change->request, "valid", "1d");
    uint64_t valid_ns;

    if (quantity_duration(text, NS_PER_S, &valid_ns) < 0 || valid_ns < NS_PER_S ||
        valid_ns > TOKEN_S_MAX * NS_PER_S)
        return refuse(change, "'%s' is not " DURATION_FORMS ", from 1s to 30d", text);
    editing->client.token_end_s = env_wallclock().tv_sec + (long long)(valid_ns / NS_PER_S);
    const int ret = token_generate(change->next, editing->token)
                        ?: token_digest(editing->token, editing->client.token);
    return ret ?: client_put(change->next, &editing->client);
}

static int grant_read(struct change *change, struct grant *ret_grant)
{
    const char *directory = command_text(change->request, "directory", "/");

    *ret_grant = (struct grant){ .is_read_only = command_truth(change->request, "read-only"),
                                 .squashes_root = command_truth(change->request, "root-squash") };
    if (!change->volume)
        return refuse_unknown_volume(change);
    if (grant_set_directory(ret_grant, directory) < 0)
        return refuse(change, "'%s' is not an absolute path of up to %d bytes without '.' and '..'",
                      directory, GRANT_DIRECTORY_SIZE - 1);
    return 0;
}

/* Drops the grant for that directory (NULL: all), and adds one unless it is NULL.
 * Returns how many were dropped. */
static int grants_replace(struct editing *editing, const char *directory, const struct grant *added)
{
    const struct change *change = &editing->change;
    const char *list = client_grants(change->next, editing->name, change->volume);
    AUTO_FREE char *next = calloc(1, 3 * strlen(list ?: "") + 2UL * GRANT_TEXT_SIZE);
    int dropped = 0;

    if (!next)
        return -ENOMEM;
    for (struct grant grant; grant_next(&list, &grant);) {
        if (!directory || strcmp(grant.directory, directory) == 0)
            dropped++;
        else
            grant_format(&grant, stpcpy(next + strlen(next), *next ? "," : ""));
    }
    if (added)
        grant_format(added, stpcpy(next + strlen(next), *next ? "," : ""));
    editing->has_lost_rights = grants_exceed(client_grants(change->before, editing->name,
                                                           change->volume),
                                             next);
    return client_grants_put(change->next, editing->name, change->volume, next) ?: dropped;
}

static int add_prepare(struct change *change)
{
    struct editing *editing = container_of(change, struct editing, change);
    struct grant grant;

    editing->token[0] = '\0';
    if (secure_state(change->next) == POOL_OPEN)
        return refuse(change, "The pool is not secured. Run 'gluster pool secure' first");
    int ret = grant_read(change, &grant);
    if (ret == 0 && !client_by_name(change->next, editing->name, &editing->client))
        ret = client_begin(editing);
    if (ret == 0 && !editing->client.key[0] &&
        (editing->client.token_end_s < env_wallclock().tv_sec ||
         field_is_known(change->request, "valid")))
        ret = token_issue(editing);
    if (ret == 0)
        grant_added_warn(change, editing->name, &grant);
    ret = ret ?: grants_replace(editing, grant.directory, &grant);
    return ret < 0 ? ret : secure_volume_check(change, change->volume);
}

static int token_prepare(struct change *change)
{
    struct editing *editing = container_of(change, struct editing, change);

    if (secure_state(change->next) == POOL_OPEN)
        return refuse(change, "The pool is not secured. Run 'gluster pool secure' first");
    return client_load(editing) ?: token_issue(editing);
}

static int remove_prepare(struct change *change)
{
    struct editing *editing = container_of(change, struct editing, change);
    const bool has_directory = field_is_known(change->request, "directory");
    struct grant grant;
    int ret = client_load(editing);

    if (secure_state(change->next) != POOL_ENFORCED)
        change_note(change, "Warning: keys are not enforced, so its host can still mount without "
                            "one. See 'gluster pool secure status'.");
    if (ret == 0 && !field_is_known(change->request, "volume")) {
        editing->has_lost_rights = true;
        client_drop(change->next, editing->name);
        return 0;
    }
    ret = ret ?: grant_read(change, &grant);
    ret = ret ?: grants_replace(editing, has_directory ? grant.directory : NULL, NULL);
    if (ret == 0)
        return refuse(change, "Client %s has no such access. See 'gluster client list'",
                      editing->name);
    if (ret > 0)
        grant_removed_warn(change, editing->name, grant.directory);
    return MIN(ret, 0);
}

static json_t *grant_rows(const struct config *config, const char *name)
{
    json_t *rows = json_array();

    for (unsigned i = 0; i < config->volume_count; i++) {
        const char *list = client_grants(config, name, config->volumes[i]);
        for (struct grant grant; grant_next(&list, &grant);)
            json_array_append_new(rows, json_pack("{s:s, s:s, s:b, s:b}", "volume",
                                                  config->volumes[i]->name, "directory",
                                                  grant.directory, "read-only", grant.is_read_only,
                                                  "root-squash", grant.squashes_root));
    }
    return rows;
}

static json_t *edit(struct glusterd *glusterd, const json_t *request, change_fn *prepare)
{
    struct editing editing = { .change = change_of(glusterd, request, NULL),
                               .name = field_text(request, "name") };
    struct change *change = &editing.change;
    int ret = change_run(change, prepare);

    if (ret == -E2BIG)
        ret = refuse(change, "The pool has no room for more clients or directories");
    json_t *reply = change_answer(change, ret);
    if (ret == 0 && editing.token[0]) {
        field_put(reply, "token", json_string(editing.token));
        field_put(reply, "expires", json_integer(editing.client.token_end_s));
    } else if (ret == 0 && editing.client.key[0]) {
        if (editing.has_lost_rights)
            client_suspend(change, editing.client.key, reply);
        change_await_rules(change, change->volume);
        change_note_unreached(change, "Bricks that still run there keep the client's old rights",
                              reply);
    }
    field_put(reply, "joined", json_boolean(ret == 0 && editing.client.key[0]));
    if (ret == 0)
        field_put(reply, "grants", grant_rows(change->next, editing.name));
    change_fini(change);
    return reply;
}

json_t *client_add(const json_t *request, void *arg)
{
    return edit(arg, request, add_prepare);
}

json_t *client_token(const json_t *request, void *arg)
{
    return edit(arg, request, token_prepare);
}

json_t *client_remove(const json_t *request, void *arg)
{
    return edit(arg, request, remove_prepare);
}

static json_t *client_row(const struct config *config, const struct client_record *client,
                          const json_t *hosts)
{
    const bool has_token = client->token[0] && client->token_end_s >= env_wallclock().tv_sec;
    const char *state = client->key[0] ? "joined" : has_token ? "invited" : "expired";

    return json_pack("{s:s, s:s, s:s, s:I, s:o, s:s, s:O*}", "name", client->name, "state", state,
                     "key", client->key, "expires", has_token ? client->token_end_s : 0, "grants",
                     grant_rows(config, client->name), "joined-from", client->address, "hosts",
                     json_object_get(hosts, client->key));
}

json_t *client_list(const json_t *request, void *arg)
{
    AUTO(config) config = pool_get(((struct glusterd *)arg)->pool);
    json_t *reply = json_pack("{s:i, s:s, s:[]}", "ret", 0, "state",
                              pool_state_name(secure_state(config)), "clients");
    json_auto_t *hosts = secure_state(config) == POOL_OPEN ? NULL : programs_hosts(arg, config);

    (void)request;
    for_each_client(client, config) {
        field_append(reply, "clients", client_row(config, &client, hosts));
        fiber_yield();
    }
    return reply;
}
