/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* link-bytes ADDRESS: prints the bytes received and sent by which glusterd judges that link. */
#include <inttypes.h>
#include <stdio.h>

#include "core/env_link.h"

int main(int argc, char **argv)
{
    struct env_address peer;
    uint64_t bytes[2];

    if (argc != 2 || env_resolve(argv[1], 1, AF_UNSPEC, &peer, 1) < 1 ||
        env_link_bytes(&peer, bytes) < 0)
        return 1;
    printf("%" PRIu64 " %" PRIu64 "\n", bytes[0], bytes[1]);
    return 0;
}
