/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of daemons that glusterd supervises. */
#include "mgmt/config/task.h"
#include "mgmt/features/georep/georep.h"
#include "mgmt/features/trash/trash.h"
#include "mgmt/process/services/heal_service.h"
#include "mgmt/process/services/services.h"
#include "mgmt/volgen/nfs_service.h"
#include "rpc/georep.h"

const struct service_kind service_kinds[] = {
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
        .volfile_id = "shd/%v",
        .pid_file = "shd/%v/%v-shd.pid",
        .log_file = "glustershd.log",
        .arguments = { "--xlator-option", "*-replicate-*.node-uuid=%n", "--xlator-option",
                       "*-disperse-*.node-uuid=%n", "--process-name", "glustershd" },
        .is_wanted = heal_service_is_wanted,
        .is_listed = heal_service_is_enabled,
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
    {
        .name = GEO_SERVICE,
        .is_per_volume = true,
        .verb = GSYNCD_VERB,
        .volfile_id = "gsyncd/%v",
        .pid_file = "gsyncd/%v.pid",
        .log_file = "%v-gsyncd.log",
        .arguments = { "--volume", "%v", "--glusterd-sock", "%s" },
        .is_wanted = geo_service_is_wanted,
    },
    {
        .name = TRASH_SERVICE,
        .is_per_volume = true,
        .volfile_id = TRASH_VOLFILE_PREFIX "%v",
        .pid_file = "trash/%v.pid",
        .log_file = "%v-trash.log",
        .arguments = { "--process-name", TRASH_SERVICE },
        .is_wanted = trash_service_is_wanted,
    },
    { 0 },
};
