/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/secure/rights.h"

#include <errno.h>
#include <fcntl.h>

#include "fop/fop_codec.h"
#include "fop/fragments.h"
#include "fop/keys.h"
#include "fop/lock_keys.h"

enum {
    XATTROP_LAST_ADD = 1,
    IPC_UPCALL = 2, /* GlusterFS's client names the xattrs that it caches */
};

static int ipc_check(const struct rights *rights, int32_t command)
{
    switch (command) {
    case IPC_UPCALL:
    case STANDING_GET:
    case SYNC_ALL:
    case COMMIT_MARKS:
    case MIGRATION_CLIENTS:
    case MIGRATION_UNSEAL: /* a file cannot be read before its interrupted migration has ended */
    case MIGRATION_CANCEL:
        return 0;
    case WARM_RENEW:
    case GLUSTERFS_WRITERS_HOLD:
        return rights->is_read_only ? -EROFS : 0;
    case STANDING_SET:
        return -EPERM;
    default:
        return rights_are_restricted(rights) ? -EPERM : 0;
    }
}

/* 0: it is not a mark. */
static uint32_t mark_bytes(const char *key)
{
    if (strncmp(key, "trusted.afr.", strlen("trusted.afr.")) == 0)
        return 3 * sizeof(uint32_t);
    if (strcmp(key, FRAGMENT_VERSION_XATTR) == 0 || strcmp(key, FRAGMENT_DIRTY_XATTR) == 0)
        return 2 * sizeof(uint64_t);
    if (strcmp(key, FRAGMENT_SIZE_XATTR) == 0 || strcmp(key, FRAGMENT_CONFIG_XATTR) == 0)
        return sizeof(uint64_t);
    return 0;
}

/* Readers get the marks by adding zeros to them. */
static bool only_reads_marks(uint32_t type, const struct dict *dict)
{
    static const uint64_t zeros[2];
    const struct dict_value *value;
    const char *key;

    for (uint32_t i = 0; (key = dict_at(dict, i, &value)); i++)
        if (!value->data || !value->bytes || value->bytes != mark_bytes(key) ||
            memcmp(value->data, zeros, value->bytes) != 0)
            return false;
    return type <= XATTROP_LAST_ADD;
}

/* Of an XATTROP or FSYNC. */
static bool xdata_changes(const struct dict *xdata)
{
    static const char *const keys[] = { ALIGN_TIMES_KEY,  NAMES_MARK_KEY,   RANGES_KEY,
                                        RANGES_CUT_KEY,   STALE_BRICKS_KEY, QUARANTINE_KEY,
                                        SHARD_EMPTIED_KEY };

    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        if (dict_get(xdata, keys[i]))
            return true;
    return false;
}

static bool is_change(enum fop op, const union fop_args *args)
{
    const struct dict *xdata = *fop_args_xdata(op, args);
    struct undo_request undo;

    if (words_get(xdata, UNDO_KEY, &undo, sizeof(undo)) == 0 && undo.step > UNDO_READ)
        return true;
    switch (op) {
    case FOP_ACCESS:
        return args->access.mask & W_OK;
    case FOP_OPEN:
        return args->open.flags & (O_ACCMODE | O_TRUNC | O_CREAT);
    case FOP_XATTROP:
        return !only_reads_marks(args->xattrop.op, args->xattrop.dict) || xdata_changes(xdata);
    case FOP_FXATTROP:
        return !only_reads_marks(args->fxattrop.op, args->fxattrop.dict) || xdata_changes(xdata);
    case FOP_FSYNC:
        return xdata_changes(xdata);
    case FOP_FSETXATTR: /* features/locks consumes a request with this key */
        return dict_count(args->fsetxattr.dict) != 1 ||
               !dict_get(args->fsetxattr.dict, HANDOVER_XATTR);
    default:
        return fop_info[op].modifies != MODIFIES_NOTHING;
    }
}

int rights_check(const struct rights *rights, enum fop op, const union fop_args *args)
{
    assert(rights->is_client);
    if (op == FOP_IPC)
        return ipc_check(rights, args->ipc.op);
    if (op == FOP_SETACTIVELK || op == FOP_ICREATE || op == FOP_NAMELINK)
        return -EPERM;
    return rights->is_read_only && is_change(op, args) ? -EROFS : 0;
}
