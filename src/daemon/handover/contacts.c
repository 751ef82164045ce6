/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "daemon/handover/contacts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/env_names.h"
#include "volume/manager.h"
#include "xlators/mount/fuse/host/ledger.h"

static void server_print(const char *host, uint16_t port, void *out)
{
    fprintf(out, "server %u %s\n", port, host);
}

static void address_print(const char *host, const char *address, void *out)
{
    fprintf(out, "address %s %s\n", address, host);
}

char *contacts_format(const struct service *service)
{
    char *text = NULL;
    size_t bytes;
    FILE *out = open_memstream(&text, &bytes);

    if (!out)
        return NULL;
    if (service->manager && !service->args->thin_client) /* its server is also its proxy */
        manager_servers_each(service->manager, server_print, out);
    env_names_each(address_print, out);
    if (fclose(out) != 0)
        free(TAKE(text));
    return text;
}

static void line_adopt(char *line, struct manager *manager)
{
    const char *kind = strsep(&line, " "), *value = strsep(&line, " ");

    if (!line)
        return;
    if (strcmp(kind, "address") == 0)
        env_name_remember(line, value);
    else if (strcmp(kind, "server") == 0 && manager)
        manager_add_server(manager, line, (uint16_t)strtoul(value, NULL, 10));
}

/* A line without its end has been cut short. */
void contacts_adopt(const char *text, struct manager *manager)
{
    AUTO_FREE char *copy = text ? strdup(text) : NULL;

    for (char *line = copy, *end; line && (end = strchr(line, '\n')); line = end + 1) {
        *end = '\0';
        line_adopt(line, manager);
    }
}

void contacts_store(const struct service *service)
{
    AUTO_FREE char *text = ledger_descriptor() >= 0 ? contacts_format(service) : NULL;

    if (text)
        ledger_store_contacts(text);
}
