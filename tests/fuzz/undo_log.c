/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Any undo log is read within its limits, and so is any request. The input is a list of records
 * that get valid checksums, and a last part that is written as it is. */
#include <string.h>
#include <sys/mman.h>

#include "core/env.h"
#include "fop/fragments.h"
#include "xlators/features/undo/log.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_request(const uint8_t *data, size_t size)
{
    AUTO(dict) dict = dict_new();
    struct undo_request request;

    if (dict_set_bytes(dict, UNDO_KEY, data, (uint32_t)MIN(size, sizeof(request))) == 0 &&
        undo_request_get(dict, &request) == 0)
        assert(fragment_length(request.size, request.data_bricks) >= request.size / 255);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static char kept[UNDO_RANGE_BYTES_MAX];
    static bool is_ready;
    AUTO_FD fd = memfd_create("log", MFD_CLOEXEC);
    struct undo_record record;
    struct undo_log log;
    uint64_t end = 0;

    is_ready = is_ready || env_init("plain", 0) == 0;
    assert(is_ready && fd >= 0);
    check_request(data, size);
    for (; size >= sizeof(record); data += sizeof(record), size -= sizeof(record)) {
        memcpy(&record, data, sizeof(record));
        record.kind = RECORD_BEGIN + record.kind % 7;
        assert(undo_log_append(fd, &end, record, NULL) == 0);
    }
    assert(pwrite(fd, data, size, (off_t)end) == (ssize_t)size);
    if (undo_log_read(fd, &log) == 0) {
        assert(log.end <= end + size && log.complete <= log.count);
        for (size_t i = 0; i < log.count; i++)
            assert(undo_log_read_kept(fd, &log.changes[i], kept) <= 0);
    }
    undo_log_fini(&log);
    return 0;
}
