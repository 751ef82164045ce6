/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* LD_PRELOAD: the host seems to have one RDMA device, which is iWARP. It cannot be opened. */
#include <infiniband/verbs.h>

struct ibv_device **ibv_get_device_list(int *num_devices)
{
    static struct ibv_device device = { .transport_type = IBV_TRANSPORT_IWARP };
    static struct ibv_device *list[] = { &device, NULL };

    if (num_devices)
        *num_devices = 1;
    return list;
}

void ibv_free_device_list(struct ibv_device **list)
{
    (void)list;
}
