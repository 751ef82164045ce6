/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/changed_names.h"

enum {
    PAGE_IS_COMPLETE = 1,
    PAGE_HAS_MORE = 2,
};

const gfid_t gfid_removed = { .bytes = { [0 ... 15] = 0xff } };

void names_page_write(struct writer *w, const struct names_page *page)
{
    writer_u32(w, page->is_complete * PAGE_IS_COMPLETE | page->has_more * PAGE_HAS_MORE);
    writer_u64(w, page->version);
    writer_u64(w, page->next.record);
    writer_u64(w, page->next.offset);
    writer_raw(w, page->log.pos, reader_left(&page->log));
}

int names_page_read(struct reader *r, struct names_page *ret_page)
{
    uint32_t flags;

    if (reader_u32(r, &flags) < 0 || reader_u64(r, &ret_page->version) < 0 ||
        reader_u64(r, &ret_page->next.record) < 0 || reader_u64(r, &ret_page->next.offset) < 0 ||
        flags > (PAGE_IS_COMPLETE | PAGE_HAS_MORE) || reader_left(r) > NAMES_PAGE_BYTES_MAX)
        return -EBADMSG;
    ret_page->is_complete = flags & PAGE_IS_COMPLETE;
    ret_page->has_more = flags & PAGE_HAS_MORE;
    ret_page->log = *r;
    return ret_page->has_more && reader_left(r) == 0 ? -EBADMSG : 0;
}

bool name_is_entry(const char *name)
{
    return name && name[0] && !strchr(name, '/') && strcmp(name, ".") != 0 &&
           strcmp(name, "..") != 0 && strlen(name) <= NAME_MAX;
}

void name_change_write(struct writer *log, const char *name, const gfid_t *gfid)
{
    writer_gfid(log, gfid);
    writer_raw(log, name, strlen(name) + 1);
}

int name_change_read(struct reader *log, struct name_change *ret_change)
{
    if (reader_left(log) == 0)
        return 0;
    if (reader_gfid(log, &ret_change->gfid) < 0)
        return -EBADMSG;
    const char *name = (const char *)log->pos;
    if (!memchr(name, '\0', reader_left(log)) || !name_is_entry(name))
        return -EBADMSG;
    const size_t bytes = strlen(name) + 1;
    memcpy(ret_change->name, name, bytes);
    log->pos += bytes;
    return 1;
}
