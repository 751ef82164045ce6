/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/kept.h"

#include "xlators/mount/fuse/pages/state.h"

/* --- looks ------------------------------------------------------------------------------------ */

void kept_look_begin(struct pages *pages, struct call *call, struct kept_look *look)
{
    *look = (struct kept_look){ .cover = CACHE_COVER_INIT };
    call->cover = call->cover ?: &look->cover;
    call->cover->stamps = &look->now.stamps;
    if (!pages)
        return;
    look->kept = &pages->kept;
    look->truncations_ended = pages->size->truncations_ended;
    HOLD(&pages->kept.mutex);
    look->before = pages->kept.basis;
    look->now.own_changes = pages->kept.own_changes;
    look->now.doubts = pages->kept.doubts;
}

/* Attributes that no client's change explains were changed behind the bricks' backs. */
static uint64_t current_bytes(const struct kept_look *look)
{
    const struct kept_basis *before = &look->before, *now = &look->now;
    const enum stamp_verdict verdict = content_stamps_compare(&before->stamps, &now->stamps);

    if (verdict == STAMPS_REWRITTEN || now->size < before->size)
        return 0;
    if (verdict == STAMPS_APPENDED || before->is_tail_doubtful)
        return before->size - MIN(before->size, (uint64_t)STAMP_MARGIN_BYTES);
    return (now->size == before->size && now->mtime_ns == before->mtime_ns) ||
                   look->kept->own_changes != before->own_changes
               ? KEPT_ALL
               : 0;
}

void kept_look_end(struct call *call, struct kept_look *look, const struct iatt *stat)
{
    call->cover->stamps = NULL;
    if (call->cover == &look->cover)
        call->cover = NULL;
    if (!stat) {
        look->now.stamps = (struct content_stamps){ 0 };
        return;
    }
    look->now.size = stat->size;
    look->now.mtime_ns = mtime_ns_of(stat);
    if (look->kept && look->kept->filled_bytes > 0)
        look->bytes = current_bytes(look);
    assert(look->bytes == KEPT_ALL || look->bytes <= stat->size);
}

/* --- the basis -------------------------------------------------------------------------------- */

/* An older basis stays true, so it does not matter which of two looks ends last. */
static void adopt_locked(struct kept *kept, const struct kept_basis *basis)
{
    if (basis->doubts == kept->doubts)
        kept->basis = *basis;
}

void kept_note_dropped(struct pages *pages, const struct kept_look *look)
{
    HOLD(&pages->kept.mutex);
    adopt_locked(&pages->kept, &look->now);
}

void kept_note_open(const struct handle *handle, const struct kept_look *look)
{
    struct kept *kept = &handle->pages.file->kept;

    kept->filled_bytes = 0;
    if (!look || handle->pages.is_direct)
        return;
    HOLD(&kept->mutex);
    kept->opened = look->now;
    kept->opener = handle;
}

void kept_note_fill(const struct handle *handle, uint64_t bytes)
{
    struct kept *kept = &handle->pages.file->kept;

    kept->filled_bytes += bytes;
    if (kept->opener != handle)
        return;
    HOLD(&kept->mutex);
    if (atomic_compare_exchange_strong(&kept->opener, &handle, NULL))
        adopt_locked(kept, &kept->opened);
}

void kept_note_release(const struct handle *handle)
{
    atomic_compare_exchange_strong(&handle->pages.file->kept.opener, &handle, NULL);
}

bool kept_is_possible(struct pages *pages, uint64_t size)
{
    if (pages->kept.filled_bytes == 0)
        return false;
    HOLD(&pages->kept.mutex);
    return pages->kept.basis.stamps.count > 0 && size >= pages->kept.basis.size;
}

/* --- this mount's changes --------------------------------------------------------------------- */

void kept_note_change(struct pages *pages)
{
    pages->kept.own_changes++;
}

static void limit(struct kept *kept, uint64_t size, bool is_tail_doubtful)
{
    HOLD(&kept->mutex);
    kept->own_changes++;
    kept->doubts++;
    kept->basis.size = MIN(kept->basis.size, size);
    kept->basis.is_tail_doubtful |= is_tail_doubtful;
}

void kept_note_truncated(struct pages *pages, uint64_t size)
{
    limit(&pages->kept, size, false);
}

void kept_doubt(struct pages *pages, uint64_t offset)
{
    limit(&pages->kept, offset, true);
}
