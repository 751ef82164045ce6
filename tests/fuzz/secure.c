/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The grants, tokens, records and certificates of a secured pool. */
#include "mgmt/features/secure/records.h"
#include "rpc/secure/certificate.h"
#include "rpc/secure/identity.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void grants_round_trip(const char *list)
{
    char text[GRANT_TEXT_SIZE];

    for (struct grant grant, again; grant_next(&list, &grant);) {
        grant_format(&grant, text);
        assert(!strpbrk(text, ", \n\"#") && !strstr(grant.directory, "/../"));
        assert(grant_choose(text, grant.directory, &again));
        assert(strcmp(grant.directory, again.directory) == 0);
        assert(grant.is_read_only == again.is_read_only);
        assert(grant.squashes_root == again.squashes_root);
        assert(grant_choose(text, "/", &again) == (strcmp(grant.directory, "/") == 0));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static bool has_env;
    AUTO_FREE char *text = strndup(size ? (const char *)data : "", size);
    AUTO(config) config = config_new();
    char authority[AUTHORITY_ID_SIZE];
    char token[TOKEN_SIZE];
    struct certificate_facts facts;
    struct grant grant;

    has_env = has_env || env_init("plain", 0) == 0;
    if (!text || !config)
        return 0;
    grants_round_trip(text);
    assert(!grant_choose("w/a/b", text, &grant) || strstr(text, "a/"));
    assert(!token_parse(text, authority) || strlen(authority) == AUTHORITY_ID_SIZE - 1);
    assert(!token_find(text, token) || strcasestr(text, token));
    assert(!grants_exceed(text, "w/"));
    assert(!identity_names_server(&(struct identity_dir){ .heading = text }, "1") ||
           strstr(text, " 1"));
    assert(certificate_inspect(text, &facts) < 0 || strlen(facts.key) == TLS_FINGERPRINT_SIZE - 1);
    if (option_set_put(&config->options, "mortar-placement-secure-client-a", text) == 0)
        for_each_client(client, config)
            assert(strcmp(client.name, "a") == 0 && strlen(client.key) < sizeof(client.key));
    return 0;
}
