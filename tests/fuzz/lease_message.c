/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Any packet on a lease channel is either refused or has a known type and known rights. */
#include "fop/lease_message.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct lease_message message;

    if (lease_message_decode(data, size, &message) < 0)
        return 0;
    assert(size == sizeof(message) && memcmp(&message, data, size) == 0);
    assert(message.type >= MESSAGE_HELLO && message.type <= MESSAGE_LATE_SUMS);
    assert(message.rights <= RIGHTS_KNOWN || message.rights == RIGHTS_INHERITED_LOCK_FILE);
    assert(message.fd_number >= 0);
    return 0;
}
