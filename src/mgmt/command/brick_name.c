/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/command/brick_name.h"

#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/command/change.h"
#include "mgmt/command/servers.h"

/* In place: no double slash, none at the end. */
static void path_tidy(char *path)
{
    char *to = path;

    for (const char *from = path; *from; from++)
        if (*from != '/' || to == path || to[-1] != '/')
            *to++ = *from;
    if (to > path + 1 && to[-1] == '/')
        to--;
    *to = '\0';
}

/* A line of a store file ends at a newline: what holds one would come back as something else. */
bool text_is_plain(const char *text)
{
    for (; *text; text++)
        if (iscntrl((unsigned char)*text))
            return false;
    return true;
}

int brick_name_parse(struct change *change, const char *name, char **ret_host, char **ret_path)
{
    const char *colon = strrchr(name, ':');

    if (!colon || colon == name || colon[1] != '/' || !text_is_plain(name))
        return refuse(change, "Wrong brick type: %s, use <HOSTNAME>:<export-dir-abs-path>", name);
    *ret_host = strndup(name, (size_t)(colon - name));
    *ret_path = strdup(colon + 1);
    if (!*ret_host || !*ret_path)
        return -ENOMEM;
    path_tidy(*ret_path);
    return 0;
}

int brick_name_check(struct change *change, const char *host, const char *path)
{
    /* The longest of the names that are made of them: VOLUME.HOST.path-with-dashes.vol.tmp */
    size_t bytes = strlen(change->name) + strlen(host) + strlen(path) + strlen("...vol.tmp") - 1;

    if (bytes > NAME_MAX || strlen(path) >= PATH_MAX)
        return refuse(change, "Volume file path for volume %s and brick path %s:%s is too long.",
                      change->name, host, path);
    if (host_is_floating(change->glusterd, host))
        return refuse(change, FLOATING_HOST_REFUSAL, host);
    gfid_t node;
    if (server_of_host(change->glusterd, host, &node) < 0)
        return refuse(change, "Host %s is not in 'Peer in Cluster' state", host);
    return 0;
}

int brick_name_find(struct glusterd *glusterd, const struct volume *volume, const char *name)
{
    AUTO_FREE char *tidy = strdup(name);
    char *colon = tidy ? strrchr(tidy, ':') : NULL;

    if (!colon)
        return -ENOENT;
    path_tidy(colon + 1);
    int index = volume_find_brick(volume, tidy);
    gfid_t node;
    *colon = '\0';
    if (index >= 0 || server_identify(glusterd, tidy, &node) < 0)
        return index;
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (gfid_equal(&volume->bricks[i].node, &node) &&
            strcmp(volume->bricks[i].path, colon + 1) == 0)
            return (int)i;
    return -ENOENT;
}

static void name_respell(FILE *out, struct glusterd *glusterd, const struct volume *volume,
                         const char *name)
{
    const int index = strchr(name, '/') ? brick_name_find(glusterd, volume, name) : -ENOENT;
    const long start = ftell(out);
    gfid_t node;
    const bool is_server = *name && !strchr(name, '/') &&
                           server_identify(glusterd, name, &node) == 0;

    for (unsigned i = 0; i < volume->brick_count; i++) {
        const struct brick *brick = &volume->bricks[i];
        if ((int)i == index || (is_server && gfid_equal(&brick->node, &node)))
            fprintf(out, "%s%s:%s", ftell(out) ? "," : "", brick->host, brick->path);
    }
    if (ftell(out) == start)
        fprintf(out, "%s%s", start ? "," : "", name);
}

char *brick_names_respell(struct glusterd *glusterd, const struct volume *volume, const char *list)
{
    AUTO_FREE char *copy = strdup(list);
    char *names = NULL, *rest = copy;
    size_t bytes;
    FILE *out = copy ? open_memstream(&names, &bytes) : NULL;

    for (const char *name; out && (name = strsep(&rest, ","));)
        name_respell(out, glusterd, volume, name + strspn(name, " "));
    if (out && fclose(out) != 0)
        free(TAKE(names));
    return names;
}
