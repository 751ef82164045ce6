/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Virtual xattrs that tell where a file is stored. */
#include <stdlib.h>

#include "cluster/cluster.h"

#define NODE_UUID_KEY "trusted.glusterfs.node-uuid"
#define NODE_UUIDS_KEY "trusted.glusterfs.list-node-uuids"
#define NULL_UUID "00000000-0000-0000-0000-000000000000"

static bool is_pathinfo(const char *name)
{
    return strcmp(name, "trusted.glusterfs.pathinfo") == 0 ||
           strcmp(name, "glusterfs.pathinfo") == 0;
}

bool cluster_xattr_is_combined(const char *name)
{
    return name && (is_pathinfo(name) || strcmp(name, NODE_UUID_KEY) == 0 ||
                    strcmp(name, NODE_UUIDS_KEY) == 0);
}

static const char *text_of(const struct fanout *fan, unsigned child, const char *name,
                           const char *fallback)
{
    const char *text = dict_get_str(fan->leg[child].reply.getxattr.dict, name);

    return text ? text : fallback;
}

static void print_combined(FILE *stream, const struct cluster *cluster, const struct fanout *fan,
                           const char *name, const char *label)
{
    if (is_pathinfo(name)) {
        fprintf(stream, "(<%s:%s>", label, cluster->xl->name);
        for_each_brick(i, legs_succeeded(fan))
            fprintf(stream, " %s", text_of(fan, i, name, ""));
        fputc(')', stream);
    } else if (strcmp(name, NODE_UUIDS_KEY) == 0) {
        for_each_brick(i, cluster->all)
            fprintf(stream, "%s%s", i ? " " : "", text_of(fan, i, NODE_UUID_KEY, NULL_UUID));
    } else { /* all clients must name the same server */
        fputs(text_of(fan, bricks_first(legs_succeeded(fan)), name, NULL_UUID), stream);
    }
}

int cluster_get_combined(struct cluster *cluster, struct call *call, struct inode *inode,
                         const char *name, const char *label, struct dict **ret_dict)
{
    const struct getxattr_args in = {
        .inode = inode,
        .name = is_pathinfo(name) ? name : NODE_UUID_KEY,
    };
    struct cluster_view view = view_connected(cluster, call);
    AUTO(fanout) fan = view_fanout(&view, view.members, FOP_GETXATTR, &in);
    AUTO_FREE char *text = NULL;
    size_t bytes = 0;

    if (!legs_succeeded(fan))
        return legs_error(fan, cluster->all);
    FILE *stream = open_memstream(&text, &bytes);
    if (!stream)
        return -ENOMEM;
    print_combined(stream, cluster, fan, name, label);
    if (fclose(stream) != 0)
        return -ENOMEM;
    *ret_dict = dict_new();
    return *ret_dict ? dict_set_str(*ret_dict, name, text) : -ENOMEM;
}
