/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "georep/points/undo.h"

#include "core/log.h"

void changes_free(struct sync *changes)
{
    if (changes)
        sync_fini(changes);
    free(changes);
}

int changes_collect(struct graph *graph, const json_t *position, struct sync **ret_changes)
{
    struct sync *changes = calloc(1, sizeof(*changes));

    if (!changes)
        return -ENOMEM;
    changes->graph = graph;
    sync_init(changes, NULL);
    int ret = records_read_all(changes, position, NULL);
    if (ret == 0)
        blocks_resolve(changes);
    ret = ret ?: changes->error;
    if (ret == 0 && changes->failures.count > 0) /* the file of some block is unknown */
        ret = -ENODATA;
    if (ret < 0)
        changes_free(changes);
    else
        *ret_changes = changes;
    return ret;
}

static void name_encode(struct sync *changes, unsigned *flags, struct writer *w)
{
    const struct tree_entry *entry = map_key(&changes->names, flags);
    const struct journal_record record = {
        .kind = JOURNAL_ADDED,
        .flags = JOURNAL_IS_UNSURE | (*flags & NAME_IS_DOUBTFUL ? JOURNAL_IS_NEW : 0),
        .parent = entry->parent,
        .name = entry->name,
    };

    journal_record_encode(w, &record);
    map_remove(&changes->names, flags);
}

static void inode_encode(struct sync *changes, struct work *work, struct writer *w)
{
    struct extents *left = &work->extents;
    struct journal_record record = { .kind = JOURNAL_DATA,
                                     .gfid = *(const gfid_t *)map_key(&changes->work, work),
                                     .extents.is_all = left->is_all || work->is_doubtful };

    if (!record.extents.is_all && left->count > 0) {
        record.extents.count = MIN(left->count, (uint32_t)EXTENTS_MAX);
        left->count -= record.extents.count;
        record.extents.list = left->list + left->count;
    }
    journal_record_encode(w, &record);
    if (record.extents.is_all || left->count == 0) {
        extents_clear(left);
        map_remove(&changes->work, work);
    }
}

void changes_encode(struct sync *changes, struct writer *w)
{
    while (w->used < GEO_CHUNK_BYTES / 2 && changes->names.count > 0)
        name_encode(changes, map_next(&changes->names, NULL), w);
    while (w->used < GEO_CHUNK_BYTES / 2 && changes->work.count > 0)
        inode_encode(changes, map_next(&changes->work, NULL), w);
}

static int change_decode(struct sync *sync, struct reader *r)
{
    struct journal_record record;
    const int ret = journal_record_decode(r, &record);

    if (ret < 0)
        return ret;
    struct work *work = record.name ? NULL : sync_touch(sync, &record.gfid);
    if (work)
        extents_merge(&work->extents, &record.extents);
    if (record.name) {
        const struct tree_entry entry = tree_entry_of(&record.parent, record.name);
        name_add(sync, &entry, record.flags & JOURNAL_IS_NEW ? NAME_IS_DOUBTFUL : 0);
    }
    extents_clear(&record.extents);
    return sync->error;
}

static int changes_fetch(struct sync *sync, const json_t *position)
{
    AUTO_FREE char *text = geo_position_encode(position, "brick");
    struct geo_message request = { .data = (const uint8_t *)text };
    GEO_MESSAGE reply = { 0 };

    if (!text)
        return -ENOMEM;
    for (request.bytes = (uint32_t)strlen(text);; request.bytes = 0) {
        int ret = link_call(sync->link, GEO_CHANGES, &request, &reply);
        struct reader r = reader_of((void *)(uintptr_t)reply.data, reply.bytes);
        while (ret == 0 && reader_left(&r) > 0)
            ret = change_decode(sync, &r);
        if (ret < 0 || reply.bytes == 0)
            return ret;
    }
}

int undo_plan(struct sync *sync, const json_t *position)
{
    sync->error = 0;
    sync->has_walked = false;
    sync->phase = SYNC_CURRENT;
    sync_touch(sync, &gfid_root);
    const int ret = position ? changes_fetch(sync, position) : -ENODATA;
    if (ret == -EHOSTDOWN)
        snprintf(sync->why, sizeof(sync->why), "Too few bricks of the secondary are up");
    if (ret != -ENODATA)
        return ret ?: sync->names.count > 0 || sync->work.count > 1;
    log_info("gsyncd", 0, "the journals do not tell what has changed: comparing all files");
    sync->phase = SYNC_COMPARING;
    sync->doubts_data = true;
    walk_push(sync, &gfid_root);
    return 1;
}
