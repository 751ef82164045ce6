/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "georep/message.h"

#include <linux/limits.h>
#include <xxhash.h>

#include "fop/bitrot.h"
#include "fop/keys.h"
#include "fop/xattr_rules.h"
#include "rpc/command.h"

const gfid_t geo_staging = { { 0x67, 0x73, 0x79, 0x6e, 0x63, 0x64, 0x40, 0x00, 0x80, 0x00, 0x73,
                               0x74, 0x61, 0x67, 0x65, 0x01 } };

void geo_message_fini(struct geo_message *message)
{
    free(message->body);
    *message = (struct geo_message){ 0 };
}

static void time_encode(struct writer *w, struct iatt_time time)
{
    writer_u64(w, (uint64_t)time.sec);
    writer_u32(w, time.nsec);
}

void geo_message_encode(struct writer *w, const struct geo_message *message)
{
    const struct iatt *stat = &message->stat;

    writer_u32(w, message->flags);
    writer_gfid(w, &message->parent);
    writer_gfid(w, &stat->gfid);
    writer_u32(w, stat->mode);
    writer_u32(w, stat->uid);
    writer_u32(w, stat->gid);
    writer_u64(w, stat->rdev);
    writer_u64(w, stat->size);
    time_encode(w, stat->atime);
    time_encode(w, stat->mtime);
    writer_u64(w, message->offset);
    writer_u64(w, message->count);
    writer_opaque(w, message->data, message->bytes);
    if (message->name)
        writer_str(w, message->name);
}

static int time_decode(struct reader *r, struct iatt_time *time)
{
    int ret = reader_i64(r, &time->sec) ?: reader_u32(r, &time->nsec);

    return ret == 0 && time->nsec >= 1000000000 ? -EBADMSG : ret;
}

static int stat_decode(struct reader *r, struct iatt *stat)
{
    if (reader_gfid(r, &stat->gfid) < 0 || reader_u32(r, &stat->mode) < 0 ||
        reader_u32(r, &stat->uid) < 0 || reader_u32(r, &stat->gid) < 0 ||
        reader_u64(r, &stat->rdev) < 0 || reader_u64(r, &stat->size) < 0 || stat->size > INT64_MAX)
        return -EBADMSG;
    return time_decode(r, &stat->atime) ?: time_decode(r, &stat->mtime);
}

int geo_message_decode(void *body, size_t bytes, struct geo_message *ret_message)
{
    struct geo_message message = { .body = body };
    struct reader r = reader_of(body, bytes);
    uint8_t *data = NULL;

    if (reader_u32(&r, &message.flags) < 0 || reader_gfid(&r, &message.parent) < 0 ||
        stat_decode(&r, &message.stat) < 0 || reader_u64(&r, &message.offset) < 0 ||
        reader_u64(&r, &message.count) < 0 ||
        reader_opaque(&r, GEO_CHUNK_BYTES, &data, &message.bytes) < 0 ||
        (reader_left(&r) > 0 && reader_name(&r, &message.name) < 0) || reader_left(&r) > 0) {
        free(body);
        return -EBADMSG;
    }
    message.data = data;
    *ret_message = message;
    return 0;
}

/* --- xattrs ----------------------------------------------------------------------------------- */

static bool begins(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

bool geo_xattr_is_copied(const char *name, uint32_t flags)
{
    if (strcmp(name, "system.posix_acl_access") == 0 ||
        strcmp(name, "system.posix_acl_default") == 0)
        return !(flags & GEO_KEEPS_ACLS);
    return !(flags & GEO_KEEPS_XATTRS) && !xattr_is_excluded(name, COPIER_GEOREP) &&
           (begins(name, "user.") || begins(name, "trusted.") || begins(name, "security."));
}

void geo_xattrs_encode(struct writer *w, const struct dict *xattrs, uint32_t flags)
{
    const struct dict_value *value;
    const char *name;

    for (uint32_t i = 0; (name = dict_at(xattrs, i, &value)); i++)
        if (geo_xattr_is_copied(name, flags)) {
            writer_str(w, name);
            writer_opaque(w, value->data, value->data ? value->bytes : 0);
        }
}

int geo_xattrs_decode(const struct geo_message *message, struct dict *xattrs)
{
    struct reader r = reader_of((void *)(uintptr_t)message->data, message->bytes);
    int ret = 0;

    while (ret == 0 && reader_left(&r) > 0) {
        uint8_t *value;
        uint32_t bytes;
        char *name;
        if (reader_str(&r, XATTR_NAME_MAX, &name) < 0 ||
            reader_opaque(&r, XATTR_SIZE_MAX, &value, &bytes) < 0)
            return -EBADMSG;
        if (!geo_xattr_is_copied(name, message->flags))
            return -EBADMSG;
        ret = dict_set_bytes(xattrs, name, value, bytes);
    }
    return ret;
}

/* --- positions and sums ----------------------------------------------------------------------- */

/* Without the bricks' paths, because it has to fit into an xattr. */
char *geo_position_encode(const json_t *position, const char *omitted)
{
    json_auto_t *copy = json_deep_copy(position);
    json_t *rows = json_object_get(copy, "bricks");

    for (void *at = json_object_iter(rows); at; at = json_object_iter_next(rows, at))
        json_object_del(json_object_iter_value(at), omitted);
    return copy ? json_dumps(copy, JSON_COMPACT) : NULL;
}

json_t *geo_position_decode(const void *text, size_t bytes)
{
    json_auto_t *position = NULL;

    if (bytes == 0 || command_parse(text, bytes, &position) < 0)
        return NULL;
    return json_object_size(json_object_get(position, "bricks")) > 0 ? TAKE(position) : NULL;
}

uint64_t geo_block_sum(const void *data, size_t bytes, uint64_t seed)
{
    return XXH3_64bits_withSeed(data, without_trailing_zeros(data, bytes), seed);
}
