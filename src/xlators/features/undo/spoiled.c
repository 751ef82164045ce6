/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A rollback writes old bytes, which gives them a checksum. So the log names the blocks that had
 * none that matched, and they get their verdicts back. */
#include <endian.h>
#include <errno.h>

#include "fop/bitrot.h"
#include "xlators/features/undo/undo.h"

int spoiled_save(struct fragment *fragment, const struct undo_request *request,
                 const struct undo_record *change, struct readv_reply *out)
{
    AUTO(dict) xdata = dict_new();
    struct block_report report;

    readv_reply_fini(out);
    if (!xdata || dict_set_int(xdata, BITROT_AS_STORED_KEY, 1) < 0)
        return -ENOMEM;
    int ret = MIN(fragment_read(fragment, change->offset, change->bytes, xdata, out), 0);
    const struct dict_value *reports = dict_get(out->xdata, BITROT_VERDICTS_KEY);
    for (size_t i = 0; ret == 0 && reports && i < reports->bytes / sizeof(report); i++) {
        memcpy(&report, (const char *)reports->data + i * sizeof(report), sizeof(report));
        const struct undo_record record = { RECORD_SPOILED, change->number,
                                            .block = change->offset / SUM_BLOCK_BYTES + i,
                                            .verdict = be32toh(report.verdict),
                                            .sum = be32toh(report.sum) };
        if (record.verdict != BLOCK_GOOD)
            ret = fragment_append(fragment, request, record, NULL, false);
    }
    return ret;
}

static int block_spoil(const struct fragment *fragment, const struct undo_record *record)
{
    const struct bitrot_span which = { fragment->inode->gfid, htobe64(record->block) };
    const struct block_report report = { htobe32((uint32_t)record->verdict),
                                         htobe32((uint32_t)record->sum) };
    AUTO(dict) xdata = dict_new();

    if (!xdata || dict_set_bytes(xdata, BITROT_BLOCKS_KEY, &which, sizeof(which)) < 0 ||
        dict_set_bytes(xdata, BITROT_VERDICTS_KEY, &report, sizeof(report)) < 0)
        return -ENOMEM;
    const int ret = fragment_run(fragment, FOP_IPC,
                                 &(struct ipc_args){ .op = BITROT_SPOIL, .xdata = xdata });
    return ret == -EOPNOTSUPP ? 0 : MIN(ret, 0); /* the checksums have been turned off since */
}

void sums_open(const struct fragment *fragment)
{
    const struct bitrot_span which = { fragment->inode->gfid, 0 };
    AUTO(dict) xdata = dict_new();

    if (xdata && dict_set_bytes(xdata, BITROT_BLOCKS_KEY, &which, sizeof(which)) == 0)
        (void)fragment_run(fragment, FOP_IPC, /* or the change does it */
                           &(struct ipc_args){ .op = BITROT_OPEN, .xdata = xdata });
}

int spoiled_restore(const struct fragment *fragment, const struct undo_log *log, uint64_t number)
{
    int ret = 0;

    for (size_t i = 0; ret == 0 && i < log->spoiled_count; i++)
        if (log->spoiled[i].number == number)
            ret = block_spoil(fragment, &log->spoiled[i]);
    return ret;
}
