/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Asks a brick for the few pending entries that blame other bricks than its backlog does
 * (features/index/blames.h). */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/brick_ids.h"
#include "cluster/heal/heal_daemon.h"
#include "fop/keys.h"

void shortlist_fini(struct shortlist *list)
{
    free(list->gfids);
    *list = (struct shortlist){ 0 };
}

static int gfids_compare(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(gfid_t));
}

static int shortlist_add(struct shortlist *list, const void *gfids, size_t count)
{
    gfid_t *all = reallocarray(list->gfids, list->count + count + 1, sizeof(*all));

    if (!all)
        return -ENOMEM;
    if (count > 0)
        memcpy(all + list->count, gfids, count * sizeof(*all));
    count += list->count;
    qsort(all, count, sizeof(*all), gfids_compare);
    *list = (struct shortlist){ .gfids = all };
    for (size_t i = 0; i < count; i++)
        if (list->count == 0 || !gfid_equal(&all[i], &all[list->count - 1]))
            all[list->count++] = all[i];
    return 0;
}

int shortlist_fetch(struct heal *root, unsigned brick, brick_set ignored, bool with_unknown,
                    struct shortlist *list)
{
    AUTO_FREE char *ids = brick_ids_text(root->xl, ignored, with_unknown ? "" : "?");
    AUTO(dict) xdata = dict_new();

    if (!(root->mortar & BRICK_BIT(brick)))
        return -EOPNOTSUPP;
    if (!ids || !xdata || dict_set_str(xdata, PENDING_EXCEPT_KEY, ids) < 0)
        return -ENOMEM;
    const int ret = heal_send(root, BRICK_BIT(brick), FOP_GETXATTR, getxattr, .inode = root->inode,
                              .name = PENDING_EXCEPT_KEY, .xdata = xdata);
    if (ret < 0)
        return ret;
    const struct dict_value *value = dict_get(heal_reply(root, brick)->getxattr.dict,
                                              PENDING_EXCEPT_KEY);
    if (!value || value->type != DICT_PTR || value->bytes % sizeof(gfid_t) != 0)
        return -EBADMSG;
    return shortlist_add(list, value->data, value->bytes / sizeof(gfid_t));
}

size_t shortlist_find(const struct shortlist *list, const gfid_t *gfid)
{
    size_t low = 0, high = list->count;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (gfids_compare(&list->gfids[middle], gfid) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool shortlist_has(const struct shortlist *list, const gfid_t *gfid)
{
    const size_t at = shortlist_find(list, gfid);

    return at < list->count && gfid_equal(&list->gfids[at], gfid);
}
