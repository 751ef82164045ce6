/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A working directory through our eyes, for tests/mgmt/store_genuine.py:
 *
 *     storecopy copy FROM TO       reads FROM, writes what it understood to TO
 *     storecopy holds FROM DIR     whether DIR says what FROM says: exit status 0, or 3 */
#include <stdio.h>
#include <string.h>

#include "mgmt/store/store.h"

enum { DIFFERS = 3 };

static int copy_ports(const char *from, const char *to, const struct volume *volume)
{
    int ret = 0;

    for (unsigned i = 0; i < volume->brick_count && ret == 0; i++)
        ret = store_set_port(to, volume, i, store_get_port(from, volume, i));
    return ret;
}

static int copy(const char *from, const char *to, const struct config *config)
{
    int ret = store_write(to, NULL, config);

    for (unsigned i = 0; i < config->volume_count && ret == 0; i++)
        ret = copy_ports(from, to, config->volumes[i]);
    return ret;
}

int main(int argc, char **argv)
{
    char error[STORE_ERROR_SIZE];
    AUTO(config) config = NULL;

    if (argc != 4)
        return 2;
    if (store_read(argv[2], NULL, &config, error) < 0) {
        fprintf(stderr, "%s\n", error);
        return 1;
    }
    int ret = strcmp(argv[1], "copy") == 0 ? copy(argv[2], argv[3], config)
                                           : store_holds(argv[3], NULL, config);
    if (ret < 0)
        fprintf(stderr, "%s: %s\n", argv[3], strerror(-ret));
    if (strcmp(argv[1], "holds") == 0 && ret == 0)
        return DIFFERS;
    return ret < 0;
}
