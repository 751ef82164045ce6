/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What is imported of GlusterFS's sessions has only names that are fit for ssh. */
#include "mgmt/features/georep/georep.h"
#include "rpc/georep.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void hosts_check(const json_t *session)
{
    json_auto_t *hosts = geo_hosts(session);

    assert(json_array_size(hosts) <= GEO_HOSTS_MAX);
    for (size_t i = 0; i < json_array_size(hosts); i++) {
        const char *host = json_string_value(json_array_get(hosts, i));
        assert(*host && *host != '-' && !strpbrk(host, " /;$'\"\n"));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO_FREE char *text = strndup(size ? (const char *)data : "", size);
    json_auto_t *imported = text ? geo_import_line("secondary1", text) : NULL;
    json_auto_t *values = text ? geo_import_conf(text) : NULL;
    json_auto_t *session = json_pack("{s:s, s:{}}", "host", "far", "config");
    json_auto_t *note = NULL;
    struct change change = { 0 };

    if (imported)
        hosts_check(imported);
    if (session && geo_import_apply(&change, session, values, &note) == 0)
        hosts_check(session);
    free(change.message);
    return 0;
}
