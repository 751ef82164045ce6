/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/secure/records.h"

#include <errno.h>
#include <openssl/rand.h>
#include <openssl/sha.h>
#include <stdio.h>

#include "mgmt/config/records/placement.h"
#include "rpc/secure/certificate.h"

#define AUTHORITY_LINE SECURE_PREFIX "authority"
#define CERTIFICATE_LINE SECURE_PREFIX "authority-certificate"
#define KEY_LINE SECURE_PREFIX "authority-key"
#define FORMER_LINE SECURE_PREFIX "former-authorities"
#define CLIENT_PREFIX SECURE_PREFIX "client-"
#define GRANTS_PREFIX SECURE_PREFIX "grants-"

enum {
    LINE_SIZE = 256,
    FORMER_AUTHORITIES_MAX = 8,
    LINES_MAX = 3500, /* of the 4096 that a pool can have, the rest is left to disks and options */
    LIST_BYTES_MAX = 4096,
};

static void lines_drop(struct config *config, const char *prefix)
{
    for (unsigned i = config->options.count; i-- > 0;)
        if (strncmp(config->options.pairs[i].key, prefix, strlen(prefix)) == 0)
            option_set_drop(&config->options, config->options.pairs[i].key);
}

static int line_put(struct config *config, const char *key, const char *value)
{
    if (strlen(value) > LIST_BYTES_MAX ||
        (config->options.count >= LINES_MAX && !option_set_get(&config->options, key)))
        return -E2BIG;
    return option_set_put(&config->options, key, value);
}

int secure_state_put(struct config *config, enum pool_state state)
{
    return line_put(config, SECURE_STATE_LINE, pool_state_name(state));
}

int secure_records_drop(struct config *config, bool keeps_grants)
{
    char formers[FORMER_AUTHORITIES_MAX * AUTHORITY_ID_SIZE];
    const char *id = authority_id(config) ?: "", *older = former_authorities(config);

    snprintf(formers, sizeof(formers), "%s%s%s", id, *id && *older ? " " : "", older);
    lines_drop(config, keeps_grants ? AUTHORITY_LINE : SECURE_PREFIX);
    option_set_drop(&config->options, SECURE_STATE_LINE);
    int ret = *formers ? line_put(config, FORMER_LINE, formers) : 0;
    for_each_client(client, config) {
        client.key[0] = client.token[0] = client.address[0] = '\0';
        client.token_end_s = 0;
        ret = ret ?: client_put(config, &client);
    }
    return ret;
}

/* --- the authority ---------------------------------------------------------------------------- */

static char *translate(char *text, char from, char to)
{
    for (char *at = text; at && (at = strchr(at, from));)
        *at = to;
    return text;
}

static char *pem_get(const struct config *config, const char *key)
{
    const char *line = option_set_get(&config->options, key);

    return line ? translate(strdup(line), '|', '\n') : NULL;
}

int authority_create(struct config *config)
{
    char name[CLIENT_NAME_SIZE], text[UUID_TEXT_SIZE], id[AUTHORITY_ID_SIZE];
    struct certificate_facts facts;
    gfid_t unique;

    assert(secure_state(config) == POOL_OPEN);
    gfid_generate(&unique);
    snprintf(name, sizeof(name), "Mortar pool %s", gfid_format(&unique, text));
    AUTO_FREE char *key = private_key_generate();
    AUTO_FREE char *certificate = certificate_issue(
        &(struct certificate_order){ CERTIFICATE_AUTHORITY, name, .signing_key = key });
    if (!key || !certificate || certificate_inspect(certificate, &facts) < 0 ||
        !authority_id_take(facts.key, id))
        return -ENOMEM;
    const int ret = line_put(config, CERTIFICATE_LINE, translate(certificate, '\n', '|'))
                        ?: line_put(config, KEY_LINE, translate(key, '\n', '|'));
    return ret ?: line_put(config, AUTHORITY_LINE, id);
}

const char *authority_id(const struct config *config)
{
    return option_set_get(&config->options, AUTHORITY_LINE);
}

const char *former_authorities(const struct config *config)
{
    return option_set_get(&config->options, FORMER_LINE) ?: "";
}

char *authority_certificate(const struct config *config)
{
    return pem_get(config, CERTIFICATE_LINE);
}

char *authority_sign(const struct config *config, const char *client_name, const char *subject)
{
    AUTO_FREE char *key = pem_get(config, KEY_LINE), *issuer = authority_certificate(config);

    assert(subject);
    return certificate_issue(
        &(struct certificate_order){ client_name ? CERTIFICATE_CLIENT : CERTIFICATE_SERVER,
                                     client_name ?: "Mortar server", key, issuer, subject });
}

char *secure_server_names(const struct config *config, bool with_own)
{
    char *names = NULL;
    size_t bytes;
    FILE *text = open_memstream(&names, &bytes);

    for (unsigned i = 0; text && i < config->members.count; i++) {
        const struct member *member = &config->members.list[i];
        for (unsigned j = 0; j < member->name_count; j++)
            if (with_own || !gfid_equal(&member->node, &config->node))
                fprintf(text, " %s", member->names[j]);
    }
    if (text && fclose(text) != 0)
        free(TAKE(names));
    return names;
}

/* --- clients ---------------------------------------------------------------------------------- */

bool client_next(const struct config *config, struct client_record *client)
{
    while (client->line < config->options.count) {
        const struct option_pair *line = &config->options.pairs[client->line++];
        int used = 0;
        if (strncmp(line->key, CLIENT_PREFIX, strlen(CLIENT_PREFIX)) != 0 ||
            sscanf(line->value, "%64s %64s%n", client->key, client->token, &used) != 2)
            continue;
        snprintf(client->name, sizeof(client->name), "%s", line->key + strlen(CLIENT_PREFIX));
        char *rest;
        client->token_end_s = strtoll(line->value + used, &rest, 10);
        if (sscanf(rest, "%47s", client->address) != 1)
            client->address[0] = '\0';
        *strchrnul(client->key, '-') = *strchrnul(client->token, '-') = '\0';
        return true;
    }
    return false;
}

bool client_by_name(const struct config *config, const char *name, struct client_record *ret_client)
{
    for (ret_client->line = 0; client_next(config, ret_client);)
        if (strcmp(ret_client->name, name) == 0)
            return true;
    return false;
}

bool client_by_key(const struct config *config, const char *key, struct client_record *ret_client)
{
    for (ret_client->line = 0; *key && client_next(config, ret_client);)
        if (strcmp(ret_client->key, key) == 0)
            return true;
    return false;
}

json_t *clients_by_key(const struct config *config)
{
    json_t *names = json_object();

    for_each_client(client, config)
        if (client.key[0])
            json_object_set_new(names, client.key, json_string(client.name));
    return names;
}

int client_put(struct config *config, const struct client_record *client)
{
    char key[LINE_SIZE], value[LINE_SIZE];

    snprintf(key, sizeof(key), CLIENT_PREFIX "%s", client->name);
    snprintf(value, sizeof(value), "%s %s %lld%s%s", client->key[0] ? client->key : "-",
             client->token[0] ? client->token : "-", client->token_end_s,
             client->address[0] ? " " : "", client->address);
    return line_put(config, key, value);
}

static const char *grants_key(const char *name, const struct volume *volume, char key[LINE_SIZE])
{
    char id[UUID_TEXT_SIZE];

    snprintf(key, LINE_SIZE, GRANTS_PREFIX "%s/%s", name,
             volume ? gfid_format(&volume->id, id) : "");
    return key;
}

void client_drop(struct config *config, const char *name)
{
    char key[LINE_SIZE];

    snprintf(key, sizeof(key), CLIENT_PREFIX "%s", name);
    option_set_drop(&config->options, key);
    lines_drop(config, grants_key(name, NULL, key));
}

const char *client_grants(const struct config *config, const char *name,
                          const struct volume *volume)
{
    char key[LINE_SIZE];

    return option_set_get(&config->options, grants_key(name, volume, key));
}

int client_grants_put(struct config *config, const char *name, const struct volume *volume,
                      const char *list)
{
    char key[LINE_SIZE];

    if (*list)
        return line_put(config, grants_key(name, volume, key), list);
    option_set_drop(&config->options, grants_key(name, volume, key));
    return 0;
}

/* --- tokens ----------------------------------------------------------------------------------- */

struct digits {
    const char *source; /* NULL: they are random */
    char text[TOKEN_DIGEST_SIZE];
};

static void digits_job(void *arg)
{
    struct digits *job = arg;
    uint8_t bytes[SHA256_DIGEST_LENGTH];
    const bool is_made = job->source ? SHA256((const uint8_t *)job->source, strlen(job->source),
                                              bytes) != NULL
                                     : RAND_priv_bytes(bytes, sizeof(bytes)) == 1;

    for (size_t i = 0; is_made && i < sizeof(bytes); i++)
        snprintf(job->text + 2 * i, 3, "%02x", bytes[i]);
}

int token_generate(const struct config *config, char ret_token[TOKEN_SIZE])
{
    struct digits job = { 0 };

    hop(pool_default(), digits_job, &job);
    snprintf(ret_token, TOKEN_SIZE, "%.32s.%.32s", authority_id(config) ?: "", job.text);
    return strlen(ret_token) == TOKEN_SIZE - 1 ? 0 : -EIO;
}

int token_digest(const char *token, char ret_digest[TOKEN_DIGEST_SIZE])
{
    struct digits job = { .source = token };

    hop(pool_default(), digits_job, &job);
    memcpy(ret_digest, job.text, sizeof(job.text));
    return job.text[0] ? 0 : -EIO;
}
