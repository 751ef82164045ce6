/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The daemons that glusterd supervises: the core's, and then those of features. */
#include "mgmt/config/task.h"
#include "mgmt/feature.h"
#include "mgmt/process/services/heal_service.h"
#include "mgmt/process/services/services.h"
#include "mgmt/volgen/nfs_service.h"
#include "rpc/heal_host.h"

static const struct service_kind core_kinds[] = {
    {
        .name = "nfs",
        .volfile_id = NFS_VOLFILE_ID,
        .pid_file = "nfs/nfs.pid",
        .log_file = "nfs.log",
        .arguments = { "--xlator-option", "nfs-server.working-directory=%w/nfs" },
        .is_wanted = nfs_service_is_wanted,
        .is_listed = nfs_service_is_wanted,
        .port = nfs_service_port,
    },
    {
        .name = "shd",
        .is_per_volume = true,
        .volfile_id = HEAL_HOST_ID,
        .pid_file = "shd/all/glustershd.pid", /* no volume is called "all" */
        .former_pid_file = "shd/%v/%v-shd.pid",
        .log_file = "glustershd.log",
        .arguments = { "--xlator-option", "*-replicate-*.node-uuid=%n", "--xlator-option",
                       "*-disperse-*.node-uuid=%n", "--process-name", "glustershd" },
        .is_wanted = heal_service_is_wanted,
        .is_listed = heal_service_is_enabled,
        .sets = heal_service_sets,
    },
    {
        .name = "rebalance",
        .is_per_volume = true,
        .volfile_id = "rebalance/%v",
        .pid_file = "rebalance/%v.pid",
        .log_file = "%v-rebalance.log",
        .arguments = { "--xlator-option=*-dht.node-uuid=%n",
                       ("--xlator-option=*-dht.rebalance-state=%w/vols/%v/" TASK_STATE_FILE),
                       "--process-name", "rebalance" },
        .is_wanted = task_service_is_wanted,
        .is_finished = task_service_is_finished,
    },
};

const struct service_kind *service_kind_at(unsigned index)
{
    unsigned count = ARRAY_SIZE(core_kinds);

    if (index < count)
        return &core_kinds[index];
    for_each_feature(feature)
        if (feature->service && count++ == index)
            return feature->service;
    return NULL;
}
