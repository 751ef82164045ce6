/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/leases/content_counts.h"

#include <fcntl.h>
#include <xxhash.h>

#include "fop/batch.h"
#include "fop/write_flags.h"
#include "xlators/protocol/server/session.h"

static struct content_slot *slot_of(const struct session *session, const gfid_t *gfid)
{
    return &cache_holders_of(session)->contents.slots[cache_bucket(gfid) % CONTENT_SLOTS];
}

static uint64_t id_of(const struct session *session)
{
    const char *uuid = session->identity.uuid;

    return session->cache ? XXH64(uuid, strlen(uuid), 0) : 0;
}

/* A client's heal does not pass through its kernel. */
static uint64_t writer_locked(const struct session *session, const struct call *call)
{
    return call && (call->pid >= 0 || call->pid == PID_NO_ROOT_SQUASH) ? id_of(session) : 0;
}

static void count_one(struct content_count *count, uint64_t writer)
{
    if (count->writer != writer)
        count->before = count->total;
    count->writer = writer;
    count->total++;
}

static uint32_t count_for(const struct content_count *count, uint64_t reader)
{
    return reader && count->writer == reader ? count->before : count->total;
}

static void count_locked(struct content_slot *slot, uint64_t writer, bool is_rewrite)
{
    count_one(&slot->changes, writer);
    if (is_rewrite)
        count_one(&slot->rewrites, writer);
}

static bool changes_data(enum fop op, const union fop_args *in)
{
    if (op == FOP_SETATTR || op == FOP_FSETATTR)
        return (op == FOP_SETATTR ? in->setattr.valid : in->fsetattr.valid) & VALID_SIZE;
    return fop_info[op].modifies != MODIFIES_METADATA;
}

/* It counts already, so that no reply shows its size with the stamp from before it. */
struct content_change content_change_begin(struct session *session, const struct call *call,
                                           enum fop op, const void *args, const gfid_t *gfid)
{
    const struct writev_args *write = args;

    if (!changes_data(op, args))
        return (struct content_change){ 0 };
    HOLD(&cache_holders_of(session)->mutex);
    const uint64_t writer = writer_locked(session, call);
    count_locked(slot_of(session, gfid), writer, false);
    return (struct content_change){ writer, true,
                                    op == FOP_WRITEV && !dict_get(write->xdata, BATCH_KEY) };
}

/* If another write has extended the file meanwhile, somebody may have read this one's range. */
static bool is_append(const struct writev_args *in, const struct writev_reply *out, int bytes)
{
    const uint64_t size = out->prestat.size;

    if (bytes < 0 || out->prestat.mode == 0 || out->poststat.mode == 0)
        return false;
    return write_appends(in->fd->flags, in->flags) ||
           (in->offset + STAMP_TAIL_BYTES >= size &&
            out->poststat.size <= MAX(size, in->offset + (uint64_t)bytes));
}

void content_change_end(struct session *session, const struct content_change *change,
                        const void *args, const void *reply, int ret, const gfid_t *gfid)
{
    if (!change->is_of_data || ret == -FOP_DECLINED)
        return;
    HOLD(&cache_holders_of(session)->mutex);
    count_locked(slot_of(session, gfid), change->writer,
                 !change->is_one_write || !is_append(args, reply, ret));
}

void content_note_rewrite(struct session *session, const struct call *call, const gfid_t *gfid)
{
    HOLD(&cache_holders_of(session)->mutex);
    count_locked(slot_of(session, gfid), writer_locked(session, call), true);
}

struct content_stamp content_stamp_locked(const struct session *session, const gfid_t *gfid)
{
    const struct content_slot *slot = slot_of(session, gfid);
    const uint64_t reader = id_of(session);
    const uint32_t origin = XXH32(gfid, sizeof(*gfid), cache_holders_of(session)->contents.origin);

    return (struct content_stamp){ origin, count_for(&slot->changes, reader),
                                   count_for(&slot->rewrites, reader) };
}
