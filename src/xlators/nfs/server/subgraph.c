/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/subgraph.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "xlators/nfs/server/server.h"

static struct volfile *volfile_with_room(unsigned count)
{
    AUTO(volfile) volfile = calloc(1, sizeof(*volfile));

    if (volfile)
        volfile->volumes = calloc(count, sizeof(*volfile->volumes));
    return volfile && volfile->volumes ? TAKE(volfile) : NULL;
}

/* new_index: of each volume that was copied before. NULL: leave out the children. */
static int volume_append(struct volfile *to, const struct volfile_volume *from,
                         const unsigned *new_index)
{
    struct volfile_volume *copy = &to->volumes[to->count++];

    *copy = (struct volfile_volume){
        .name = strdup(from->name),
        .type = strdup(from->type),
        .line = from->line,
        .type_line = from->type_line,
        .children = calloc(from->child_count + 1, sizeof(*copy->children)),
    };
    if (!copy->name || !copy->type || !copy->children)
        return -ENOMEM;
    for (unsigned i = 0; new_index && i < from->child_count; i++)
        copy->children[copy->child_count++] = new_index[from->children[i]];
    return option_set_add(&copy->options, &from->options);
}

int nfs_subgraph(const struct volfile *volfile, unsigned top, struct volfile **ret_volfile)
{
    AUTO(volfile) part = volfile_with_room(top + 1);
    AUTO_FREE bool *is_used = calloc(top + 1, sizeof(*is_used));
    AUTO_FREE unsigned *new_index = calloc(top + 1, sizeof(*new_index));
    int ret = 0;

    if (!part || !is_used || !new_index)
        return -ENOMEM;
    is_used[top] = true;
    for (unsigned i = top; i > 0; i--) /* children come before their parents */
        for (unsigned j = 0; is_used[i] && j < volfile->volumes[i].child_count; j++)
            is_used[volfile->volumes[i].children[j]] = true;
    for (unsigned i = 0; i <= top && ret == 0; i++) {
        new_index[i] = part->count;
        if (is_used[i])
            ret = volume_append(part, &volfile->volumes[i], new_index);
    }
    if (ret == 0)
        *ret_volfile = TAKE(part);
    return ret;
}

bool nfs_volfile_is_server(const struct volfile *volfile)
{
    return strcmp(volfile->volumes[volfile->count - 1].type, xlator_nfs_server.name) == 0;
}

int nfs_volfile_top(const struct volfile *volfile, struct volfile **ret_top)
{
    AUTO(volfile) top = volfile_with_room(1);
    int ret = top ? volume_append(top, &volfile->volumes[volfile->count - 1], NULL) : -ENOMEM;

    if (ret == 0)
        *ret_top = TAKE(top);
    return ret;
}
